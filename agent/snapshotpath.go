package agent

import (
	"context"

	"kiosc/agent/restic"
	"kiosc/cluster/transfer"
)

func (a *Agent) restoreSnapshotPath(ctx context.Context, task *transfer.Task,
	job transfer.RestoreSnapshotPath) (struct{}, error) {
	job.Restore.Snapshot = restic.PathIn(job.Restore.Snapshot, job.Path)
	return a.restoreSnapshot(ctx, task, job.Restore)
}
