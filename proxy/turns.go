package proxy

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"time"
)

// atOnce is how many requests of one address Kiosc itself answers at a time:
// more than keep the processors busy, as some wait for other managers.
const atOnce = 16

// turns are those of requests to Kiosc itself. Each address has its own, so
// that a flood from one leaves the processors to the others.
type turns struct {
	limit time.Duration // how long a request waits

	mu sync.Mutex
	of map[string]*queue // by address
}

// queue is of one address.
type queue struct {
	working chan struct{} // one put in for each request that has its turn
	all     int           // of these and those that wait
}

// take waits for a request's turn, in the order in which they came. back ends
// it; it is nil where the turn didn't come in time.
func (t *turns) take(ctx context.Context, address string) (back func()) {
	t.mu.Lock()
	q := t.of[address]
	if q == nil {
		q = &queue{working: make(chan struct{}, atOnce)}
		t.of[address] = q
	}
	q.all++
	t.mu.Unlock()
	leave := func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if q.all--; q.all == 0 {
			delete(t.of, address)
		}
	}
	wait := time.NewTimer(t.limit)
	defer wait.Stop()
	select {
	case q.working <- struct{}{}:
		return sync.OnceFunc(func() { <-q.working; leave() })
	case <-wait.C:
	case <-ctx.Done():
	}
	leave()
	return nil
}

// takesTurn tells whether a request to Kiosc itself waits for its turn. One
// with a body lasts as long as its sender wants, event streams have no end, and
// who watches over Kiosc must hear of it under any load.
func (r *request) takesTurn(b body) bool {
	path, _, _ := strings.Cut(r.target, "?")
	return b.done() && !r.isEventSource() && path != "/readyz" && path != "/healthz"
}

// overloaded is the answer to a request whose turn didn't come.
func overloaded(req *request) *answer {
	a := failure(req, http.StatusServiceUnavailable, "The server is overloaded. Try again in a few seconds.")
	a.header.Set("Retry-After", "5")
	return a
}
