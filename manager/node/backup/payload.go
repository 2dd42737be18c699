package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/unicode/norm"

	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/cluster/store"
)

// These limits bound the memory that reading a forged file takes.
const (
	maxWorkFactor = 18 // the default of the age command: 256 MiB
	maxWindow     = 32 << 20
	maxField      = 128 << 20
)

// bom is the byte order mark.
const bom = "\ufeff"

// normalize removes invisible differences between a passphrase in a file and the same one typed years later. It is part
// of the version 2 format and must not change.
func normalize(passphrase string) string {
	return cmp.Or(norm.NFC.String(strings.Trim(passphrase, bom+" \t\r\n")), passphrase)
}

// deriving serializes scrypt, so that concurrent backups do not multiply its memory.
var deriving sync.Mutex

var errPassphrase = errors.New("the passphrase is wrong")

// writePayload writes the encrypted part of a backup. It repeats the header in order to authenticate it.
func writePayload(w io.Writer, passphrase string, header []byte, keys pki.Keys, records store.Records) error {
	recipient, err := age.NewScryptRecipient(normalize(passphrase))
	if err != nil {
		return err
	}
	recipient.SetWorkFactor(workFactor)
	// The buffer takes age's header, so a slow client cannot block while the lock is held.
	buffered := bufio.NewWriter(w)
	deriving.Lock()
	encrypted, err := age.Encrypt(buffered, recipient)
	deriving.Unlock()
	if err != nil {
		return err
	}
	packed, err := zstd.NewWriter(encrypted, zstd.WithEncoderConcurrency(1))
	if err != nil {
		return err
	}
	// After an error the streams stay unterminated: a partial payload must not authenticate.
	if err := writeFields(packed, header, keys.Marshal()); err != nil {
		return err
	}
	if err := records(func(r store.Record) error { return writeFields(packed, r.Bucket, r.Key, r.Value) }); err != nil {
		return err
	}
	return errors.Join(packed.Close(), encrypted.Close(), buffered.Flush())
}

// decrypt opens a version 2 payload.
func (b *file) decrypt(passphrase string) (*contents, error) {
	identity, err := age.NewScryptIdentity(normalize(passphrase))
	if err != nil {
		return nil, err
	}
	identity.SetMaxWorkFactor(maxWorkFactor)
	deriving.Lock()
	plain, err := age.Decrypt(b.body, identity)
	deriving.Unlock()
	if errors.As(err, new(*age.NoIdentityMatchError)) {
		return nil, errPassphrase
	}
	if err != nil {
		return nil, altered(err)
	}
	unpacked, err := decompress(plain)
	if err != nil {
		return nil, err
	}
	var header, rawKeys bytes.Buffer
	if err := readFields(unpacked, &header, &rawKeys); err != nil {
		return nil, altered(err)
	}
	if !bytes.Equal(header.Bytes(), b.rawHeader) {
		return nil, altered(errors.New("its header differs from the encrypted copy"))
	}
	keys, err := pki.ParseKeys(rawKeys.Bytes())
	if err != nil {
		return nil, altered(err)
	}
	return &contents{keys: keys, records: state.RevealLevel(recordsOf(unpacked))}, nil
}

func recordsOf(r io.Reader) store.Records {
	return func(visit func(store.Record) error) error {
		var bucket, key, value bytes.Buffer
		for {
			switch err := readFields(r, &bucket, &key, &value); {
			case err == io.EOF:
				return nil
			case err != nil:
				return altered(err)
			}
			if err := visit(store.Record{Bucket: bucket.Bytes(), Key: key.Bytes(), Value: value.Bytes()}); err != nil {
				return err
			}
		}
	}
}

func altered(cause error) error {
	return fmt.Errorf("the backup is damaged or was modified: %w. Use another backup", cause)
}

// writeFields writes each field behind its length.
func writeFields(w io.Writer, fields ...[]byte) error {
	for _, field := range fields {
		if len(field) > maxField {
			return fmt.Errorf("a record of %d bytes is too large", len(field))
		}
		if err := binary.Write(w, binary.BigEndian, uint32(len(field))); err != nil {
			return err
		}
		if _, err := w.Write(field); err != nil {
			return err
		}
	}
	return nil
}

// readFields is the reverse of writeFields. It returns io.EOF only if r ends before the first field.
func readFields(r io.Reader, fields ...*bytes.Buffer) error {
	for i, field := range fields {
		var length uint32
		err := binary.Read(r, binary.BigEndian, &length)
		switch {
		case err == io.EOF && i == 0:
			return io.EOF
		case length > maxField:
			return fmt.Errorf("a record of %d bytes is too large", length)
		case err == nil:
			field.Reset()
			_, err = io.CopyN(field, r, int64(length))
		}
		if err == io.EOF {
			return io.ErrUnexpectedEOF
		}
		if err != nil {
			return err
		}
	}
	return nil
}
