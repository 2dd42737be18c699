package volumefs

import (
	"archive/tar"
	"errors"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
)

const (
	// An archive can have one entry for each bytesPerEntry of its size limit, within these bounds.
	minEntries, maxEntries, bytesPerEntry = 10_000, 10_000_000, 1 << 10
	// maxHoles limits the time for sparse files, whose holes archive/tar expands.
	maxHoles = 4 << 40
)

var (
	errOutside    = msg.Error("the path leads outside the volume; create the archive with relative paths")
	errNotInDir   = msg.Error("the path leads through a symbolic link or a file")
	errLinkTarget = msg.Error("the hard link does not refer to an earlier file in the archive")
	errFileType   = msg.Error("a volume cannot contain devices or other special files; remove them from the archive")
)

// ImportOptions are the limits and owners of an import.
type ImportOptions struct {
	// MaxBytes limits the size of the files, without the holes of sparse entries; 0 for no limit.
	MaxBytes int64
	// Existing is the directory that the files will replace, if there is one. See the package comment.
	Existing string
}

type importer struct {
	archive  *archive
	progress *Progress
	space    space
	buffer   []byte
	result   transfer.VolumeResult

	maxBytes, maxEntries  int64
	bytes, entries, holes int64

	// owner is the top directory that a foreign archive adapts to.
	owner   entry
	foreign bool
	// open are the directories down to the current entry. Each gets its metadata when it is closed.
	open []openDirectory
}

type openDirectory struct {
	node
	fd   int
	want entry
}

// Import replaces the content of a directory with that of a tar or tar.gz archive, and writes it to the disk. After a
// failure, the directory has a part of the files.
func Import(dir string, r io.Reader, options ImportOptions, progress *Progress) (transfer.VolumeResult, error) {
	root, err := openRoot(dir)
	if err != nil {
		return transfer.VolumeResult{}, err
	}
	im := importer{
		progress:   progress,
		space:      space{root: root.dir},
		buffer:     make([]byte, readSize),
		maxBytes:   math.MaxInt64,
		maxEntries: maxEntries,
		open:       []openDirectory{{node: root, fd: root.dir}},
	}
	defer func() {
		_ = im.space.wait()
		for _, d := range im.open {
			unix.Close(d.fd)
		}
	}()
	if options.MaxBytes > 0 {
		im.maxBytes, im.maxEntries = options.MaxBytes, min(maxEntries, max(minEntries, options.MaxBytes/bytesPerEntry))
	}
	if im.owner, err = topDirectory(options.Existing); err != nil {
		return im.result, err
	}
	im.open[0].want = im.owner
	if err := root.empty(progress); err != nil {
		return im.result, err
	}
	if im.archive, err = openArchive(r); err == nil {
		err = im.run()
	}
	return im.result, err
}

func topDirectory(dir string) (entry, error) {
	now := timestamp{Sec: time.Now().Unix()}
	if dir == "" {
		return entry{Mode: unix.S_IFDIR | 0o777, Mtime: now, Atime: now}, nil
	}
	root, err := openRoot(dir)
	if err != nil {
		return entry{}, err
	}
	defer unix.Close(root.dir)
	e, err := root.describe()
	e.Mtime, e.Atime = now, now
	return e, err
}

func (im *importer) run() error {
	for {
		h, err := im.archive.next()
		if err != nil {
			return err
		}
		if h == nil {
			break
		}
		if im.archive.entries == 1 {
			im.foreign = h.PAXRecords["comment"] != ExportComment
		}
		if err := im.extract(h); err != nil {
			return at([]byte(h.Name), err)
		}
	}
	if im.archive.entries == 0 {
		return errEmpty
	}
	if err := errors.Join(im.enter(nil), im.open[0].finish()); err != nil {
		return at([]byte("."), err)
	}
	return im.space.sync()
}

