package visits

import (
	"maps"
	"time"

	"kiosc/cluster/state"
)

// LastAccess returns the stored time of a user's last request to an app, as state.Tx.LastAccessOf does.
type LastAccess func(container, user string) (time.Time, error)

// pageLoads remembers when users last loaded a page, which the state does not store. Without it, after a restart or if
// another manager has served the user, any request stands in for a page load, so a visit is missed rather than counted
// twice. Only the goroutine that reports accesses uses it.
type pageLoads struct {
	stored LastAccess
	of     map[visitor]history
	swept  time.Time
}

type visitor struct{ container, user string }

// history says that the user has loaded no page after page, provided that the stored last access is still reported.
type history struct{ page, reported time.Time }

// describe adds the page load at a time, if that is not zero, to an access. It returns the history after the access.
func (p *pageLoads) describe(a *state.Access, at time.Time) (history, error) {
	seen, err := p.stored(a.Container, a.User)
	if err != nil {
		return history{}, err
	}
	h := p.of[visitor{a.Container, a.User}]
	if !h.reported.Equal(seen) {
		h.page = seen
	}
	if !at.IsZero() {
		year, month, day := at.Local().Date()
		a.Page = &state.PageLoad{
			At:       at,
			Day:      at.Local().Format(time.DateOnly),
			Midnight: time.Date(year, month, day, 0, 0, 0, 0, time.Local).UTC(),
			Seen:     seen,
			Previous: h.page,
		}
		h.page = at
	}
	h.reported = a.Last
	return h, nil
}

// remember stores the histories of committed accesses, and forgets those that no longer affect a count.
func (p *pageLoads) remember(accesses []state.Access, histories []history) {
	if time.Since(p.swept) > time.Hour {
		p.swept = time.Now()
		maps.DeleteFunc(p.of, func(_ visitor, h history) bool { return time.Since(h.reported) > 25*time.Hour })
	}
	for i, a := range accesses {
		who := visitor{a.Container, a.User}
		if old, known := p.of[who]; known || len(p.of) < maxVisits {
			if old.page.After(histories[i].page) { // a batch has an access for each replica
				histories[i].page = old.page
			}
			p.of[who] = histories[i]
		}
	}
}
