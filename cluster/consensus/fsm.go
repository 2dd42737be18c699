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
}

var _ raft.BatchingFSM = (*fsm)(nil)

func (f *fsm) Apply(log *raft.Log) any { return f.ApplyBatch([]*raft.Log{log})[0] }

func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	if f.failure.err() == nil {
		f.failure.set(f.writes.retry(func() error { return f.apply(logs) }))
	}
	return make([]any, len(logs)) // callers learn the results from waiting
}

func (f *fsm) apply(logs []*raft.Log) error {
	batch := make([]state.Entry, len(logs))
	origins := make([]origin, len(logs))
	for i, log := range logs {
		batch[i].Index = log.Index
		if log.Type != raft.LogCommand {
			continue // a change of the members, which Raft keeps itself
		}
		var marked bool
		if origins[i], marked = readOrigin(log.Extensions); marked && origins[i].term != log.Term {
			continue // it missed its term; see origin
		}
		batch[i] = state.DecodeEntry(log.Index, log.Data)
	}
	results, err := f.store.Apply(batch)
	if err != nil {
		return f.explain(err)
	}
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
	return snapshot{snap}, nil
}

func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	defer f.waiting.skipped()
	err := f.store.Restore(r)
	if errors.Is(err, state.ErrNewer) {
		f.failure.set(err) // no other snapshot would be older
	}
	if err == nil {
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
