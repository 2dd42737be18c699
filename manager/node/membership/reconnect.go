package membership

import (
	"context"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/client"
)

// electionPatience is how long managers that have found each other may take to elect a leader.
const electionPatience = 20 * time.Second

// Reconnect implements site.Cluster.
func (n *Controller) Reconnect(ctx context.Context, addresses []string) (out client.ReconnectResult, err error) {
	ids, missing := n.cfg.Peers.Reconnect(ctx, addresses)
	if len(ids) == 0 {
		return out, missing
	}
	if missing != nil {
		out.Missing = missing.Error()
	}
	wait, cancel := context.WithTimeout(ctx, electionPatience)
	defer cancel()
	if n.node.WaitLeader(wait) != nil {
		return out, fault.New(fault.Unavailable, msg.New("The managers are connected, but cannot elect a leader "+
			"without a quorum. Specify the addresses of more managers. %s", out.Missing))
	}
	err = n.store.View(func(tx *state.Tx) error {
		managers, err := tx.Managers()
		names := make(map[string]string)
		for _, one := range managers {
			names[one.ID] = one.Name
		}
		for _, id := range ids {
			out.Found = append(out.Found, names[id])
		}
		out.Leader = names[n.node.Leader()]
		return err
	})
	return out, err
}
