package sizes

import (
	"context"
	"sync"
	"time"

	"kiosc/agent/engine"
)

const (
	// reserveParts is how often the reserve can make room before the disk has recovered.
	reserveParts = 4
	// reserveBelow spares hosts that have time to create the reserve when they need it.
	reserveBelow   = 16 << 30
	reserveTimeout = 10 * time.Second
)

// reserve is disk space that is released when the disk is full. Without it, Docker could not create the container in
// which a user deletes files.
type reserve struct {
	mu    sync.Mutex
	probe probe // nil while there is none
	bytes int64
}

func reservePart(s engine.Space) int64 { return min(max(s.Total/200, 6<<20), 128<<20) }

func (r *reserve) use(p probe) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.probe, r.bytes = p, 0
}

// refill restores the reserve if that leaves the host with enough space.
func (r *reserve) refill(ctx context.Context, s engine.Space) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	full := reserveParts * reservePart(s)
	if r.bytes >= full || s.Free >= reserveBelow || s.Free-(full-r.bytes) < lowMark(s)*3/2 {
		return nil
	}
	return r.resize(ctx, full)
}

// release frees one part if the disk is practically full.
func (r *reserve) release(ctx context.Context, s engine.Space) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.bytes == 0 || s.Free >= reservePart(s)/3 {
		return nil
	}
	return r.resize(ctx, max(0, r.bytes-reservePart(s)))
}

// resize does not retry: a file system without fallocate would fail every time.
func (r *reserve) resize(ctx context.Context, bytes int64) error {
	ctx, cancel := context.WithTimeout(ctx, reserveTimeout)
	defer cancel()
	r.bytes = bytes
	return r.probe.reserve(ctx, bytes)
}
