package people

import (
	"context"
	"sync"
	"time"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// failures bounds how much of wrong logins goes into the timeline.
type failures struct {
	mu    sync.Mutex
	since time.Time
	names map[string]bool
}

const (
	// failuresEach is the time in which one name is told of once, and maxFailures names at most.
	failuresEach = 5 * time.Minute
	maxFailures  = 100
	// noteTimeout bounds how long a login waits for the event of a wrong one.
	noteTimeout = 5 * time.Second
)

// first tells whether a wrong login for a name is to be told of.
func (f *failures) first(name string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.names == nil || time.Since(f.since) > failuresEach {
		f.since, f.names = time.Now(), make(map[string]bool)
	}
	if f.names[name] || len(f.names) >= maxFailures {
		return false
	}
	f.names[name] = true
	return true
}

// noteFailure tells the timeline of a wrong login, once for many of one name. What can't be told is left out: a login
// is never held up by it.
func (s *Service) noteFailure(ctx context.Context, name, address string) {
	name = oneLine(name, 150)
	if !s.failures.first(name) {
		return
	}
	e := timeline.NewEvent(auth.Actor{}, timeline.AppUsers, "", "login_failed", "failed login as {name}",
		state.EventObject{Label: "name", Name: name, Model: "User"})
	e.Status, e.Extra, e.Classified = state.EventFailed, map[string]string{state.AddressDetail: address}, true
	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	if _, err := s.cfg.Node.Propose(ctx, &state.Recorded{Event: e}); err != nil {
		s.cfg.Logger.Debug("recording a failed login in the timeline failed", "error", err)
	}
}
