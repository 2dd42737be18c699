// Package volumejobs runs the volume jobs of cluster/transfer: it starts a helper container for each, and connects
// agent/volumefs in it with the job's data stream.
//
// Invariants:
//   - At most one job writes to a volume, and only while no app mounts it. A new job replaces an earlier one, whose
//     manager may be gone. Only the placement of single files runs beside apps, and it waits for an earlier job.
//   - The helpers of a move keep running between its passes, so the final pass starts immediately and knows what has
//     changed. Without them, it compares all content.
package volumejobs

import (
	"context"
	"errors"
	"sync"
	"time"

	"kiosc/agent/engine"
	"kiosc/agent/volumefs"
	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
)

// maxKept limits the helpers that wait for another pass.
const maxKept = 32

var (
	errReplaced   = msg.Error("another transfer of the volume has started")
	errNotStaging = errors.New("the job needs a staging volume")
	errStopped    = errors.New("the agent is shutting down")
)

// Jobs runs the jobs of one Docker host.
type Jobs struct {
	// Pause runs f while the apps that mount a volume are paused, and reports whether they were throughout. Optional.
	Pause func(ctx context.Context, v transfer.Volume, limit time.Duration, f func() error) (bool, error)

	engine *engine.Engine
	ctx    context.Context
	stop   context.CancelCauseFunc

	mu       sync.Mutex
	sessions map[slot]*session
	running  sync.WaitGroup
}

// slot has at most one session.
type slot struct {
	volume transfer.Volume
	writes bool
	// export is set for exports, which can run concurrently.
	export *transfer.Task
}

// New returns jobs that run until Close.
func New(e *engine.Engine) *Jobs {
	j := &Jobs{engine: e, sessions: make(map[slot]*session)}
	j.ctx, j.stop = context.WithCancelCause(context.Background())
	return j
}

// Close cancels all jobs, and waits until their helpers are removed.
func (j *Jobs) Close() {
	j.mu.Lock()
	j.stop(errStopped)
	j.mu.Unlock()
	j.running.Wait()
}

// Register adds the handlers.
func (j *Jobs) Register(h transfer.Handlers) {
	transfer.Handle(h, j.send)
	transfer.Handle(h, j.receive)
	transfer.Handle(h, j.export)
	transfer.Handle(h, j.importArchive)
	transfer.Handle(h, j.applyStaging)
	j.registerFiles(h)
	transfer.Handle(h, func(ctx context.Context, _ *transfer.Task, job transfer.RemoveStaging) (struct{}, error) {
		return struct{}{}, j.engine.RemoveStaging(ctx, job.Volume)
	})
}

func source(v transfer.Volume) engine.HelperVolume {
	return engine.HelperVolume{Volume: v, Path: sourceDir}
}

func target(v transfer.Volume) engine.HelperVolume {
	return engine.HelperVolume{Volume: v, Path: targetDir, Writable: true, Create: true}
}

func (j *Jobs) send(ctx context.Context, task *transfer.Task, job transfer.SendVolume) (result transfer.VolumeResult,
	err error) {
	if job.Final {
		if err := j.engine.CheckUnmounted(ctx, job.Volume); err != nil {
			return result, err
		}
	}
	result, err = j.pass(ctx, task, job.Move, command{Op: opSend, Final: job.Final}, source(job.Volume))
	if err == nil && job.Final {
		err = j.engine.CheckUnmounted(ctx, job.Volume)
	}
	return result, err
}

func (j *Jobs) receive(ctx context.Context, task *transfer.Task,
	job transfer.ReceiveVolume) (transfer.VolumeResult, error) {
	if err := j.engine.CheckUnmounted(ctx, job.Volume); err != nil {
		return transfer.VolumeResult{}, err
	}
	return j.pass(ctx, task, job.Move, command{Op: opReceive, Final: job.Final}, target(job.Volume))
}

// pass does not wait for the removal of a final pass's helper, because the app is down meanwhile.
func (j *Jobs) pass(ctx context.Context, task *transfer.Task, move string, c command,
	v engine.HelperVolume) (transfer.VolumeResult, error) {
	stream, err := task.Open(ctx)
	if err != nil {
		return transfer.VolumeResult{}, err
	}
	key := slot{volume: v.Volume, writes: v.Writable}
	r := &request{command: c, task: task, stream: stream}
	s := j.resume(key, move)
	if s != nil { // Docker may have restarted since the last pass
		if _, err := s.submit(ctx, &request{command: command{Op: opPing}, task: task, keep: true}); err != nil {
			s = nil
		}
	}
	if s == nil {
		s = j.start(key, engine.Helper{Volumes: []engine.HelperVolume{v}, Evictable: true})
	}
	j.mu.Lock()
	r.keep = !c.Final && move != "" && len(j.sessions) <= maxKept
	j.mu.Unlock()
	result, err := s.submit(ctx, r)
	if err == nil && r.keep {
		j.mu.Lock()
		defer j.mu.Unlock()
		s.move = move
	}
	return result, err
}

