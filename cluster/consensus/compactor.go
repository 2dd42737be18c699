package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"kiosc/cluster/backoff"
	"kiosc/cluster/store"
)

// compaction holds the compactor's limits. Each size is a minimum that grows with the live data, so that the bytes
// written stay proportional to the bytes changed.
type compaction struct {
	every time.Duration // between two checks
	// A node is idle if the cost of what it applied since the last check is below idle. Work waits for that, because a
	// burst of changes would outdate it, but at most for delay. delay is also the pause after a failure.
	idle  int64
	delay time.Duration

	backlog  int64 // triggers a snapshot
	waste    int64 // triggers the replacement of a file
	trailing int64 // stays in the log for lagging followers
}

var standardCompaction = compaction{
	every:    time.Second,
	idle:     256 << 10,
	delay:    time.Minute,
	backlog:  32 << 20,
	waste:    16 << 20,
	trailing: 16 << 20,
}

const (
	// A backlog may reach backlogFactor times the latest snapshot. A start then takes at most three times as long as
	// the restore alone, and the snapshots of a growing state add up to 1.5 times its size.
	backlogFactor = 2
	// The trailing entries may reach the latest snapshot's size divided by trailingShare.
	trailingShare = 8
	// trimStep is the number of entries that one transaction deletes. Appends wait for it.
	trimStep = 256
)

// compactor keeps the node's disk usage and restart time proportional to the live data. It compacts the state file,
// takes snapshots, trims the log and compacts the log's file. Every node decides for itself.
type compactor struct {
	compaction
	node    *Node
	log     raft.LogStore // with Raft's cache, which deletions must clear
	replay  *backlog
	trimmed uint64 // the snapshot for which the log was last trimmed

	snapshotting sync.Mutex
	cancel       context.CancelFunc
	done         chan struct{}
}

func startCompactor(n *Node, log raft.LogStore, replay *backlog, limits compaction) *compactor {
	ctx, cancel := context.WithCancel(context.Background())
	c := &compactor{compaction: limits, node: n, log: log, replay: replay, cancel: cancel, done: make(chan struct{})}
	go c.run(ctx)
	return c
}

func (c *compactor) run(ctx context.Context) {
	defer close(c.done)
	lastRound := time.Now()
	for wait := c.every; ; {
		before := c.replay.total().cost()
		if backoff.Sleep(ctx, wait) != nil {
			return
		}
		wait = c.every
		if !c.node.CaughtUp() { // until then, Raft may have no index for a snapshot
			continue
		}
		var err error
		if c.replay.total().cost()-before < c.idle || time.Since(lastRound) >= c.delay {
			err = c.round(ctx)
			lastRound = time.Now()
		} else {
			// Only the log's size cannot wait.
			err = errors.Join(c.snapshotIfDue(ctx, work.size), c.trim(ctx))
		}
		if err != nil && ctx.Err() == nil {
			c.node.logger.Warn("cannot compact this manager's data; retrying later", "error", err)
			wait = c.delay
		}
	}
}

// round runs every step that is due. Each may free the disk space that another one lacks.
func (c *compactor) round(ctx context.Context) error {
	return errors.Join(c.compactState(ctx), c.snapshotIfDue(ctx, work.cost), c.trim(ctx),
		c.compactLog(ctx))
}

// wasteful reports whether rewriting the live bytes frees enough.
func (c *compactor) wasteful(u store.Usage) bool { return u.Free >= max(c.waste, u.Live/2) }

func (c *compactor) compactState(ctx context.Context) error {
	return c.compactFile(ctx, "the state", c.node.store.Usage, c.node.store.Compact)
}

func (c *compactor) compactLog(ctx context.Context) error {
	log, ok := c.node.log.logStore.(*boltLog)
	if !ok {
		return nil // the WAL deletes its segments
	}
	return c.node.log.guard(func() error { return c.compactFile(ctx, "the Raft log", log.usage, log.compact) })
}

