package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"kiosc/cluster/state"
)

// Recover makes member the only member of the cluster in dir. It replaces the log with a snapshot of all its entries,
// including uncommitted ones, except those whose indexes are in skip. Managers that join later start from this
// snapshot, so they never see a skipped entry. If an entry fails, the log and the snapshots stay unchanged.
//
// store must be empty, and no node may run on dir.
func Recover(dir string, store *state.Store, member Member, logger Logger, skip ...uint64) (err error) {
	if !HasLog(dir) {
		return errors.New("the directory has no Raft log")
	}
	failure := newFailure()
	d, err := openDisk(dir, "", store, failure, logger)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.close()) }()
	if fresh, err := d.check(); err != nil || fresh {
		return cmp.Or(err, errors.New("the Raft log is empty"))
	}
	r := &recovering{
		fsm: fsm{
			store:   store,
			waiting: newWaiting(),
			commits: newCommits(),
			failure: failure,
			logger:  logger,
			backlog: new(backlog),
		},
		skip:    slices.Clone(skip),
		applied: d.mark.index,
	}
	_, transport := raft.NewInmemTransport(raft.ServerAddress(member.Address))
	defer transport.Close()
	rc := raftConfig(member.ID, 1, newLogger(logger))
	err = raft.RecoverCluster(rc, r, d.log, d.log, d.snapshots, transport, onlyMember(member))
	if err := cmp.Or(failure.err(), err); err != nil {
		return fmt.Errorf("recovering the cluster: %w", err)
	}
	return nil
}

// recovering is the state machine of Recover. Raft passes it one command at a time.
type recovering struct {
	fsm
	skip    []uint64 // not reached yet
	applied uint64   // the last entry that the manager had applied
}

func (r *recovering) Apply(log *raft.Log) any {
	if r.failure.err() == nil {
		r.failure.set(r.applyOrSkip(log))
	}
	return nil
}

func (r *recovering) applyOrSkip(log *raft.Log) error {
	if !slices.Contains(r.skip, log.Index) {
		// If an entry hangs or kills the process, this line is the only trace of its index.
		r.logger.Debug("applying a Raft entry", "index", log.Index)
		return r.apply([]*raft.Log{log})
	}
	r.skip = slices.DeleteFunc(r.skip, func(index uint64) bool { return index == log.Index })
	// A mistyped index must not discard a confirmed change. Later entries are not tried, because they may hang.
	if log.Index <= r.applied {
		if err := r.apply([]*raft.Log{log}); !errors.As(err, new(*state.EntryError)) || errors.Is(err, state.ErrNewer) {
			return cmp.Or(err, fmt.Errorf("entry %d applies without an error, so it cannot be skipped", log.Index))
		}
	}
	r.logger.Warn("skipping a Raft entry", "index", log.Index)
	_, err := r.store.Apply([]state.Entry{{Index: log.Index}})
	return err
}

// Snapshot is the last chance to abort: Raft deletes the log once it has the snapshot.
func (r *recovering) Snapshot() (raft.FSMSnapshot, error) {
	if len(r.skip) > 0 {
		r.failure.set(fmt.Errorf("the Raft log has no command %d to skip; use the index from this manager's error",
			r.skip[0]))
	}
	if err := r.failure.err(); err != nil {
		return nil, err
	}
	snap, err := r.store.Snapshot()
	if err != nil {
		return nil, err
	}
	return selfReleasing{snapshot{snap}}, nil
}

// selfReleasing is a snapshot for raft.RecoverCluster, which never calls Release.
type selfReleasing struct{ snapshot }

func (s selfReleasing) Persist(sink raft.SnapshotSink) error {
	defer s.Close()
	return s.snapshot.Persist(sink)
}