// split returns the components of a path in the archive.
func split(path string) ([]string, error) {
	names := slices.DeleteFunc(strings.Split(path, "/"), func(name string) bool { return name == "" || name == "." })
	if strings.HasPrefix(path, "/") || slices.ContainsFunc(names, func(name string) bool { return !validName(name) }) {
		return nil, errOutside
	}
	return names, nil
}

func (im *importer) extract(h *tar.Header) error {
	if err := im.count(); err != nil || h.Typeflag == tar.TypeXGlobalHeader || h.Typeflag == 'V' { // 'V' is a label
		return err
	}
	names, err := split(h.Name)
	if err != nil {
		return err
	}
	if im.foreign {
		im.result.Odd.Note(strings.Join(names, "/"))
	}
	e, err := im.entryOf(h)
	if err != nil {
		return err
	}
	if e.kind() == unix.S_IFDIR {
		if err := im.enter(names); err != nil {
			return err
		}
		if len(names) > 0 || !im.foreign {
			im.open[len(names)].want = e
		}
		return nil
	}
	if len(names) == 0 {
		return errOutside
	}
	if err := im.enter(names[:len(names)-1]); err != nil {
		return err
	}
	n := &node{dir: im.open[len(names)-1].fd, name: names[len(names)-1]}
	im.result.Files++
	if e.kind() == hardLink {
		return im.link(n, h.Linkname)
	}
	if err := im.makeWay(n); err != nil {
		return err
	}
	if e.kind() == unix.S_IFREG {
		err = im.writeFile(n, h)
	} else {
		err = n.create(&e)
	}
	if err != nil {
		return err
	}
	return n.apply(&e)
}

// count accounts for an entry or an implied directory.
func (im *importer) count() error {
	im.progress.Steps.Add(1)
	if im.entries++; im.entries > im.maxEntries {
		return msg.Error(msg.New("the archive has more than %d files", im.maxEntries))
	}
	return im.space.use(pageSize)
}

// makeWay removes an earlier version of a file, as in an archive that was appended to.
func (im *importer) makeWay(n *node) error {
	if err := unix.Unlinkat(n.dir, n.name, 0); !errors.Is(err, unix.ENOENT) {
		return err
	}
	return nil
}

func (im *importer) entryOf(h *tar.Header) (entry, error) {
	e := entry{
		Mode:   uint32(h.Mode & 0o7777),
		UID:    uint32(h.Uid),
		GID:    uint32(h.Gid),
		Mtime:  timestamp{Sec: h.ModTime.Unix(), Nsec: int64(h.ModTime.Nanosecond())},
		Target: h.Linkname,
	}
	if e.Atime = e.Mtime; !h.AccessTime.IsZero() {
		e.Atime = timestamp{Sec: h.AccessTime.Unix(), Nsec: int64(h.AccessTime.Nanosecond())}
	}
	switch h.Typeflag {
	case tar.TypeLink:
		return entry{}, nil
	case tar.TypeReg, tar.TypeCont, tar.TypeGNUSparse:
		e.Mode |= unix.S_IFREG
	case tar.TypeDir, 'D': // GNU tar's incremental format
		e.Mode |= unix.S_IFDIR
	case tar.TypeSymlink:
		e.Mode |= unix.S_IFLNK
	case tar.TypeFifo:
		e.Mode |= unix.S_IFIFO
	default:
		return e, errFileType
	}
	for _, key := range slices.Sorted(maps.Keys(h.PAXRecords)) {
		name, ok := strings.CutPrefix(key, paxXattr)
		if ok && portable(name) && (!im.foreign || strings.HasPrefix(name, "user.")) {
			e.Xattrs = append(e.Xattrs, xattr{Name: unescapeXattr.Replace(name), Value: h.PAXRecords[key]})
		}
	}
	if im.foreign {
		im.adopt(&e)
	}
	return e, nil
}

