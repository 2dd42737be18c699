package supply

import (
	"context"
	"errors"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/control/operation"
)

// minRetry is the least delay before a drain asks again for an image that no host could get.
const minRetry = 30 * time.Second

// errNoImage marks a failure of Provide that concerns the image, not the bundles.
var errNoImage = errors.New("the host has no image")

// retryDue waits longer after a long attempt, which has probably copied much.
func retryDue(began, ended time.Time) bool {
	return time.Since(ended) > max(minRetry, 2*ended.Sub(began))
}

// Provide blocks until a node has the image and the bundles for the next start of an instance. progress must not block.
// It returns transfer.ErrUnsupported if the node's agent is too old.
func (s *Supplier) Provide(ctx context.Context, node string, in *state.Instance, progress func(msg.Text, int)) error {
	r, err := s.startRequest(in, node, progress)
	if err == nil {
		_, err = s.images.Ensure(ctx, r)
	}
	if err != nil {
		return msg.Error(msg.OfError(err), err, errNoImage)
	}
	if !s.HasBundles(in) {
		return nil
	}
	set, err := s.resolveBundles(ctx, in, node, progress)
	if err != nil {
		return err
	}
	return s.loadBundles(ctx, node, set.LoadBundles, progress)
}

// hasForDrain takes the node as the drain's choice once it has everything. An older agent cannot be prepared.
func (s *Supplier) hasForDrain(running *state.Instance, node string) bool {
	key, in := errandOf(running, node), *running
	prepare := s.cfg.Host(node).SupportsTransfers && s.copiesImages()
	a := s.targets.Ensure(key, nil, func(ctx context.Context, _ operation.Attempts[struct{}]) (_ struct{}, err error) {
		if prepare {
			err = s.Provide(ctx, node, &in, s.progressOf(ctx, &in))
		}
		return struct{}{}, err
	})
	if prepare && (a.Running || a.Err != nil) {
		return false
	}
	s.targets.Retain(func(e errand, _ operation.Attempts[struct{}]) bool { return e.instance != in.ID || e == key })
	return true
}

// drains reports whether the errand's drain continues. The move and the start after it are a generation each.
func (e errand) drains(in *state.Instance) bool {
	if in == nil {
		return false
	}
	switch in.Status.Generation - e.generation {
	case 0:
		return !in.Status.Pending() && in.Placement == e.placement
	case 1:
		return in.Status.Action == state.Move
	}
	return in.Status.Generation == e.generation+2 && in.Node == ""
}

// Targets are the hosts that the drain of an instance has asked about.
type Targets struct {
	// Preparing is being supplied, if it is not empty.
	Preparing     string
	Ready, Failed []string
	// Failure explains the latest failure to users.
	Failure msg.Text

	latest operation.Attempts[struct{}] // failure
}

// Chosen returns the host that a drain has decided on, if it has stopped the instance.
func (t Targets) Chosen() []string {
	if t.Preparing != "" { // an older agent, for which nothing is awaited
		return []string{t.Preparing}
	}
	return t.Ready
}

// Targets returns those of an instance, until it is placed again after the drain has stopped it.
func (s *Supplier) Targets(in *state.Instance) (t Targets) {
	var failedOn string
	for e, a := range s.targets.All() {
		switch {
		case e.instance != in.ID:
		case a.Running:
			t.Preparing = e.node
		case a.Err == nil:
			t.Ready = append(t.Ready, e.node)
		default:
			if t.Failed = append(t.Failed, e.node); !a.Ended.Before(t.latest.Ended) {
				t.latest, failedOn = a, e.node
			}
		}
	}
	if err := t.latest.Err; errors.Is(err, errNoImage) {
		t.Failure = msg.New("The app keeps running here, because no other Docker host can get its image. Kiosc "+
			"will retry automatically. The last attempt was on %s: %s", s.cfg.Store.NodeName(failedOn), err)
	} else if err != nil {
		t.Failure = msg.New("The app keeps running here, because no other Docker host can get its files. Kiosc "+
			"will retry automatically. The last attempt was on %s: %s", s.cfg.Store.NodeName(failedOn), err)
	}
	return t
}

// RetryTargets forgets the failures of a drain that has no other host left, once a delay has passed.
func (s *Supplier) RetryTargets(in *state.Instance) {
	if latest := s.Targets(in).latest; retryDue(latest.Began, latest.Ended) {
		s.targets.Retain(func(e errand, a operation.Attempts[struct{}]) bool {
			return e.instance != in.ID || a.Err == nil
		})
	}
}

// Arriving returns the hosts to which drains are moving the other instances of a container, by instance.
func (s *Supplier) Arriving(in *state.Instance) map[string]string {
	hosts := make(map[string]string)
	for e, a := range s.targets.All() {
		sibling := e.container == in.Container && e.instance != in.ID
		if sibling && a.Err == nil && (a.Running || hosts[e.instance] == "") {
			hosts[e.instance] = e.node
		}
	}
	return hosts
}
