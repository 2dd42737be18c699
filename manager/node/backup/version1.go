package backup

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/klauspost/compress/zstd"

	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/cluster/store"
)

// writeVersion1 is Write for clients that cannot read version 2. It needs space for a copy of the state in dir.
func writeVersion1(w io.Writer, from *state.Store, h Header, keys pki.Keys, passphrase, dir string) (err error) {
	deriving.Lock()
	h.WrappedKey, err = pki.WrapKeys(keys, passphrase)
	deriving.Unlock()
	if err != nil {
		return fmt.Errorf("wrapping the cluster key: %w", err)
	}
	return writeFile(w, from, 1, h, func(w io.Writer, _ []byte, records store.Records) error {
		live, err := copyRecords(dir, state.HideLevel(records, state.Version1Level))
		if err != nil {
			return err
		}
		defer live.Close()
		packed, err := zstd.NewWriter(w, zstd.WithEncoderConcurrency(1))
		if err != nil {
			return err
		}
		if _, err := io.Copy(packed, live); err != nil {
			return err
		}
		return packed.Close()
	})
}

// copyRecords returns an unlinked bbolt file. Unlike the state's own file, it has no deleted data in its free pages.
func copyRecords(dir string, records store.Records) (*os.File, error) {
	f, err := os.CreateTemp(dir, ".kiosc-backup-")
	if err != nil {
		return nil, fmt.Errorf("creating a temporary file for the backup: %w", err)
	}
	defer os.Remove(f.Name()) // if Create cannot open it
	err = store.Create(f.Name(), func(visit func(store.Record) error) error {
		if err := os.Remove(f.Name()); err != nil {
			return err
		}
		return records(visit)
	})
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// unwrap opens a version 1 payload: a compressed, unencrypted bbolt file, which is unpacked in dir. Without a
// passphrase the contents have no keys.
func (b *file) unwrap(p Passphrase, dir string) (c *contents, err error) {
	stored := func(visit func(store.Record) error) error { return b.readSnapshot(dir, visit) }
	c = &contents{records: state.RevealLevel(stored)}
	if p.Text == "" {
		return c, nil
	}
	// Releases that wrote version 1 took a passphrase file's byte order mark and encoding as part of the passphrase.
	candidates := []string{p.Text, bom + p.Text}
	if p.Undecoded != "" && p.Undecoded != p.Text {
		candidates = append(candidates, p.Undecoded)
	}
	for _, candidate := range candidates {
		if c.keys, err = pki.UnwrapKeys(b.WrappedKey, candidate); !errors.Is(err, pki.ErrPassphrase) {
			break
		}
	}
	return c, err
}

func (b *file) readSnapshot(dir string, visit func(store.Record) error) error {
	unpacked, err := decompress(b.body)
	if err != nil {
		return err
	}
	f, err := TempFile(dir)
	if err != nil { // backups may be on read-only media
		f, err = TempFile("")
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := io.Copy(f, unpacked); err != nil {
		return fmt.Errorf("unpacking the backup: %w", err)
	}
	return store.ReadRecords(f, visit)
}

// TempFile creates an unlinked file in dir, or in the default directory if dir is empty. Not even a killed process
// leaves it behind.
func TempFile(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, ".kiosc-backup-") // with mode 0600
	if err == nil {
		if err = os.Remove(f.Name()); err == nil {
			return f, nil
		}
		f.Close()
	}
	return nil, fmt.Errorf("creating a temporary file for the backup: %w", err)
}
