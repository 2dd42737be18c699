package dispatch

import (
	"maps"
	"slices"
	"sync"
	"time"

	"kiosc/cluster/msg"
)

const (
	// startTries is on how many hosts a start is tried at most.
	startTries = 3
	// A host on which so many starts in a row have failed for reasons of its own is chosen last for some time.
	failsInARow = 3
	avoidedFor  = 10 * time.Minute
)

// startFailures are the starts that failed for reasons of their host, such as a full disk. They are in the leader's
// memory only: the next one finds out again.
type startFailures struct {
	mu      sync.Mutex
	tried   triedHosts
	streaks map[string]streak // by node
}

// triedHosts are the hosts on which containers could not be started, by container.
type triedHosts map[string]tried

type tried struct {
	generation uint64
	hosts      []string
	cause      msg.Text // of the last failure
}

// of are those for a generation of a container.
func (t triedHosts) of(container string, generation uint64) []string {
	if t[container].generation == generation {
		return t[container].hosts
	}
	return nil
}

// streak is how many starts have failed on a host since one went well.
type streak struct {
	fails int
	last  time.Time
	why   string // the last one's
}

func newStartFailures() *startFailures {
	return &startFailures{tried: make(triedHosts), streaks: make(map[string]streak)}
}

// mayRetry tells whether a start that has failed on a host may be tried on another one.
func (f *startFailures) mayRetry(container string, generation uint64, node string) bool {
	hosts := f.now().of(container, generation)
	return len(hosts) < startTries-1 || slices.Contains(hosts, node) && len(hosts) < startTries
}

// add notes a start that has failed on a host.
func (f *startFailures) add(container string, generation uint64, node string, why msg.Text) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.streaks[node] = streak{f.streaks[node].fails + 1, time.Now(), why.String()}
	t := f.tried[container]
	if t.generation != generation {
		t = tried{generation: generation}
	}
	if !slices.Contains(t.hosts, node) {
		t.hosts = append(slices.Clone(t.hosts), node)
	}
	t.cause = why
	f.tried[container] = t
}

// endStreak notes a start that went well.
func (f *startFailures) endStreak(node string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.streaks, node)
}

// now is a copy of what was tried.
func (f *startFailures) now() triedHosts {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.tried)
}

// avoided tells whether a host is to be chosen last, and why its last start has failed.
func (f *startFailures) avoided(node string) (why string, avoided bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.streaks[node]
	return s.why, s.fails >= failsInARow && time.Since(s.last) < avoidedFor
}

// forget drops what was noted of containers that have no action under way any more.
func (f *startFailures) forget(pending map[string]bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id := range f.tried {
		if !pending[id] {
			delete(f.tried, id)
		}
	}
}
