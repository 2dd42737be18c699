//go:build linux

package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"kiosc/agent/engine"
)

// DefaultBackupsDir receives the scheduled backups of a new site.
const DefaultBackupsDir = "/var/backups/kiosc"

// commandTimeout exceeds the units' TimeoutStopSec.
const commandTimeout = 3 * time.Minute

// Machine is what a plan reads and changes.
type Machine struct {
	etc, units, modules, backups string
	// hidden are the directories that the units' sandbox hides, or that must not be given to a service.
	hidden []string
	// uid and gid are those of the manager's user.
	uid, gid int
	program  string
	// run returns a command's standard output and error.
	run         func(ctx context.Context, name string, args ...string) (string, error)
	checkDocker func(ctx context.Context, host string) error
}

// Local returns this machine, if Kiosc is installed on it as a service.
func Local(ctx context.Context) (*Machine, error) {
	m := &Machine{
		etc: "/etc/kiosc", units: "/etc/systemd/system", modules: "/etc/modules-load.d", backups: DefaultBackupsDir,
		hidden: strings.Fields("/home /root /run /tmp /var/tmp /dev /proc /sys /etc /usr /boot"),
		run:    runCommand, checkDocker: engine.Check,
	}
	if os.Geteuid() != 0 {
		return nil, mistake("setup needs root; run it with sudo")
	}
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return nil, mistake("setup needs systemd. For Docker Compose, see docs/install.md; to try Kiosc, run " +
			"\"kiosc dev\"")
	}
	owner, err := user.Lookup("kiosc")
	if err != nil || m.property(ctx, "kiosc-manager", "LoadState") == "not-found" {
		return nil, mistake("the user kiosc or the unit kiosc-manager does not exist. Install the package first; " +
			"see docs/install.md")
	}
	m.uid, _ = strconv.Atoi(owner.Uid) // always numbers on Linux
	m.gid, _ = strconv.Atoi(owner.Gid)
	if m.program, err = os.Executable(); err != nil {
		return nil, fmt.Errorf("locating the kiosc binary: %w", err)
	}
	return m, nil
}

func runCommand(ctx context.Context, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	// After a plain "su" or in a cron job, PATH lacks the directory of iptables and ufw.
	if _, err := exec.LookPath(name); err != nil && !filepath.IsAbs(name) {
		name = "/usr/sbin/" + name
	}
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH") + ":/usr/sbin", "LC_ALL=C"}
	cmd.WaitDelay = time.Second
	raw, err := cmd.CombinedOutput()
	out := strings.TrimSpace(string(raw))
	if err != nil {
		return out, fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, out)
	}
	return out, nil
}

// property is empty if systemd does not report it.
func (m *Machine) property(ctx context.Context, unit, name string) string {
	out, err := m.run(ctx, "systemctl", "show", "--value", "--property", name, unit)
	if err != nil {
		return ""
	}
	return out
}

func (m *Machine) systemctl(ctx context.Context, args ...string) error {
	_, err := m.run(ctx, "systemctl", args...)
	return err
}

// writeFile replaces a file atomically, with its final owner and mode. An ID of -1 stands for the caller's.
func writeFile(path string, content []byte, mode os.FileMode, uid, gid int) error {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	f, err := os.CreateTemp(dir, ".new-*")
	if err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	defer os.Remove(f.Name())
	_, err = f.Write(content)
	if err = errors.Join(err, f.Chown(uid, gid), f.Chmod(mode), f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err == nil {
		f, err = os.Open(dir)
	}
	if err == nil {
		err = errors.Join(f.Sync(), f.Close())
	}
	if err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
