package volumetransfer

import (
	"context"
	"sync"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
)

// reportEvery limits how often the progress of a transfer is committed.
const reportEvery = time.Second

// progress sums the jobs of a transfer's current step.
type progress struct {
	mu     sync.Mutex
	status msg.Text
	jobs   map[string]transfer.Progress // by volume name
}

func (p *progress) begin(status msg.Text) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.status, p.jobs = status, make(map[string]transfer.Progress)
}

func (p *progress) of(name string) func(transfer.Progress) {
	return func(now transfer.Progress) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.jobs[name] = now
	}
}

func (p *progress) command(id string) state.VolumeTransferProgressed {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := state.VolumeTransferProgressed{ID: id, Status: p.status}
	for _, job := range p.jobs {
		c.Done, c.Total = c.Done+job.Done, c.Total+job.Total
	}
	return c
}

// report commits the progress, so that every manager can show it.
func (e *execution) report(ctx context.Context) {
	last := state.VolumeTransferProgressed{ID: e.t.ID}
	for backoff.Sleep(ctx, reportEvery) == nil {
		if now := e.progress.command(e.t.ID); now != last {
			if _, err := e.Node.Propose(ctx, &now); err == nil {
				last = now
			}
		}
	}
}
