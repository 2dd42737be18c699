package consensus

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"kiosc/cluster/state"
	"kiosc/cluster/store"
)

// fsm hands committed entries to the store. A node that can't apply an entry must not go on, because its state would
// differ from the others' from there: it applies nothing more, and gives no more snapshots.
type fsm struct {
	store   *state.Store
	waiting *waiting
	commits *commits
	failure *failure
	mark    *mark // nil for none
	writes  *writes
	logger  Logger
	room    func(bytes int64) error // see Config.Room
	backlog *backlog
	resumed uint64 // the last entry that was replayed at the start; Raft delivers those entries again
}

// batchBytes bounds the entries of one transaction. bbolt splits nodes only at the commit, so the cost of a transaction
// grows with the square of its inserts.
const batchBytes = 512 << 10

// batchLength is the number of leading entries that go into one transaction.
func batchLength(logs []*raft.Log) int {
	size := 0
	for i, log := range logs {
		if size += len(log.Data); size >= batchBytes {
			return i + 1
		}
	}
	return len(logs)
}

var _ raft.BatchingFSM = (*fsm)(nil)

func (f *fsm) Apply(log *raft.Log) any { return f.ApplyBatch([]*raft.Log{log})[0] }

func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	for rest := logs; len(rest) > 0 && f.failure.err() == nil; {
		batch := rest[:batchLength(rest)]
		f.failure.set(f.writes.retry(func() error { return f.apply(batch) }))
		rest = rest[len(batch):]
	}
	return make([]any, len(logs)) // callers learn the results from waiting
}

func (f *fsm) apply(logs []*raft.Log) error {
	batch := make([]state.Entry, len(logs))
	origins := make([]origin, len(logs))
	size, before := 0, f.store.Writes()
	for i, log := range logs {
		batch[i].Index = log.Index
		if log.Type != raft.LogCommand {
			continue // a change of the members, which Raft keeps itself
		}
		var marked bool
		if origins[i], marked = readOrigin(log.Extensions); marked && origins[i].term != log.Term {
			continue // it missed its term; see origin
		}
		if log.Index > f.resumed {
			batch[i] = state.DecodeEntry(log.Index, log.Data)
			size += len(log.Data)
		}
	}
	results, err := f.store.Apply(batch)
	if err != nil {
		return f.explain(err)
	}
	f.backlog.add(work{bytes: int64(size), records: f.store.Writes() - before})
	last := logs[len(logs)-1]
	f.mark.reached(last.Index, slices.ContainsFunc(batch, func(e state.Entry) bool {
		return state.Restricts(e.Command)
	}))
	for i, log := range logs {
		if errors.Is(results[i].Err, state.ErrUnstorable) {
			f.logger.Warn("rejected a Raft entry that cannot be stored", "index", log.Index, "error", results[i].Err)
		}
		f.waiting.applied(origins[i], results[i], origins[i].term == log.Term)
	}
	f.waiting.reached(last.Term)
	f.commits.reached(last.Index, last.Term, slices.ContainsFunc(origins, f.waiting.foreign))
	return nil
}

// explain adds the remedy to the error of an entry that cannot be applied.
func (f *fsm) explain(err error) error {
	var entry *state.EntryError
	if !errors.As(err, &entry) || errors.Is(err, state.ErrNewer) {
		return err
	}
	if entry.Stack != nil {
		f.logger.Error("a Raft entry caused a panic", "index", entry.Index, "stack", string(entry.Stack))
	}
	return fmt.Errorf("%w. If other managers keep running, remove this one and join it again with an empty data "+
		"directory. If all managers fail at this entry, use \"kiosc cluster recover --skip-entry %d\"; its --help "+
		"lists the steps", err, entry.Index)
}

func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.failure.err(); err != nil {
		return nil, err
	}
	snap, err := f.store.Snapshot()
	if err != nil {
		return nil, err
	}
	if err := f.room(snap.Size()); err != nil {
		return nil, errors.Join(fmt.Errorf("not enough disk space for a snapshot of %d MiB: %w", snap.Size()>>20, err),
			snap.Close())
	}
	return countedSnapshot{snapshot{snap}, f.backlog, f.backlog.total()}, nil
}

func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	defer f.waiting.skipped()
	err := f.store.Restore(r)
	if errors.Is(err, state.ErrNewer) {
		f.failure.set(err) // no other snapshot would be older
	}
	if err == nil {
		f.resumed = min(f.resumed, f.store.AppliedIndex())
		f.backlog.cover(f.backlog.total())
		f.mark.reached(f.store.AppliedIndex(), true)
	}
	return err
}

type snapshot struct{ *store.Snapshot }

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := s.WriteTo(sink); err != nil {
		sink.Cancel()
		return fmt.Errorf("writing the snapshot: %w", err)
	}
	return sink.Close()
}

func (s snapshot) Release() { s.Close() }

// countedSnapshot reduces the backlog once it is stored.
type countedSnapshot struct {
	snapshot
	backlog *backlog
	covers  work
}

func (s countedSnapshot) Persist(sink raft.SnapshotSink) error {
	err := s.snapshot.Persist(sink)
	if err == nil {
		s.backlog.cover(s.covers)
	}
	return err
}
