package dispatch

import (
	"context"
	"slices"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
	"kiosc/manager/control/volumetransfer"
)

const inventoryPoll = 20 * time.Millisecond

// startTransfers executes volume transfers until ctx ends. Their jobs carry the term, so that agents reject those of a
// former leader.
func (l *leadership) startTransfers(ctx context.Context) {
	cfg := l.d.cfg
	l.transfers = volumetransfer.New(volumetransfer.Config{
		Node:      cfg.Node,
		Store:     cfg.Store,
		Runner:    cfg.Transfers,
		Hosts:     l,
		Snapshots: cfg.Snapshots,
		Logger:    cfg.Logger,
	})
	l.running.Go(func() { l.transfers.Run(transfer.WithTerm(ctx, l.term)) })
}

// AwaitVolumes implements volumetransfer.Hosts.
func (l *leadership) AwaitVolumes(ctx context.Context, node string, volumes []state.VolumeRef) error {
	ctx, cancel := context.WithTimeoutCause(ctx, inventoryTimeout, msg.Error("the target does not list the volume"))
	defer cancel()
	tick := time.NewTicker(inventoryPoll)
	defer tick.Stop()
	var asked time.Time
	for {
		if s := l.stream(node); s != nil && s.isReady() {
			if s.lists(volumes) {
				return nil
			}
			if time.Since(asked) > reconcileEvery {
				asked = time.Now()
				_ = s.write(&wire.InventoryRequest{}) // repeated if it fails
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (s *orderStream) setListed(list *wire.VolumeList) {
	listed := make(map[wire.VolumeRef]bool)
	if list != nil {
		for _, r := range list.Volumes {
			listed[r] = true
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listed = listed
}

func (s *orderStream) lists(volumes []state.VolumeRef) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !slices.ContainsFunc(volumes, func(r state.VolumeRef) bool { return !s.listed[wire.VolumeRef(r)] })
}

// HasVisitors implements volumetransfer.Hosts.
func (l *leadership) HasVisitors(host *state.Node, instances []state.Instance) bool {
	return slices.ContainsFunc(instances, func(in state.Instance) bool {
		return in.Status.State == state.Running && l.hasVisitors(&in, host)
	})
}

// Provide implements volumetransfer.Hosts.
func (l *leadership) Provide(ctx context.Context, node string, in *state.Instance, progress func(msg.Text, int)) error {
	return l.supply.Provide(ctx, node, in, progress)
}
