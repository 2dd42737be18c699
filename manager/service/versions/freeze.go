package versions

import (
	"context"
	"io"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/bundlestore"
)

// freeze puts the image and the volumes into the content store, and completes the command.
func (s *Service) freeze(ctx context.Context, a auth.Actor, c *state.VersionPublished, progress func(Progress)) error {
	step := func(text msg.Text) counter {
		now := Progress{Step: text}
		count := func(bytes int64) {
			now.Bytes += bytes
			progress(now)
		}
		count(0)
		return count
	}
	if err := s.checkStored(ctx, c.Project, c.Spec.Bundle, c.Dependencies); err != nil {
		return err
	}
	if !spec.BuiltOnEachHost(c.Image.Name) {
		count := step(msg.New("Archiving the image %s", c.Image.Name))
		if err := s.cfg.ImageArchive.Keep(ctx, c.Project, c.Image, count); err != nil {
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
