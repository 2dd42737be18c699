package backup

import (
	"errors"
	"fmt"
	"io"
	"os"

	"kiosc/cluster/pki"
	"kiosc/cluster/store"
)

// unwrap opens a version 1 payload: a compressed, unencrypted bbolt file, which is unpacked in dir. Without a
// passphrase the contents have no keys.
func (b *file) unwrap(p Passphrase, dir string) (c *contents, err error) {
	c = &contents{records: func(visit func(store.Record) error) error { return b.readSnapshot(dir, visit) }}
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
