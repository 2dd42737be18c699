package site

import (
	"context"
	"time"

	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// maxExceptions limits the exceptions in a response.
const maxExceptions = 200

// Recovery says what the latest backup and the content store could bring back.
type Recovery struct {
	Volumes, RecoverableVolumes   int
	Versions, RecoverableVersions int
	// OldestPoint is the oldest recovery point among the recoverable volumes that may have changed since.
	OldestPoint time.Time
	// BackupAt, VerifiedAt and ReadAt are the latest backup, check for presence, and complete pass over the data.
	BackupAt, VerifiedAt, ReadAt time.Time
	// Exceptions start with those that affect the whole site.
	Exceptions []RecoveryException
	// Lost and Conflicts count volumes that need a decision, although they may be recoverable.
	Lost, Conflicts int
}

// RecoveryException is something that is not recoverable, or is not known to be.
type RecoveryException struct {
	// Kind is one of the client.Exception constants.
	Kind string
	// Project and Name identify a volume, and Project and Container an app or a version.
	Project, Name, Container string
	// Subject names it for people, and is empty for the site.
	Subject         string
	Problem, Remedy msg.Text
	// Page has more about it.
	Page string
}

// Summary is the answer in a few sentences.
func (r *Recovery) Summary(now time.Time) msg.Text {
	age := func(t time.Time) msg.Text { return msg.Duration(max(now.Sub(t), time.Second).Truncate(time.Second)) }
	var point msg.Text
	backup, verified := msg.Text("There is no backup."), msg.Text("The content store has not been verified yet.")
	if !r.OldestPoint.IsZero() {
		point = msg.New("The oldest recovery point is %s old.", age(r.OldestPoint))
	}
	if !r.BackupAt.IsZero() {
		backup = msg.New("The latest backup is %s old.", age(r.BackupAt))
	}
	if !r.VerifiedAt.IsZero() {
		verified = msg.New("The content store was last verified on %s.", msg.Moment(r.VerifiedAt))
	}
	return msg.Join(" ", msg.New("%d of %d volumes and %d of %d published versions are recoverable.",
		r.RecoverableVolumes, r.Volumes, r.RecoverableVersions, r.Versions), point, backup, verified)
}

// Recovery returns what is recoverable, for administrators.
func (s *Service) Recovery(ctx context.Context, a auth.Actor) (*Recovery, error) {
	if err := a.CheckAdmin(); err != nil || s.cfg.Recovery == nil {
		return nil, err
	}
	return s.cfg.Recovery(ctx)
}

// storeStatus checks the store first, so that the recovery summary reflects its current availability.
func (s *Service) storeStatus(ctx context.Context, a auth.Actor) (client.StoreStatus, error) {
	status, err := s.cfg.Content.Status(ctx)
	if err != nil {
		return status, err
	}
	r, err := s.Recovery(ctx, a)
	if r == nil {
		return status, err
	}
	orNull := func(t time.Time) *time.Time {
		if t.IsZero() {
			return nil
		}
		return &t
	}
	status.Recovery = &client.Recovery{
		Recoverable:         len(r.Exceptions) == 0,
		Summary:             r.Summary(time.Now()).String(),
		Volumes:             r.Volumes,
		RecoverableVolumes:  r.RecoverableVolumes,
		Versions:            r.Versions,
		RecoverableVersions: r.RecoverableVersions,
		OldestPoint:         orNull(r.OldestPoint),
		LatestBackup:        orNull(r.BackupAt),
		Verified:            orNull(r.VerifiedAt),
		FullyRead:           orNull(r.ReadAt),
		Exceptions:          []client.RecoveryException{},
		ExceptionCount:      len(r.Exceptions),
	}
	for _, e := range r.Exceptions[:min(len(r.Exceptions), maxExceptions)] {
		status.Recovery.Exceptions = append(status.Recovery.Exceptions, client.RecoveryException{
			Kind:      e.Kind,
			Project:   e.Project,
			Volume:    e.Name,
			Container: e.Container,
			Subject:   e.Subject,
			Problem:   e.Problem.String(),
			Remedy:    e.Remedy.String(),
		})
	}
	return status, nil
}
