package snapshots

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
)

const (
	// Method is the call with which another manager starts a request on the leader, and polls it.
	Method = "snapshots"
	// pollEvery is how long the leader holds a poll, and abandonAfter how long a request survives without one.
	pollEvery    = time.Second
	abandonAfter = 30 * time.Second
	// leaderPatience is how long a request waits for a leader that accepts it.
	leaderPatience = 30 * time.Second
	// erasePatience is how long Erase waits for the files to be removed.
	erasePatience = 20 * time.Second
)

var errNotLeading = fault.New(fault.Unavailable, "The leader has changed. Try again in a few seconds.")

// request takes a snapshot of Volume, or restores Snapshot if that is set.
type request struct {
	ID       string
	Volume   state.VolumeRef
	User     string
	Pause    bool
	Safety   bool
	Snapshot state.Snapshot
	Node     string
	Into     transfer.Volume
}

// outcome is the response to a poll.
type outcome struct {
	Done     bool
	Progress transfer.Progress
	Snapshot state.Snapshot
	Code     fault.Code
	Failure  []byte // a msg.Text, which JSON would render in English
}

// Take takes a snapshot on demand, and waits for it. The volume's apps are paused meanwhile if pause is set or their
// containers ask for it. user is the ID of the requester, whose requests are limited; it is empty for an operator.
func (c *Controller) Take(ctx context.Context, v state.VolumeRef, user string, pause bool) (state.Snapshot, error) {
	return c.request(ctx, request{Volume: v, User: user, Pause: pause}, nil)
}

// TakeSafety takes a snapshot of files that are about to be overwritten, and waits for it.
func (c *Controller) TakeSafety(ctx context.Context, v state.VolumeRef) error {
	_, err := c.request(ctx, request{Volume: v, Safety: true}, nil)
	return err
}

// Restore fills a staging volume on a node with a snapshot, as from state.Tx.FindSnapshot. It first removes what an
// earlier attempt has left there. progress is optional and must not block.
func (c *Controller) Restore(ctx context.Context, s state.Snapshot, node string, into transfer.Volume,
	progress func(transfer.Progress)) error {
	if s.ID == "" || into.Staging == "" {
		return errors.New("a restore needs a snapshot and a staging volume")
	}
	_, err := c.request(ctx, request{Snapshot: s, Node: node, Into: into}, progress)
	return err
}

// Erase permanently removes the snapshots of all volumes that have had this name, regardless of retention and backups.
// Delete the volume first, or it gets new snapshots. If the store is unavailable, the files are removed later.
func (c *Controller) Erase(ctx context.Context, v state.VolumeRef) error {
	changed, stop := c.store.Watch(state.TopicSnapshots)
	defer stop()
	if _, err := c.cfg.Node.Propose(ctx, &state.SnapshotsErased{Volume: v}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, erasePatience)
	defer cancel()
	for {
		var left []state.SnapshotRepository
		err := c.store.View(func(tx *state.Tx) (err error) {
			left, err = tx.RepositoriesOf(v)
			return err
		})
		_, unavailable := c.cfg.Content.Store()
		if unavailable != nil || !slices.ContainsFunc(left, func(r state.SnapshotRepository) bool { return r.Erased }) {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// request runs a request on the leader. After a leader change, it starts again on the new one.
func (c *Controller) request(ctx context.Context, r request, progress func(transfer.Progress)) (state.Snapshot, error) {
	if progress == nil {
		progress = func(transfer.Progress) {}
	}
	r.ID = rand.Text()
	for heard := time.Now(); ; {
		var out outcome
		var err error = errNotLeading
		if l := c.current.Load(); l != nil {
			if s, err := l.run(ctx, r, progress); !errors.Is(err, errNotLeading) {
				return s, err
			}
			heard = time.Now()
		} else if leader := c.cfg.Node.Leader(); leader != "" && leader != c.cfg.Node.ID() {
			err = c.cfg.Call(ctx, leader, Method, r, &out)
		}
		switch {
		case err == nil && out.Code != "":
			return state.Snapshot{}, fault.New(out.Code, msg.Decode(out.Failure))
		case err == nil && out.Done:
			return out.Snapshot, c.cfg.Node.Sync(ctx) // the caller reads its own write
		case err == nil:
			heard = time.Now()
			progress(out.Progress)
			continue
		case time.Since(heard) > leaderPatience:
			return state.Snapshot{}, err
		}
		select {
		case <-time.After(pollEvery / 5):
		case <-ctx.Done():
			return state.Snapshot{}, ctx.Err()
		}
	}
}

func (l *leadership) run(ctx context.Context, r request, progress func(transfer.Progress)) (state.Snapshot, error) {
	if r.Snapshot.ID != "" {
		return r.Snapshot, l.restore(ctx, r, progress)
	}
	return l.takeOnDemand(ctx, r)
}

// forwarded is a request that the leader runs for another manager.
type forwarded struct {
	abandon  *time.Timer
	progress atomic.Pointer[transfer.Progress]
	done     chan struct{}
	snapshot state.Snapshot
	err      error
}

// Serve handles Method.
func (c *Controller) Serve(ctx context.Context, body []byte) ([]byte, error) {
	var r request
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, err
	}
	l := c.current.Load()
	if l == nil {
		return nil, errNotLeading
	}
	f, err := l.join(r)
	if err != nil {
		return nil, err
	}
	select {
	case <-f.done:
	case <-time.After(pollEvery):
		return json.Marshal(outcome{Progress: *f.progress.Load()})
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	switch {
	case errors.Is(f.err, errNotLeading):
		return nil, errNotLeading
	case f.err != nil:
		return json.Marshal(outcome{Code: fault.CodeOf(f.err), Failure: msg.OfError(f.err).Encode()})
	}
	return json.Marshal(outcome{Done: true, Snapshot: f.snapshot})
}

// join returns the running request with r's ID, and starts it if necessary.
func (l *leadership) join(r request) (*forwarded, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if f := l.forwarded[r.ID]; f != nil {
		f.abandon.Reset(abandonAfter)
		return f, nil
	}
	if l.ctx.Err() != nil {
		return nil, errNotLeading
	}
	ctx, cancel := context.WithCancel(context.Background())
	f := &forwarded{done: make(chan struct{})}
	f.progress.Store(&transfer.Progress{})
	f.abandon = time.AfterFunc(abandonAfter, func() {
		cancel()
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.forwarded, r.ID)
	})
	l.forwarded[r.ID] = f
	l.running.Go(func() {
		defer close(f.done)
		f.snapshot, f.err = l.run(ctx, r, func(p transfer.Progress) { f.progress.Store(&p) })
	})
	return f, nil
}
