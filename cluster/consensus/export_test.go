package consensus

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// SetPatience makes a node that nobody uses yet give up waiting for a leader sooner.
func (n *Node) SetPatience(d time.Duration) { n.patience = d }

// SendsHints tells whether the node would inform followers of commits.
func (n *Node) SendsHints() bool {
	select {
	case <-n.commits.done:
		return false
	default:
		return true
	}
}

// Pipeline is one to another node, as Raft makes it while this one leads.
func (n *Node) Pipeline(node, address string) (raft.AppendPipeline, error) {
	return n.transport.AppendEntriesPipeline(raft.ServerID(node), raft.ServerAddress(address))
}

// SilentRaft keeps Raft from informing followers of commits while nothing else is written.
func (c *Config) SilentRaft() {
	c.tune = func(rc *raft.Config) { rc.CommitTimeout = time.Hour }
}

// PatientRaft has Raft wait for another leader for longer than any test.
func (c *Config) PatientRaft() {
	c.tune = func(rc *raft.Config) { rc.HeartbeatTimeout, rc.ElectionTimeout = time.Hour, time.Hour }
}

// AppendOffline adds commands to the BoltDB or WAL log of a stopped node and returns the first one's index.
func AppendOffline(dir string, commands ...[]byte) (first uint64, err error) {
	log, err := openLog(dir, "", newFailure())
	if err != nil {
		return 0, err
	}
	defer log.Close()
	var last raft.Log
	index, err := log.LastIndex()
	err = errors.Join(err, log.GetLog(index, &last))
	for i, command := range commands {
		err = errors.Join(err, log.StoreLog(&raft.Log{Index: index + 1 + uint64(i), Term: last.Term, Data: command}))
	}
	return index + 1, err
}

// EagerCompaction makes the node check often, and divides the compactor's minimum sizes by 16.
func (c *Config) EagerCompaction() {
	c.compaction = compaction{
		every:    20 * time.Millisecond,
		idle:     standardCompaction.idle / 16,
		delay:    200 * time.Millisecond,
		backlog:  standardCompaction.backlog / 16,
		waste:    standardCompaction.waste / 16,
		trailing: standardCompaction.trailing / 16,
	}
}

// ManualCompaction leaves all compaction to CompactNow.
func (c *Config) ManualCompaction() {
	c.EagerCompaction()
	c.compaction.every = time.Hour
}

// CompactNow does what the node does when it is idle.
func (n *Node) CompactNow(ctx context.Context) error { return n.compactor.round(ctx) }

// Kept describes what the node has on disk.
type Kept struct {
	Snapshot      raft.SnapshotMeta
	First         uint64 // entry of the log
	State, BoltDB int64  // bytes, with free pages; BoltDB is 0 for a WAL
}

// Kept reads the node's disk.
func (n *Node) Kept() (k Kept, err error) {
	var errs [4]error
	k.Snapshot, _, errs[0] = n.snapshots.newest()
	k.First, errs[1] = n.log.FirstIndex()
	k.State, errs[2] = n.store.Size()
	if log, ok := n.log.logStore.(*boltLog); ok {
		usage, err := log.usage()
		k.BoltDB, errs[3] = usage.Live+usage.Free, err
	}
	return k, errors.Join(errs[:]...)
}

// BatchLength is the number of leading entries that are applied in one transaction.
var BatchLength = batchLength

// FailWithEmptyCache fails the node while Raft has no entries in memory, as after a restart.
func (n *Node) FailWithEmptyCache(cause error) error {
	defer n.failure.set(cause)
	return n.compactor.log.DeleteRange(0, 0)
}
