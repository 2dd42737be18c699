package volumefs

import (
	"encoding/binary"

	"golang.org/x/sys/unix"
)

// receiveFile stores a regular file. n is a regular file or does not exist.
func (r *Receiver) receiveFile(n *node, e *entry) error {
	kind, err := r.peer.next()
	if err != nil {
		return err
	}
	var content digest
	before := n.stamp(nil)
	if kind == msgKeep {
		content, err = r.keep(n, e)
	} else {
		content, err = r.write(n, e, kind)
	}
	if err == nil {
		err = r.apply(n, e)
	}
	if err != nil {
		return err
	}
	delete(r.stored, before)
	r.stored.put(n.stamp(nil), content)
	r.counts.Bytes += e.Size
	r.progress.Done.Store(r.counts.Bytes)
	return nil
}

// keep checks a file that the sender has skipped, and returns its actual digest.
func (r *Receiver) keep(n *node, e *entry) (content digest, err error) {
	var want digest
	if err := r.peer.decode(&want); err != nil {
		return content, err
	}
	if !n.exists() { // later entries may link to it
		r.again = true
		if err := unix.Mknodat(n.dir, n.name, unix.S_IFREG|0o600, 0); err != nil {
			return content, err
		}
		return content, n.refresh()
	}
	content, err = r.digestOf(n)
	r.again = r.again || content != want || n.stat.Size != e.Size
	return content, err
}

// incoming is a file that is being written.
type incoming struct {
	blocks         // the existing ones
	patch   bool   // existing blocks are kept
	content digest // of the blocks that were listed or written
}

// write handles the messages of a file's content, starting with the current one.
func (r *Receiver) write(n *node, e *entry, kind byte) (content digest, err error) {
	f := incoming{patch: kind == msgQuery && n.exists()}
	if n.exists() && !f.patch { // ext4 flushes a truncated file when it is closed
		delete(r.claimed, n.inode())
		if err := n.remove(r.progress); err != nil {
			return content, err
		}
	}
	fd, err := n.open(unix.O_RDWR | unix.O_CREAT | unix.O_NOATIME)
	if err != nil {
		return content, err
	}
	defer unix.Close(fd)
	f.blocks = blocks{fd: fd, size: e.Size, buffer: r.buffer, progress: r.progress}
	if f.patch {
		err = unix.Ftruncate(fd, e.Size)
	} else {
		f.offset = e.Size
	}
	for err == nil && kind != msgEnd {
		switch kind {
		case msgQuery:
			err = r.listBlocks(&f)
		case msgData, msgHole:
			err = r.writeBlock(&f, kind)
		default:
			err = errInvalid
		}
		if err == nil {
			kind, err = r.peer.next()
		}
	}
	if err == nil {
		err = r.peer.decode(&content)
	}
	if err != nil {
		return content, err
	}
	// A sender that has not queried all blocks would leave some out of the digest.
	if _, unlisted, err := f.next(); err != nil || unlisted != nil || content != f.content {
		return content, errMismatch
	}
	if err = unix.Fstat(fd, &n.stat); err == nil && n.stat.Size != e.Size { // it ends with a hole
		if err = unix.Ftruncate(fd, e.Size); err == nil {
			err = unix.Fstat(fd, &n.stat)
		}
	}
	return content, err
}

func (r *Receiver) listBlocks(f *incoming) error {
	var list hashes
	for len(list) < maxHashes {
		offset, block, err := f.next()
		if err != nil {
			return err
		}
		if block == nil {
			f.offset = f.size // new blocks can follow
			break
		}
		hash := hashBlock(offset, block)
		f.content.toggle(hash)
		list = append(list, blockHash{Offset: offset, Hash: hash})
	}
	return r.peer.sendNow(msgHashes, list)
}

func (r *Receiver) writeBlock(f *incoming, kind byte) error {
	if len(r.peer.payload) < 8 {
		return errInvalid
	}
	offset, block := int64(binary.BigEndian.Uint64(r.peer.payload)), r.peer.payload[8:]
	size := int(min(blockSize, f.size-offset))
	if offset < 0 || offset >= f.offset || offset%blockSize != 0 || kind == msgData && len(block) != size {
		return errInvalid
	}
	if f.patch {
		old := make([]byte, size)
		if err := readAt(f.fd, old, offset); err != nil {
			return err
		}
		if !isZero(old) {
			f.content.toggle(hashBlock(offset, old))
			if err := punch(f.fd, offset, size); err != nil {
				return err
			}
		}
	}
	if kind == msgHole {
		return nil
	}
	f.content.toggle(hashBlock(offset, block))
	written, err := writeSparse(f.fd, block, offset)
	if err != nil {
		return err
	}
	r.progress.Done.Store(r.counts.Bytes + offset)
	return r.space.use(written)
}
