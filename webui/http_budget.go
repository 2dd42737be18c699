package webui

import (
	"sync"
	"time"
)

const (
	// redrawShare limits the redraws of all site-wide pages together to a tenth of one core.
	redrawShare = 10
	// maxRedrawCost keeps one stalled redraw from delaying the others for minutes.
	maxRedrawCost = 2 * time.Second
)

// redrawBudget spaces out the redraws of site-wide pages. Only superusers have them, but every change wakes them.
type redrawBudget struct {
	mu   sync.Mutex
	next time.Time
}

// reserve returns how long a redraw with this expected duration must wait. A page holds at most one reservation.
func (b *redrawBudget) reserve(now time.Time, cost time.Duration) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	wait := max(0, b.next.Sub(now))
	b.next = now.Add(wait + redrawShare*min(cost, maxRedrawCost))
	return wait
}
