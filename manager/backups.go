package manager

import (
	"io"
	"time"

	"kiosc/manager/node/backup"
	"kiosc/manager/node/datadir"
)

// backups makes backups of this manager's state.
type backups struct{ *Manager }

// Backup implements site.Backups.
func (m backups) Backup(w io.Writer, passphrase string) error {
	err := m.write(w, passphrase)
	if err == nil {
		m.noteBackup()
	}
	return err
}

func (m backups) write(w io.Writer, passphrase string) error {
	err := backup.Write(w, m.store, backup.Header{
		ClusterID: m.own.Credentials.Peer().ClusterID,
		CreatedAt: time.Now().UTC(),
		Term:      m.node.Term(),
		Kiosc:     m.cfg.Version,
	}, m.own.Keys.Keys(), passphrase)
	if err != nil {
		m.cfg.Logger.Error("a backup failed", "error", err)
	}
	return err
}

// noteBackup notes that there is a backup of now, for the metrics.
func (m *Manager) noteBackup() {
	m.cfg.Logger.Info("a backup was taken")
	if err := datadir.NoteBackup(m.cfg.DataDir); err != nil {
		m.cfg.Logger.Warn("a backup has left no note", "error", err)
	}
}
