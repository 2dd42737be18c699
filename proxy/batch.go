package proxy

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"kiosc/cluster/netio"
)

const (
	// batchSize is the largest batch, in bytes.
	batchSize = 128 << 10
	// maxBatches bounds the batches of all connections, to 16 MiB. Further connections write directly.
	maxBatches = 128
)

var (
	batchBuffers = sync.Pool{New: func() any { b := make([]byte, 0, batchSize); return &b }}
	batchSlots   = make(chan struct{}, maxBatches)
)

// batchConn lies below TLS and combines the records of an HTTP/2 connection into fewer system calls. Otherwise net/http
// makes one for the headers of a response and two for each full DATA frame.
//
// No timer delays a batch: it is sent as soon as the scheduler runs its goroutine. A batch takes only what fits into
// the socket's send buffer. So a slow client holds no batch and blocks its writer as usual, and the end of a response
// is not left behind when the server closes the connection.
type batchConn struct {
	*netio.Conn
	batching atomic.Bool
	senders  sync.WaitGroup

	mu        sync.Mutex
	batch     *[]byte // nil if nothing is pending
	limit     int     // of batch
	scheduled bool    // a goroutine will send the batch
}

// start turns batching on. Call the returned function after closing the connection.
func (c *batchConn) start() (wait func()) {
	c.batching.Store(true)
	return func() {
		c.mu.Lock()
		c.batching.Store(false)
		c.mu.Unlock()
		c.senders.Wait()
	}
}

func (c *batchConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	batching := c.batching.Load()
	if c.batch != nil && (!batching || len(*c.batch)+len(p) > c.limit) {
		if err := c.flush(); err != nil {
			return 0, err
		}
	}
	if c.batch == nil && (!batching || !c.begin(len(p))) {
		return c.Conn.Write(p)
	}
	*c.batch = append(*c.batch, p...)
	if !c.scheduled {
		c.scheduled = true
		c.senders.Go(c.send)
	}
	return len(p), nil
}

// begin starts a batch, if one of at least size bytes is possible.
func (c *batchConn) begin(size int) bool {
	if c.limit = min(c.Room(), batchSize); c.limit < size {
		return false
	}
	select {
	case batchSlots <- struct{}{}:
		c.batch = batchBuffers.Get().(*[]byte)
		return true
	default:
		return false
	}
}

func (c *batchConn) send() {
	runtime.Gosched() // lets the goroutines that are ready add their frames
	c.mu.Lock()
	defer c.mu.Unlock()
	c.scheduled = false
	if c.batch != nil && c.flush() != nil {
		_ = c.Close() // the writer has returned, and nothing may follow the lost records
	}
}

func (c *batchConn) flush() error {
	_, err := c.Conn.Write(*c.batch)
	*c.batch = (*c.batch)[:0]
	batchBuffers.Put(c.batch)
	c.batch = nil
	<-batchSlots
	return err
}

// SetWriteDeadline turns batching off, because a deadline applies to the writes themselves. crypto/tls sets one before
// its closing alert, which therefore also sends the last batch.
func (c *batchConn) SetWriteDeadline(t time.Time) error {
	if !t.IsZero() {
		c.batching.Store(false)
	}
	return c.Conn.SetWriteDeadline(t)
}
