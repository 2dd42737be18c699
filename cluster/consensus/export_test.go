package consensus

import (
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
