package apps

import (
	"bytes"
	"context"
	"io"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps/thumbnail"
	"kiosc/manager/service/timeline"
)

// SetPicture gives an app a picture, of which a small one is kept.
func (s *Service) SetPicture(ctx context.Context, a auth.Actor, container string, upload io.Reader) error {
	c, err := s.container(a, container, auth.EditContainer)
	if err != nil {
		return err
	}
	data, kind, err := thumbnail.Small(upload)
	if err != nil {
		return err
	}
	return s.changePicture(ctx, a, &c, state.Picture{Type: kind, Data: data}, "set")
}

// ScreenshotTarget is an app that somebody looks at.
type ScreenshotTarget struct {
	Container string
	// Path is where the app is opened, without a slash in front.
	Path string
	// Open decides for each request, as OpenApp does.
	Open func() (App, error)
}

// TakesPictures tells whether the site has a browser that takes pictures of apps.
func (s *Service) TakesPictures() bool { return s.cfg.Screenshot != nil }

// TakePicture gives an app a picture of how it looks to the actor now. session is the actor's, of which the site's
// browser gets nothing but this app.
func (s *Service) TakePicture(ctx context.Context, a auth.Actor, container, session string) error {
	c, err := s.container(a, container, auth.EditContainer)
	if err != nil {
		return err
	}
	if !s.TakesPictures() {
		return fault.New(fault.Unavailable, "Screenshots are not enabled on this site. Upload an image instead.")
	}
	of := ScreenshotTarget{Container: c.ID, Path: c.Spec.Path, Open: func() (App, error) {
		return s.OpenApp(session, "", c.ID, a.Address.String())
	}}
	if _, err := of.Open(); fault.CodeOf(err) == fault.Conflict {
		return fault.New(fault.Conflict, "The app is not running. Open it first, then take the screenshot.")
	} else if err != nil {
		return err
	}
	png, err := s.cfg.Screenshot(ctx, of)
	if err != nil {
		return err
	}
	return s.SetPicture(ctx, a, c.ID, bytes.NewReader(png))
}

// RemovePicture takes the picture from an app.
func (s *Service) RemovePicture(ctx context.Context, a auth.Actor, container string) error {
	c, err := s.container(a, container, auth.EditContainer)
	if err != nil {
		return err
	}
	return s.changePicture(ctx, a, &c, state.Picture{}, "remove")
}

func (s *Service) changePicture(ctx context.Context, a auth.Actor, c *state.Container, p state.Picture,
	doing msg.Text) error {
	_, err := timeline.Act[any](ctx, s.cfg.Timeline, &state.PictureSet{Container: c.ID, Picture: p},
		ContainerEvent(a, c, "container_picture", msg.New("%s the thumbnail of app {container}", doing)))
	return err
}

// Picture returns the picture of an app for who may open it.
func (s *Service) Picture(a auth.Actor, container string) (p state.Picture, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		c, err := ContainerFor(tx, a, container, auth.ProxyContainer)
		if err != nil {
			return err
		}
		var there bool
		if p, there, err = tx.Picture(c.ID); err == nil && !there {
			err = fault.New(fault.NotFound, "This app has no thumbnail.")
		}
		return err
	})
	return p, err
}
