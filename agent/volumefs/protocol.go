package volumefs

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/fxamacker/cbor/v2"
	"github.com/zeebo/xxh3"
	"golang.org/x/sys/unix"

	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
)

// The protocol between a Sender and a Receiver, which can be of different releases. A message is its type, a 32-bit
// length and the payload. Responses are in brackets:
//
//	pass      = hello [welcome] (directory done [verdict])+
//	directory = entry (directory | file | entry)* leave
//	file      = entry (keep | (query [hashes] | data | hole)* end)
//
// A file without a query replaces the receiver's. With queries, the receiver keeps the blocks that are not mentioned.
const (
	msgHello   byte = iota + 1
	msgWelcome      // whether the target is empty
	msgEntry
	msgLeave
	msgKeep // the digest of a file that an earlier pass has sent
	msgQuery
	msgHashes
	msgData // a 64-bit offset and a block
	msgHole // an offset
	msgEnd  // the file's digest
	msgDone // the result
	msgVerdict
)

const (
	protocolVersion = 1
	// maxMessage allows for many extended attributes.
	maxMessage = 8 << 20
	// maxHashes keeps a response so small that a pipe buffers it while the sender writes.
	maxHashes = 512
)

var (
	errInvalid     = errors.New("the other Docker host has sent invalid data")
	errInterrupted = msg.Error("the transfer was interrupted")
)

type hello struct {
	Version int
	Final   bool
	Usage   usage
	// Root identifies the top directory.
	Root string
}

// hashes lists the receiver's next blocks that are not all zeros. It is shorter than maxHashes at the end of the file.
type hashes []blockHash

type blockHash struct {
	_      struct{} `cbor:",toarray"`
	Offset int64
	Hash   digest
}

type verdict struct {
	// Again means that the receiver lacks a file that it was told to keep.
	Again  bool
	Digest string
}

// File names are not text, so strings are encoded as bytes.
var (
	encoding, _ = cbor.EncOptions{String: cbor.StringToByteString}.EncMode()
	decoding, _ = cbor.DecOptions{
		ByteStringToString:  cbor.ByteStringToStringAllowed,
		FieldNameByteString: cbor.FieldNameByteStringAllowed,
	}.DecMode()
)

// peer is one end of a pass.
type peer struct {
	in      *bufio.Reader
	out     *bufio.Writer
	payload []byte // of the last message
}

func newPeer(conn io.ReadWriter) *peer {
	return &peer{in: bufio.NewReaderSize(conn, 256<<10), out: bufio.NewWriterSize(conn, 256<<10)}
}

func interrupted(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", errInterrupted, err)
}

func (p *peer) write(kind byte, parts ...[]byte) error {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	_, err := p.out.Write(binary.BigEndian.AppendUint32(append(p.out.AvailableBuffer(), kind), uint32(size)))
	for _, part := range parts {
		_, err = p.out.Write(part) // errors are sticky
	}
	return interrupted(err)
}

func (p *peer) send(kind byte, value any) error {
	payload, err := encoding.Marshal(value)
	if err != nil {
		return err
	}
	return p.write(kind, payload)
}

// sendNow is for messages that the other side waits for.
func (p *peer) sendNow(kind byte, value any) error {
	if err := p.send(kind, value); err != nil {
		return err
	}
	return interrupted(p.out.Flush())
}

// next reads a message into p.payload.
func (p *peer) next() (kind byte, err error) {
	var header [5]byte
	if _, err := io.ReadFull(p.in, header[:]); err != nil {
		return 0, interrupted(err)
	}
	size := binary.BigEndian.Uint32(header[1:])
	if size > maxMessage {
		return 0, errInvalid
	}
	p.payload = slices.Grow(p.payload[:0], int(size))[:size]
	_, err = io.ReadFull(p.in, p.payload)
	return header[0], interrupted(err)
}

func (p *peer) decode(into any) error {
	if err := decoding.Unmarshal(p.payload, into); err != nil {
		return fmt.Errorf("%w: %w", errInvalid, err)
	}
	return nil
}

func (p *peer) expect(kind byte, into any) error {
	switch got, err := p.next(); {
	case err != nil:
		return err
	case got != kind:
		return errInvalid
	}
	return p.decode(into)
}

// identify returns a string that is equal for two mounts of the same directory, even in different containers.
func identify(root *node) string {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return fmt.Sprint(string(boot), root.inode())
}

// summary computes the result for a tree from its entries in order.
type summary struct {
	transfer.VolumeResult
	hash *xxh3.Hasher
}

func newSummary() *summary { return &summary{hash: xxh3.New()} }

func (s *summary) add(e entry, content digest) {
	if e.kind() != unix.S_IFDIR {
		s.Files++
	}
	s.Bytes += e.Size
	e.Atime = timestamp{} // reading changes it
	_ = encoding.NewEncoder(s.hash).Encode([]any{e, content})
}

func (s *summary) leave() { _, _ = s.hash.Write([]byte{0}) }

func (s *summary) result(final bool) transfer.VolumeResult {
	if final {
		s.Digest = fmt.Sprintf("xxh128:%x", s.hash.Sum128().Bytes())
	}
	return s.VolumeResult
}

// maxKnown bounds the memory for digests. Further files are read in every pass.
const maxKnown = 5_000_000

// known has the digests of files by their stamps.
type known map[xxh3.Uint128]digest

func (k known) put(stamp xxh3.Uint128, content digest) {
	if len(k) < maxKnown {
		k[stamp] = content
	}
}

// stamp changes with a file's content. Unlike mtime, ctime cannot be set.
func (n *node) stamp(path []byte) xxh3.Uint128 {
	s := &n.stat
	key := make([]byte, 0, 256)
	for _, v := range [...]int64{int64(s.Dev), int64(s.Ino), s.Size, s.Ctim.Sec, s.Ctim.Nsec, s.Mtim.Sec, s.Mtim.Nsec} {
		key = binary.BigEndian.AppendUint64(key, uint64(v))
	}
	return xxh3.Hash128(append(key, path...))
}
