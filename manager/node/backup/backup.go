// Package backup writes the cluster's state to a single file, verifies such files and restores a data directory from
// one. It saves scheduled backups to a directory or to S3 and prunes old ones.
//
// docs/internals/backup-format.md specifies the format. Callers authorize backups.
//
// Invariants:
//   - A file with a wrong checksum is never accepted. Checking it needs no passphrase.
//   - A new backup holds live records only. Except in version 1, everything but its Header is encrypted.
//   - Decrypted data reaches a disk only in a data directory.
//   - Memory use does not grow with the size of the state.
package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/klauspost/compress/zstd"

	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/cluster/store"
)

const (
	magic     = "KIOSCBAK"
	version   = 2
	headBytes = len(magic) + 2 + 4
	maxHeader = 64 << 10
	// maxState bounds what a backup unpacks to, so that a forged one can't fill the disk: 64 GiB.
	maxState = 64 << 30
)

// Header says what a backup is of.
type Header struct {
	ClusterID string    `json:"cluster_id"`
	CreatedAt time.Time `json:"created_at"`
	// Index and Term are the place in the Raft log that the state stands at.
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// Kiosc is the version that has written it, StateFormat that of the state.
	Kiosc       string `json:"kiosc"`
	StateFormat uint64 `json:"state_format"`
	// WrappedKey is the cluster key, wrapped by the passphrase. Only version 1 has it.
	WrappedKey []byte `json:"wrapped_key,omitempty"`
	// Encrypted is set when a backup is read. It is false for version 1.
	Encrypted bool `json:"-"`
}

// Passphrase opens a backup.
type Passphrase struct {
	Text string
	// Undecoded is optional: the bytes of the file that Text was decoded from. A version 1 backup may need them.
	Undecoded string
}

// Write writes the current state and the cluster keys, encrypted with the passphrase. It fills in the header's Index
// and StateFormat.
func Write(w io.Writer, from *state.Store, h Header, keys pki.Keys, passphrase string) error {
	return writeFor(w, from, h, keys, passphrase, state.KnownLevel)
}

// writeFor is Write for a reader that accepts feature levels up to known.
func writeFor(w io.Writer, from *state.Store, h Header, keys pki.Keys, passphrase string,
	known state.FeatureLevel) error {
	return writeFile(w, from, version, h, func(w io.Writer, head []byte, records store.Records) error {
		return writePayload(w, passphrase, head, keys, state.HideLevel(records, known))
	})
}

// writeFile writes what all versions have in common around a payload.
func writeFile(w io.Writer, from *state.Store, version uint16, h Header,
	payload func(w io.Writer, head []byte, records store.Records) error) error {
	snapshot, err := from.Snapshot()
	if err != nil {
		return err
	}
	defer snapshot.Close()
	h.Index, h.StateFormat = snapshot.Index, state.Format
	head, err := json.Marshal(h)
	if err != nil {
		return fmt.Errorf("encoding the backup's header: %w", err)
	}
	sum := sha256.New()
	all := io.MultiWriter(w, sum)
	begin := binary.BigEndian.AppendUint16([]byte(magic), version)
	begin = binary.BigEndian.AppendUint32(begin, uint32(len(head)))
	if _, err := all.Write(append(begin, head...)); err != nil {
		return fmt.Errorf("writing the backup: %w", err)
	}
	if err := payload(all, head, snapshot.Records); err != nil {
		return fmt.Errorf("writing the backup: %w", err)
	}
	if _, err := w.Write(sum.Sum(nil)); err != nil {
		return fmt.Errorf("writing the backup: %w", err)
	}
	return nil
}

var errDamaged = errors.New("the backup is damaged or truncated: its checksum does not match. Use another backup")

// file is a backup whose checksum is correct.
type file struct {
	Header
	rawHeader []byte
	body      *io.SectionReader // between the header and the checksum
}

// read verifies a backup's checksum and reads its header.
func read(f *os.File) (*file, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("opening the backup: %w", err)
	}
	head := make([]byte, headBytes)
	if _, err := f.ReadAt(head, 0); err != nil || !bytes.HasPrefix(head, []byte(magic)) {
		return nil, errors.New("the file is not a Kiosc backup")
	}
	v := binary.BigEndian.Uint16(head[len(magic):])
	if v < 1 || v > version {
		return nil, fmt.Errorf("the backup has format version %d, but this version of Kiosc reads only 1 to %d; "+
			"upgrade Kiosc", v,
			version)
	}
	length := int64(binary.BigEndian.Uint32(head[len(magic)+2:]))
	body := info.Size() - sha256.Size
	if length > maxHeader || int64(headBytes)+length > body {
		return nil, errDamaged
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, io.NewSectionReader(f, 0, body)); err != nil {
		return nil, fmt.Errorf("reading the backup: %w", err)
	}
	want := make([]byte, sha256.Size)
	if _, err := f.ReadAt(want, body); err != nil || !bytes.Equal(want, sum.Sum(nil)) {
		return nil, errDamaged
	}
	raw := make([]byte, length)
	b := &file{
		Header:    Header{Encrypted: v > 1},
		rawHeader: raw,
		body:      io.NewSectionReader(f, int64(headBytes)+length, body-int64(headBytes)-length),
	}
	if _, err := f.ReadAt(raw, int64(headBytes)); err != nil {
		return nil, fmt.Errorf("reading the backup: %w", err)
	}
	if err := json.Unmarshal(raw, &b.Header); err != nil {
		return nil, fmt.Errorf("reading the backup's header: %w", err)
	}
	if b.StateFormat > state.Format {
		return nil, fmt.Errorf("the backup was created by Kiosc %s, whose data this version cannot read; upgrade "+
			"Kiosc", b.Kiosc)
	}
	return b, nil
}

// contents is what a passphrase gives access to.
type contents struct {
	// keys has two entries if the backup was taken during a rotation of the cluster key.
	keys pki.Keys
	// records can be read once. They are complete and authentic only if reading ends without an error.
	records store.Records
}

// open checks the passphrase. Reading the records of a version 1 backup needs disk space in dir.
func (b *file) open(p Passphrase, dir string) (*contents, error) {
	if b.Encrypted {
		return b.decrypt(p.Text)
	}
	return b.unwrap(p, dir)
}

// decompress decodes synchronously, so there is nothing to close.
func decompress(r io.Reader) (io.Reader, error) {
	unpacked, err := zstd.NewReader(strictReader{r}, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return nil, fmt.Errorf("reading the backup: %w", err)
	}
	return &boundedReader{r: unpacked}, nil
}

// strictReader replaces io.ErrUnexpectedEOF, which zstd takes for a regular end if it comes between two frames.
type strictReader struct{ r io.Reader }

func (s strictReader) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("it is truncated")
	}
	return n, err
}

// boundedReader fails after maxState bytes. An io.LimitReader would make the state look complete there.
type boundedReader struct {
	r     io.Reader
	count int64
}

func (b *boundedReader) Read(p []byte) (int, error) {
	if b.count > maxState {
		return 0, fmt.Errorf("it unpacks to more than %d GiB", maxState>>30)
	}
	n, err := b.r.Read(p)
	b.count += int64(n)
	return n, err
}
