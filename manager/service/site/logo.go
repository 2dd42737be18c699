package site

import (
	"context"
	"io"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps/thumbnail"
	"kiosc/manager/service/timeline"
)

// SetLogo stores a scaled and re-encoded copy of an image as the site's logo.
func (s *Service) SetLogo(ctx context.Context, a auth.Actor, upload io.Reader) error {
	if err := a.CheckAdmin(); err != nil {
		return err
	}
	data, kind, err := thumbnail.Small(upload)
	if err != nil {
		return err
	}
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, &state.LogoSet{Picture: state.Picture{Type: kind, Data: data}},
		timeline.NewEvent(a, timeline.AppAdmin, "", "logo_set", "set the site's logo"))
	return err
}

// RemoveLogo removes the site's logo, if it has one.
func (s *Service) RemoveLogo(ctx context.Context, a auth.Actor) error {
	if err := a.CheckAdmin(); err != nil {
		return err
	}
	_, err := timeline.Act[any](ctx, s.cfg.Timeline, &state.LogoSet{},
		timeline.NewEvent(a, timeline.AppAdmin, "", "logo_remove", "remove the site's logo"))
	return err
}

// Logo returns the logo that Branding names. It is public, like the login page that shows it.
func (s *Service) Logo(hash string) (logo state.Picture, err error) {
	err = s.store.View(func(tx *state.Tx) (err error) {
		var exists bool
		if logo, exists, err = tx.Logo(hash); err == nil && !exists {
			return fault.New(fault.NotFound, "This page does not exist.")
		}
		return err
	})
	return logo, err
}
