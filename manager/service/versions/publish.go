package versions

import (
	"context"
	"errors"
	"io"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/bundlestore"
	"kiosc/manager/service/timeline"
)

const (
	// maxPublishing limits the versions that a manager freezes concurrently.
	maxPublishing  = 8
	publishTimeout = 6 * time.Hour
)

// Progress is the current step of Publish, with the number of bytes that it has read.
type Progress struct {
	Step  msg.Text
	Bytes int64
}

// Publish freezes a revision, which can take minutes, and then commits the version. If it fails or ctx ends, nothing
// has changed. progress is optional and must not block. It is called often, but never concurrently.
func (s *Service) Publish(ctx context.Context, a auth.Actor, app string, in Input,
	progress func(Progress)) (View, error) {
	p, err := s.plan(a, app, in)
	if err != nil {
		return View{}, err
	}
	select {
	case s.publishing <- struct{}{}:
		defer func() { <-s.publishing }()
	default:
		return View{}, fault.New(fault.TooMany, "Too many versions are being published. Try again in a few minutes.")
	}
	ctx, cancel := context.WithTimeoutCause(ctx, publishTimeout, errTooSlow)
	defer cancel()
	c := &p.command
	if err := s.freeze(ctx, a, c, progress); err != nil {
		if errors.Is(context.Cause(ctx), errTooSlow) {
			err = errTooSlow
		} else if ctx.Err() != nil {
			err = fault.New(fault.Unavailable, "Publishing was interrupted, so nothing was published. Try again.")
		}
		return View{}, err
	}
	if err := a.CheckIn(s.store, c.Project, auth.PublishVersion); err != nil { // minutes may have passed
		return View{}, err
	}
	e := event(a, &View{ID: c.ID, Project: c.Project, App: p.App.ID, Title: p.App.Spec.Title}, "publish_version",
		msg.New("publish revision %d of container {container} as version %s", p.Revision, in.Name))
	c.Version.At = e.Time
	if _, err := timeline.Act[state.Container](ctx, s.cfg.Timeline, c, e); err != nil {
		return View{}, err
	}
	return s.Get(a, c.ID)
}

var errTooSlow = fault.New(fault.Unavailable, "Publishing took too long, so nothing was published. Reduce the size of "+
	"the volumes, or ask an administrator to check the content store.")

// freeze puts the image and the volumes into the content store, and completes the command.
func (s *Service) freeze(ctx context.Context, a auth.Actor, c *state.VersionPublished, progress func(Progress)) error {
	if s.cfg.Archive == nil || s.cfg.Bundles == nil {
		return fault.New(fault.Conflict, "Versions need a content store. Ask an administrator to set one up.")
	}
	step := func(text msg.Text) counter {
		now := Progress{Step: text}
		count := func(bytes int64) {
			if now.Bytes += bytes; progress != nil {
				progress(now)
			}
		}
		count(0)
		return count
	}
	step("Checking the stored files")
	if err := s.checkStored(ctx, c.Project, c.Spec.Bundle, c.Dependencies); err != nil {
		return err
	}
	if !spec.BuiltOnEachHost(c.Image.Name) {
		count := step(msg.New("Archiving the image %s", c.Image.Name))
		if err := s.cfg.Archive.Keep(ctx, c.Project, c.Image, count); err != nil {
			return err
		}
	}
	for i := range c.Version.Volumes {
		v := &c.Version.Volumes[i]
		count := step(msg.New("Copying the volume %s", v.Name))
		b := state.Bundle{Project: c.Project, Kind: state.VolumeBundle, User: a.User.Name}
		inUse, err := s.cfg.Volumes.Freeze(ctx, a, state.VolumeRef{Project: c.Project, Name: v.Name},
			func(tar io.Reader) (err error) {
				b, err = s.cfg.Bundles.PutStream(ctx, b, io.TeeReader(tar, count), bundlestore.MaxStream)
				return err
			})
		if err != nil {
			return err
		}
		v.Bundle, v.InUse, c.Bundles = b.ID, inUse, append(c.Bundles, b)
	}
	return nil
}

// checkStored refuses to publish code or dependencies that the content store has lost.
func (s *Service) checkStored(ctx context.Context, project string, ids ...string) error {
	for _, id := range ids {
		if id == "" {
			continue
		}
		var b state.Bundle
		var ok bool
		err := s.store.View(func(tx *state.Tx) (err error) {
			b, ok, err = tx.Bundle(project, id)
			return err
		})
		if ok {
			ok, err = s.cfg.Bundles.Complete(ctx, &b)
		}
		if err != nil {
			return err
		} else if !ok {
			return fault.New(fault.Conflict, "The app's files are no longer stored. Deploy the folder again.")
		}
	}
	return nil
}

// counter is a writer that reports the size of each write.
type counter func(bytes int64)

func (c counter) Write(p []byte) (int, error) {
	c(int64(len(p)))
	return len(p), nil
}
