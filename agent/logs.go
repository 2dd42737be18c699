package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/backoff"
	"kiosc/cluster/wire"
)

const (
	// A batch goes out when it has so many lines or bytes, or when its first line has waited so long. The wait is what
	// people who watch a log notice; the size keeps a Raft entry small: with one line more
	// it is at most twice batchBytes.
	batchLines = 1000
	batchBytes = 128 << 10
	batchWait  = 100 * time.Millisecond
	// queuedLines is how far reading Docker's log may run ahead of sending; then Docker's stream waits.
	queuedLines = 4 * batchLines

	// A container may write so many bytes of text each second, and so many at once; what is more is read but left out,
	// and counted in its log. Otherwise one container could fill the log of the whole cluster.
	floodRate  = 1 << 20
	floodBurst = 16 << 20

	ackTimeout = 30 * time.Second
)

// followRetries is the backoff for a log stream. A new session ends the wait.
var followRetries = backoff.Policy{First: time.Second, Max: 30 * time.Second}

// errUnwanted says that the manager has no place for the log, now or later.
var errUnwanted = errors.New("the log is no longer needed")

// followers reads the log of each Docker container and sends it, as long as there is a session.
type followers struct {
	engine *engine.Engine
	logger *slog.Logger
	ctx    context.Context
	cancel context.CancelFunc
	all    sync.WaitGroup

	mu      sync.Mutex
	leader  *wire.Session
	changed chan struct{}        // closed and replaced when link changes
	active  map[string]*follower // by Docker id
}

type follower struct {
	again bool          // the Docker container was started once more while its log was read
	done  chan struct{} // closed when the whole log has been sent, or the Docker container is gone
}

func newFollowers(e *engine.Engine, logger *slog.Logger) *followers {
	f := &followers{engine: e, logger: logger, changed: make(chan struct{}), active: make(map[string]*follower)}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	return f
}

// stop ends all followers and waits for them.
func (f *followers) stop() {
	f.cancel()
	f.all.Wait()
}

// attach makes link the session over which logs go; detach ends that.
func (f *followers) attach(tunnel *wire.Session) { f.setLeader(tunnel) }

func (f *followers) detach(tunnel *wire.Session) {
	f.mu.Lock()
	same := f.leader == tunnel
	f.mu.Unlock()
	if same {
		f.setLeader(nil)
	}
}

func (f *followers) setLeader(tunnel *wire.Session) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.leader = tunnel
	close(f.changed)
	f.changed = make(chan struct{})
}

// session waits for one. The channel is closed when there is another, or none.
func (f *followers) session(ctx context.Context) (*wire.Session, <-chan struct{}, error) {
	for {
		f.mu.Lock()
		tunnel, changed := f.leader, f.changed
		f.mu.Unlock()
		if tunnel != nil {
			return tunnel, changed, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		}
	}
}

// follow begins to send the log of a Docker container, unless that is under way.
func (f *followers) follow(container, dockerID string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now := f.active[dockerID]; now != nil {
		now.again = true
		return
	}
	if f.ctx.Err() != nil {
		return
	}
	mine := &follower{done: make(chan struct{})}
	f.active[dockerID] = mine
	f.all.Add(1)
	go func() {
		defer f.all.Done()
		defer close(mine.done)
		for f.run(container, dockerID); !f.finished(dockerID, mine); f.run(container, dockerID) {
		}
	}()
}

// finished ends the follower, unless there is more to read.
func (f *followers) finished(dockerID string, mine *follower) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if mine.again && f.ctx.Err() == nil {
		mine.again = false
		return false
	}
	delete(f.active, dockerID)
	return true
}

// isSent reports whether the log of a stopped Docker container has been sent completely.
func (f *followers) isSent(dockerID string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.active[dockerID] == nil
}

// drain waits until the log of a stopped Docker container has been sent, but not longer than timeout.
func (f *followers) drain(ctx context.Context, dockerID string, timeout time.Duration) {
	f.mu.Lock()
	now := f.active[dockerID]
	f.mu.Unlock()
	if now == nil {
		return
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-now.done:
	case <-timer.C:
		f.logger.Warn("removing a Docker container before its log was sent completely", "id", dockerID)
	case <-ctx.Done():
	}
}

