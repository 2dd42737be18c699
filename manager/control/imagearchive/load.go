package imagearchive

import (
	"context"
	"io"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
	"kiosc/manager/control/imagecopy"
)

// Load is an imagecopy.Fallback. It works even if automatic archiving is off.
func (a *Archive) Load(ctx context.Context, node string, want transfer.Image,
	progress func(transfer.Progress)) (*wire.ExactImage, error) {
	image, err := a.find(&want)
	if err != nil {
		return nil, err
	}
	if err := a.load(ctx, node, want, &image, progress); err != nil {
		return nil, msg.Error(msg.New("loading it from the image archive failed: %s", err), err)
	}
	return want.Exact, nil
}

// find returns the project's copy of an image, and sets want.Exact if the name decides.
func (a *Archive) find(want *transfer.Image) (image state.ArchivedImage, err error) {
	found := false
	err = a.state.View(func(tx *state.Tx) (err error) {
		if x := want.Exact; x != nil {
			image, found, err = tx.ArchivedImage(want.Project, state.UsedImage{ID: x.ID, Digest: x.Digest})
			return err
		}
		// An outage must not look like a successful update.
		if want.Replaces != nil || want.PullPolicy == string(spec.PullAlways) {
			return nil
		}
		all, err := tx.ArchivedImagesOf(want.Project)
		for _, one := range all {
			if !one.Pushed && one.HasName(want.Name) && one.At.After(image.At) {
				image, found = one, true
				want.Exact = &wire.ExactImage{ID: one.Config.Digest, Digest: one.Digest}
			}
		}
		return err
	})
	if err == nil && !found {
		err = imagecopy.ErrNotFound
	}
	return image, err
}

func (a *Archive) load(ctx context.Context, node string, want transfer.Image, image *state.ArchivedImage,
	progress func(transfer.Progress)) error {
	progress(transfer.Progress{})
	select {
	case a.loads <- struct{}{}:
		defer func() { <-a.loads }()
	case <-ctx.Done():
		return ctx.Err()
	}
	store, err := a.cfg.Store(ctx)
	if err != nil {
		return err
	}
	// The archive lacks the registry's manifests, with which the host could verify the image again.
	job := transfer.LoadImage{Image: want, Trusted: true}
	return a.stream(ctx, node, job, func(ctx context.Context, s *transfer.Stream) error {
		return image.WriteTar(ctx, &progressWriter{s, progress, transfer.Progress{Total: image.Size()}}, store)
	})
}

type progressWriter struct {
	w      io.Writer
	report func(transfer.Progress)
	now    transfer.Progress
}

func (p *progressWriter) Write(data []byte) (int, error) {
	n, err := p.w.Write(data)
	percent := p.now.Done * 100 / p.now.Total
	if p.now.Done += int64(n); p.now.Done*100/p.now.Total > percent {
		p.report(p.now)
	}
	return n, err
}
