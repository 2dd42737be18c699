package manager

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"kiosc/cluster/blob/s3"
	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/manager/auth"
	"kiosc/manager/control/tasks"
	"kiosc/manager/node/backup"
	"kiosc/manager/node/datadir"
	"kiosc/manager/service/timeline"
)

// BackupConfig says where the leader keeps backups of its own. They need a passphrase.
type BackupConfig struct {
	Dir string // empty for none
	// Bucket is the one that Dir is the address of; nil where it is a directory.
	Bucket     *s3.Client
	Passphrase string
	Keep       int // how many there are at most
}

const backupTask = "backup"

func (m *Manager) backupTask() []tasks.Task {
	if m.cfg.Backups.Dir == "" {
		return nil
	}
	return []tasks.Task{{Name: backupTask, Schedule: "47 3 * * *", Timeout: time.Hour, Run: m.keepBackup,
		About: "Writes a backup to where they are kept, verifies it, and removes the oldest."}}
}

// keepBackup writes a backup, and removes the oldest ones only after that.
func (m *Manager) keepBackup(ctx context.Context) (string, error) {
	cfg, cluster := m.cfg.Backups, m.own.Credentials.Peer().ClusterID
	write := func(w io.Writer) error { return backups{m}.write(w, cfg.Passphrase) }
	e := timeline.NewEvent(auth.Actor{}, timeline.AppAdmin, "", "backup_create", "make a backup of the whole state")
	if err := m.service.Timeline.RecordReading(ctx, e); err != nil {
		return "", err
	}
	place, err := m.backupPlace()
	if err != nil {
		return "", shown(err)
	}
	name := backup.NameOf(cluster, time.Now())
	size, err := place.Save(ctx, name, cfg.Passphrase, write)
	if err == nil {
		m.noteBackup()
	}
	removed, pruneErr := backup.Prune(ctx, place, cluster, cfg.Keep)
	if err := errors.Join(err, pruneErr); err != nil {
		return "", shown(err)
	}
	return fmt.Sprintf("wrote %s with %s, removed %d", name, human.Bytes(size), removed), nil
}

func (m *Manager) backupPlace() (backup.Destination, error) {
	if m.cfg.Backups.Bucket == nil {
		return backup.Directory(m.cfg.Backups.Dir), nil
	}
	size, err := m.store.Size()
	if err == nil {
		err = m.disk.Check(size)
	}
	if err != nil {
		return nil, fmt.Errorf("a backup is verified here before it is sent: %w", err)
	}
	return backup.Remote{Client: m.cfg.Backups.Bucket, Through: m.path(datadir.BackupDir)}, nil
}

// shown makes an error one that administrators see with the task, because it is theirs to mend.
func shown(err error) error {
	if errors.As(err, new(*fault.Error)) {
		return err
	}
	return fault.New(fault.Unavailable, "The backup has failed: "+err.Error()+".")
}
