package membership

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/client"
	"kiosc/manager/node/peers"
	"kiosc/manager/service/site"
)

// yieldPatience is how long a leader may take to hand over before it is changed itself.
const yieldPatience = 10 * time.Second

// unready is the health of a manager that is in contact, and that no requests should be sent to.
const unready = "unready"

// Cluster tells how the cluster stands, as this manager sees it.
func (n *Controller) Cluster() (out site.ClusterStatus, err error) {
	s := n.node.Status()
	out = site.ClusterStatus{
		ClusterID: n.cfg.Credentials.Peer().ClusterID,
		Answered:  n.self,
		Leader:    s.Leader,
		Term:      s.Term,
		Quorum:    s.Leader != "",
		Unready:   n.cfg.Health.Unready().String(),
		Stale:     n.cfg.Health.Stale(),
		Index:     s.Applied,
	}
	var list []state.Node
	if err = n.store.View(func(tx *state.Tx) (err error) {
		if list, err = tx.Nodes(); err != nil {
			return err
		}
		out.FeatureLevel = uint16(tx.FeatureLevel())
		r, ok, err := tx.Rotation()
		if ok {
			out.Rotation = rotationStatus(&r, list)
		}
		return err
	}); err != nil {
		return out, err
	}
	slices.SortStableFunc(list, func(a, b state.Node) int {
		if a.Role != b.Role {
			if a.Role == state.ManagerNode {
				return -1
			}
			return 1
		}
		return compareNames(a, b)
	})
	leader, _ := n.last(s.Leader)
	for _, node := range list {
		status, err := n.statusBy(node, leader)
		if err != nil {
			return out, err
		}
		out.Nodes = append(out.Nodes, status)
	}
	return out, nil
}

func rotationStatus(r *state.Rotation, nodes []state.Node) *client.RotationStatus {
	out := &client.RotationStatus{ID: r.ID, Of: string(r.Of), Step: int(r.Step), Done: !r.UnderWay(), StepAt: r.StepAt,
		StartedAt: r.StartedAt, StartedBy: r.StartedBy, LeftBehind: r.LeftBehind}
	if r.Step == state.Switching {
		out.Until = r.StepAt.Add(r.Overlap)
	}
	for _, n := range nodes {
		if r.Awaits(&n) {
			out.Awaited = append(out.Awaited, n.ID)
		}
	}
	return out
}

func compareNames(a, b state.Node) int {
	switch {
	case a.Name < b.Name:
		return -1
	case a.Name > b.Name:
		return 1
	}
	return 0
}

func (n *Controller) status(node state.Node) (site.NodeStatus, error) {
	leader, _ := n.last(n.node.Leader())
	return n.statusBy(node, leader)
}

// statusBy is status with the leader's last word, which has what only the leader knows.
func (n *Controller) statusBy(node state.Node, leader heard) (site.NodeStatus, error) {
	out := site.NodeStatus{ID: node.ID, Name: node.Name, Role: string(node.Role), Version: node.Version,
		Health: string(node.Health), JoinedAt: node.JoinedAt}
	if node.Role == state.ManagerNode {
		return out, n.managerStatus(node, &out)
	}
	return out, n.agentStatus(node, leader, &out)
}

func (n *Controller) managerStatus(node state.Node, out *site.NodeStatus) error {
	out.Address = node.Address
	members, err := n.node.Members()
	if err != nil {
		return err
	}
	for _, m := range members {
		if m.ID == node.ID {
			out.Voter = m.Voter
		}
	}
	own := n.node.Status()
	out.Leader = own.Leader == node.ID
	ahead := own.Last
	if l, ok := n.last(own.Leader); ok {
		ahead = max(ahead, l.status.Last)
	}
	out.Health = string(state.Down)
	if h, ok := n.last(node.ID); ok {
		out.Index, out.LastContact, out.FeatureLevel = h.status.Applied, &h.at, h.status.FeatureLevel
		out.Settings = h.status.Fixed
		out.DiskFree, out.DiskSize = h.status.Disk.Free, h.status.Disk.Total
		var w wire.Warnings
		switch {
		case time.Since(h.at) >= contact:
		case h.status.Unready == "":
			out.Health = string(state.Ready)
		default:
			out.Health = unready
			w.Add(wire.TopicHealth, msg.Stored(h.status.Unready, ""))
		}
		w.AddList(msg.StoredList(h.status.Warnings, h.status.WarningMsgs), h.status.WarningTopics)
		out.Warnings, out.WarningTopics = w.Texts, w.Topics
	}
	if at := n.managerSeen(node.ID); !at.IsZero() { // this manager may have been started since
		if out.LastContact == nil || at.After(*out.LastContact) {
			out.LastContact = &at
		}
	}
	// Entries of Raft's own never reach the state, so that a lag of one or two means none.
	if ahead > out.Index {
		out.Lag = ahead - out.Index
	}
	return nil
}

