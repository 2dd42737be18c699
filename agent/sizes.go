package agent

import (
	"context"
	"time"

	"kiosc/cluster/human"
	"kiosc/cluster/wire"
)

const (
	sendSizesEvery = 250 * time.Millisecond
	// repeatSizesEvery covers sizes that the leader has ignored, such as that of a volume whose move was not committed.
	repeatSizesEvery = 5 * time.Minute
)

// serveSizes sends measurements until the stream ends.
func (a *Agent) serveSizes(ctx context.Context, stream *wire.Stream) {
	defer stream.Kill()
	tick := time.NewTicker(sendSizesEvery)
	defer tick.Stop()
	var version uint64
	sent, repeated := time.Now(), time.Now()
	for stream.Quiet() {
		if time.Since(repeated) >= repeatSizesEvery {
			version, repeated = 0, time.Now()
		}
		var reports []*wire.SizeReport
		if reports, version = a.sizes.Reports(version); len(reports) == 0 && time.Since(sent) >= wire.SizeReportEvery {
			reports = append(reports, &wire.SizeReport{})
		}
		for _, report := range reports {
			sent = time.Now()
			stream.SetWriteDeadline(sent.Add(wire.SizeReportEvery))
			if wire.Write(stream, report) != nil {
				return
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// prepareDisk makes sure that Docker has the space for a start, even if the disk is full.
func (x *execution) prepareDisk(ctx context.Context) {
	x.agent.sizes.MakeRoom(ctx)
	if size := x.order.Spec.MaxFileSize; size != nil {
		x.line("task", "warning", "A volume uses too much disk space, so the app cannot write files larger than "+
			human.Bytes(*size)+". Delete files in the volume, then restart the app.")
	}
}

// touchSizes has the meter look at what the order has changed.
func (x *execution) touchSizes(ctx context.Context) {
	var volumes []wire.VolumeRef
	for _, v := range x.order.Spec.Volumes {
		volumes = append(volumes, wire.VolumeRef{Project: x.order.Spec.Project, Name: v.Name})
	}
	x.agent.sizes.Touch(volumes...)
	if x.order.Spec.Measure {
		x.agent.sizes.AwaitRound(ctx)
	}
}

// discard stops an app and frees its writable layer.
func (x *execution) discard(ctx context.Context) (string, wire.Observed, error) {
	_, o, err := x.removeAll(ctx, true)
	return "exited", o, err
}
