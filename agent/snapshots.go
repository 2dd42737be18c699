package agent

import (
	"context"
	"io"
	"os/exec"
	"strconv"
	"sync"
	"time"

	"kiosc/agent/engine"
	"kiosc/agent/helper"
	"kiosc/agent/restic"
	"kiosc/cluster/backoff"
	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
)

// resticMemory includes restic's cache and temporary files.
const resticMemory = 2 << 30

func (a *Agent) handleSnapshotJobs(h transfer.Handlers) {
	transfer.Handle(h, a.takeSnapshot)
	transfer.Handle(h, a.restoreSnapshot)
}

// findRestic returns restic's path, and updates the node's warning.
func (a *Agent) findRestic() (string, error) {
	path, err := exec.LookPath("restic")
	if err != nil {
		a.engine.Warn("restic", msg.OfError(transfer.ErrNoRestic))
		return "", transfer.ErrNoRestic
	}
	a.engine.Warn("restic", a.resticCheck.Warning())
	return path, nil
}

func (a *Agent) watchRestic(ctx context.Context) {
	for ctx.Err() == nil {
		a.resticCheck.Update(ctx)
		_, _ = a.findRestic()
		_ = backoff.Sleep(ctx, transfer.FindResticEvery)
	}
}

func (a *Agent) takeSnapshot(ctx context.Context, task *transfer.Task,
	job transfer.TakeSnapshot) (result transfer.SnapshotResult, err error) {
	h := engine.Helper{
		Mode: restic.BackupMode,
		Args: []string{job.Time.Format(time.RFC3339), job.Parent, strconv.FormatBool(job.DetectChanges),
			strconv.FormatBool(job.AllowIncomplete)},
		Volumes:   []engine.HelperVolume{{Volume: job.Volume, Path: transfer.SnapshotPath}},
		Evictable: true,
		Report: func(raw helper.Report) error {
			var r restic.Report
			err := raw.Decode(&r)
			result.Files, result.Bytes, result.Unchanged = r.Files, r.Bytes, r.Unchanged
			result.Omitted, result.Omission = r.Omitted, r.Omission
			task.Report(transfer.Progress{Done: r.Bytes, Total: r.TotalBytes})
			return err
		},
	}
	// restic reads nothing before it reaches the repository, so the pause need not cover the helper's start.
	err = a.runRestic(ctx, task, h, job.Password, func(relay func() error) (err error) {
		if job.Pause == 0 {
			return relay()
		}
		result.Paused, err = a.pauses.during(ctx, job.Volume, job.Pause, relay)
		return err
	})
	return result, err
}

func (a *Agent) restoreSnapshot(ctx context.Context, task *transfer.Task,
	job transfer.RestoreSnapshot) (struct{}, error) {
	if err := a.engine.RemoveStaging(ctx, job.Volume); err != nil {
		return struct{}{}, err
	}
	staging := engine.HelperVolume{Volume: job.Volume, Path: transfer.SnapshotPath, Writable: true, Create: true}
	err := a.runRestic(ctx, task, engine.Helper{
		Mode:      restic.RestoreMode,
		Args:      []string{job.Snapshot, strconv.FormatInt(job.Bytes, 10)},
		Volumes:   []engine.HelperVolume{staging},
		Evictable: true,
	}, job.Password, func(relay func() error) error { return relay() })
	if err != nil && ctx.Err() == nil { // otherwise, the next attempt may already be using it
		if err := a.engine.RemoveStaging(ctx, job.Volume); err != nil {
			a.logger.Warn("the staging volume of a failed restore is left for the next cleanup", "error", err)
		}
	}
	return struct{}{}, err
}

// runRestic runs a helper with restic. around must call relay, which connects it to the manager until restic exits.
func (a *Agent) runRestic(ctx context.Context, task *transfer.Task, h engine.Helper, password string,
	around func(relay func() error) error) error {
	program, err := a.findRestic()
	if err != nil {
		return err
	}
	h.Programs, h.Env, h.Memory = []string{program}, []string{"RESTIC_PASSWORD=" + password}, resticMemory
	return a.engine.RunHelper(ctx, h, func(container *engine.HelperStream) error {
		manager, err := task.Open(ctx)
		if err != nil {
			return err
		}
		return around(func() error {
			var sending sync.WaitGroup
			sending.Go(func() {
				_, _ = io.CopyBuffer(container, manager, make([]byte, 256<<10))
				_ = container.CloseWrite() // restic is killed if it still runs
			})
			_, err := io.CopyBuffer(manager, container, make([]byte, 256<<10))
			_ = manager.Close()
			sending.Wait()
			return err
		})
	})
}
