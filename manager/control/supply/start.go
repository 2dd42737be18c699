package supply

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/imagecopy"
	"kiosc/manager/control/operation"
)

const (
	// maxHosts is on how many hosts a start or a rescue tries to get an image.
	maxHosts = 3
	// maxDeliveries is how often the bundles of one start are sent to a host that keeps losing them.
	maxDeliveries = 3
	// holderTimeout limits the search for a host to fall back to.
	holderTimeout = 10 * time.Second
	hostPoll      = 50 * time.Millisecond
	// A failure must fit in a log line of the agent, and a cause leaves space for what the leader adds. In bytes.
	maxFailure    = 4 << 10
	maxImageCause = 2 << 10
	// maxNamedHosts limits the hosts in a message.
	maxNamedHosts = 10
)

// imageCopy is the result for a start whose host could not get the image itself.
type imageCopy struct {
	imagecopy.Supplied
	failure msg.Text
	holders []string // the hosts to fall back to after a failure
}

// delivery is the result of sending the bundles of a start to its host.
type delivery struct {
	bundleSet
	// number counts from 1, and grows each time the host loses the bundles.
	number  int
	session uint64 // in which it began
	// failure fails the start. unsent does so only if the host lacks content.
	failure, unsent msg.Text
}

// Addition completes an order to start.
type Addition struct {
	// Round changes when the order must be sent again.
	Round Round

	offersImage bool
	image       imageCopy
	bundles     delivery
}

// Round distinguishes the orders of one start.
type Round struct {
	copied   bool
	delivery int
}

// AddTo completes the order.
func (a *Addition) AddTo(order *wire.Spec) {
	order.ImageOnRequest = a.offersImage && !a.Round.copied
	if a.offersImage && a.Round.copied {
		order.Supply = &wire.ImageSupply{Failure: a.image.failure, Source: a.image.Source}
		if a.image.Exact != nil {
			order.Exact, order.Replaces = a.image.Exact, nil
		}
	}
	b := &a.bundles
	order.Bundles, order.Dependencies, order.BundleFailure = b.Bundles, b.Dependencies, b.unsent
	if b.exact != nil {
		order.Exact, order.Replaces, order.ImageOnRequest = b.exact, nil, false
	}
	if b.failure != "" {
		order.Supply = &wire.ImageSupply{Failure: b.failure}
	}
}

// hasForStart assumes that the host can get the image itself, until it reports otherwise.
func (s *Supplier) hasForStart(in *state.Instance) (a Addition, ok bool) {
	key, host := errandOf(in, in.Node), s.cfg.Host(in.Node)
	copied, requested := s.copies.Get(key)
	if copied.Running {
		return a, false
	}
	a.image, a.Round.copied = copied.Result, requested
	var bundles bool
	_ = s.cfg.Store.View(func(tx *state.Tx) error { // the order reports an error
		a.offersImage = host.SupportsTransfers && tx.FeatureLevel() >= state.ReleaseA3110a68
		bundles = hasBundles(tx, in)
		return nil
	})
	if !bundles || !host.SupportsBundles { // the placer shows why such a host is unsuitable
		return a, !bundles
	}
	sent := s.deliveries.Ensure(key, func(last operation.Attempts[delivery]) bool {
		d := &last.Result
		return d.session != host.Session && (d.failure != "" || d.unsent != "") // the agent's restart may be the cause
	}, s.deliver(*in, host, 1))
	a.bundles, a.Round.delivery = sent.Result, sent.Result.number
	return a, !sent.Running
}

// Missing handles a report that the host of a pending start lacks its image or bundles. sent is the round of the last
// order.
func (s *Supplier) Missing(in *state.Instance, r *wire.Report, sent Round) {
	key := errandOf(in, in.Node)
	if r.NeedsImage {
		s.copies.Ensure(key, nil, s.copyImage(*in, msg.Truncate(r.FailureMsg, maxImageCause)))
	} else if sent.delivery > 0 {
		s.deliveries.Ensure(key, func(last operation.Attempts[delivery]) bool {
			return last.Result.number == sent.delivery
		}, s.deliver(*in, s.cfg.Host(in.Node), sent.delivery+1))
	}
}

