package site

import (
	"context"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

// Cluster is who belongs to the cluster, and how it stands. Its changes become part of the state together with their
// event.
type Cluster interface {
	Cluster() (ClusterStatus, error)
	// Inspect tells of one node, by its id, with the containers that are placed on it.
	Inspect(node string) (NodeStatus, error)
	// Hosts tells of all Docker hosts, with the containers that are placed on them.
	Hosts() ([]NodeStatus, error)
	// Promote gives a manager a vote, Demote takes it, and RemoveManager takes it out of the cluster for good. One that
	// leads hands over before it is demoted or removed.
	Promote(ctx context.Context, manager state.Node, e state.Event) error
	Demote(ctx context.Context, manager state.Node, e state.Event) error
	RemoveManager(ctx context.Context, manager state.Node, e state.Event) error
	// JoinToken returns the join token of a role; empty where none was made yet.
	JoinToken(role string) (string, error)
	// NewJoinToken makes one, which ends the one before. Where replace isn't set and there is one by now, it returns
	// that and stores no event.
	NewJoinToken(ctx context.Context, role string, replace bool, e state.Event) (string, error)
	// Reconnect brings managers together again that know only old addresses of each other: those at the given ones,
	// host:port.
	Reconnect(ctx context.Context, addresses []string) (client.ReconnectResult, error)
	// Scarce tells whether managers have too little room on their disks for files.
	Scarce() bool
}

// ClusterStatus tells how the cluster stands, to administrators.
func (s *Service) ClusterStatus(a auth.Actor) (ClusterStatus, error) {
	if err := a.CheckAdmin(); err != nil {
		return ClusterStatus{}, err
	}
	return s.cfg.Cluster.Cluster()
}

// Node tells of one node with the containers that are placed on it, to administrators. It is found by its id, the first
// characters of that, or its name.
func (s *Service) Node(a auth.Actor, name string) (NodeStatus, error) {
	node, err := s.findNode(a, name, (*state.Tx).Agents, (*state.Tx).Managers)
	if err != nil {
		return NodeStatus{}, err
	}
	status, err := s.cfg.Cluster.Inspect(node.ID)
	if err != nil {
		return status, err
	}
	err = s.store.View(func(tx *state.Tx) (err error) {
		if err := addOwners(tx, status.Placed); err != nil {
			return err
		}
		if status.Volumes, err = nodeVolumes(tx, node.ID); err == nil {
			status.Layers, err = nodeLayers(tx, node.ID)
		}
		return err
	})
	return status, err
}

func addOwners(tx *state.Tx, placed []PlacedContainer) error {
	for i := range placed {
		in, ok, err := tx.Instance(placed[i].ID)
		if ok && in.Visitor != "" {
			var user state.User
			user, err = tx.VisitorOf(&in)
			placed[i].Owner = user.Name
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Topology tells of all Docker hosts with the containers that are placed on them, to administrators.
func (s *Service) Topology(a auth.Actor) ([]NodeStatus, error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	return s.cfg.Cluster.Hosts()
}

// nodeEvent is an event of a node, which its description names {node}.
func nodeEvent(a auth.Actor, n state.Node, name string, description msg.Text) state.Event {
	return timeline.NewEvent(a, timeline.AppAdmin, "", name, description,
		state.EventObject{Label: "node", Name: n.Name, Model: "Node", ID: n.ID})
}

// maxDrain is the longest time that visitors can be given.
const maxDrain = 7 * 24 * time.Hour

// DrainNode takes a Docker host out of use, for administrators: nothing new is placed there, and what runs moves away
// as soon as its visitors have left, but no later than after the deadline.
func (s *Service) DrainNode(ctx context.Context, a auth.Actor, name string,
	deadline time.Duration) (NodeStatus, error) {
	if deadline < 0 || deadline > maxDrain {
		return NodeStatus{}, fault.New(fault.Invalid, "Specify a deadline between 0 and 168 hours.")
	}
	return s.changeNode(ctx, a, name, func(n state.Node) (state.Command, state.Event) {
		e := nodeEvent(a, n, "node_drain", "drain the Docker host {node}")
		e.Extra = map[string]string{"deadline": deadline.String()}
		now := timeline.Now()
		return &state.NodeAvailabilitySet{
			Node:         n.ID,
			Availability: state.Draining,
			DrainBy:      now.Add(deadline),
			At:           now,
		}, e
	})
}

// ActivateNode brings a Docker host back into use, for administrators.
func (s *Service) ActivateNode(ctx context.Context, a auth.Actor, name string) (NodeStatus, error) {
	return s.changeNode(ctx, a, name, func(n state.Node) (state.Command, state.Event) {
		return &state.NodeAvailabilitySet{Node: n.ID, Availability: state.Active},
			nodeEvent(a, n, "node_activate", "activate the Docker host {node}")
	})
}

// LabelNode sets and removes labels of a node, for administrators.
func (s *Service) LabelNode(ctx context.Context, a auth.Actor, name string, set map[string]string,
	remove []string) (NodeStatus, error) {
	return s.changeNode(ctx, a, name, func(n state.Node) (state.Command, state.Event) {
		e := nodeEvent(a, n, "node_label", "change the labels of the node {node}")
		e.Extra = make(map[string]string)
		for _, k := range remove {
			e.Extra[k] = "(removed)"
		}
		for k, v := range set {
			e.Extra[k] = v
		}
		return &state.NodeLabelled{Node: n.ID, Set: set, Remove: remove}, e
	})
}

// changeNode proposes a change of a node and tells how it stands then.
func (s *Service) changeNode(ctx context.Context, a auth.Actor, name string,
	change func(state.Node) (state.Command, state.Event)) (NodeStatus, error) {
	node, err := s.findNode(a, name, (*state.Tx).Agents, (*state.Tx).Managers)
	if err != nil {
		return NodeStatus{}, err
	}
	c, e := change(node)
	if _, err := timeline.Act[any](ctx, s.cfg.Timeline, c, e); err != nil {
		return NodeStatus{}, err
	}
	return s.cfg.Cluster.Inspect(node.ID)
}

// PromoteManager gives a manager a vote, DemoteManager takes it, for administrators.
func (s *Service) PromoteManager(ctx context.Context, a auth.Actor, name string) (NodeStatus, error) {
	return s.changeVote(ctx, a, name, "manager_promote", "promote the manager {node} to voter", s.cfg.Cluster.Promote)
}

// DemoteManager is PromoteManager's reverse.
func (s *Service) DemoteManager(ctx context.Context, a auth.Actor, name string) (NodeStatus, error) {
	return s.changeVote(ctx, a, name, "manager_demote", "demote the manager {node} to non-voter", s.cfg.Cluster.Demote)
}

func (s *Service) changeVote(ctx context.Context, a auth.Actor, name, event string, description msg.Text,
	change func(context.Context, state.Node, state.Event) error) (NodeStatus, error) {
	node, err := s.findNode(a, name, (*state.Tx).Managers, (*state.Tx).Agents)
	if err != nil {
		return NodeStatus{}, err
	}
	if node.Role != state.ManagerNode {
		return NodeStatus{}, fault.New(fault.Conflict, msg.New("%s is a Docker host. Only managers can be promoted "+
			"or demoted.", node.Name))
	}
	if err := change(ctx, node, nodeEvent(a, node, event, description)); err != nil {
		return NodeStatus{}, err
	}
	return s.cfg.Cluster.Inspect(node.ID)
}

// RemoveNode takes a node out of the cluster for good, for administrators. A Docker host with running containers or
// volumes is only removed by force.
func (s *Service) RemoveNode(ctx context.Context, a auth.Actor, name string, force bool) error {
	node, err := s.findNode(a, name, dispensable, (*state.Tx).Managers)
	if err != nil {
		return err
	}
	if !force { // the command checks this only from feature level 5 on
		if err := s.store.View(func(tx *state.Tx) error { return tx.CheckNoVolumes(&node) }); err != nil {
			return err
		}
	}
	e := nodeEvent(a, node, "node_remove", "remove the node {node} from the cluster")
	if node.Role == state.AgentNode {
		_, err = timeline.Act[any](ctx, s.cfg.Timeline, &state.NodeRemoved{
			Node:  node.ID,
			Force: force,
			At:    timeline.Now(),
		}, e)
	} else {
		err = s.cfg.Cluster.RemoveManager(ctx, node, e)
	}
	if err == nil {
		s.cfg.Logger.Info("a node was removed", "name", node.Name, "role", node.Role, "node", node.ID)
	}
	return err
}

// JoinToken returns the token with which managers or agents join, for administrators. It is made when it is first asked
// for; rotate makes a new one, and ends the one before.
func (s *Service) JoinToken(ctx context.Context, a auth.Actor, role string, rotate bool) (string, error) {
	if err := a.CheckAdmin(); err != nil {
		return "", err
	}
	if role != string(state.AgentNode) && role != string(state.ManagerNode) {
		return "", fault.New(fault.Invalid, "The role must be manager or agent.")
	}
	if !rotate {
		token, err := s.cfg.Cluster.JoinToken(role)
		if err != nil {
			return "", err
		}
		if token != "" {
			return token, s.cfg.Timeline.RecordReading(ctx,
				timeline.NewEvent(a, timeline.AppAdmin, "", "join_token_read",
					msg.New("read the join token for %ss", role)))
		}
	}
	return s.cfg.Cluster.NewJoinToken(ctx, role, rotate,
		timeline.NewEvent(a, timeline.AppAdmin, "", "join_token_create", msg.New("create a join token for %ss", role)))
}

// Reconnect has this manager look for the others at new addresses, for administrators, after all of them have moved.
func (s *Service) Reconnect(ctx context.Context, a auth.Actor,
	addresses []string) (out client.ReconnectResult, err error) {
	if err := a.CheckAdmin(); err != nil {
		return out, err
	}
	if out, err = s.cfg.Cluster.Reconnect(ctx, addresses); err != nil {
		return out, err
	}
	e := timeline.NewEvent(a, timeline.AppAdmin, "", "cluster_reconnect", "reconnect managers at new addresses")
	e.Extra = map[string]string{"addresses": timeline.ShortList(addresses)}
	_, err = timeline.Propose[any](ctx, s.cfg.Timeline, &state.Recorded{Event: e}) // there was no leader before
	return out, err
}