// The health of Docker hosts besides that which the state has.
const (
	neverConnected = "new"       // it has joined and was never heard of
	noDocker       = "no-docker" // its agent is there, its Docker Engine doesn't answer
)

// expected is how soon after it has joined an agent is heard of.
const expected = time.Minute

// agentHealth tells how a Docker host stands, as far as the leader has told.
func agentHealth(node *state.Node, host wire.HostStatus) string {
	switch {
	case node.NeverConnected():
		return neverConnected
	case node.Health == state.Ready && host.DockerAway > 0:
		return noDocker
	}
	return string(node.Health)
}

// warn adds a warning to a node's status.
func warn(out *site.NodeStatus, topic string, text msg.Text) {
	out.Warnings, out.WarningTopics = append(out.Warnings, text), append(out.WarningTopics, topic)
}

func (n *Controller) agentStatus(node state.Node, leader heard, out *site.NodeStatus) error {
	host, known := leader.status.Hosts[node.ID]
	out.Health = agentHealth(&node, host)
	out.Availability = string(node.Availability)
	if node.Availability == state.Draining {
		out.DrainBy = &node.DrainBy
		drainImages(&node, host.Images, out)
	}
	out.DiskFree, out.DiskSize, out.EgressVerified = host.Disk.Free, host.Disk.Total, host.EgressVerified
	out.EgressProblem, out.Diagnosed = host.EgressProblem, host.Diagnosed
	exposed := msg.Stored(node.Exposed, node.ExposedMsg)
	if host.Exposed != nil {
		exposed = *host.Exposed
	}
	out.DockerVersion, out.NetworkMode, out.Exposed = node.DockerVersion, node.NetworkMode, exposed.String()
	if exposed != "" {
		warn(out, wire.TopicFirewall, exposed)
	}
	reported := n.hostWarnings(node.ID, leader)
	for i, text := range reported.Texts {
		warn(out, reported.Topics[i], text)
	}
	if says, ok := n.cfg.Hub.Trusting()[node.ID]; ok &&
		time.Until(says.Until) < cmp.Or(n.cfg.CertLife, pki.DefaultLife)/4 {
		warn(out, wire.TopicKeys, msg.New("Its certificate expires on %s and could not be renewed. See its "+
			"agent's log for details.", msg.Moment(says.Until)))
	}
	out.CPUs, out.MemoryBytes, out.Labels = node.CPUs, node.MemoryBytes, node.AllLabels()
	var names map[string]string
	err := n.store.View(func(tx *state.Tx) error {
		if tx.AwaitsVolumesOf(node.ID) {
			warn(out, wire.TopicHealth, "It has not reported its volumes since the restore, so no new volume "+
				"can be created. Start or upgrade its agent, or remove the node.")
		}
		usage, err := tx.Usage(node.ID)
		out.Containers, out.Active = usage.Placed, usage.Active
		out.ReservedCPUs, out.ReservedBytes = float64(usage.MilliCPUs)/1000, usage.MemoryBytes
		if err != nil {
			return err
		}
		names, err = managerNames(tx)
		return err
	})
	others, here := n.cfg.Hub.ConnectedTo(node.ID)
	if here {
		others = append(others, n.self)
	}
	for _, id := range others {
		out.Managers = append(out.Managers, cmp.Or(names[id], id))
	}
	slices.Sort(out.Managers)
	if node.NeverConnected() {
		if time.Since(node.JoinedAt) > expected {
			warn(out, wire.TopicHealth, msg.New("It has joined but never connected. See its agent's log for "+
				"details. If you no longer need it, remove it with: kiosc node rm %s", node.Name))
		}
		return err
	}
	seen := node.HealthAt
	switch { // a host that is down was last heard before it was found to be, whoever leads since
	case known && node.Health != state.Down:
		seen = leader.at.Add(-host.Unseen)
	case len(others) > 0:
		seen = time.Now()
	case node.Health != state.Down:
		return err
	}
	out.LastContact = &seen
	return err
}

// drainImages adds the progress of the images that exist only on a draining host.
func drainImages(node *state.Node, images *wire.DrainImages, out *site.NodeStatus) {
	switch {
	case images == nil:
	case images.Step != "":
		out.ImageStep = withPercent(images.Step, images.Percent)
	case !images.Checked.Equal(node.DrainBy):
		out.ImageStep = "Looking for images that exist only on this host."
	case images.Warning != "":
		out.ImageWarning = images.Warning
		warn(out, wire.TopicHealth, images.Warning)
	}
}

