package volumefs

import (
	"encoding/binary"
	"io"
	"math"
	"time"

	"golang.org/x/sys/unix"

	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
)

const (
	// SettleTime is how old a file's ctime must be to prove anything. Timestamps are coarse, so a later write could
	// leave a more recent one unchanged.
	SettleTime = 2 * time.Second
	// minDelta is the size below which sending a file is faster than a round trip.
	minDelta = 256 << 10
)

var errMismatch = msg.Error("the copy differs from the original")

// Sender sends a directory to a Receiver, in one or more passes.
type Sender struct {
	root     node
	progress *Progress
	usage    *usage
	sent     known
	buffer   []byte
	// trustCtime is set for file systems that update ctime when a clean page of a shared mapping is written to.
	trustCtime bool

	// The current pass:
	peer    *peer
	walker  walker
	summary *summary
	delta   bool // the receiver may have earlier versions of files
}

// NewSender opens a directory.
func NewSender(dir string, progress *Progress) (*Sender, error) {
	root, err := openRoot(dir)
	if err != nil {
		return nil, err
	}
	s := &Sender{root: root, progress: progress, sent: make(known), buffer: make([]byte, readSize)}
	var fs unix.Statfs_t
	if unix.Fstatfs(root.dir, &fs) == nil {
		s.trustCtime = fs.Type == unix.EXT4_SUPER_MAGIC || fs.Type == unix.XFS_SUPER_MAGIC ||
			fs.Type == unix.BTRFS_SUPER_MAGIC
	}
	return s, nil
}

// Close closes the directory.
func (s *Sender) Close() error { return unix.Close(s.root.dir) }

// Send runs a pass. The files may change during any pass but the final one. conn must buffer 32 KiB in each direction.
func (s *Sender) Send(conn io.ReadWriter, final bool) (result transfer.VolumeResult, err error) {
	if s.usage == nil {
		u, err := measure(s.root.dir, s.progress)
		if err != nil {
			return result, err
		}
		s.usage = &u
	}
	s.progress.Total.Store(s.usage.Bytes)
	s.peer = newPeer(conn)
	var empty bool
	if err := s.peer.sendNow(msgHello, hello{protocolVersion, final, *s.usage, identify(&s.root)}); err != nil {
		return result, err
	}
	if err := s.peer.expect(msgWelcome, &empty); err != nil {
		return result, err
	}
	if s.delta = !empty; empty {
		clear(s.sent)
	}
	result, v, err := s.sendTree(final)
	if err == nil && v.Again {
		clear(s.sent)
		result, v, err = s.sendTree(final)
	}
	if err == nil && (v.Again || v.Digest != result.Digest) {
		err = errMismatch
	}
	s.usage.Bytes = result.Bytes
	return result, err
}

func (s *Sender) sendTree(final bool) (result transfer.VolumeResult, v verdict, err error) {
	s.progress.Done.Store(0)
	s.summary = newSummary()
	s.walker = walker{live: !final, progress: s.progress, visit: s.visit, leave: func() error {
		s.summary.leave()
		return s.peer.write(msgLeave)
	}}
	if err := s.walker.run(s.root.dir); err != nil {
		return result, v, err
	}
	result = s.summary.result(final)
	if err := s.peer.sendNow(msgDone, result); err != nil {
		return result, v, err
	}
	err = s.peer.expect(msgVerdict, &v)
	return result, v, err
}

func (s *Sender) visit(n *node, earlier string) (err error) {
	e := entry{Name: n.name, Target: earlier}
	if earlier == "" {
		if n.kind() == unix.S_IFREG {
			return s.sendFile(n)
		}
		if e, err = n.describe(); err != nil {
			return err
		}
	}
	s.summary.add(e, digest{})
	return s.peer.send(msgEntry, e)
}

func (s *Sender) sendFile(n *node) (err error) {
	content, unchanged := s.sent[n.stamp(s.walker.path)]
	settled, fd := time.Now().Add(-SettleTime), -1
	if !unchanged {
		if fd, err = n.openRegular(); err != nil {
			return err
		}
		defer unix.Close(fd)
	}
	e, err := n.describe()
	if err != nil {
		return err
	}
	if err := s.peer.send(msgEntry, e); err != nil {
		return err
	}
	last := msgKeep
	if !unchanged {
		// Writes to a mapped page update ctime only if the page is clean, so write dirty pages back before reading.
		const writeAndWait = unix.SYNC_FILE_RANGE_WAIT_BEFORE | unix.SYNC_FILE_RANGE_WRITE |
			unix.SYNC_FILE_RANGE_WAIT_AFTER
		provable := s.walker.live && s.trustCtime && time.Unix(n.stat.Ctim.Unix()).Before(settled) &&
			unix.SyncFileRange(fd, 0, 0, writeAndWait) == nil
		if content, err = s.sendContent(fd, e.Size); err != nil {
			return err
		}
		if last = msgEnd; provable {
			s.sent.put(n.stamp(s.walker.path), content)
		}
	}
	s.summary.add(e, content)
	s.progress.Done.Store(s.summary.Bytes)
	return s.peer.send(last, content)
}

// sendContent merges the file's blocks with the receiver's, and sends the differences.
func (s *Sender) sendContent(fd int, size int64) (content digest, err error) {
	ours := blocks{fd: fd, size: size, buffer: s.buffer, progress: s.progress}
	theirs := remoteBlocks{peer: s.peer, more: s.delta && size >= minDelta}
	if err := theirs.query(); err != nil {
		return content, err
	}
	for {
		offset, block, err := ours.next()
		if err != nil {
			return content, err
		}
		remote, err := theirs.advance(offset)
		if err != nil || block == nil {
			return content, err
		}
		hash := hashBlock(offset, block)
		content.toggle(hash)
		s.progress.Done.Store(s.summary.Bytes + offset)
		if remote.Offset != offset || remote.Hash != hash {
			if err := s.peer.write(msgData, binary.BigEndian.AppendUint64(nil, uint64(offset)), block); err != nil {
				return content, err
			}
		}
	}
}

// remoteBlocks reads the hashes of the receiver's file. It queries one response ahead, so both sides read concurrently.
type remoteBlocks struct {
	peer   *peer
	more   bool
	unread hashes
}

func (r *remoteBlocks) query() error {
	if !r.more {
		return nil
	}
	return r.peer.sendNow(msgQuery, nil)
}

// advance turns the receiver's blocks before an offset into holes, and returns the next one.
func (r *remoteBlocks) advance(offset int64) (blockHash, error) {
	for {
		if len(r.unread) == 0 && !r.more {
			return blockHash{Offset: math.MaxInt64}, nil
		}
		if len(r.unread) == 0 {
			if err := r.peer.expect(msgHashes, &r.unread); err != nil {
				return blockHash{}, err
			}
			r.more = len(r.unread) == maxHashes
			if err := r.query(); err != nil {
				return blockHash{}, err
			}
			continue
		}
		next := r.unread[0]
		if next.Offset <= offset {
			r.unread = r.unread[1:]
		}
		if next.Offset >= offset {
			return next, nil
		}
		if err := r.peer.write(msgHole, binary.BigEndian.AppendUint64(nil, uint64(next.Offset))); err != nil {
			return blockHash{}, err
		}
	}
}
