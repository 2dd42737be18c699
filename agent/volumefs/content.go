package volumefs

import (
	"bytes"
	"errors"
	"fmt"
	"math"

	"github.com/zeebo/xxh3"
	"golang.org/x/sys/unix"
)

const (
	// blockSize is the unit in which content is compared and sent.
	blockSize = 64 << 10
	// pageSize is the unit of holes.
	pageSize = 4 << 10
	readSize = 4 * blockSize
)

var zeros [blockSize]byte

func isZero(block []byte) bool { return bytes.Equal(block, zeros[:len(block)]) }

// digest is the XOR of the hashes of a file's blocks, so it can be updated in place. Blocks of zeros count as holes.
// The hash detects faults, not forgery: whoever controls the input can write to the volume anyway.
type digest struct {
	_      struct{} `cbor:",toarray"`
	Hi, Lo uint64
}

func hashBlock(offset int64, block []byte) digest {
	sum := xxh3.Hash128Seed(block, uint64(offset))
	return digest{Hi: sum.Hi, Lo: sum.Lo}
}

// toggle adds or removes a block.
func (d *digest) toggle(block digest) { d.Hi, d.Lo = d.Hi^block.Hi, d.Lo^block.Lo }

// blocks reads the blocks of a file that are not all zeros. If the file shrinks, the rest counts as zeros.
type blocks struct {
	fd       int
	size     int64
	buffer   []byte // readSize
	progress *Progress

	offset int64 // of unread
	unread []byte
}

// next returns a nil block at the end. The block is valid until the next call.
func (b *blocks) next() (offset int64, block []byte, err error) {
	for {
		if len(b.unread) == 0 {
			if err := b.fill(); err != nil || len(b.unread) == 0 {
				return math.MaxInt64, nil, err
			}
		}
		offset, block = b.offset, b.unread[:min(len(b.unread), blockSize)]
		b.offset, b.unread = offset+int64(len(block)), b.unread[len(block):]
		if !isZero(block) {
			return offset, block, nil
		}
	}
}

func (b *blocks) fill() error {
	if b.offset >= b.size {
		return nil
	}
	b.progress.Steps.Add(1)
	// This also waits for a write in progress, whose ctime is already set.
	data, err := unix.Seek(b.fd, b.offset, unix.SEEK_DATA)
	if errors.Is(err, unix.ENXIO) || data >= b.size {
		return nil
	}
	if err == nil {
		b.offset = data - data%blockSize
	}
	b.unread = b.buffer[:min(int64(len(b.buffer)), b.size-b.offset)]
	return readAt(b.fd, b.unread, b.offset)
}

func (b *blocks) digest() (sum digest, err error) {
	for {
		offset, block, err := b.next()
		if block == nil {
			return sum, err
		}
		sum.toggle(hashBlock(offset, block))
	}
}

// readAt pads with zeros at the end of the file.
func readAt(fd int, p []byte, offset int64) error {
	for len(p) > 0 {
		n, err := unix.Pread(fd, p, offset)
		if err != nil {
			return fmt.Errorf("reading: %w", err)
		}
		if n == 0 {
			clear(p)
			break
		}
		p, offset = p[n:], offset+int64(n)
	}
	return nil
}

func writeAt(fd int, p []byte, offset int64) error {
	for len(p) > 0 {
		n, err := unix.Pwrite(fd, p, offset)
		if err != nil {
			return fmt.Errorf("writing: %w", err)
		}
		p, offset = p[n:], offset+int64(n)
	}
	return nil
}

// writeSparse writes to a range that is a hole, and skips pages of zeros.
func writeSparse(fd int, p []byte, offset int64) (written int64, err error) {
	start := 0
	flush := func(end int) error {
		written += int64(end - start)
		return writeAt(fd, p[start:end], offset+int64(start))
	}
	for page := 0; page < len(p); page += pageSize {
		if end := min(len(p), page+pageSize); isZero(p[page:end]) {
			if err := flush(page); err != nil {
				return written, err
			}
			start = end
		}
	}
	err = flush(len(p))
	return written, err
}

// punch turns up to one block into a hole.
func punch(fd int, offset int64, size int) error {
	err := unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, blockSize)
	if errors.Is(err, unix.EOPNOTSUPP) {
		return writeAt(fd, zeros[:size], offset)
	}
	return err
}
