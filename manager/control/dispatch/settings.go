package dispatch

import (
	"cmp"
	"sync"
	"time"

	"kiosc/manager/node/disk"
)

// Settings can be changed while a Dispatcher works.
type Settings struct {
	// Grace is how long a host may be unseen before its containers are placed elsewhere; at least MinGrace.
	Grace time.Duration
	// HostMark is the free room on the disk with Docker's data below which a host gets no new containers; the zero
	// value for disk.DefaultMark.
	HostMark disk.Threshold
	// MemoryMark is the available memory below which a host's suspended apps are stopped; the zero value for
	// DefaultMemoryMark.
	MemoryMark disk.Threshold
	// InstanceDrain is how long visitors can go on with an instance that is replaced; 0 for DefaultInstanceDrain.
	InstanceDrain time.Duration
	// MaxStarts is how many containers a host starts at a time; 0 for any number.
	MaxStarts int
	Limits    Limits
}

func (s Settings) orDefaults() Settings {
	s.Grace, s.HostMark = max(s.Grace, MinGrace), s.HostMark.OrDefault()
	s.MemoryMark = cmp.Or(s.MemoryMark, DefaultMemoryMark)
	s.InstanceDrain = cmp.Or(s.InstanceDrain, DefaultInstanceDrain)
	return s
}

// settings are those of now, with the grace period by which hosts may still have leases.
type settings struct {
	mu  sync.Mutex
	now Settings
	// before is an earlier grace period that was longer, and counts until then.
	before time.Duration
	until  time.Time
}

func (s *settings) get() Settings {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now
}

// patience is how long a host may be unseen at some time.
func (s *settings) patience(now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.longest(now)
}

func (s *settings) longest(now time.Time) time.Duration {
	if now.Before(s.until) {
		return max(s.before, s.now.Grace)
	}
	return s.now.Grace
}

// Change sets the settings. A shorter grace period counts for new leases at once, but no host is down before a lease
// has run out that it may have by the longer one. All managers must be told, because any may lead next.
func (d *Dispatcher) Change(to Settings) {
	to = to.orDefaults()
	now := time.Now()
	s := &d.settings
	s.mu.Lock()
	defer s.mu.Unlock()
	if longest := s.longest(now); to.Grace < longest {
		s.before, s.until = longest, now.Add(longest)
	}
	s.now = to
}

// grace is the grace period by which leases are given.
func (d *Dispatcher) grace() time.Duration { return d.settings.get().Grace }
