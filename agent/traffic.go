package agent

import (
	"sync"
	"sync/atomic"
	"time"

	"kiosc/cluster/wire"
)

// unreadUpload is how many bytes of a visitor the kernel may keep for an app that reads nothing.
const unreadUpload = 256 << 10

// speechPause is how long an app may pause within an answer that is not cut off when the agent stops.
const speechPause = time.Second

// traffic knows when bytes last went between an app and a visitor.
type traffic struct {
	last sync.Map // Docker id → *atomic.Int64, nanoseconds since 1970
	// waited counts the connections on which a visitor waits for what the app says, or for the rest of it.
	waited atomic.Int64
	spoke  atomic.Int64 // when an app last said something, nanoseconds since 1970

	mu    sync.Mutex
	given map[*sharedSocket]bool // the sockets that managers have
}

// visitor is a visitor's connection, whose bytes count as traffic with a Docker container.
func (t *traffic) visitor(dockerID string, stream *wire.Stream) *visitor {
	return &visitor{Stream: stream, all: t, last: t.lastOf(dockerID)}
}

func (t *traffic) lastOf(dockerID string) *atomic.Int64 {
	last, _ := t.last.LoadOrStore(dockerID, new(atomic.Int64))
	return last.(*atomic.Int64)
}

// settle returns when no visitor waits for an app, at the latest after limit. A connection that is kept for another
// request, and a stream on which nobody says anything, don't count.
func (t *traffic) settle(limit time.Duration) {
	look := time.NewTicker(speechPause / 10)
	defer look.Stop()
	end := time.After(limit)
	for {
		if t.poll() == 0 && t.waited.Load() == 0 && time.Since(time.Unix(0, t.spoke.Load())) > speechPause {
			return
		}
		select {
		case <-look.C:
		case <-end:
			return
		}
	}
}

// idle is for how long there was none; -1 where there never was any.
func (t *traffic) idle(dockerID string) time.Duration {
	last, ok := t.last.Load(dockerID)
	if !ok || last.(*atomic.Int64).Load() == 0 {
		return -1
	}
	return max(time.Since(time.Unix(0, last.(*atomic.Int64).Load())), 1)
}

func (t *traffic) forget(dockerID string) { t.last.Delete(dockerID) }

// visitor counts what an app says, and what it takes. A request to an app that hangs is neither.
type visitor struct {
	*wire.Stream
	all   *traffic
	last  *atomic.Int64
	sent  int         // by the visitor
	waits atomic.Bool // counted in all.waited
}

// Write passes on what the app says.
func (v *visitor) Write(p []byte) (int, error) {
	v.last.Store(time.Now().UnixNano())
	v.wait(true)
	n, err := v.Stream.Write(p)
	v.all.spoke.Store(time.Now().UnixNano())
	v.wait(false)
	return n, err
}

// Next reads what the visitor says, once the app has taken what came before.
func (v *visitor) Next() ([]byte, error) {
	piece, err := v.Stream.Next()
	if len(piece) > 0 {
		v.wait(true)
	}
	if v.sent += len(piece); v.sent > unreadUpload && len(piece) > 0 {
		v.last.Store(time.Now().UnixNano())
	}
	return piece, err
}

func (v *visitor) wait(now bool) {
	switch {
	case !v.waits.CompareAndSwap(!now, now):
	case now:
		v.all.waited.Add(1)
	default:
		v.all.waited.Add(-1)
	}
}