func (c *compactor) compactFile(ctx context.Context, name string, usage func() (store.Usage, error),
	compact func(context.Context) error) error {
	u, err := usage()
	if err != nil || !c.wasteful(u) {
		return err
	}
	if err = c.node.log.room(u.Live); err == nil {
		err = compact(ctx)
	}
	if err != nil {
		return fmt.Errorf("copying %d MiB of %s: %w", u.Live>>20, name, err)
	}
	c.node.logger.Info("compacted "+name, "live_bytes", u.Live, "freed_bytes", u.Free)
	return nil
}

// SnapshotIfDue takes a snapshot now if that would shorten the next start considerably. Otherwise the node takes it
// once it is idle.
func (n *Node) SnapshotIfDue() error {
	return n.compactor.snapshotIfDue(context.Background(), work.cost)
}

// snapshotIfDue takes a snapshot if the backlog has outgrown the latest one, or if that contains much deleted data.
func (c *compactor) snapshotIfDue(ctx context.Context, measure func(work) int64) error {
	c.snapshotting.Lock()
	defer c.snapshotting.Unlock()
	latest, _, err := c.node.snapshots.newest()
	size, sizeErr := c.node.store.Size()
	if err := errors.Join(err, sizeErr, ctx.Err()); err != nil {
		return err
	}
	outdated := measure(c.replay.pending()) >= max(c.backlog, backlogFactor*latest.Size)
	if !outdated && !c.wasteful(store.Usage{Live: size, Free: latest.Size - size}) {
		return nil
	}
	return c.node.Snapshot()
}

// trim deletes the entries before the latest snapshot, except for the trailing bytes.
func (c *compactor) trim(ctx context.Context) error {
	latest, _, err := c.node.snapshots.newest()
	// A snapshot from the leader is listed before it is restored, which can fail.
	if err != nil || latest.Index == c.trimmed || latest.Index > c.node.store.AppliedIndex() {
		return err
	}
	first, keep, err := c.trailingFrom(latest.Index, max(c.trailing, latest.Size/trailingShare))
	if err != nil {
		return err
	}
	// A follower rejects a request whose previous entry it has deleted. After a round trip, the leader knows that this
	// node has those entries, and does not send them again.
	if first < keep {
		if err := c.node.Sync(ctx); errors.Is(err, ErrNoLeader) || err != nil && c.node.Leader() == "" {
			return nil // no failure of compaction: the log does not grow meanwhile, and the next round trims it
		} else if err != nil {
			return fmt.Errorf("contacting the leader before trimming the Raft log: %w", err)
		}
	}
	for first > 0 && first < keep {
		deleteErr := c.log.DeleteRange(first, min(first+trimStep, keep)-1)
		first, err = c.log.FirstIndex()
		if err := errors.Join(deleteErr, err, ctx.Err()); err != nil {
			return fmt.Errorf("trimming the Raft log: %w", err)
		}
	}
	c.trimmed = latest.Index
	return nil
}

// trailingFrom returns the log's first entry, and the first to keep so that size bytes remain up to the snapshot. The
// snapshot's own entry always remains, because a new leader may continue from it.
func (c *compactor) trailingFrom(snapshot uint64, size int64) (first, keep uint64, err error) {
	log := c.node.log.logStore // without the guard's check for missing entries: Raft may delete these concurrently
	err = c.node.log.guard(func() (err error) {
		if first, err = log.FirstIndex(); err != nil || first == 0 {
			return err
		}
		for keep = snapshot; keep > first; keep-- {
			var entry raft.Log
			if err := log.GetLog(keep, &entry); errors.Is(err, raft.ErrLogNotFound) {
				// A snapshot from the leader left a gap. Raft needs the log's last entry, which may precede it.
				last, err := log.LastIndex()
				keep = min(keep, last)
				return err
			} else if err != nil {
				return err
			}
			if size -= int64(len(entry.Data)); size <= 0 {
				break
			}
		}
		return nil
	})
	return first, keep, err
}
