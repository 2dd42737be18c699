package bundles

import (
	"context"
	"errors"
	"io"

	"kiosc/cluster/transfer"
)

// savePart returns a part to the manager, whose content store has lost it.
func (c *Cache) savePart(ctx context.Context, task *transfer.Task, job transfer.SaveBundlePart) (none struct{},
	err error) {
	f, err := c.openPart(ctx, job.Project, job.Part)
	if errors.Is(err, ErrMissing) {
		return none, nil
	} else if err != nil {
		return none, err
	}
	defer f.Close()
	stream, err := task.Open(ctx)
	if err != nil {
		return none, err
	}
	defer stream.Close()
	_, err = io.CopyBuffer(stream, io.NewSectionReader(f, 0, job.Part.Size), make([]byte, bufferSize))
	return none, err
}
