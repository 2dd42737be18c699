//go:build linux

package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"kiosc/cluster/blob/s3"
)

// unitPath matches the paths that need no escapes between quotes in a unit file.
var unitPath = regexp.MustCompile(`^/[\pL\pN/._+@,= -]+$`)

// planDirectories gives the manager its new directories, also inside its sandbox.
func (p *Plan) planDirectories() error {
	n := p.manager
	dropIn := filepath.Join(p.machine.units, n.unit()+".service.d", "setup.conf")
	old, err := os.ReadFile(dropIn)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("reading the unit's drop-in: %w", err)
	}
	store, backups := n.env.values["KIOSC_STORE"], n.env.values["KIOSC_BACKUPS_DIR"]
	if store != "" && backups != "" && !s3.Is(store) && (within(store, backups) || within(backups, store)) &&
		len(n.changed) > 0 {
		return mistake("KIOSC_STORE and KIOSC_BACKUPS_DIR must be separate directories")
	}
	marked := exists(filepath.Join(store, "kiosc-store.json")) ||
		exists(filepath.Join(store, "kiosc-store-unused.json"))
	if p.progress.NewSite && !n.member && filepath.IsAbs(store) && marked {
		return mistake("%s is the content store of another site. Restore that site's backup (docs/backups.md), or "+
			"choose an empty directory", store)
	}
	if n.member && slices.Contains(n.changed, "KIOSC_STORE") {
		p.note("The site keeps using its old content store until you run: kiosc store migrate")
	}
	var added string
	var allowed []string
	for _, variable := range []string{"KIOSC_DATA_DIR", "KIOSC_STORE", "KIOSC_BACKUPS_DIR"} {
		dir := n.env.values[variable]
		if dir == "" || s3.Is(dir) || !n.New && !slices.Contains(n.changed, variable) {
			continue
		}
		dir = filepath.Clean(dir)
		if err := p.planDirectory(variable, dir); err != nil {
			return err
		}
		// With the dash, the manager still starts after the directory is retired.
		if line := `ReadWritePaths="-` + dir + `"`; !strings.Contains(string(old), line) {
			added += "\n[Unit]\nRequiresMountsFor=\"" + dir + "\"\n[Service]\n" + line + "\n"
			allowed = append(allowed, dir)
		}
	}
	if added != "" {
		if len(old) == 0 {
			old = []byte("# Added by kiosc setup: directories that the manager needs, and may write to.\n")
		}
		n.Restart = true
		p.add("Allow writes to "+strings.Join(allowed, " and ")+" in "+dropIn, func(context.Context) error {
			return writeFile(dropIn, append(old, added...), 0o644, -1, -1)
		})
	}
	return nil
}

func within(path, dir string) bool {
	return strings.HasPrefix(filepath.Clean(path)+"/", filepath.Clean(dir)+"/")
}

func (p *Plan) planDirectory(variable, dir string) error {
	m := p.machine
	if !unitPath.MatchString(dir) {
		return mistake("%s is %q: specify an absolute path without special characters, or s3://bucket/folder",
			variable, dir)
	}
	resolved, err := filepath.EvalSymlinks(dir)
	if err != nil {
		resolved, err = filepath.EvalSymlinks(filepath.Dir(dir))
		resolved = filepath.Join(resolved, filepath.Base(dir))
	}
	for _, hidden := range m.hidden {
		if within(dir, hidden) || err == nil && within(resolved, hidden) {
			return mistake("%s is %s, but the manager's sandbox does not allow %s. Choose a directory below /srv, "+
				"/mnt or /var", variable, dir, hidden)
		}
	}
	if err != nil && dir != m.backups {
		return mistake("%s is %s, but its parent directory does not exist. Create or mount it first", variable, dir)
	}
	if err != nil {
		resolved = dir
	}
	if link := foreignLink(dir); link != "" {
		return mistake("%s is %s, but the symbolic link %s does not belong to root. Specify the directory itself",
			variable, dir, link)
	}
	own := func(context.Context) error { return m.giveDirectory(resolved) }
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		p.add("Create "+dir+" (kiosc:kiosc, 0700)", own)
		return nil
	}
	// NFS may deny root access to a directory that the manager owns.
	if info, err := os.Stat(dir); err == nil && info.IsDir() && int(info.Sys().(*syscall.Stat_t).Uid) == m.uid {
		return nil
	}
	if err != nil {
		return mistake("%s: %v", variable, err)
	}
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() != "lost+found" }) {
		return mistake("%s is %s, which has files and belongs to another user. Choose a new directory, or give this "+
			"one to the user kiosc", variable, dir)
	}
	p.add("Give "+dir+" to kiosc:kiosc, with the mode 0700", own)
	return nil
}

// foreignLink returns a symbolic link in a path with which another user could redirect root, or "".
func foreignLink(path string) string {
	for ; len(path) > 1; path = filepath.Dir(path) {
		info, err := os.Lstat(path)
		if err == nil && info.Mode()&os.ModeSymlink != 0 && info.Sys().(*syscall.Stat_t).Uid != 0 {
			return path
		}
	}
	return ""
}

// giveDirectory creates a directory for the manager. Its path must have no symbolic links, because the manager may own
// a parent, and replace a part of the path after the plan was made.
func (m *Machine) giveDirectory(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	opened, err := os.Readlink(fmt.Sprint("/proc/self/fd/", f.Fd()))
	if err != nil {
		return err
	}
	if opened != dir {
		return fmt.Errorf("%s now leads to %s", dir, opened)
	}
	return errors.Join(f.Chown(m.uid, m.gid), f.Chmod(0o700))
}
