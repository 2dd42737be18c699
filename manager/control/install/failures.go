package install

import (
	"errors"
	"sync"
)

// maxFailures bounds the memory. A failure that is forgotten only costs another build.
const maxFailures = 1000

// errRecurs marks the failures of a build that only a change of the code or of the repositories can fix.
var errRecurs = errors.New("the build would fail again")

// failures spares automatic retries the builds that would fail in the same way. A user's start always builds.
type failures struct {
	mu     sync.Mutex
	latest map[installation]error
}

// note records the result of a build.
func (f *failures) note(r *request, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !errors.Is(err, errRecurs) {
		delete(f.latest, r.installation())
		return
	}
	if f.latest == nil || len(f.latest) >= maxFailures {
		f.latest = make(map[installation]error)
	}
	f.latest[r.installation()] = err
}

func (f *failures) check(r *request) error {
	if r.in.Status.Retries == 0 || !r.in.Status.Starting() {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.latest[r.installation()]
}
