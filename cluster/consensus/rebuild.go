package consensus

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/hashicorp/raft"

	"kiosc/cluster/state"
)

// Logger is where Raft's messages go.
type Logger = *slog.Logger

// Raft's own name for the term in its stable store.
var currentTerm = []byte("CurrentTerm")

func onlyMember(m Member) raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.Address)}}}
}

// Seed makes dir, which must have no log yet, that of a cluster of one member with the state, as of index and term.
func Seed(dir string, store *state.Store, member Member, index, term uint64) (err error) {
	d, err := openDisk(dir, LogBolt, store, newFailure(), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.close()) }()
	if fresh, err := d.check(); err != nil || !fresh {
		return errors.Join(err, errors.New("the directory already contains a Raft log"))
	}
	_, transport := raft.NewInmemTransport(raft.ServerAddress(member.Address))
	defer transport.Close()
	sink, err := d.snapshots.Create(raft.SnapshotVersionMax, index, term, onlyMember(member), index, transport)
	if err != nil {
		return fmt.Errorf("creating the initial snapshot: %w", err)
	}
	snap, err := store.Snapshot()
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	defer snap.Close()
	if err := (snapshot{snap}).Persist(sink); err != nil {
		return err
	}
	if err := d.log.SetUint64(currentTerm, term); err != nil {
		return fmt.Errorf("setting the Raft term: %w", err)
	}
	return nil
}
