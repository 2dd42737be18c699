//go:build linux

package cli

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// sandboxTimeout bounds a check in a unit's sandbox, including a file system that hangs.
const sandboxTimeout = time.Minute

// installedUnit is an installed systemd service.
type installedUnit struct {
	name       string
	properties map[string]string
}

func systemctlOutput(ctx context.Context, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "systemctl", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		reason, _, _ := strings.Cut(stderr.String(), "\n")
		return "", fmt.Errorf("systemctl %s: %w: %s", args[0], err, reason)
	}
	return string(out), nil
}

// findUnit returns nil if the unit is not installed.
func findUnit(ctx context.Context, name string) (*installedUnit, error) {
	shown, err := systemctlOutput(ctx, "show", name,
		"--property=LoadState,NeedDaemonReload,User,MainPID,ReadWritePaths")
	u := &installedUnit{name: name, properties: make(map[string]string)}
	for line := range strings.Lines(shown) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		u.properties[key] = value
	}
	if state := u.properties["LoadState"]; err != nil || state == "not-found" || state == "masked" {
		return nil, err
	}
	return u, nil
}

// changesUser reports whether the service runs as another user than it will after a restart.
func (u *installedUnit) changesUser() bool {
	var process syscall.Stat_t
	if syscall.Stat("/proc/"+u.properties["MainPID"], &process) != nil {
		return false
	}
	next, running := u.properties["User"], fmt.Sprint(process.Uid)
	if next == "" {
		next = "0"
	} else if found, err := user.Lookup(next); err == nil {
		next = found.Uid
	}
	_, notNumeric := strconv.Atoi(next)
	return notNumeric == nil && next != running
}

// probeOverrides turn a copy of a service into one that only runs the probe. systemd would remove RuntimeDirectory= and
// PIDFile= from under the real service when the copy exits.
const probeOverrides = `[Unit]
Description=Kiosc settings check
DefaultDependencies=no
FailureAction=none
SuccessAction=none
[Service]
Type=oneshot
Restart=no
RemainAfterExit=no
RuntimeDirectory=
PIDFile=
ExecCondition=
ExecStartPre=
ExecStart=
ExecStartPost=
ExecReload=
ExecStop=
ExecStopPost=
ExecStart=:%q config check --probe
StandardInput=file:%[2]s/request
StandardOutput=file:%[2]s/response
TimeoutStartSec=%[3]d
`

// probe runs "config check --probe" in a temporary copy of the service. A copy of the unit's text has every setting of
// its drop-ins, which the properties of systemd-run cannot all express, and it needs no D-Bus daemon.
func (u *installedUnit) probe(ctx context.Context, request []probeRequest) (response probeResponse, err error) {
	if u.changesUser() { // the copy would take over the StateDirectory= of the running service
		return response, errors.New("the service is running as another user than its unit now specifies")
	}
	text, err := systemctlOutput(ctx, "cat", u.name)
	if err != nil {
		return response, err
	}
	binary, err := os.Executable()
	if err != nil {
		return response, fmt.Errorf("finding this binary: %w", err)
	}
	name := "kiosc-check-" + rand.Text()[:8] + ".service"
	file := filepath.Join(systemdDir, name)
	dir := file + ".d"
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		if err != nil {
			_, _ = systemctlOutput(ctx, "stop", name)
			_, _ = systemctlOutput(ctx, "reset-failed", name)
		}
		_ = errors.Join(os.Remove(file), os.RemoveAll(dir))
	}()
	// The overrides are the last drop-in, so that they also follow those that apply to all services.
	overrides := fmt.Appendf(nil, probeOverrides, strings.ReplaceAll(binary, "%", "%%"), dir,
		int(sandboxTimeout.Seconds()))
	raw, err := json.Marshal(request)
	if err = errors.Join(err, os.Mkdir(dir, 0o700), os.WriteFile(dir+"/request", raw, 0o600),
		os.WriteFile(dir+"/zzzz.conf", overrides, 0o644), writeUnit(file, serviceSection(text))); err != nil {
		return response, fmt.Errorf("writing a temporary unit: %w", err)
	}
	if _, err := systemctlOutput(ctx, "start", name); err != nil {
		return response, fmt.Errorf("a copy of the unit did not start; see: journalctl -u %s", name)
	}
	if raw, err = os.ReadFile(dir + "/response"); err == nil {
		err = json.Unmarshal(raw, &response)
	}
	if err != nil || len(response.Results) != len(request) {
		return response, fmt.Errorf("a copy of the unit returned no result; see: journalctl -u %s", name)
	}
	return response, nil
}

// writeUnit makes the unit readable whatever the umask, because systemd warns otherwise.
func writeUnit(file, text string) error {
	return errors.Join(os.WriteFile(file, []byte(text), 0o644), os.Chmod(file, 0o644), os.Chmod(file+".d", 0o755),
		os.Chmod(file+".d/zzzz.conf", 0o644))
}

// serviceSection merges the [Service] sections of a unit and its drop-ins. It omits dependencies, which would start or
// stop other units, and variables, which may be secrets.
func serviceSection(units string) string {
	merged, inside := "[Service]\n", false
	var statement string
	for line := range strings.Lines(units) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";") {
			continue
		}
		if start, continued := strings.CutSuffix(line, `\`); continued {
			statement += start + " "
			continue
		}
		switch statement += line; {
		case strings.HasPrefix(statement, "["):
			inside = statement == "[Service]"
		case inside && statement != "" && !strings.HasPrefix(statement, "Environment") &&
			!strings.HasPrefix(statement, "SetCredential") && !strings.HasPrefix(statement, "ExecStart"):
			merged += statement + "\n"
		}
		statement = ""
	}
	return merged
}