// Alternatives reports whether the host of a start has asked for the image. If the copy has failed, it also returns
// the hosts that have the image and may get the start instead. A restart has none, because its app still runs.
func (s *Supplier) Alternatives(in *state.Instance) (hosts []string, asked bool) {
	copied, asked := s.copies.Get(errandOf(in, in.Node))
	if copied.Result.failure == "" || in.Status.Action != state.Start {
		return nil, asked
	}
	var tried []string
	for e := range s.copies.All() {
		if e.instance == in.ID && e.generation == in.Status.Generation {
			tried = append(tried, e.node)
		}
	}
	if len(tried) >= maxHosts {
		return nil, true
	}
	return slices.DeleteFunc(slices.Clone(copied.Result.holders), func(id string) bool {
		return slices.Contains(tried, id)
	}), true
}

func (s *Supplier) retainStarts(current map[string]*state.Instance) {
	pending := func(e errand) bool {
		in := current[e.instance]
		return in != nil && in.Status.Pending() && in.Status.Generation == e.generation
	}
	placed := func(e errand) bool { return pending(e) && current[e.instance].Placement == e.placement }
	s.deliveries.Retain(func(e errand, _ operation.Attempts[delivery]) bool { return placed(e) })
	// The finished copies of earlier placements show which hosts the start has tried.
	s.copies.Retain(func(e errand, a operation.Attempts[imageCopy]) bool {
		return placed(e) || pending(e) && !a.Running
	})
}

func (s *Supplier) deliver(in state.Instance, host Host, number int) operation.Work[delivery] {
	return func(ctx context.Context, _ operation.Attempts[delivery]) (delivery, error) {
		progress := s.progressOf(ctx, &in)
		var unsent error
		set, err := s.resolveBundles(ctx, &in, in.Node, progress)
		if err == nil {
			unsent = s.loadBundles(ctx, in.Node, set.LoadBundles, progress)
		}
		if unsent == nil && number >= maxDeliveries {
			unsent = msg.Error("the app's files keep disappearing from the Docker host; ask an administrator to " +
				"check its disk")
		}
		return delivery{set, number, host.Session, reasonOf(err), reasonOf(unsent)}, nil
	}
}

func reasonOf(err error) msg.Text {
	if err == nil {
		return ""
	}
	text := msg.OfError(err)
	if refused, ok := errors.AsType[*fault.Error](err); ok && refused.Error() == err.Error() {
		text = refused.Sentence()
	}
	return msg.Truncate(text, maxFailure)
}

func (s *Supplier) copyImage(in state.Instance, cause msg.Text) operation.Work[imageCopy] {
	return func(ctx context.Context, _ operation.Attempts[imageCopy]) (c imageCopy, _ error) {
		// A report can precede the inventory. The wait ends when the start does, or fails over.
		for host := s.cfg.Host(in.Node); !host.Ready || host.DockerAway; host = s.cfg.Host(in.Node) {
			if err := backoff.Sleep(ctx, hostPoll); err != nil {
				return c, err
			}
		}
		r, err := s.startRequest(&in, in.Node, s.progressOf(ctx, &in))
		if err == nil {
			c.Supplied, err = s.images.Copy(ctx, r, cause)
		}
		if err != nil {
			c.failure = s.withAbsentHosts(msg.OfError(err), &r)
			for _, h := range s.survey(ctx, r.Image, holderTimeout) {
				c.holders = append(c.holders, h.Host.ID)
			}
		}
		return c, nil
	}
}

// withAbsentHosts names the hosts that could not be asked for an exact image.
func (s *Supplier) withAbsentHosts(failure msg.Text, r *imagecopy.Request) msg.Text {
	var names []string
	for _, n := range s.agents() {
		asked := slices.ContainsFunc(r.Sources, func(h imagecopy.Host) bool { return h.ID == n.ID })
		if !asked && n.ID != r.Target.ID {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 || r.Image.Exact == nil {
		return failure
	}
	slices.Sort(names)
	return msg.New("%s; these Docker hosts may have the image, but are unavailable or need a newer agent: %s", failure,
		strings.Join(names[:min(len(names), maxNamedHosts)], ", "))
}
