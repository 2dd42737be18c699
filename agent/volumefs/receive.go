package volumefs

import (
	"errors"
	"io"

	"golang.org/x/sys/unix"

	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
)

// Receiver makes a directory equal to that of a Sender. Nothing else may write to it.
type Receiver struct {
	root     node
	progress *Progress
	space    space
	stored   known
	buffer   []byte
	checked  bool // that the volume fits

	// The current pass:
	peer   *peer
	path   []byte
	counts transfer.VolumeResult
	// claimed has the files with several links that an entry has taken. Their other names must be linked explicitly.
	claimed map[inode]bool
	// rounded has the times that this file system cannot store exactly.
	rounded map[inode]timestamp
	again   bool
}

// NewReceiver opens a directory.
func NewReceiver(dir string, progress *Progress) (*Receiver, error) {
	root, err := openRoot(dir)
	if err != nil {
		return nil, err
	}
	return &Receiver{
		root:     root,
		progress: progress,
		space:    space{root: root.dir},
		stored:   make(known),
		buffer:   make([]byte, readSize),
	}, nil
}

// Close closes the directory.
func (r *Receiver) Close() error { return errors.Join(r.space.wait(), unix.Close(r.root.dir)) }

// Receive runs a pass, and writes the files to the disk. A final pass also compares them with the sender's digest.
func (r *Receiver) Receive(conn io.ReadWriter, final bool) (result transfer.VolumeResult, err error) {
	r.peer = newPeer(conn)
	if err := r.welcome(final); err != nil {
		return result, err
	}
	for range 2 {
		if result, err = r.receiveTree(final); err != nil || !r.again {
			return result, err
		}
	}
	return result, errMismatch
}

func (r *Receiver) welcome(final bool) error {
	var h hello
	switch err := r.peer.expect(msgHello, &h); {
	case err != nil:
		return err
	case h.Version != protocolVersion:
		return transfer.ErrUnsupported
	case h.Final != final:
		return errInvalid
	case h.Root == identify(&r.root):
		return msg.Error("both Docker hosts use the same Docker Engine, so the volume cannot be copied")
	}
	r.progress.Total.Store(h.Usage.Bytes)
	if !r.checked {
		have, err := measure(r.root.dir, r.progress)
		if err == nil {
			err = r.space.require(h.Usage.Allocated - have.Allocated)
		}
		if r.checked = err == nil; err != nil {
			return err
		}
	}
	fd, names, err := r.root.list()
	if err != nil {
		return err
	}
	unix.Close(fd)
	return r.peer.sendNow(msgWelcome, len(names) == 0)
}

func (r *Receiver) receiveTree(final bool) (result transfer.VolumeResult, err error) {
	r.path, r.counts, r.again = []byte("."), result, false
	r.claimed, r.rounded = make(map[inode]bool), make(map[inode]timestamp)
	var top entry
	if err := r.peer.expect(msgEntry, &top); err != nil {
		return result, err
	}
	if top.kind() != unix.S_IFDIR {
		return result, errInvalid
	}
	if err := r.receiveDirectory(&r.root, &top); err != nil {
		return result, at(r.path, err)
	}
	var theirs transfer.VolumeResult
	if err := r.peer.expect(msgDone, &theirs); err != nil {
		return result, err
	}
	// Earlier passes also sync, which shortens the final one.
	synced := make(chan error, 1)
	go func() { synced <- r.space.sync() }()
	if result = r.counts; final && !r.again {
		if result, err = r.summarize(); err == nil && result != theirs {
			err = errMismatch
		}
	}
	if err := errors.Join(err, <-synced); err != nil {
		return result, err
	}
	return result, r.peer.sendNow(msgVerdict, verdict{r.again, result.Digest})
}

// receiveDirectory merges the entries with the existing names, which are in the same order. On failure, r.path is the
// affected file.
func (r *Receiver) receiveDirectory(dir *node, self *entry) error {
	fd, existing, err := dir.list()
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	parent := len(r.path)
	for previous := ""; ; {
		r.path = r.path[:parent]
		e, err := r.nextEntry(previous)
		if err != nil {
			return err
		}
		for ; len(existing) > 0 && (e == nil || existing[0] < e.Name); existing = existing[1:] {
			if err := (&node{dir: fd, name: existing[0]}).remove(r.progress); err != nil {
				return err
			}
		}
		if e == nil {
			if err := dir.refresh(); err != nil {
				return err
			}
			return r.apply(dir, self)
		}
		previous, r.path = e.Name, append(append(r.path, '/'), e.Name...)
		n := &node{dir: fd, name: e.Name}
		if len(existing) > 0 && existing[0] == e.Name {
			existing, err = existing[1:], n.refresh()
		}
		if err == nil {
			err = r.receiveEntry(n, e)
		}
		if err != nil {
			return err
		}
	}
}

