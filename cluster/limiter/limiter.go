// Package limiter limits concurrent work, in total and per key, such as a user, a project or a host.
//
// Invariants:
//   - A slot counts against the total and against one key in each scope. It is taken for all of them or for none.
//   - A released slot goes to the longest-waiting caller that fits.
//   - Memory is proportional to the slots in use and the waiting callers.
package limiter

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// The errors of Try.
var (
	ErrTotal = errors.New("all slots are in use")
	ErrKey   = errors.New("the key has no slot left")
)

// minReserved keeps a slot free even if three keys take all that they can.
const minReserved = 3

// Limiter is safe for concurrent use.
type Limiter struct {
	total, reserved int
	perKey          []int

	mu      sync.Mutex
	used    int
	held    map[scopedKey]int
	waiting []*waiter
}

type scopedKey struct {
	scope int
	key   string
}

type waiter struct {
	keys    []string
	granted chan struct{}
}

// New returns a Limiter with a total and one limit per scope. Callers pass one key per scope, in the same order.
func New(total int, perKey ...int) *Limiter {
	return &Limiter{total: total, perKey: perKey, held: make(map[scopedKey]int)}
}

// NewFair is New for slots that clients can hold as long as they like; the first scope identifies the client. It
// reserves a quarter of the slots, and at least three, for clients that hold none, so that a few slow ones cannot lock
// out everyone else. Others get ErrTotal if only reserved slots are left.
func NewFair(total, perKey int, perFurtherKey ...int) *Limiter {
	l := New(total, append([]int{perKey}, perFurtherKey...)...)
	l.reserved = max(minReserved, total/4)
	return l
}

// Try takes a slot without waiting. release may be called more than once.
func (l *Limiter) Try(keys ...string) (release func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.take(keys); err != nil {
		return nil, err
	}
	return l.releaser(keys), nil
}

// Wait takes a slot, or returns ctx.Err(). The caller must bound the number of waiters.
func (l *Limiter) Wait(ctx context.Context, keys ...string) (release func(), err error) {
	l.mu.Lock()
	if l.take(keys) == nil {
		l.mu.Unlock()
		return l.releaser(keys), nil
	}
	w := &waiter{keys: keys, granted: make(chan struct{})}
	l.waiting = append(l.waiting, w)
	l.mu.Unlock()
	select {
	case <-w.granted:
		return l.releaser(keys), nil
	case <-ctx.Done():
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if at := slices.Index(l.waiting, w); at >= 0 {
		l.waiting = slices.Delete(l.waiting, at, at+1)
	} else {
		l.release(keys)
	}
	return nil, ctx.Err()
}

// InUse returns the number of slots that are taken.
func (l *Limiter) InUse() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.used
}

func (l *Limiter) take(keys []string) error {
	if len(keys) != len(l.perKey) {
		panic("limiter: a slot needs one key per scope")
	}
	if l.used >= l.total {
		return ErrTotal
	}
	for scope, key := range keys {
		if l.held[scopedKey{scope, key}] >= l.perKey[scope] {
			return ErrKey
		}
	}
	if l.used >= l.total-l.reserved && l.held[scopedKey{0, keys[0]}] > 0 {
		return ErrTotal
	}
	l.used++
	for scope, key := range keys {
		l.held[scopedKey{scope, key}]++
	}
	return nil
}

func (l *Limiter) releaser(keys []string) func() {
	return sync.OnceFunc(func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.release(keys)
	})
}

func (l *Limiter) release(keys []string) {
	l.used--
	for scope, key := range keys {
		k := scopedKey{scope, key}
		if l.held[k]--; l.held[k] == 0 {
			delete(l.held, k)
		}
	}
	l.waiting = slices.DeleteFunc(l.waiting, func(w *waiter) bool {
		fits := l.take(w.keys) == nil
		if fits {
			close(w.granted)
		}
		return fits
	})
}
