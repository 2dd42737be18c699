package volumejobs

import (
	"context"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
)

// maxWriteWait is how long a placement waits for other jobs that write to its volume.
const maxWriteWait = 10 * time.Minute

var errBusy = msg.Error("another transfer is writing to the volume; try again later")

func (j *Jobs) registerFiles(h transfer.Handlers) {
	transfer.Handle(h, j.readFiles)
	transfer.Handle(h, j.uploadFiles)
	transfer.Handle(h, j.placeFiles)
}

// streamingRequest returns a request with a new data stream.
func streamingRequest(ctx context.Context, task *transfer.Task, c command) (*request, error) {
	stream, err := task.Open(ctx)
	return &request{command: c, task: task, stream: stream}, err
}

// readFiles does not wait for the removal of its helper, because a user waits for the page.
func (j *Jobs) readFiles(ctx context.Context, task *transfer.Task,
	job transfer.ReadFiles) (transfer.VolumeResult, error) {
	r, err := streamingRequest(ctx, task, command{Op: opReadFiles, Read: job})
	if err != nil {
		return transfer.VolumeResult{}, err
	}
	h := engine.Helper{Volumes: []engine.HelperVolume{source(job.Volume)}, Evictable: true}
	return j.start(slot{export: task}, h).submit(ctx, r)
}

func (j *Jobs) uploadFiles(ctx context.Context, task *transfer.Task,
	job transfer.UploadFiles) (transfer.VolumeResult, error) {
	if job.Volume.Staging == "" {
		return transfer.VolumeResult{}, errNotStaging
	}
	r, err := streamingRequest(ctx, task, command{Op: opUploadFiles, Upload: job})
	if err != nil {
		return transfer.VolumeResult{}, err
	}
	return j.once(ctx, slot{volume: job.Volume, writes: true}, r, target(job.Volume))
}

func (j *Jobs) placeFiles(ctx context.Context, task *transfer.Task,
	job transfer.PlaceFiles) (transfer.VolumeResult, error) {
	if job.Volume.Staging == "" {
		return transfer.VolumeResult{}, errNotStaging
	}
	r, err := streamingRequest(ctx, task, command{Op: opPlaceFiles, Place: job.Placement})
	if err != nil {
		return transfer.VolumeResult{}, err
	}
	live := target(transfer.Volume{Project: job.Volume.Project, Name: job.Volume.Name})
	live.Create = false // a volume that was deleted meanwhile must not return
	s, err := j.startWhenFree(ctx, slot{volume: live.Volume, writes: true},
		engine.Helper{Volumes: []engine.HelperVolume{source(job.Volume), live}, Evictable: true})
	if err != nil {
		return transfer.VolumeResult{}, err
	}
	defer func() { <-s.gone }()
	return s.submit(ctx, r)
}

// startWhenFree is start, but waits for the slot's session instead of canceling it.
func (j *Jobs) startWhenFree(ctx context.Context, key slot, h engine.Helper) (*session, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, maxWriteWait, errBusy)
	defer cancel()
	for {
		j.mu.Lock()
		previous := j.sessions[key]
		if previous == nil {
			defer j.mu.Unlock()
			return j.startLocked(key, h), nil
		}
		j.mu.Unlock()
		select {
		case <-previous.gone:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}
