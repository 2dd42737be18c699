package backup

import (
	"context"
	"io"
	"log/slog"
	"time"

	"golang.org/x/sync/singleflight"

	"kiosc/cluster/consensus"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/manager/node/datadir"
	"kiosc/manager/node/disk"
	"kiosc/manager/service/site"
)

// Content keeps the images and snapshots that backups refer to.
type Content interface {
	RecordBackup(state.Backup)
	// ReleaseBackups is called with the time of the oldest scheduled backup that still exists.
	ReleaseBackups(ctx context.Context, oldest time.Time) error
}

// Service backs up a running manager.
type Service struct {
	Node      *consensus.Node
	Keys      *pki.Keyring
	Disk      *disk.Monitor
	Content   Content
	ClusterID string
	Version   string
	DataDir   string
	Logger    *slog.Logger
	// Scheduled locates the backups that Stored lists.
	Scheduled Config

	listing singleflight.Group
}

// Prepare implements site.Backups.
func (s *Service) Prepare(at time.Time, o site.BackupOptions) (func(io.Writer) error, error) {
	if o.Format == site.UnencryptedBackup {
		if err := s.checkSpace(); err != nil {
			return nil, err
		}
	}
	s.Content.RecordBackup(state.Backup{At: at, Unconfirmed: true})
	return func(w io.Writer) error { return s.write(w, o) }, nil
}

// Completed implements site.Backups.
func (s *Service) Completed(at time.Time) { s.completed(state.Backup{At: at}) }

// checkSpace fails if the data directory has no space for a copy of the state.
func (s *Service) checkSpace() error {
	size, err := s.Node.Store().Size()
	if err != nil {
		return err
	}
	return s.Disk.Check(size)
}

func (s *Service) write(w io.Writer, o site.BackupOptions) (err error) {
	h := Header{
		ClusterID: s.ClusterID,
		CreatedAt: time.Now().UTC(),
		Term:      s.Node.Term(),
		Kiosc:     s.Version,
	}
	switch from, keys := s.Node.Store(), s.Keys.Keys(); {
	case o.Format == site.UnencryptedBackup:
		err = writeVersion1(w, from, h, keys, o.Passphrase, s.DataDir)
	case o.OldReader:
		err = writeFor(w, from, h, keys, o.Passphrase, state.Version2Level)
	default:
		err = Write(w, from, h, keys, o.Passphrase)
	}
	if err != nil {
		s.Logger.Error("a backup failed", "error", err)
	}
	return err
}

// completed records a successful backup, for the content store's status and the metrics.
func (s *Service) completed(backup state.Backup) {
	s.Content.RecordBackup(backup)
	s.Logger.Info("created a backup")
	if err := datadir.NoteBackup(s.DataDir); err != nil {
		s.Logger.Warn("cannot record the time of the backup", "error", err)
	}
}
