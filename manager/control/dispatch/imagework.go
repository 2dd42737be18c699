package dispatch

import (
	"context"
	"maps"
	"sync"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/control/imagecopy"
)

// imageWork is the leader's background work on images. The reconcile loop starts it and polls its results, so it never
// waits for a transfer. A new leader begins again, and finds what has been copied.
type imageWork struct {
	mu       sync.Mutex
	surveys  map[string]*survey    // by surveyKey
	supplies map[string]*supply    // by instance
	moves    map[string]*imageMove // by instance
	rescues  map[string]*rescue    // by node
}

func newImageWork() imageWork {
	return imageWork{
		surveys:  make(map[string]*survey),
		supplies: make(map[string]*supply),
		moves:    make(map[string]*imageMove),
		rescues:  make(map[string]*rescue),
	}
}

func (w *imageWork) update(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// forget cancels and drops the work that nothing waits for.
func (w *imageWork) forget(v *view) {
	current := make(map[string]*state.Instance)
	for _, list := range [][]state.Instance{v.pending, v.leaving} {
		for i := range list {
			current[list[i].ID] = &list[i]
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.surveys, func(_ string, s *survey) bool { return !s.running && time.Since(s.at) > surveyLife })
	for id, s := range w.supplies {
		// The view can be older than a request, which has therefore no cancel function yet.
		c := current[id]
		awaited := c != nil && c.Status.Generation == s.generation && c.Status.Pending()
		if awaited || s.cancel == nil && time.Since(s.at) < time.Minute {
			continue
		}
		s.stop()
		delete(w.supplies, id)
	}
	for id, m := range w.moves {
		if c := current[id]; c == nil || !m.concerns(c) {
			m.stop()
			delete(w.moves, id)
		}
	}
}

// background is a cancelable goroutine of the leadership.
type background struct {
	cancel context.CancelFunc // nil until it has started
}

func (b *background) stop() {
	if b.cancel != nil {
		b.cancel()
	}
}

// start runs f, and then wakes the reconcile loop.
func (b *background) start(ctx context.Context, l *leadership, f func(context.Context)) {
	ctx, cancel := context.WithCancel(ctx)
	b.cancel = cancel
	l.running.Go(func() {
		defer l.d.wake()
		defer cancel()
		f(ctx)
	})
}

// requestFor is imageRequest with the instance's own progress.
func (l *leadership) requestFor(ctx context.Context, c *state.Instance, node string) (imagecopy.Request, error) {
	return l.imageRequest(c, node, func(text msg.Text, percent int) {
		if ctx.Err() == nil {
			l.d.setProgress(c, text, percent)
		}
	})
}
