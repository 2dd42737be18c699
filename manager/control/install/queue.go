package install

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// The limits of concurrent installations. A project cannot take all of a host's turns.
const (
	maxRunning        = 8
	maxPerHost        = 2
	maxPerHostProject = 1
)

// queue admits installations. Its waiters are pending starts, so the state bounds their number.
type queue struct {
	mu      sync.Mutex
	running []*turn
	freed   chan struct{} // closed when a turn ends; nil if nobody waits
}

type turn struct {
	*request
	done chan struct{}
	err  error // valid after done
}

// enter returns a turn, or else waits for one to end and returns nil. If that was the same installation for the same
// revision, it returns its command's failure. Another app may have other limits, and needs the output in its own log.
func (q *queue) enter(ctx context.Context, r *request) (*turn, error) {
	own, same, freed := q.admit(r)
	switch {
	case own != nil:
		return own, nil
	case same != nil:
		r.progress("Waiting for another instance to install the dependencies", -1)
		freed = same.done
	default:
		r.progress("Waiting for other installations to finish", -1)
	}
	select {
	case <-freed:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if same != nil && same.in.Container == r.in.Container && same.in.Revision == r.in.Revision &&
		errors.Is(same.err, errCommand) {
		return nil, same.err
	}
	return nil, nil
}

func (q *queue) admit(r *request) (own, same *turn, freed chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	var onHost, ofProject int
	for _, t := range q.running {
		if t.in.Project == r.in.Project && t.id == r.id {
			return nil, t, nil
		}
		if t.node == r.node {
			if onHost++; t.in.Project == r.in.Project {
				ofProject++
			}
		}
	}
	if len(q.running) < maxRunning && onHost < maxPerHost && ofProject < maxPerHostProject {
		own = &turn{request: r, done: make(chan struct{})}
		q.running = append(q.running, own)
	} else if q.freed == nil {
		q.freed = make(chan struct{})
	}
	return own, nil, q.freed
}

func (q *queue) leave(t *turn, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	t.err = err
	close(t.done)
	q.running = slices.DeleteFunc(q.running, func(other *turn) bool { return other == t })
	if q.freed != nil {
		close(q.freed)
		q.freed = nil
	}
}
