package backup

import (
	"context"
	"io"
	"log/slog"
	"time"

	"golang.org/x/sync/singleflight"

	"kiosc/cluster/consensus"
	"kiosc/cluster/pki"
	"kiosc/manager/node/datadir"
	"kiosc/manager/node/disk"
)

// Content keeps the images and snapshots that backups refer to.
type Content interface {
	RecordBackup(scheduled bool)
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

// Backup implements site.Backups.
func (s *Service) Backup(w io.Writer, passphrase string) error {
	s.Content.RecordBackup(false)
	err := s.write(w, passphrase)
	if err == nil {
		s.noteBackup()
	}
	return err
}

func (s *Service) write(w io.Writer, passphrase string) error {
	err := Write(w, s.Node.Store(), Header{
		ClusterID: s.ClusterID,
		CreatedAt: time.Now().UTC(),
		Term:      s.Node.Term(),
		Kiosc:     s.Version,
	}, s.Keys.Keys(), passphrase)
	if err != nil {
		s.Logger.Error("a backup failed", "error", err)
	}
	return err
}

// noteBackup notes that there is a backup of now, for the metrics.
func (s *Service) noteBackup() {
	s.Logger.Info("created a backup")
	if err := datadir.NoteBackup(s.DataDir); err != nil {
		s.Logger.Warn("cannot record the time of the backup", "error", err)
	}
}