// adopt makes a file usable by whoever can write to the existing volume.
func (im *importer) adopt(e *entry) {
	e.UID, e.GID = im.owner.UID, im.owner.GID
	e.Mode = e.Mode&^(unix.S_ISUID|unix.S_ISGID) | 0o400
	if e.kind() == unix.S_IFDIR {
		e.Mode |= 0o700 | im.owner.Mode&unix.S_ISGID
	}
	if e.UID == 0 && im.owner.Mode&0o020 != 0 {
		e.Mode |= e.Mode & 0o700 >> 3
	}
	if e.UID == 0 && im.owner.Mode&0o002 != 0 {
		e.Mode |= e.Mode & 0o700 >> 6
	}
}

// enter makes a path the innermost open directory, and creates what is missing.
func (im *importer) enter(names []string) error {
	shared := 0
	for shared < len(names) && shared+1 < len(im.open) && im.open[shared+1].name == names[shared] {
		shared++
	}
	for len(im.open) > shared+1 {
		last := &im.open[len(im.open)-1]
		if err := last.finish(); err != nil {
			return err
		}
		unix.Close(last.fd)
		im.open = im.open[:len(im.open)-1]
	}
	for i, name := range names[shared:] {
		d := openDirectory{node: node{dir: im.open[len(im.open)-1].fd, name: name}}
		err := d.refresh()
		switch {
		case errors.Is(err, unix.ENOENT):
			d.want = entry{Mode: unix.S_IFDIR | 0o755, Mtime: im.owner.Mtime, Atime: im.owner.Atime}
			im.adopt(&d.want)
			if err = d.create(&d.want); err == nil && shared+i+1 < len(names) {
				err = im.count()
			}
		case err == nil && d.kind() != unix.S_IFDIR:
			err = errNotInDir
		case err == nil:
			d.want, err = d.describe()
		}
		if err == nil {
			d.fd, err = d.open(unix.O_DIRECTORY)
		}
		if err != nil {
			return err
		}
		im.open = append(im.open, d)
	}
	return nil
}

func (d *openDirectory) finish() error {
	if err := d.refresh(); err != nil {
		return err
	}
	return d.apply(&d.want)
}

func (im *importer) link(n *node, target string) error {
	names, err := split(target)
	if err != nil {
		return err
	}
	first, err := resolve(im.open[0].fd, strings.Join(names, "/"))
	if err != nil {
		return errLinkTarget
	}
	defer unix.Close(first.dir)
	if first.kind() == unix.S_IFDIR {
		return errLinkTarget
	}
	if n.refresh() == nil && n.inode() == first.inode() { // tar was given the file twice
		return nil
	}
	if err := im.makeWay(n); err != nil {
		return err
	}
	return unix.Linkat(first.dir, first.name, n.dir, n.name, 0)
}

func (im *importer) writeFile(n *node, h *tar.Header) error {
	fd, err := n.open(unix.O_WRONLY | unix.O_CREAT | unix.O_EXCL)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if h.Size > maxHoles-im.holes {
		return msg.Error(msg.New("the archive is larger than the limit of %s", msg.Bytes(min(im.maxBytes, maxHoles))))
	}
	for offset := int64(0); offset < h.Size; offset += readSize {
		chunk, before := im.buffer[:min(readSize, h.Size-offset)], im.archive.in.read
		if err := im.archive.fill(chunk); err != nil {
			return err
		}
		im.progress.Done.Store(im.result.Bytes + offset + int64(len(chunk)))
		stored, written := im.archive.in.read-before, int64(0)
		if im.holes += int64(len(chunk)) - stored; stored == 0 {
			continue
		}
		if written, err = writeSparse(fd, chunk, offset); err != nil {
			return err
		}
		if im.bytes += max(stored, written); im.bytes > im.maxBytes {
			return msg.Error(msg.New("the archive is larger than the limit of %s", msg.Bytes(im.maxBytes)))
		}
		if err := im.space.use(written); err != nil {
			return err
		}
	}
	im.result.Bytes += h.Size
	if err := unix.Ftruncate(fd, h.Size); err != nil {
		return err
	}
	return unix.Fstat(fd, &n.stat)
}
