package dispatch

import (
	"context"
	"errors"
	"sync"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

const (
	// maxDeliveries is how often the bundles of one start are sent to a host that keeps losing them.
	maxDeliveries = 3
	// maxBundleFailure fits in a log line of the agent, in bytes.
	maxBundleFailure = 4 << 10
)

// delivery brings the bundles of a start to its host, before the order is sent. A new leader begins again, and finds
// what the host has.
type delivery struct {
	background
	generation, placement uint64
	// attempt counts from 1. stream is the order stream with which it began.
	attempt int
	stream  *wire.Stream
	// lost means that the host has asked for the bundles again.
	done, lost bool

	provided
	// failure fails the start. unsent does so only if the host lacks content.
	failure, unsent msg.Text
}

// deliveries are those of pending starts, by instance.
type deliveries struct {
	mu sync.Mutex
	of map[string]*delivery
}

// deliver returns the finished delivery for a start, or nil while that runs in the background.
func (s *orderStream) deliver(ctx context.Context, c *state.Instance) *delivery {
	s.mu.Lock()
	stream := s.stream
	s.mu.Unlock()
	all := &s.lead.deliveries
	all.mu.Lock()
	defer all.mu.Unlock()
	next := &delivery{generation: c.Status.Generation, placement: c.Placement, attempt: 1, stream: stream}
	switch d := all.of[c.ID]; {
	case d == nil:
	case d.generation != c.Status.Generation || d.placement != c.Placement:
		d.stop()
	case !d.done:
		return nil
	case d.lost:
		next.attempt = d.attempt + 1
	case d.stream == stream || d.failure == "" && d.unsent == "": // otherwise, the agent's restart may be the cause
		return new(*d)
	}
	all.of[c.ID] = next
	in := *c
	next.start(ctx, s.lead, func(ctx context.Context) {
		progress := func(text msg.Text, percent int) {
			if ctx.Err() == nil {
				s.d.setProgress(&in, text, percent)
			}
		}
		var unsent error
		p, err := s.lead.resolveBundles(ctx, &in, s.node, progress)
		if err == nil {
			unsent = s.lead.loadBundles(ctx, s.node, p.LoadBundles, progress)
		}
		if unsent == nil && next.attempt >= maxDeliveries {
			unsent = msg.Error("the app's files keep disappearing from the Docker host; ask an administrator to " +
				"check its disk")
		}
		all.mu.Lock()
		defer all.mu.Unlock()
		next.done, next.provided, next.failure, next.unsent = ctx.Err() == nil, p, reasonOf(err), reasonOf(unsent)
	})
	return nil
}

func reasonOf(err error) msg.Text {
	if err == nil {
		return ""
	}
	text := msg.OfError(err)
	if refused := new(fault.Error); errors.As(err, &refused) && refused.Error() == err.Error() {
		text = refused.Sentence()
	}
	return msg.Truncate(text, maxBundleFailure)
}

// addTo completes an order to start. The agent reports a failure, because only it knows whether the app still runs.
func (d *delivery) addTo(spec *wire.Spec) {
	spec.Bundles, spec.Dependencies, spec.BundleFailure = d.Bundles, d.Dependencies, d.unsent
	if d.exact != nil {
		spec.Exact, spec.Replaces, spec.ImageOnRequest = d.exact, nil, false
	}
	if d.failure != "" {
		spec.Supply = &wire.ImageSupply{Failure: d.failure}
	}
}

// noteMissingBundles handles wire.Report.NeedsBundles.
func (s *orderStream) noteMissingBundles(r *wire.Report) {
	all := &s.lead.deliveries
	s.mu.Lock()
	sent := s.sent[r.Container]
	s.mu.Unlock()
	all.mu.Lock()
	defer all.mu.Unlock()
	d := all.of[r.Container]
	if d != nil && d.done && d.generation == r.Generation && d.placement == sent.placement && d.attempt == sent.attempt {
		d.lost = true
		s.d.wake()
	}
}

// forget cancels the deliveries that no start waits for.
func (all *deliveries) forget(pending []state.Instance) {
	awaited := make(map[string]bool)
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, c := range pending {
		d := all.of[c.ID]
		awaited[c.ID] = d != nil && d.generation == c.Status.Generation && d.placement == c.Placement
	}
	for id, d := range all.of {
		if !awaited[id] {
			d.stop()
			delete(all.of, id)
		}
	}
}
