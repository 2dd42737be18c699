package dispatch

import (
	"context"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/imagecopy"
	"kiosc/manager/control/schedule"
)

// holderTimeout limits the search for a host to fall back to.
const holderTimeout = 10 * time.Second

// supply is a start whose host could not get the image, and waits for a copy.
type supply struct {
	background
	generation, placement uint64
	at                    time.Time
	cause                 msg.Text
	tried                 []string // hosts of this generation

	done     bool
	supplied imagecopy.Supplied
	failure  msg.Text
	holders  []string // the hosts to fall back to after a failure
}

// noteMissingImage handles wire.Report.NeedsImage.
func (s *orderStream) noteMissingImage(r *wire.Report) error {
	return s.d.store.View(func(tx *state.Tx) error {
		c, ok, err := tx.Instance(r.Container)
		if err != nil || !ok || c.Node != s.node || c.Status.Generation != r.Generation || !c.Status.Starting() {
			return err
		}
		w := &s.lead.images
		w.mu.Lock()
		defer w.mu.Unlock()
		next := &supply{generation: c.Status.Generation, placement: c.Placement, at: time.Now(),
			tried: []string{s.node}, cause: msg.Truncate(r.FailureMsg, maxImageCause)}
		if before := w.supplies[c.ID]; before != nil {
			if before.isFor(&c) {
				return nil
			}
			if before.stop(); before.generation == c.Status.Generation {
				next.tried = append(next.tried, before.tried...)
			}
		}
		w.supplies[c.ID] = next
		s.d.wake()
		return nil
	})
}

// maxImageCause leaves room in a log line for what the leader adds, in bytes.
const maxImageCause = 2 << 10

func (s *supply) isFor(c *state.Instance) bool {
	return s != nil && s.generation == c.Status.Generation && s.placement == c.Placement
}

// supplyOf returns a copy of the supply for the instance's current order.
func (w *imageWork) supplyOf(c *state.Instance) (s supply, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if ok = w.supplies[c.ID].isFor(c); ok {
		s = *w.supplies[c.ID]
	}
	return s, ok
}

func (w *imageWork) awaitsImage(c *state.Instance) bool {
	_, ok := w.supplyOf(c)
	return ok
}

// addTo tells the agent in an order to start that it may ask for the image, or what came of that.
func (s *supply) addTo(spec *wire.Spec) {
	if spec.ImageOnRequest = !s.done; !s.done {
		return
	}
	spec.Supply = &wire.ImageSupply{Failure: s.failure, Source: s.supplied.Source}
	if s.supplied.Exact != nil {
		spec.Exact, spec.Replaces = s.supplied.Exact, nil
	}
}

// supplyImage copies the image to the host of c, and repeats the order. If the copy fails, it places c on a host that
// has the image. A restart stays, because its app still runs.
func (p *placer) supplyImage(ctx context.Context, c *state.Instance, host *schedule.Host) error {
	s, _ := p.lead.images.supplyOf(c)
	if !s.done {
		p.lead.startSupply(ctx, *c)
		return nil
	}
	if s.failure != "" && c.Status.Action == state.Start && len(s.tried) < startTries {
		p.only[c.ID] = slices.DeleteFunc(slices.Clone(s.holders), func(id string) bool {
			return slices.Contains(s.tried, id)
		})
		if id, _ := p.pick(c); id != "" {
			return p.place(ctx, c, "")
		}
	}
	return p.order(ctx, c, host)
}

func (l *leadership) startSupply(ctx context.Context, c state.Instance) {
	w := &l.images
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.supplies[c.ID]
	if !s.isFor(&c) || s.cancel != nil {
		return
	}
	s.start(ctx, l, func(ctx context.Context) {
		var supplied imagecopy.Supplied
		var failure msg.Text
		var holders []string
		r, err := l.requestFor(ctx, &c, c.Node)
		if err == nil {
			supplied, err = l.d.images.Copy(ctx, r, s.cause)
		}
		if err != nil {
			failure = l.withAbsentHosts(msg.OfError(err), &r)
			for _, h := range l.surveyImage(ctx, r.Image, holderTimeout) {
				holders = append(holders, h.Host.ID)
			}
		}
		if ctx.Err() == nil {
			w.update(func() { s.done, s.supplied, s.failure, s.holders = true, supplied, failure, holders })
		}
	})
}

// withAbsentHosts names the hosts that could not be asked for an exact image.
func (l *leadership) withAbsentHosts(failure msg.Text, r *imagecopy.Request) msg.Text {
	var names []string
	for _, s := range l.all() {
		asked := slices.ContainsFunc(r.Sources, func(h imagecopy.Host) bool { return h.ID == s.node })
		if !asked && s.node != r.Target.ID {
			names = append(names, l.d.store.NodeName(s.node))
		}
	}
	if len(names) == 0 || r.Image.Exact == nil {
		return failure
	}
	slices.Sort(names)
	return msg.New("%s; these Docker hosts may have the image, but are unavailable or need a newer agent: %s", failure,
		strings.Join(names[:min(len(names), shownSilent)], ", "))
}
