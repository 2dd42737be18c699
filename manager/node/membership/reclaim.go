package membership

import (
	"context"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
)

// ReclaimAgent saves a new identity in dir for the named agent, if that has not reported since the cluster was
// restored, and otherwise does nothing. The node keeps its ID, and with it its Docker containers and volumes.
//
// It is only for an agent in this process: a join token must not allow taking another node's place.
func (n *Controller) ReclaimAgent(ctx context.Context, name, dir string) error {
	var node *state.Node
	err := n.store.View(func(tx *state.Tx) error {
		agents, err := tx.Agents()
		if i := slices.IndexFunc(agents, func(a state.Node) bool {
			return a.Name == name && tx.AwaitsVolumesOf(a.ID)
		}); i >= 0 {
			node = &agents[i]
		}
		return err
	})
	if err != nil || node == nil {
		return err
	}
	ca, err := n.cfg.CA()
	if err != nil {
		return err
	}
	node.JoinedAt = time.Now().UTC()
	identity, err := pki.NewIdentity(ca, pki.RoleAgent, node.ID, n.cfg.Credentials.Peer().ClusterID, node.JoinedAt,
		n.cfg.CertLife)
	if err != nil {
		return err
	}
	rekey, err := state.Record(joinEvent(node), &state.NodeKeysNoted{
		Keys:    map[string][]byte{node.ID: pki.KeySum(identity.Certificate.Leaf)},
		Replace: true,
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for { // the backup of an earlier release reaches the required feature level shortly after startup
		if _, err = n.node.Propose(ctx, rekey); err == nil {
			return identity.Save(dir)
		}
		if !errors.Is(err, consensus.ErrTooEarly) && fault.CodeOf(err) != fault.Unavailable {
			return err
		}
		if backoff.Sleep(ctx, 200*time.Millisecond) != nil {
			return err
		}
	}
}
