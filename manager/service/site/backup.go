package site

import (
	"context"
	"io"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// Backups makes copies of the whole state.
type Backups interface {
	// Backup writes the current state, encrypted with the passphrase.
	Backup(w io.Writer, passphrase string) error
}

// MinPassphrase is the shortest passphrase of a backup, in bytes.
const MinPassphrase = 12

// Backup lets administrators write a backup. It has all that was confirmed before; without a leader, what this manager
// knows.
func (s *Service) Backup(ctx context.Context, a auth.Actor,
	passphrase string) (write func(io.Writer) error, err error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	if len(passphrase) < MinPassphrase {
		return nil, fault.New(fault.Invalid, msg.New("Give a passphrase of at least %d characters. The backup holds "+
			"the key that opens all secrets, wrapped by it.", MinPassphrase))
	}
	write = func(w io.Writer) error { return s.cfg.Backups.Backup(w, passphrase) }
	return write, s.cfg.Timeline.RecordReading(ctx,
		timeline.NewEvent(a, timeline.AppAdmin, "", "backup_create", "make a backup of the whole state"))
}
