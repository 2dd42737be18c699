package visits

import (
	"sync"
	"time"

	"kiosc/cluster/human"
	"kiosc/cluster/state"
)

const (
	// maxFailures bounds what is remembered of failures, less than 1 KiB each.
	maxFailures = 5_000
	// patience is how long somebody in the lobby may wait for an app before that counts as a failure: its process runs
	// long before it listens. It is also when the lobby says that this takes long.
	patience = 2 * time.Minute
	// pause is the time without a failure after which the next one is news, and without a question after which a page
	// begins to wait anew.
	pause = time.Minute
)

// failure is who gets no answer of which app, and why.
type failure struct {
	container, user string
	reason          state.AccessFailure
}

// Failure is one request that an app did not answer.
type Failure struct {
	Container, User string
	Reason          state.AccessFailure
	Cause           error // in detail; may be nil
	// Waiting says that a page of Kiosc's own asked that waits for the app to start.
	Waiting bool
}

// Failed says that a user who may open an app got no answer of it. Of those who review an app nothing is noted.
func (b *Tracker) Failed(f Failure) {
	if state.CameForReview(f.User) {
		return
	}
	key := failure{f.Container, f.User, f.Reason}
	if !f.Waiting || b.lobby.isLong(key, time.Now()) {
		b.failures.Note(key, cause(f.Cause))
	}
}

// lobby is since when pages of Kiosc's own wait for apps to start.
type lobby struct {
	mu    sync.Mutex
	waits map[failure]wait
}

type wait struct{ since, last time.Time }

// isLong tells whether a page that asks now has waited for too long. Where there are too many, nobody has.
func (l *lobby) isLong(key failure, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	w, known := l.waits[key]
	if !known && len(l.waits) >= maxFailures {
		for other, w := range l.waits {
			if now.Sub(w.last) > pause {
				delete(l.waits, other)
			}
		}
		if len(l.waits) >= maxFailures {
			return false
		}
	}
	if now.Sub(w.last) > pause {
		w.since = now
	}
	w.last = now
	l.waits[key] = w
	return now.Sub(w.since) >= patience
}

func cause(err error) string {
	if err == nil {
		return ""
	}
	text := human.Sanitize(err.Error())
	if len(text) > state.MaxFailureCause {
		text = human.Truncate(text, state.MaxFailureCause-len(cut)) + cut
	}
	return text
}

// cut ends a text that was too long.
const cut = " …"