// run sends the log until Docker says that it has ended, or a manager that nobody wants it. Other failures on the way
// are tried again.
func (f *followers) run(container, dockerID string) {
	failures := 1
	for f.ctx.Err() == nil {
		tunnel, changed, err := f.session(f.ctx)
		if err != nil {
			return
		}
		began := time.Now()
		err = f.send(f.ctx, tunnel, container, dockerID)
		if err == nil || errors.Is(err, engine.ErrNotFound) || errors.Is(err, errUnwanted) {
			return
		}
		f.logger.Debug("a log stream was interrupted", "id", dockerID, "error", err)
		if time.Since(began) > followRetries.Max {
			failures = 1
		}
		select {
		case <-f.ctx.Done():
		case <-changed:
			failures = 1
		case <-time.After(followRetries.Delay(failures)):
			failures++
		}
	}
}

// entry is a line with the place behind it.
type entry struct {
	line  wire.LogLine
	after wire.Cursor
	left  int // how many lines it stands for that were left out
}

// send asks the manager where its stored log ends and sends what follows. It returns nil when Docker's log has ended
// and everything is acknowledged.
func (f *followers) send(ctx context.Context, tunnel *wire.Session, container, dockerID string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := tunnel.Open(ctx, wire.Logs, wire.LogsHeader{Container: container, DockerID: dockerID})
	if err != nil {
		return fmt.Errorf("opening a log stream: %w", err)
	}
	defer stream.Kill()
	stream.SetDeadline(time.Now().Add(ackTimeout))
	start, err := logStart(stream)
	if err != nil {
		return fmt.Errorf("requesting the log position: %w", err)
	}

	lines := make(chan entry, queuedLines)
	ended := make(chan error, 1)
	go func() {
		defer close(lines)
		put := func(e entry) error {
			select {
			case lines <- e:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		t := throttle{put: put, room: floodBurst, at: time.Now()}
		err := f.engine.Logs(ctx, dockerID, start.Cursor, start.MaxLine, t.take)
		ended <- errors.Join(err, t.finish())
	}()
	err = f.sendLines(stream, start.Cursor, lines)
	cancel()
	for range lines { // the reader is done when it has closed the channel
	}
	return errors.Join(err, <-ended)
}

// logStart reads the manager's answer to the head of the stream.
func logStart(stream *wire.Stream) (*wire.LogsCursor, error) {
	answer, err := wire.Read(stream)
	if err != nil {
		return nil, err
	}
	switch m := answer.(type) {
	case *wire.LogsCursor:
		return m, nil
	case *wire.Refusal:
		if m.Final {
			return nil, fmt.Errorf("%w: %s", errUnwanted, m.Reason)
		}
		return nil, errors.New(m.Reason)
	}
	return nil, fmt.Errorf("unexpected message %T from a manager", answer)
}

// sendLines cuts the lines into batches and sends them one after the other.
func (f *followers) sendLines(stream *wire.Stream, at wire.Cursor, lines <-chan entry) error {
	for {
		first, ok := <-lines
		if !ok {
			return nil
		}
		batch := gather(at, first, lines)
		stream.SetDeadline(time.Now().Add(ackTimeout))
		if err := wire.Write(stream, batch); err != nil {
			return fmt.Errorf("sending log lines: %w", err)
		}
		ack, err := wire.ReadAs[*wire.LogAck](stream)
		if err != nil {
			return fmt.Errorf("waiting for log lines to be stored: %w", err)
		}
		if !ack.Stored {
			return errors.New("the stored log ends at a different position")
		}
		at = batch.To
	}
}

// gather takes what comes within batchWait after the first line, up to a full batch.
func gather(from wire.Cursor, first entry, lines <-chan entry) *wire.LogBatch {
	batch := &wire.LogBatch{From: from, To: first.after, Lines: []wire.LogLine{first.line}, LeftOut: uint64(first.left)}
	size := len(first.line.Text)
	timer := time.NewTimer(batchWait)
	defer timer.Stop()
	for len(batch.Lines) < batchLines && size < batchBytes {
		select {
		case next, ok := <-lines:
			if !ok {
				return batch
			}
			batch.Lines, batch.To = append(batch.Lines, next.line), next.after
			batch.LeftOut += uint64(next.left)
			size += len(next.line.Text)
		case <-timer.C:
			return batch
		}
	}
	return batch
}
