package dispatch

import (
	"context"
	"slices"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// imageRetry is the least delay before a drain asks again for an image that no host could get.
const imageRetry = 30 * time.Second

// retryTime waits longer after a long attempt, which has probably copied much.
func retryTime(began time.Time) time.Time {
	return time.Now().Add(max(imageRetry, 2*time.Since(began)))
}

// imageMove brings the image and the bundles of a running instance to the target of its drain.
type imageMove struct {
	background
	container, from string
	generation      uint64 // before the move
	// target is getting the image, or has been chosen.
	target        string
	running       bool
	ready, failed []string // hosts
	failure       msg.Text // the latest
	retryAt       time.Time
}

// concerns is true until the instance is placed again. The move and the start after it are a generation each.
func (m *imageMove) concerns(c *state.Instance) bool {
	return c.Status.Generation == m.generation && !c.Status.Pending() && c.Node == m.from ||
		c.Status.Generation == m.generation+1 && c.Status.Action == state.Move || m.placesNext(c)
}

func (m *imageMove) placesNext(c *state.Instance) bool {
	return c.Status.Generation == m.generation+2 && c.Node == ""
}

// pickWithImage returns a host for a drain that already has the image, or "" after it has shown why there is none yet.
func (p *placer) pickWithImage(ctx context.Context, c *state.Instance) string {
	if !p.locateImage(ctx, c) {
		return ""
	}
	w := &p.lead.images
	var m imageMove
	w.update(func() {
		own := w.moves[c.ID]
		if own == nil {
			own = &imageMove{container: c.Container, from: c.Node, generation: c.Status.Generation}
			w.moves[c.ID] = own
		}
		if own.target == "" && time.Now().After(own.retryAt) { // all hosts have been tried
			own.failed = nil
		}
		m = *own
	})
	if m.running {
		if p.hosts[m.target] != nil {
			p.reserve(c, m.target)
		}
		return ""
	}
	id, reason := p.pickForMove(c, &m)
	w.update(func() { w.moves[c.ID].target = id })
	switch {
	case id == "":
		p.wait(c, reason)
	case !p.hosts[id].SupportsTransfers || !p.copiesImages() || slices.Contains(m.ready, id):
		return id
	default:
		p.reserve(c, id)
		p.lead.startImageMove(ctx, *c, id)
	}
	return ""
}

// pickForMove skips the hosts that have failed to get the image. One that has it wins, unless it has more replicas.
func (p *placer) pickForMove(c *state.Instance, m *imageMove) (id string, reason msg.Text) {
	defer delete(p.only, c.ID)
	if len(m.failed) > 0 {
		p.only[c.ID] = slices.DeleteFunc(slices.Clone(p.ids), func(id string) bool {
			return slices.Contains(m.failed, id) || !p.hosts[id].SupportsTransfers
		})
	}
	if id, reason = p.pick(c); id == "" && len(m.failed) > 0 {
		return "", m.failure
	}
	if id == "" || len(m.ready) == 0 {
		return id, reason
	}
	p.only[c.ID] = m.ready
	siblings := p.siblings(c)
	if ready, _ := p.pick(c); ready != "" && siblings[ready] <= siblings[id] {
		return ready, ""
	}
	return id, ""
}

func (l *leadership) startImageMove(ctx context.Context, c state.Instance, target string) {
	w := &l.images
	w.mu.Lock()
	defer w.mu.Unlock()
	m := w.moves[c.ID]
	m.running = true
	m.start(ctx, l, func(ctx context.Context) {
		began := time.Now()
		r, err := l.requestFor(ctx, &c, target)
		if err == nil {
			_, err = l.d.images.Ensure(ctx, r)
		}
		hasImage := err == nil
		if hasImage {
			err = l.provideBundles(ctx, &c, target, r.Progress)
		}
		w.update(func() {
			if m.running = false; err == nil {
				m.ready = append(m.ready, target)
				return
			}
			m.failed, m.retryAt = append(m.failed, target), retryTime(began)
			m.failure = msg.New("The app keeps running here, because no other Docker host can get its image. Kiosc "+
				"will retry automatically. The last attempt was on %s: %s", r.Target.Name, err)
			if hasImage {
				m.failure = msg.New("The app keeps running here, because no other Docker host can get its files. Kiosc "+
					"will retry automatically. The last attempt was on %s: %s", r.Target.Name, err)
			}
		})
	})
}

// followImage restricts the placement after a move to the host that was given the image, if that still fits.
func (p *placer) followImage(c *state.Instance) {
	p.lead.images.update(func() {
		if m := p.lead.images.moves[c.ID]; m != nil && m.placesNext(c) {
			p.only[c.ID] = []string{m.target}
		}
	})
	if _, restricted := p.only[c.ID]; restricted {
		if id, _ := p.pick(c); id == "" {
			delete(p.only, c.ID)
		}
	}
}

// addMovingSiblings counts the other replicas that are on their way to a host.
func (w *imageWork) addMovingSiblings(c *state.Instance, byNode map[string]int) {
	if !c.Spec.Replicated() || byNode == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, m := range w.moves {
		if m.container == c.Container && id != c.ID && m.target != "" {
			byNode[m.target]++
		}
	}
}
