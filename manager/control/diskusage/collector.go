// Package diskusage receives the sizes of volumes and writable layers from the agents, commits the changes that matter,
// and exports the totals as metrics. The rules for limits are in package state.
//
// Invariants:
//   - Only the leader listens, and only from feature level 6. Agents measure nothing before that.
//   - A report is attributed to the host whose stream carried it, and a host has one command in flight at most.
package diskusage

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

const (
	// checkEvery is how often hosts without a stream are asked again. They may be away, or their agents too old.
	checkEvery = 2 * time.Second
	// commitPause limits the commands that one host can cause.
	commitPause = 200 * time.Millisecond
	callTimeout = 30 * time.Second
	maxAge      = 30 * 24 * time.Hour
)

// Node commits commands and has the state.
type Node interface {
	Propose(ctx context.Context, c state.Command) (any, error)
	Store() *state.Store
}

// Collector is a manager's part of disk accounting.
type Collector struct {
	Node Node
	// Reach opens a stream to an agent.
	Reach  func(ctx context.Context, node string, kind wire.Kind, header any) (*wire.Stream, error)
	Logger *slog.Logger
}

// Lead listens to all Docker hosts until ctx ends.
func (c *Collector) Lead(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	var listening sync.Map
	for {
		var hosts []state.Node
		err := c.Node.Store().View(func(tx *state.Tx) (err error) {
			if tx.FeatureLevel() >= state.ReleaseA3110a68 {
				hosts, err = tx.Agents()
			}
			return err
		})
		if err != nil {
			c.Logger.Error("reading the list of Docker hosts", "error", err)
		}
		for _, host := range hosts {
			if _, busy := listening.LoadOrStore(host.ID, true); !busy {
				running.Go(func() {
					defer listening.Delete(host.ID)
					c.Logger.Debug("a Docker host has stopped reporting sizes", "node", host.ID,
						"reason", c.listen(ctx, host.ID))
				})
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// listen returns on any error. The next stream repeats all sizes, so nothing is lost.
func (c *Collector) listen(ctx context.Context, node string) error {
	opening, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	stream, err := c.Reach(opening, node, wire.Sizes, wire.SizesHeader{})
	if err != nil {
		return err
	}
	defer stream.Kill()
	defer context.AfterFunc(ctx, stream.Kill)()
	for {
		stream.SetReadDeadline(time.Now().Add(wire.SizeReportEvery + callTimeout))
		report, err := wire.ReadAs[*wire.SizeReport](stream)
		if err != nil {
			return err
		}
		if err := c.commit(ctx, command(node, report, time.Now().UTC())); err != nil {
			return err
		}
	}
}

func (c *Collector) commit(ctx context.Context, measured *state.SizesMeasured) error {
	if err := c.Node.Store().View(measured.KeepNews); err != nil || len(measured.Samples) == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if _, err := c.Node.Propose(ctx, measured); err != nil {
		return err
	}
	_ = backoff.Sleep(ctx, commitPause)
	return nil
}

func command(node string, report *wire.SizeReport, now time.Time) *state.SizesMeasured {
	measured := &state.SizesMeasured{Node: node, LowDisk: report.LowDisk, At: now}
	for _, s := range report.Samples {
		sample := state.SizeSample{
			Volume:  state.VolumeRef(s.Volume),
			Bytes:   s.Bytes,
			Filling: s.Filling,
			At:      now.Add(-min(max(s.Age, 0), maxAge)),
		}
		for _, user := range s.Users {
			sample.Users = append(sample.Users, state.DiskUser(user))
		}
		measured.Samples = append(measured.Samples, sample)
	}
	return measured
}
