package site

import (
	"context"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

// ContentStore holds archived images and volume snapshots.
type ContentStore interface {
	Status(ctx context.Context) (client.StoreStatus, error)
	// Verify and Migrate start an operation, and store the event with it.
	Verify(ctx context.Context, a auth.Actor, full bool, e state.Event) (client.StoreJob, error)
	Migrate(ctx context.Context, a auth.Actor, destination string, e state.Event) (client.StoreJob, error)
	Progress(ctx context.Context, id string) (client.StoreJob, error)
	Reset(ctx context.Context) error
}

const maxLocation = 512 // bytes

// Store checks the content store, for administrators.
func (s *Service) Store(ctx context.Context, a auth.Actor) (client.StoreStatus, error) {
	if err := a.CheckAdmin(); err != nil {
		return client.StoreStatus{}, err
	}
	return s.storeStatus(ctx, a)
}

// StoreJob returns the progress of a verification or migration, for administrators.
func (s *Service) StoreJob(ctx context.Context, a auth.Actor, id string) (client.StoreJob, error) {
	if err := a.CheckAdmin(); err != nil {
		return client.StoreJob{}, err
	}
	return s.cfg.Content.Progress(ctx, id)
}

// VerifyStore starts a verification, for administrators.
func (s *Service) VerifyStore(ctx context.Context, a auth.Actor, full bool) (client.StoreJob, error) {
	if err := a.CheckAdmin(); err != nil {
		return client.StoreJob{}, err
	}
	e := timeline.NewEvent(a, timeline.AppAdmin, "", "store_verify", "verify the content store")
	return s.cfg.Content.Verify(ctx, a, full, e)
}

// MigrateStore starts a migration, for administrators.
func (s *Service) MigrateStore(ctx context.Context, a auth.Actor, destination string) (client.StoreJob, error) {
	if err := a.CheckAdmin(); err != nil {
		return client.StoreJob{}, err
	}
	if len(destination) > maxLocation {
		return client.StoreJob{}, fault.Field("destination", "The destination is too long.")
	}
	e := timeline.NewEvent(a, timeline.AppAdmin, "", "store_migrate", "request a migration of the content store")
	e.Extra = map[string]string{"destination": destination}
	return s.cfg.Content.Migrate(ctx, a, destination, e)
}

// ResetStore replaces a lost content store, for administrators.
func (s *Service) ResetStore(ctx context.Context, a auth.Actor) (client.StoreStatus, error) {
	if err := a.CheckAdmin(); err != nil {
		return client.StoreStatus{}, err
	}
	if err := s.cfg.Content.Reset(ctx); err != nil {
		return client.StoreStatus{}, err
	}
	e := timeline.NewEvent(a, timeline.AppAdmin, "", "store_reset", "reset the content store")
	if err := s.cfg.Timeline.RecordReading(ctx, e); err != nil {
		return client.StoreStatus{}, err
	}
	return s.storeStatus(ctx, a)
}
