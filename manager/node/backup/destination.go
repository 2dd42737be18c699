package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/blob/s3"
)

// Destination is where backups are kept for long.
type Destination interface {
	// Save has a backup written there, whole or not at all, and only once it is verified with the passphrase. It
	// returns the size in bytes.
	Save(ctx context.Context, name, passphrase string, write func(io.Writer) error) (size int64, err error)
	// Names are those of the files there that begin so.
	Names(ctx context.Context, start string) ([]string, error)
	// Remove removes a file, which may be gone already.
	Remove(ctx context.Context, name string) error
}

// Directory is a Destination in the file system.
type Directory string

// Save implements Place.
func (d Directory) Save(_ context.Context, name, passphrase string, write func(io.Writer) error) (int64, error) {
	kept, err := Save(filepath.Join(string(d), name), passphrase, write)
	return kept.Size, err
}

// Names implements Place.
func (d Directory) Names(_ context.Context, start string) (names []string, err error) {
	entries, err := os.ReadDir(string(d))
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), start) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// Remove implements Place.
func (d Directory) Remove(_ context.Context, name string) error {
	if err := os.Remove(filepath.Join(string(d), name)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// Remote is a Destination in a bucket. Backups are written and verified on this machine first.
type Remote struct {
	*s3.Client
	// Through is a directory of this Place's own, in which nothing stays.
	Through string
}

// Save implements Place.
func (r Remote) Save(ctx context.Context, name, passphrase string, write func(io.Writer) error) (int64, error) {
	// A manager that died here has left its backup.
	if err := errors.Join(os.RemoveAll(r.Through), os.Mkdir(r.Through, 0o700)); err != nil {
		return 0, fmt.Errorf("preparing the temporary backup directory: %w", err)
	}
	defer os.RemoveAll(r.Through)
	draft, kept, err := draft(filepath.Join(r.Through, name), passphrase, write)
	if draft == "" {
		return 0, err
	}
	if err != nil {
		name += aside
		err = unverified(name, err)
	}
	f, openErr := os.Open(draft)
	if openErr != nil {
		return 0, errors.Join(err, openErr)
	}
	defer f.Close()
	return kept.Size, errors.Join(err, r.Put(ctx, name, f))
}

// nameForm is behind the cluster in the names of its backups: in the order of time, and without characters that some
// file systems refuse.
const nameForm = "2006-01-02T150405Z.backup"

// startOf begins the names of a cluster's backups, so that several can share a place.
func startOf(cluster string) string { return fmt.Sprintf("kiosc-%.8s-", cluster) }

// NameOf is the name of a cluster's backup of a time.
func NameOf(cluster string, at time.Time) string { return startOf(cluster) + at.UTC().Format(nameForm) }

// Prune removes a cluster's oldest backups, so that the newest ones are left. Files of other names are somebody's own.
func Prune(ctx context.Context, dest Destination, cluster string, keep int) (removed int, err error) {
	start := startOf(cluster)
	names, err := dest.Names(ctx, start)
	if err != nil {
		return 0, fmt.Errorf("listing old backups: %w", err)
	}
	slices.Sort(names)
	for _, end := range []string{"", aside} {
		old := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			_, err := time.Parse(nameForm+end, strings.TrimPrefix(name, start))
			return err != nil
		})
		for _, name := range old[:max(len(old)-keep, 0)] {
			if err := dest.Remove(ctx, name); err != nil {
				return removed, fmt.Errorf("removing an old backup: %w", err)
			}
			removed++
		}
	}
	return removed, nil
}
