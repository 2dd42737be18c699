package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/blob/s3"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/node/datadir"
	"kiosc/manager/node/disk"
	"kiosc/manager/service/site"
)

// Config says where the leader keeps backups of its own. They need a passphrase.
type Config struct {
	Dir string // empty for none
	// Bucket is the one that Dir is the address of; nil where it is a directory.
	Bucket     *s3.Client
	Passphrase string
	Keep       int // how many there are at most
}

// RunScheduled writes a backup, and removes the oldest ones only after that. stored reports whether the new backup is
// verified and in place, which it can be despite an error.
func (s *Service) RunScheduled(ctx context.Context, cfg Config) (summary msg.Text, stored bool, err error) {
	options := site.BackupOptions{Format: site.EncryptedBackup, Passphrase: cfg.Passphrase}
	write := func(w io.Writer) error { return s.write(w, options) }
	dest, err := s.destination(cfg)
	if err != nil {
		return "", false, asFault(err, cfg.Dir)
	}
	now := time.Now()
	s.Content.RecordBackup(state.Backup{At: now, Scheduled: true, Unconfirmed: true})
	name := NameOf(s.ClusterID, now)
	size, err := dest.Save(ctx, name, cfg.Passphrase, write)
	if stored = err == nil; stored {
		s.completed(state.Backup{At: now, Scheduled: true})
	}
	removed, pruneErr := Prune(ctx, dest, s.ClusterID, cfg.Keep)
	if err := errors.Join(err, pruneErr, s.release(ctx, dest)); err != nil {
		return "", stored, asFault(err, cfg.Dir)
	}
	return msg.New("wrote %s (%s), removed %d old backups", name, msg.Bytes(size), removed), true, nil
}

// release lets the content store drop what only removed backups refer to.
func (s *Service) release(ctx context.Context, dest Destination) error {
	start := startOf(s.ClusterID)
	names, err := dest.Names(ctx, start)
	if err != nil {
		return nil // Prune reports it
	}
	slices.Sort(names)
	for _, name := range names {
		if at, err := time.Parse(nameForm, strings.TrimSuffix(name[len(start):], aside)); err == nil {
			return s.Content.ReleaseBackups(ctx, at)
		}
	}
	return nil
}

func (s *Service) destination(cfg Config) (Destination, error) {
	if cfg.Bucket == nil {
		return Directory(cfg.Dir), nil
	}
	if err := s.checkSpace(); err != nil {
		return nil, fmt.Errorf("preparing the directory for verifying the backup before its upload: %w", err)
	}
	return Remote{Client: cfg.Bucket, Through: filepath.Join(s.DataDir, datadir.BackupDir)}, nil
}

// asFault makes an error one that administrators see with the task, because it is theirs to mend.
func asFault(err error, dir string) error {
	if errors.As(err, new(*fault.Error)) {
		return err
	}
	return fault.New(fault.Unavailable, msg.Join(" ", msg.New("The backup failed: %s.", err),
		disk.SandboxAdvice(err, dir)))
}
