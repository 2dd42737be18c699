package enforcer

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"kiosc/cluster/egress"
	"kiosc/cluster/wire"
)

const (
	// maxPerSource limits the destinations that one container has waiting for a report.
	maxPerSource = 16
	// maxPerProject leaves room in a report for other projects.
	maxPerProject = wire.MaxBlocked / 8
	// startWindow is how long the packets of a starting container may precede the news of its address.
	startWindow = 15 * time.Second
)

// source is a container's address in a project's network.
type source struct {
	project string
	addr    netip.Addr
}

type attempt struct {
	source
	wire.Blocked // Instance is empty until it is known
	at           time.Time
}

type start struct {
	project string
	at      time.Time
}

// blockedLog counts attempts by instance. It does not ask Docker who has an address, because an app often exits as
// soon as it is blocked.
type blockedLog struct {
	mu       sync.Mutex
	attempts []attempt
	running  map[string]holder               // by Docker ID
	starting map[string]start                // by instance, until its address is known
	held     map[string][]egress.Destination // by the project of an installation
}

type holder struct {
	instance string
	addr     netip.Addr
}

func newBlockedLog() *blockedLog {
	return &blockedLog{
		running:  make(map[string]holder),
		starting: make(map[string]start),
		held:     make(map[string][]egress.Destination),
	}
}

func (b *blockedLog) add(project string, from netip.Addr, to egress.Destination) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if list, ok := b.held[project]; ok {
		if len(list) < maxPerSource && !slices.Contains(list, to) {
			b.held[project] = append(list, to)
		}
		return
	}
	next := attempt{source{project, from}, wire.Blocked{Destination: to, Count: 1}, time.Now()}
	for _, h := range b.running {
		if h.addr == from {
			next.Instance = h.instance
		}
	}
	waiting, ofProject := 0, 0
	for i := range b.attempts {
		a := &b.attempts[i]
		if a.project == project {
			ofProject++
		}
		if a.source == next.source && a.Instance == next.Instance {
			if waiting++; a.Destination == to {
				a.Count++
				return
			}
		}
	}
	if waiting < maxPerSource && ofProject < maxPerProject && len(b.attempts) < wire.MaxBlocked {
		b.attempts = append(b.attempts, next)
	}
}

func (b *blockedLog) hold(project string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.held[project] = nil
}

func (b *blockedLog) release(project string) []egress.Destination {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer delete(b.held, project)
	return b.held[project]
}

// Starting announces an instance that may exit before Observe sees its address.
func (e *Enforcer) Starting(project, instance string) {
	b := e.blocked
	b.mu.Lock()
	defer b.mu.Unlock()
	b.starting[instance] = start{project, time.Now()}
}

// Observe learns the address of a Docker container, or that it has none.
func (e *Enforcer) Observe(o *wire.Observed) {
	b := e.blocked
	b.mu.Lock()
	defer b.mu.Unlock()
	addr, err := netip.ParseAddr(o.IP)
	if err != nil {
		delete(b.running, o.DockerID)
		return
	}
	maps.DeleteFunc(b.running, func(_ string, h holder) bool { return h.addr == addr })
	b.running[o.DockerID] = holder{o.Container, addr}
	delete(b.starting, o.Container)
	for i := range b.attempts {
		if a := &b.attempts[i]; a.Instance == "" && a.addr == addr {
			a.Instance = o.Container
		}
	}
}

// TakeBlocked returns the attempts since the last call. It drops those whose instance stays unknown.
func (e *Enforcer) TakeBlocked() (list []wire.Blocked) {
	b := e.blocked
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.starting, func(_ string, s start) bool { return time.Since(s.at) > startWindow })
	b.attempts = slices.DeleteFunc(b.attempts, func(a attempt) bool {
		if a.Instance == "" {
			a.Instance = b.onlyStarting(a.project)
		}
		if a.Instance != "" {
			list = append(list, a.Blocked)
		}
		return a.Instance != "" || time.Since(a.at) > startWindow
	})
	return list
}

// onlyStarting returns "" unless exactly one instance of the project has started without a known address.
func (b *blockedLog) onlyStarting(project string) (only string) {
	for instance, s := range b.starting {
		if s.project == project && only != "" {
			return ""
		} else if s.project == project {
			only = instance
		}
	}
	return only
}