// withPercent rounds down to tens, because the CLI prints each change.
func withPercent(step msg.Text, percent int) msg.Text {
	if step == "" || percent < 10 {
		return step
	}
	return msg.New("%s (%d %%)", step, percent/10*10)
}

// HostWarnings returns the warnings about a Docker host that managers have reported. It does not read the state.
func (n *Controller) HostWarnings(id string) []msg.Text {
	leader, _ := n.last(n.node.Leader())
	return n.hostWarnings(id, leader).Texts
}

// hostWarnings are the leader's about a Docker host. Only where it has none, others may know of an agent that can't
// reach the leader.
func (n *Controller) hostWarnings(id string, leader heard) (w wire.Warnings) {
	from := func(h heard) wire.Warnings {
		w.AddList(msg.StoredList(h.status.HostWarnings[id], h.status.HostWarningMsgs[id]),
			h.status.HostWarningTopics[id])
		return w
	}
	if len(leader.status.HostWarnings[id]) > 0 {
		return from(leader)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, manager := range slices.Sorted(maps.Keys(n.heard)) {
		if h := n.heard[manager]; time.Since(h.at) < contact && len(h.status.HostWarnings[id]) > 0 {
			return from(h)
		}
	}
	return w
}

func managerNames(tx *state.Tx) (map[string]string, error) {
	managers, err := tx.Managers()
	names := make(map[string]string, len(managers))
	for _, m := range managers {
		names[m.ID] = m.Name
	}
	return names, err
}

// Inspect implements site.Cluster.
func (n *Controller) Inspect(id string) (out site.NodeStatus, err error) {
	var node state.Node
	err = n.store.View(func(tx *state.Tx) error {
		var ok bool
		if node, ok, err = tx.Node(id); err == nil && !ok {
			err = fault.New(fault.NotFound, "The node has since been removed.")
		}
		return err
	})
	if err != nil {
		return out, err
	}
	if out, err = n.status(node); err != nil {
		return out, err
	}
	if node.Role == state.AgentNode {
		out.AppsBy, out.WhyTunnel = "sockets", n.cfg.Hub.Tunnelled(node.ID)
		if out.WhyTunnel != "" {
			out.AppsBy = "tunnel"
		}
	}
	err = n.store.View(func(tx *state.Tx) (err error) {
		out.Placed, err = n.placed(tx, &node)
		return err
	})
	return out, err
}

// Promote implements site.Cluster.
func (n *Controller) Promote(ctx context.Context, manager state.Node, e state.Event) error {
	return n.atLeader(ctx, methodVote, memberRequest{Node: manager.ID, Event: &e})
}

// Demote implements site.Cluster.
func (n *Controller) Demote(ctx context.Context, manager state.Node, e state.Event) error {
	return n.changeFollower(ctx, methodDemote, memberRequest{Node: manager.ID, Event: &e})
}

// RemoveManager implements site.Cluster.
func (n *Controller) RemoveManager(ctx context.Context, manager state.Node, e state.Event) error {
	return n.changeFollower(ctx, methodRm, memberRequest{Node: manager.ID, Event: &e})
}

// changeFollower has the leader change a manager. Where that one leads, another has to first.
func (n *Controller) changeFollower(ctx context.Context, method string, in memberRequest) error {
	return n.withLeader(ctx, func(leader string) (err error) {
		if leader == in.Node {
			if leader, err = n.yield(ctx, leader); err != nil {
				return err
			}
		}
		return n.callAt(ctx, leader, method, in)
	})
}

// yield has the leader hand over, and waits until another leads. Whether it can be spared is asked first of this
// manager's own view of the others, which is as good as the leader's.
func (n *Controller) yield(ctx context.Context, leader string) (successor string, _ error) {
	if err := n.checkQuorumWithout(ctx, leader, "Changing"); err != nil {
		return "", err
	}
	if err := n.callAt(ctx, leader, methodYield, memberRequest{}); errors.Is(err, peers.ErrUnreachable) {
		return "", err
	} else if err != nil {
		return "", fault.New(fault.Conflict, "Nothing was changed, because this manager is the leader and no other "+
			"manager can take over at the moment.")
	}
	ctx, cancel := context.WithTimeout(ctx, yieldPatience)
	defer cancel()
	for {
		changed := n.node.LeaderChanged()
		if now := n.node.Leader(); now != "" && now != leader {
			return now, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return "", fault.New(fault.Unavailable, "This manager is the leader, and the leadership transfer timed "+
				"out. Try again.")
		}
	}
}