// resume takes the session that waits for the next pass of a move.
func (j *Jobs) resume(key slot, move string) *session {
	j.mu.Lock()
	defer j.mu.Unlock()
	s := j.sessions[key]
	if s == nil || move == "" || s.move != move {
		return nil
	}
	s.move = ""
	return s
}

// start starts a session once the previous one in its slot is gone.
func (j *Jobs) start(key slot, h engine.Helper) *session {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.startLocked(key, h)
}

func (j *Jobs) startLocked(key slot, h engine.Helper) *session {
	ctx, cancel := context.WithCancelCause(j.ctx)
	s := &session{requests: make(chan *request), cancel: cancel, gone: make(chan struct{})}
	if s.err = context.Cause(ctx); s.err != nil {
		close(s.gone)
		return s
	}
	previous := j.sessions[key]
	j.sessions[key] = s
	j.running.Go(func() {
		defer close(s.gone)
		defer cancel(nil)
		if previous != nil {
			previous.cancel(errReplaced)
			<-previous.gone
		}
		s.run(ctx, j.engine, h)
		j.mu.Lock()
		defer j.mu.Unlock()
		if j.sessions[key] == s {
			delete(j.sessions, key)
		}
	})
	return s
}

// once runs a request in a helper of its own, and waits until that is removed.
func (j *Jobs) once(ctx context.Context, key slot, r *request,
	volumes ...engine.HelperVolume) (transfer.VolumeResult, error) {
	s := j.start(key, engine.Helper{Volumes: volumes})
	defer func() { <-s.gone }()
	return s.submit(ctx, r)
}

func (j *Jobs) export(ctx context.Context, task *transfer.Task,
	job transfer.ExportVolume) (transfer.VolumeResult, error) {
	stream, err := task.Open(ctx)
	if err != nil {
		return transfer.VolumeResult{}, err
	}
	r := &request{command: command{Op: opExport}, task: task, stream: stream}
	var result transfer.VolumeResult
	run := func() (err error) {
		result, err = j.once(ctx, slot{export: task}, r, source(job.Volume))
		return err
	}
	if job.Pause == 0 || j.Pause == nil {
		err = run()
	} else {
		result.Paused, err = j.Pause(ctx, job.Volume, job.Pause, run)
	}
	return result, err
}

func (j *Jobs) importArchive(ctx context.Context, task *transfer.Task,
	job transfer.ImportVolume) (result transfer.VolumeResult, err error) {
	if job.Volume.Staging == "" {
		return result, errNotStaging
	}
	r := &request{command: command{Op: opImport, Import: volumefs.ImportOptions{MaxBytes: job.MaxBytes}}, task: task}
	volumes := []engine.HelperVolume{target(job.Volume)}
	existing := transfer.Volume{Project: job.Volume.Project, Name: job.Volume.Name}
	switch exists, err := j.engine.HasVolume(ctx, existing); {
	case err != nil:
		return result, err
	case exists:
		volumes, r.command.Import.Existing = append(volumes, source(existing)), sourceDir
	}
	if r.stream, err = task.Open(ctx); err != nil {
		return result, err
	}
	result, err = j.once(ctx, slot{volume: job.Volume, writes: true}, r, volumes...)
	if err != nil && !errors.Is(err, errReplaced) { // a partial import must never be applied
		_ = j.engine.RemoveStaging(context.WithoutCancel(ctx), job.Volume)
	}
	return result, err
}

func (j *Jobs) applyStaging(ctx context.Context, task *transfer.Task,
	job transfer.ApplyStaging) (transfer.VolumeResult, error) {
	if job.Volume.Staging == "" {
		return transfer.VolumeResult{}, errNotStaging
	}
	v := transfer.Volume{Project: job.Volume.Project, Name: job.Volume.Name}
	if err := j.engine.CheckUnmounted(ctx, v); err != nil {
		return transfer.VolumeResult{}, err
	}
	// The staging volume comes first, so that no empty volume is created if it is missing.
	r := &request{command: command{Op: opReplace}, task: task}
	return j.once(ctx, slot{volume: v, writes: true}, r, source(job.Volume), target(v))
}
