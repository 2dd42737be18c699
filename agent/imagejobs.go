package agent

import (
	"context"
	"errors"
	"io"

	"kiosc/agent/engine"
	"kiosc/cluster/spec"
	"kiosc/cluster/transfer"
)

var errNoExactImage = errors.New("the job does not specify an exact image")

func (a *Agent) handleImageJobs(h transfer.Handlers) {
	transfer.Handle(h, a.findImage)
	transfer.Handle(h, a.pullImage)
	transfer.Handle(h, a.saveImage)
	transfer.Handle(h, a.loadImage)
}

func (a *Agent) wantedImage(image transfer.Image) engine.Wanted {
	return engine.Wanted{
		Project:    image.Project,
		Image:      image.Name,
		PullPolicy: image.PullPolicy,
		Exact:      image.Exact,
		Replaces:   image.Replaces,
		Own:        spec.BuiltOnEachHost(image.Name),
	}
}

func (a *Agent) findImage(ctx context.Context, _ *transfer.Task, job transfer.FindImage) (transfer.ImageResult, error) {
	if spec.BuiltOnEachHost(job.Image.Name) { // never copied, and no reason to prefer a host
		return transfer.ImageResult{}, nil
	}
	return a.engine.LocalImage(ctx, a.wantedImage(job.Image))
}

func (a *Agent) pullImage(ctx context.Context, t *transfer.Task, job transfer.PullImage) (transfer.ImageResult, error) {
	if err := a.buildOwnImage(ctx, job.Image.Name); err != nil {
		return transfer.ImageResult{}, err
	}
	want := a.wantedImage(job.Image)
	want.Login = job.Login
	id, _, err := a.engine.EnsureImage(engine.Limited(ctx, job.Timeout), want, func(p engine.PullProgress) {
		t.Report(transfer.Progress{Done: int64(max(0, p.Percent)), Total: 100})
	})
	if err != nil {
		return transfer.ImageResult{}, err
	}
	if err := a.engine.Retain(ctx, want.Image, id); err != nil {
		a.logger.Warn("the next build or pull may delete an image", "image", want.Image, "error", err)
	}
	return a.engine.LocalImage(ctx, want)
}

func (a *Agent) saveImage(ctx context.Context, t *transfer.Task, job transfer.SaveImage) (transfer.ImageResult, error) {
	if job.Image.Exact == nil {
		return transfer.ImageResult{}, errNoExactImage
	}
	if err := a.buildOwnImage(ctx, job.Image.Name); err != nil {
		return transfer.ImageResult{}, err
	}
	want := a.wantedImage(job.Image)
	found, err := a.engine.LocalImage(ctx, want)
	if err != nil {
		return found, err
	}
	stream, err := t.Open(ctx)
	if err != nil {
		return found, err
	}
	return found, a.engine.SaveImage(ctx, want, io.MultiWriter(stream, &byteCounter{task: t, total: found.Size}))
}

func (a *Agent) loadImage(ctx context.Context, t *transfer.Task, job transfer.LoadImage) (transfer.ImageResult, error) {
	if job.Image.Exact == nil {
		return transfer.ImageResult{}, errNoExactImage
	}
	stream, err := t.Open(ctx)
	if err != nil {
		return transfer.ImageResult{}, err
	}
	want := a.wantedImage(job.Image)
	if err := a.engine.LoadImage(ctx, want, io.TeeReader(stream, &byteCounter{task: t}), job.Trusted); err != nil {
		return transfer.ImageResult{}, err
	}
	found, err := a.engine.LocalImage(ctx, want)
	if err == nil && (found.ID == "" || found.ByName) {
		err = errors.New("the image is missing after it was loaded")
	}
	return found, err
}

// byteCounter reports the bytes written to it as a job's progress.
type byteCounter struct {
	task        *transfer.Task
	done, total int64
}

func (c *byteCounter) Write(p []byte) (int, error) {
	c.done += int64(len(p))
	c.task.Report(transfer.Progress{Done: c.done, Total: c.total})
	return len(p), nil
}
