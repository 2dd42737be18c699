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
	own := func(context.Context) error {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		return errors.Join(os.Chown(dir, m.uid, m.gid), os.Chmod(dir, 0o700))
	}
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
