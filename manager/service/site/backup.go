package site

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strconv"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// Backups makes copies of the whole state.
type Backups interface {
	// Prepare returns the function that writes a backup. The time identifies the backup for Completed.
	Prepare(at time.Time, o BackupOptions) (write func(io.Writer) error, err error)
	// Completed counts a backup as a success.
	Completed(at time.Time)
	// Stored lists the scheduled backups. If that fails, the result still has their location.
	Stored(ctx context.Context) (StoredBackups, error)
}

// BackupOptions say how to write a backup.
type BackupOptions struct {
	Format     int
	Passphrase string
	// OldReader means that the command of an earlier release may have to verify it.
	OldReader bool
}

// The formats of backups.
const (
	UnencryptedBackup = 1
	EncryptedBackup   = 2
)

// BackupPolicy says who gets unencrypted backups. The zero value is UnencryptedAuto.
type BackupPolicy string

const (
	// UnencryptedAuto sends them to old commands, unless such commands have been getting encrypted ones.
	UnencryptedAuto   BackupPolicy = "auto"
	UnencryptedAllow  BackupPolicy = "allow"
	UnencryptedForbid BackupPolicy = "forbid"
)

const (
	// BackupTask is the name of the periodic task that creates scheduled backups.
	BackupTask = "backup"
	// MinPassphrase is the shortest passphrase of a backup, in bytes.
	MinPassphrase = 12

	backupEvent = "backup_create"
	// These are keys of the event's details.
	formatDetail, clientDetail = "format", "client"
)

var errUnencrypted = fault.New(fault.Forbidden, "This site forbids unencrypted backups (KIOSC_UNENCRYPTED_BACKUPS). "+
	"Upgrade the kiosc command, or request format 2.")

// BackupRequest describes a client's request for a backup.
type BackupRequest struct {
	Passphrase string
	// Format is 0 if the client names none.
	Format int
	// OldCommand means that the client is the command of an earlier release, which may not read EncryptedBackup.
	OldCommand bool
	// Confirm means that the client will call ConfirmBackup.
	Confirm bool
}

// Backup is a backup that is about to be sent.
type Backup struct {
	ID    string
	Write func(io.Writer) error
	// Sent must be called once, with an error if the client did not receive everything.
	Sent func(error)
}

// Backup lets administrators write a backup. It has all that was confirmed before; without a leader, what this manager
// knows. It counts as a success only once the client has it.
func (s *Service) Backup(ctx context.Context, a auth.Actor, r BackupRequest) (Backup, error) {
	if err := a.CheckAdmin(); err != nil {
		return Backup{}, err
	}
	if len(r.Passphrase) < MinPassphrase {
		return Backup{}, fault.New(fault.Invalid, msg.New("Enter a passphrase of at least %d characters. It protects "+
			"the key that decrypts all secrets in the backup.", MinPassphrase))
	}
	format, err := s.backupFormat(r)
	if err != nil {
		return Backup{}, err
	}
	e := backupRequested(a, format, r.OldCommand)
	if format == UnencryptedBackup && s.cfg.UnencryptedBackups() == UnencryptedForbid {
		e.Status = state.EventFailed
		return Backup{}, errors.Join(errUnencrypted, s.cfg.Timeline.RecordReading(ctx, e))
	}
	if err := s.cfg.Timeline.RecordReading(ctx, e); err != nil {
		return Backup{}, err
	}
	s.lastBackup.Store(&e)
	write, err := s.cfg.Backups.Prepare(e.Time,
		BackupOptions{Format: format, Passphrase: r.Passphrase, OldReader: r.Format != EncryptedBackup})
	if err != nil {
		s.logUnrecorded(s.endBackup(&e, backupFailed(e, err)))
		return Backup{}, err
	}
	return Backup{ID: e.ID, Write: write, Sent: func(err error) {
		switch {
		case err != nil:
			s.logUnrecorded(s.endBackup(&e, backupFailed(e, err)))
		case r.OldCommand && format == EncryptedBackup:
			s.logUnrecorded(s.endBackup(&e, backupEnded(e, state.EventInfo,
				"the backup was sent to an old kiosc command, which may not be able to read it")))
		case !r.Confirm:
			s.logUnrecorded(s.endBackup(&e, backupEnded(e, state.EventOK, "the client received the backup")))
		}
	}}, nil
}

// backupFormat never switches a client that may be getting encrypted backups to unencrypted ones, unless an
// administrator has decided so.
func (s *Service) backupFormat(r BackupRequest) (format int, err error) {
	if r.Format < 0 || r.Format > EncryptedBackup {
		return 0, fault.Field("format", "The format must be 1 or 2.")
	}
	if r.Format != 0 || !r.OldCommand {
		return cmp.Or(r.Format, EncryptedBackup), nil
	}
	format = UnencryptedBackup
	err = s.store.View(func(tx *state.Tx) error {
		if tx.HasVersion2Clients() && s.cfg.UnencryptedBackups() != UnencryptedAllow {
			format = EncryptedBackup
		}
		return nil
	})
	return format, err
}

func backupRequested(a auth.Actor, format int, oldCommand bool) state.Event {
	description := msg.Text("create a backup")
	if format == UnencryptedBackup {
		description = "create an unencrypted backup"
	}
	e := timeline.NewEvent(a, timeline.AppAdmin, "", backupEvent, description)
	e.Status, e.Extra = state.EventSubmit, map[string]string{formatDetail: strconv.Itoa(format)}
	if oldCommand {
		e.Extra[clientDetail] = "old command"
	}
	return timeline.WithAddress(e, a)
}

// RecordScheduledBackup runs a scheduled backup between its two events. create reports whether a verified backup was
// stored, because deleting old ones can still fail afterward.
func (s *Service) RecordScheduledBackup(ctx context.Context, create func() (stored bool, err error)) error {
	e := timeline.NewEvent(auth.Actor{}, timeline.AppAdmin, "", backupEvent, "create a backup of the cluster state")
	e.Status = state.EventSubmit
	if err := s.cfg.Timeline.RecordReading(ctx, e); err != nil {
		return err
	}
	stored, err := create()
	result := backupEnded(e, state.EventOK, "the backup was stored and verified")
	if !stored {
		result = backupFailed(e, err)
	}
	s.logUnrecorded(s.cfg.Timeline.RecordReading(context.WithoutCancel(ctx), result))
	return err
}
