package imagearchive

import (
	"context"
	"errors"
	"io"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// Keep archives an image that a project has run, unless the store has all of it. It works on any manager, even if
// automatic archiving is off. progress receives the number of bytes of each read from a host.
func (a *Archive) Keep(ctx context.Context, project string, image state.UsedImage, progress func(bytes int64)) error {
	store, err := a.cfg.Store(ctx)
	if err != nil {
		return err
	}
	w := &wanted{UsedImage: image, project: project, progress: progress}
	err = a.state.View(func(tx *state.Tx) error {
		archived, found, err := tx.ArchivedImage(project, image)
		if found {
			w.archived = &archived
		}
		use, useErr := tx.ImageUseOf(project)
		for _, one := range use.Exact {
			if one.ID == image.ID {
				w.nodes = append(w.nodes, one.Node)
			}
		}
		return errors.Join(err, useErr)
	})
	if err != nil {
		return err
	}
	if err = a.ensure(ctx, store, w, true); err == nil || ctx.Err() != nil {
		return err
	}
	reason := msg.OfError(err)
	if errors.Is(err, errNoHost) {
		reason = "no up-to-date Docker host is connected; try again later"
	}
	return fault.New(fault.Conflict, msg.New("The image %s cannot be archived: %s.", image.Name, reason))
}

// counted reports the reads from r to the progress function, if there is one.
func (w *wanted) counted(r io.Reader) io.Reader {
	if w.progress == nil {
		return r
	}
	return io.TeeReader(r, byteCounter(w.progress))
}

type byteCounter func(int64)

func (c byteCounter) Write(p []byte) (int, error) {
	c(int64(len(p)))
	return len(p), nil
}
