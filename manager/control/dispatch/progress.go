package dispatch

import (
	"sync"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

// maxProgresses bounds the actions whose progress is kept. It is for people who wait, so that losing some does no harm.
const maxProgresses = 10_000

// progresses are the momentary steps of actions under way, by container.
type progresses struct {
	mu sync.Mutex
	of map[string]progress
}

type progress struct {
	generation uint64
	text       msg.Text
	percent    int
}

// set tells whether that was news.
func (p *progresses) set(container string, at progress) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	old, ok := p.of[container]
	if ok && (old.generation > at.generation || old == at) {
		return false
	}
	if len(p.of) >= maxProgresses {
		clear(p.of)
	}
	p.of[container] = at
	return true
}

func (p *progresses) clear(container string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.of, container)
}

// Progress is the momentary step of a container's action, and how much of it is done; "" when nothing is known, and -1
// where that can't be said in percent.
func (d *Dispatcher) Progress(container string) (text msg.Text, percent int) {
	d.progress.mu.Lock()
	defer d.progress.mu.Unlock()
	at, ok := d.progress.of[container]
	if !ok {
		return "", -1
	}
	return at.text, at.percent
}

// Told takes what the leader tells of actions.
func (d *Dispatcher) Told(message any) {
	if m, ok := message.(*wire.Progress); ok {
		d.progress.set(m.Container, progress{m.Generation, msg.Stored(m.Text, m.TextMsg), m.Percent})
	}
}

// setProgress makes the momentary step of c's action known here and to the other managers.
func (d *Dispatcher) setProgress(c *state.Instance, text msg.Text, percent int) {
	if d.progress.set(c.ID, progress{c.Status.Generation, text, percent}) {
		d.cfg.Tell(&wire.Progress{Container: c.ID, Generation: c.Status.Generation, Text: text.String(), TextMsg: text,
			Percent: percent})
	}
}
