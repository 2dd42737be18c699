package engine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/versions"
	"golang.org/x/sys/unix"

	"kiosc/cluster/datamount"
	"kiosc/cluster/wire"
)

// dataFault is why this Docker host can't give an app a data mount. Another host may.
type dataFault struct{ name, why string }

func (f *dataFault) Error() string {
	return "the data mount " + f.name + " is unavailable on this Docker host: " + f.why
}

// DataSources are what data mounts may give to apps here.
func (e *Engine) DataSources() []datamount.Source { return e.cfg.DataSources }

// dataMounts is what Docker is told of a container's data mounts. It looks whether the directories are there, and are
// what they seem, but makes nothing.
func (e *Engine) dataMounts(ctx context.Context, limit time.Duration,
	spec wire.Spec) (mounts []mount.Mount, err error) {
	if len(spec.DataMounts) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	info, err := e.docker.Info(ctx)
	if err != nil {
		return nil, explain(err, "reading Docker's data root")
	}
	own := append([]datamount.Source{datamount.Source(info.DockerRootDir)}, e.cfg.OwnDirs...)
	if root := e.containerdRoot(&info); root != "" {
		own = append(own, datamount.Source(filepath.Clean(root)))
	}
	for _, d := range spec.DataMounts {
		allowed := e.allowing(d.Source)
		if allowed == "" {
			return nil, &dataFault{d.Name, "the agent's KIOSC_DATA_SOURCES does not include " + string(d.Source)}
		}
		m := mount.Mount{Target: d.Path, ReadOnly: !d.Writable}
		if server, _ := d.Source.Export(); server != "" {
			m.Type, m.Source, m.VolumeOptions = mount.TypeVolume, e.exportName(d), &mount.VolumeOptions{NoCopy: true}
		} else {
			m.Type, m.BindOptions = mount.TypeBind, e.below(d)
			if m.Source, err = findDirectory(ctx, d, allowed, own); err != nil {
				return nil, err
			}
		}
		mounts = append(mounts, m)
	}
	return mounts, nil
}

// allowing is the narrowest of the sources that apps may have, and that has this one; empty for none.
func (e *Engine) allowing(s datamount.Source) (allowed datamount.Source) {
	for _, one := range e.cfg.DataSources {
		if s.Within(one) && len(one) > len(allowed) {
			allowed = one
		}
	}
	return allowed
}

// below says what apps see of file systems that are mounted below a directory. Where the app may only read, Docker
// makes them read-only as well from version 25 and Linux 5.12 on. Before that the app could write to them, so that they
// are left out.
func (e *Engine) below(d wire.DataMount) *mount.BindOptions {
	options := &mount.BindOptions{Propagation: mount.PropagationRPrivate}
	switch {
	case d.Writable:
	case versions.GreaterThanOrEqualTo(e.docker.ClientVersion(), "1.44") && hasMountAttributes():
		options.ReadOnlyForceRecursive = true
	default:
		options.NonRecursive = true
	}
	return options
}

// hasMountAttributes tells whether this machine has Linux 5.12 or later.
func hasMountAttributes() bool {
	var name unix.Utsname
	var major, minor int
	if unix.Uname(&name) != nil {
		return false
	}
	_, err := fmt.Sscanf(unix.ByteSliceToString(name.Release[:]), "%d.%d", &major, &minor)
	return err == nil && (major > 5 || major == 5 && minor >= 12)
}

// findDirectory is directory with an end: a file server that is away holds up whoever looks at its files, and nothing
// ends that but the server.
func findDirectory(ctx context.Context, d wire.DataMount, allowed datamount.Source,
	own []datamount.Source) (string, error) {
	type found struct {
		dir string
		err error
	}
	looked := make(chan found, 1)
	go func() {
		dir, err := directory(d, allowed, own)
		looked <- found{dir, err}
	}()
	select {
	case f := <-looked:
		return f.dir, f.err
	case <-ctx.Done():
		return "", &dataFault{d.Name, "the file system of " + string(d.Source) + " does not respond"}
	}
}

// directory finds what a data mount is of the host's, below the directory that apps may have something of. What leads
// there is up to those who have allowed it. From there on nobody but root may be able to put something else in the
// place of a directory: Docker looks at the path once more, at a moment of its own, and would follow a link to any
// place of the host.
func directory(d wire.DataMount, allowed datamount.Source, own []datamount.Source) (string, error) {
	fault := func(format string, args ...any) error { return &dataFault{d.Name, fmt.Sprintf(format, args...)} }
	unseen := func(dir string, err error) error {
		switch hidden := sandboxRemedy(dir); {
		case hidden != "":
			return fault("the agent cannot access %s. %s", dir, hidden.String())
		case errors.Is(err, fs.ErrPermission):
			return fault("the agent's user cannot access %s; grant it execute permission on the parent "+
				"directories", dir)
		case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR):
			return fault("%v", err)
		}
		return fault("the directory %s does not exist; mount or create it, or remove this host from the data "+
			"mount", dir)
	}
	if d.Folder != "" && !fs.ValidPath(d.Folder) {
		return "", fault("%q is not a valid folder path", d.Folder)
	}
	at, err := filepath.EvalSymlinks(string(allowed))
	if err != nil {
		if failed, ok := errors.AsType[*fs.PathError](err); ok && sandboxRemedy(failed.Path) != "" {
			return "", unseen(failed.Path, err) // the source can be a link into a hidden directory
		}
		return "", unseen(string(allowed), err)
	}
	rest := strings.TrimPrefix(path.Join(string(d.Source), d.Folder), string(allowed))
	for name := range strings.FieldsFuncSeq(rest, func(r rune) bool { return r == '/' }) {
		above := at
		at = filepath.Join(above, name)
		info, err := os.Lstat(at)
		switch {
		case err != nil:
			return "", unseen(at, err)
		case info.Mode().Type() == fs.ModeSymlink:
			return "", fault("%s is a symbolic link; specify its target instead", at)
		case !onlyRootWrites(above):
			return "", fault("users other than root can write to %s and could replace %s with a link; remove that "+
				"permission, or list the directory itself in KIOSC_DATA_SOURCES", above, name)
		}
	}
	if info, err := os.Stat(at); err != nil || !info.IsDir() {
		return "", fault("%s is not a directory", at)
	}
	if dir := datamount.Source(at).System(own...); dir != "" {
		return "", fault("%s cannot be mounted in apps, because it overlaps the system directory %s", at, dir)
	}
	return at, nil
}

// onlyRootWrites tells whether nobody but root can change what is in a directory.
func onlyRootWrites(dir string) bool {
	info, err := os.Stat(dir)
	if err != nil {
		return false
	}
	owner, known := info.Sys().(*syscall.Stat_t)
	return known && owner.Uid == 0 && info.Mode().Perm()&0o022 == 0
}