// nextEntry returns nil at the end of a directory.
func (r *Receiver) nextEntry(previous string) (*entry, error) {
	kind, err := r.peer.next()
	if err != nil || kind == msgLeave {
		return nil, err
	}
	var e entry
	if kind != msgEntry || r.peer.decode(&e) != nil || !validName(e.Name) || e.Name <= previous || e.Size < 0 {
		return nil, errInvalid
	}
	r.progress.Steps.Add(1)
	return &e, nil
}

func (n *node) exists() bool { return n.stat.Mode != 0 }

func (r *Receiver) receiveEntry(n *node, e *entry) error {
	if e.kind() != unix.S_IFDIR {
		r.counts.Files++
	}
	if e.kind() == hardLink {
		return r.link(n, e.Target)
	}
	if n.exists() && !r.reusable(n, e) {
		if err := n.remove(r.progress); err != nil {
			return err
		}
		n.stat = unix.Stat_t{}
	}
	if !n.exists() {
		if err := r.space.use(pageSize); err != nil {
			return err
		}
	}
	if e.kind() == unix.S_IFREG {
		return r.receiveFile(n, e)
	}
	if !n.exists() {
		if err := n.create(e); err != nil {
			return err
		}
	}
	if e.kind() == unix.S_IFDIR {
		return r.receiveDirectory(n, e)
	}
	return r.apply(n, e)
}

// reusable reports whether an existing file can be updated in place, and claims it.
func (r *Receiver) reusable(n *node, e *entry) bool {
	if n.kind() != e.kind() || r.claimed[n.inode()] || n.kind() == unix.S_IFBLK || n.kind() == unix.S_IFCHR {
		return false
	}
	if n.kind() == unix.S_IFLNK {
		if target, err := n.readLink(); err != nil || target != e.Target {
			return false
		}
	}
	if n.kind() != unix.S_IFDIR && n.stat.Nlink > 1 {
		r.claimed[n.inode()] = true
	}
	return true
}

func (r *Receiver) apply(n *node, e *entry) error {
	err := n.apply(e)
	if err == nil && timestampOf(n.stat.Mtim) != e.Mtime {
		r.rounded[n.inode()] = e.Mtime
	}
	return err
}

func (r *Receiver) link(n *node, path string) error {
	first, err := resolve(r.root.dir, path)
	if err != nil {
		return err
	}
	defer unix.Close(first.dir)
	if first.kind() == unix.S_IFDIR {
		return errInvalid
	}
	if n.exists() && n.inode() == first.inode() {
		return nil
	}
	if err := n.remove(r.progress); err != nil {
		return err
	}
	before := first.stamp(nil)
	if err := unix.Linkat(first.dir, first.name, n.dir, n.name, 0); err != nil {
		return err
	}
	if content, ok := r.stored[before]; ok && first.refresh() == nil { // the link has changed the ctime
		delete(r.stored, before)
		r.stored.put(first.stamp(nil), content)
	}
	return nil
}

// summarize computes the result from the file system. It reads only the content that this process has not seen.
func (r *Receiver) summarize() (transfer.VolumeResult, error) {
	s := newSummary()
	w := walker{progress: r.progress}
	w.leave = func() error {
		s.leave()
		return nil
	}
	w.visit = func(n *node, earlier string) (err error) {
		e, content := entry{Name: n.name, Target: earlier}, digest{}
		if earlier == "" {
			e, err = n.describe()
			if exact, ok := r.rounded[n.inode()]; ok {
				e.Mtime = exact
			}
		}
		if err == nil && e.kind() == unix.S_IFREG {
			content, err = r.digestOf(n)
		}
		s.add(e, content)
		return err
	}
	err := w.run(r.root.dir)
	return s.result(true), err
}

func (r *Receiver) digestOf(n *node) (digest, error) {
	if content, ok := r.stored[n.stamp(nil)]; ok {
		return content, nil
	}
	fd, err := n.open(unix.O_RDONLY | unix.O_NOATIME)
	if err != nil {
		return digest{}, err
	}
	defer unix.Close(fd)
	return (&blocks{fd: fd, size: n.stat.Size, buffer: r.buffer, progress: r.progress}).digest()
}
