package volumefs

import (
	"archive/tar"
	"bufio"
	"cmp"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"kiosc/cluster/transfer"
)

// The names in transfer.WorkFolder.
const newName, oldName = "new", "old"

// briefCopy is the size up to which a replacement exists twice too briefly to get an app stopped for its disk usage.
const briefCopy = 64 << 20

type placer struct {
	transfer.Placement
	progress *Progress
	source   string
	root     int
	from     node
	// to is the destination. If folders are missing, its dir is the innermost one that exists.
	to      node
	missing []string
	exists  bool
}

// Place does the work of transfer.PlaceFiles. Apps can use the target meanwhile, but no other Place may. If the process
// is killed, the next call removes the incomplete copy.
func Place(w io.Writer, target, source string, how transfer.Placement, progress *Progress) error {
	p := placer{Placement: how, progress: progress, source: source}
	if err := p.run(target); err != nil {
		return respond(w, at(nil, err))
	}
	return new(transfer.FileResponse).Send(w)
}

func (p *placer) run(target string) (err error) {
	if p.from, err = locate(p.source, p.From); err != nil {
		return err
	}
	defer unix.Close(p.from.dir)
	root, err := openRoot(target)
	if err != nil {
		return err
	}
	p.root = root.dir
	defer unix.Close(p.root)
	work := node{dir: p.root, name: transfer.WorkFolder}
	if err := work.remove(p.progress); err != nil {
		return err
	}
	if p.to.dir, err = root.open(unix.O_DIRECTORY); err != nil {
		return err
	}
	defer func() { unix.Close(p.to.dir) }()
	if err := p.findDestination(); err != nil {
		return err
	}
	if err := p.check(); err != nil {
		return err
	}
	if err := work.create(&entry{Mode: unix.S_IFDIR}); err != nil {
		return err
	}
	defer func() { _ = work.remove(p.progress) }() // the next call tries again
	fd, err := work.open(unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if err := p.copyTo(fd); err != nil {
		return err
	}
	if err := p.createFolders(); err != nil {
		return err
	}
	if err := p.rename(fd); err != nil {
		return err
	}
	return unix.Fsync(p.to.dir)
}

// descend makes a subdirectory the destination's dir.
func (p *placer) descend(name string) error {
	fd, err := (&node{dir: p.to.dir, name: name}).open(unix.O_DIRECTORY)
	if err == nil {
		unix.Close(p.to.dir)
		p.to.dir = fd
	}
	return asProblem(err)
}

func (p *placer) findDestination() error {
	names := strings.Split(string(p.To), "/")
	invalid := func(name string) bool { return !validName(name) }
	if names[0] == transfer.WorkFolder || slices.ContainsFunc(names, invalid) {
		return errInvalid
	}
	p.missing, p.to.name = names[:len(names)-1], names[len(names)-1]
	for ; len(p.missing) > 0; p.missing = p.missing[1:] {
		if err := p.descend(p.missing[0]); err == transfer.FileNotFound {
			return nil
		} else if err != nil {
			return err
		}
	}
	err := p.to.refresh()
	if p.exists = err == nil; err == unix.ENOENT {
		return nil
	}
	return err
}

func (p *placer) check() error {
	switch {
	case p.exists && !p.Replace:
		return transfer.FileExists
	case p.exists && p.Uploaded && (p.to.kind() == unix.S_IFDIR) != (p.from.kind() == unix.S_IFDIR):
		return transfer.FileOtherType
	case p.MaxBytes == 0:
		return nil
	}
	growth, err := p.allocated(p.from)
	if err == nil && p.exists && growth <= briefCopy {
		var freed int64
		freed, err = p.allocated(p.to)
		growth -= freed
	}
	if err != nil || growth <= 0 {
		return err
	}
	used, err := p.allocated(node{dir: p.root, name: "."})
	if err == nil && used+growth > p.MaxBytes {
		return transfer.FileOverLimit
	}
	return err
}

// allocated measures a file or a tree as disk limits do.
func (p *placer) allocated(n node) (bytes int64, err error) {
	w := walker{live: true, progress: p.progress, visit: func(n *node, earlier string) error {
		if earlier == "" {
			bytes += max(n.stat.Blocks*512, pageSize)
		}
		return nil
	}}
	err = w.runAt(&n, "./"+newName)
	return bytes, err
}

// copyTo copies the source to newName in a directory, and writes it to the disk.
func (p *placer) copyTo(work int) error {
	model := p.to.dir // of the uploaded files' owner
	if p.Uploaded && p.exists && p.to.kind() == unix.S_IFDIR {
		replaced, err := p.to.open(unix.O_DIRECTORY)
		if err != nil {
			return err
		}
		defer unix.Close(replaced)
		model = replaced
	}
	out, in := io.Pipe()
	exported := make(chan struct{})
	go func() {
		defer close(exported)
		in.CloseWithError(p.export(in))
	}()
	_, err := Import(fdPath(work), out, ImportOptions{Existing: fdPath(model)}, p.progress)
	out.Close()
	<-exported
	if err != nil || !p.Uploaded || !p.exists || p.to.kind() != unix.S_IFREG && p.to.kind() != unix.S_IFDIR {
		return err
	}
	// The app must be able to use the new version like the old one.
	copied := node{dir: work, name: newName}
	if err := copied.refresh(); err != nil {
		return err
	}
	now, mode := timestamp{Sec: time.Now().Unix()}, p.to.stat.Mode
	if p.to.kind() == unix.S_IFREG {
		mode &^= unix.S_ISUID | unix.S_ISGID
	}
	return copied.apply(&entry{
		Mode:  mode,
		UID:   p.to.stat.Uid,
		GID:   p.to.stat.Gid,
		Mtime: now,
		Atime: now,
	})
}

// export writes the source as an archive whose first entry tells Import whether to keep the owners.
func (p *placer) export(w io.Writer) error {
	x := exporter{out: bufio.NewWriterSize(w, 256<<10), buffer: make([]byte, readSize), progress: new(Progress)}
	x.walker = walker{progress: x.progress, visit: x.visit}
	top := &tar.Header{Format: tar.FormatPAX, Typeflag: tar.TypeDir, Name: "./", Mode: 0o700}
	if !p.Uploaded {
		top.PAXRecords = map[string]string{"comment": ExportComment}
	}
	if err := x.writeHeader(top, nil); err != nil {
		return err
	}
	if err := x.walker.runAt(&p.from, "./"+newName); err != nil {
		return err
	}
	return errors.Join(x.write(zeros[:2*tarBlock]), x.out.Flush())
}

// createFolders creates the missing folders, with the metadata that they have in a snapshot, or else their parent's.
func (p *placer) createFolders() error {
	names := strings.Split(string(p.To), "/")
	for i, name := range p.missing {
		model := fdPath(p.to.dir)
		if !p.Uploaded { // no app can reach the source, and locate has found no links on this path
			model = p.source + "/" + strings.Join(names[:len(names)-len(p.missing)+i], "/")
		}
		want, err := topDirectory(model)
		if err != nil {
			return err
		}
		folder := node{dir: p.to.dir, name: name}
		if err = folder.create(&want); err == nil {
			err = cmp.Or(folder.apply(&want), unix.Fsync(p.to.dir))
		}
		if err != nil && err != unix.EEXIST {
			return err
		}
		if err := p.descend(name); err != nil {
			return err
		}
	}
	return nil
}

// rename moves the copy to its destination, and anything that it replaces into the work folder.
func (p *placer) rename(work int) error {
	flags := uint(unix.RENAME_NOREPLACE)
	if p.exists {
		flags = unix.RENAME_EXCHANGE
	}
	err := unix.Renameat2(work, newName, p.to.dir, p.to.name, flags)
	if err == unix.EINVAL {
		err = p.renameWithoutFlags(work)
	}
	switch err {
	case unix.EEXIST:
		return transfer.FileExists
	case unix.ENOENT:
		return errChanged
	}
	return err
}

// renameWithoutFlags is for NFS and ZFS before 2.2. A folder is missing for a moment while it is replaced.
func (p *placer) renameWithoutFlags(work int) error {
	exists := p.to.refresh() == nil
	if exists && !p.exists {
		return unix.EEXIST
	}
	if !exists || p.to.kind() != unix.S_IFDIR && p.from.kind() != unix.S_IFDIR {
		return unix.Renameat(work, newName, p.to.dir, p.to.name)
	}
	if err := unix.Renameat(p.to.dir, p.to.name, work, oldName); err != nil {
		return err
	}
	err := unix.Renameat(work, newName, p.to.dir, p.to.name)
	if err != nil {
		err = errors.Join(err, unix.Renameat(work, oldName, p.to.dir, p.to.name))
	}
	return err
}
