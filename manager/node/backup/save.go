package backup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// aside is behind the names of backups that have secrets which their key doesn't open.
const aside = ".unverified"

// Saved describes a backup that was written and verified.
type Saved struct {
	Header
	Size int64 // bytes
}

// Save has a backup written into a file, whole or not at all: into another file beside it first, which takes the name
// only once it is verified with the passphrase and on disk.
func Save(path, passphrase string, write func(io.Writer) error) (Saved, error) {
	draft, kept, err := draft(path, passphrase, write)
	if draft == "" {
		return Saved{}, err
	}
	defer os.Remove(draft) // is gone where all went well
	if err != nil {
		return Saved{}, errors.Join(unverified(path+aside, err), os.Rename(draft, path+aside))
	}
	if err := os.Rename(draft, path); err != nil {
		return Saved{}, fmt.Errorf("renaming the backup file: %w", err)
	}
	if err := syncDir(filepath.Dir(path)); err != nil {
		return Saved{}, fmt.Errorf("the backup was written, but may not survive a power failure: %w", err)
	}
	return kept, nil
}

// draft writes a backup into a file beside path, and verifies it. The file's name is its own, so that two backups at
// once don't write into one; it is empty where there is no backup. With an error of type Unopened there is one.
func draft(path, passphrase string, write func(io.Writer) error) (name string, kept Saved, err error) {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.tmp") // with mode 0600
	if err != nil {
		return "", Saved{}, fmt.Errorf("creating the backup file: %w", err)
	}
	defer func() {
		if name == "" {
			os.Remove(f.Name())
		}
	}()
	kept.Size, err = Fill(f, write)
	if err := errors.Join(err, f.Close()); err != nil {
		return "", Saved{}, fmt.Errorf("no backup was written: %w", err)
	}
	kept.Header, err = Verify(f.Name(), passphrase)
	if err != nil && !errors.As(err, new(Unopened)) {
		return "", Saved{}, fmt.Errorf("no backup was written: the data from the manager is incomplete: "+
			"%w", err)
	}
	return f.Name(), kept, err
}

// unverified is for a backup that is the best that there is of today, while a former one may still open everything.
func unverified(where string, err error) error {
	return fmt.Errorf("the backup was saved as %s, but failed verification: %w. Set these secrets again", where, err)
}

// Fill has all of a backup written into a file, and on disk then. It returns the size in bytes.
func Fill(f *os.File, write func(io.Writer) error) (int64, error) {
	if err := write(f); err != nil {
		return 0, err
	}
	size, err := f.Seek(0, io.SeekCurrent)
	return size, errors.Join(err, f.Sync())
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
