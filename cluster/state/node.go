package state

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/validate"
)

var (
	bucketNodes     = bucket("nodes")      // node id → Node
	bucketNodeNames = bucket("node_names") // role, node name → node id
	bucketRevoked   = bucket("revoked")    // id of each removed node → when
	bucketNodeKeys  = bucket("node_keys")  // node id → SHA-256 of its public key
)

// NodeRole is what a node does in the cluster.
type NodeRole string

const (
	ManagerNode NodeRole = "manager"
	AgentNode   NodeRole = "agent"
)

// Health is what the leader knows of a node. It is part of the state so that every manager shows the same, and so that
// a container's move to another host and the reason for it stand in one order.
type Health string

const (
	Ready Health = "ready"
	Down  Health = "down" // unseen for the grace period
)

// Availability is what the operators want of a Docker host.
type Availability string

const (
	Active   Availability = "active"
	Draining Availability = "drain" // no new containers; those it has move away
)

// Limits of a node's fields.
const (
	MaxNodeName   = 64 // bytes
	MaxNodeLabels = 64
)

// TopicNodes wakes those who look at nodes: one joined, changed, or was removed.
const TopicNodes = "nodes"

// TopicReachability wakes watchers when this manager loses or regains contact with a Docker host.
const TopicReachability = "reachability"

// Node is a manager or a Docker host with its agent.
type Node struct {
	ID       string
	Name     string // unique among the nodes of its role
	Role     NodeRole
	JoinedAt time.Time
	Version  string // of kiosc
	// Address is where a manager's cluster port is reached; empty for agents, which listen on none.
	Address string
	// NoVote keeps a manager from being given a vote in Raft.
	NoVote bool

	// EngineID is the id of the Docker Engine that has the node's containers; empty where none was told. Another one's
	// word that they are gone doesn't count at once.
	EngineID string `cbor:",omitempty"`

	// What the agent said of its Docker Engine when it last registered.
	DockerVersion string
	CPUs          int
	MemoryBytes   int64
	NetworkMode   string
	Exposed       string            // why containers are not kept from the host's ports; empty where they are
	Labels        map[string]string // from the agent's own settings
	// Architecture is that of the CPU, as in GOARCH. It is empty below Level7, and for an agent that is older.
	Architecture string `cbor:",omitempty"`
	// SetLabels are the operators'. They go before the agent's.
	SetLabels map[string]string

	Health       Health
	HealthAt     time.Time // when Health last changed
	Availability Availability
	// DrainBy is until when visitors of the node's apps may stay while it drains.
	DrainBy time.Time
	// ExposedMsg is Exposed for translation; see msg.Stored.
	ExposedMsg msg.Text `cbor:",omitempty" json:"-"`
}

// AllLabels are the labels that placement goes by.
func (n *Node) AllLabels() map[string]string {
	all := make(map[string]string, len(n.Labels)+len(n.SetLabels))
	maps.Copy(all, n.Labels)
	maps.Copy(all, n.SetLabels)
	return all
}

// Schedulable tells whether containers may be placed on the node.
func (n *Node) Schedulable() bool {
	return n.Role == AgentNode && n.Health == Ready && n.Availability == Active
}

// NeverConnected tells whether an agent has joined and has not been heard of since: each says its version first.
func (n *Node) NeverConnected() bool { return n.Role == AgentNode && n.Version == "" }

// BuildsEnvironments reports whether the agent can build environments, as all can that report their architecture.
func (n *Node) BuildsEnvironments() bool { return n.Architecture != "" }

// HostsBuildEnvironments reports whether every Docker host can build environments. Hosts that are down or have never
// connected do not count, because they get no starts.
func (tx *Tx) HostsBuildEnvironments() (bool, error) {
	hosts, err := tx.Agents()
	return err == nil && tx.FeatureLevel() >= Level7 && !slices.ContainsFunc(hosts, func(n Node) bool {
		return n.Health != Down && !n.NeverConnected() && !n.BuildsEnvironments()
	}), err
}

var errNoNode = fault.New(fault.NotFound, "There is no such node. Run \"kiosc node ls\" to list the nodes.")

// NodeRegistered adds a node or brings its description up to date: name, role, version, address, engine and labels.
// What operators and the leader have said of the node stays.
type NodeRegistered struct {
	Node Node
}

func (c *NodeRegistered) needs() FeatureLevel {
	if c.Node.EngineID != "" {
		return max(1, c.Node.needs())
	}
	return c.Node.needs()
}

func (n *Node) needs() FeatureLevel {
	if n.Architecture != "" {
		return Level7
	}
	return 0
}

func (c *NodeRegistered) apply(tx *Tx) (any, error) {
	node := c.Node
	if node.Role == "" { // written by a kiosc that knew agents only
		node.Role = AgentNode
	}
	if tx.Revoked(node.ID) {
		return nil, fault.New(fault.Forbidden, "This node was removed from the cluster. To rejoin, start it with an "+
			"empty data directory.")
	}
	if err := node.validate(tx.FeatureLevel()); err != nil {
		return nil, err
	}
	old, known, err := tx.Node(node.ID)
	if err != nil {
		return nil, err
	}
	if other := tx.raw(bucketNodeNames, node.nameKey()); other != nil && string(other) != node.ID {
		return nil, fault.New(fault.Conflict, msg.New("A node named %s already exists. Choose another name, or "+
			"remove the old node with: kiosc node rm %s", node.Name, node.Name))
	}
	node.Health, node.Availability = Ready, Active
	node.HealthAt = node.JoinedAt
	if known {
		node.JoinedAt, node.SetLabels, node.NoVote = old.JoinedAt, old.SetLabels, old.NoVote
		node.Health, node.HealthAt = old.Health, old.HealthAt
		node.Availability, node.DrainBy = old.Availability, old.DrainBy
	}
	if !known || old.Name != node.Name {
		err := errors.Join(tx.delete(bucketNodeNames, old.nameKey()),
			tx.putRaw(bucketNodeNames, node.nameKey(), []byte(node.ID)))
		if err != nil {
			return nil, err
		}
	}
	return node, node.save(tx)
}

// nameKey is where the index of names has the node.
func (n *Node) nameKey() []byte {
	role := n.Role
	if role == "" { // registered by a kiosc that knew agents only
		role = AgentNode
	}
	return key(string(role), n.Name)
}

func (n *Node) validate(level FeatureLevel) error {
	f := validate.New(level)
	validate.Required(f, "name", n.Name, MaxNodeName)
	validate.Text(f, "address", n.Address, validate.MaxLabel)
	validate.Text(f, "architecture", n.Architecture, MaxNodeName)
	if n.Role != ManagerNode && n.Role != AgentNode {
		f.Add("role", "The node role must be manager or agent.")
	}
	validate.Labels(f, "A node", MaxNodeLabels, n.Labels)
	return f.Err()
}

func (n *Node) save(tx *Tx) error {
	tx.touch(TopicNodes)
	tx.touch(TopicPending)
	tx.touchNode(n)
	n.ExposedMsg = tx.message(n.Exposed, n.ExposedMsg)
	return tx.put(bucketNodes, []byte(n.ID), n)
}

// NodeHealthChanged is what the leader has found out about an agent.
type NodeHealthChanged struct {
	Node   string
	Health Health
	At     time.Time
}

func (c *NodeHealthChanged) apply(tx *Tx) (any, error) {
	n, ok, err := tx.Node(c.Node)
	if err != nil || !ok {
		return nil, err // removed in the meantime
	}
	if n.Health == c.Health {
		return nil, nil
	}
	n.Health, n.HealthAt = c.Health, c.At
	return nil, errors.Join(n.save(tx), n.noticeDown(tx, c.At))
}

// NodeAvailabilitySet is what operators want of a Docker host from here on. Applied, it returns the Node.
type NodeAvailabilitySet struct {
	Node         string
	Availability Availability
	DrainBy      time.Time
	// At is for the notices of a drain; zero for none, as before there were any.
	At time.Time `cbor:",omitzero"`
}

func (c *NodeAvailabilitySet) apply(tx *Tx) (any, error) {
	n, ok, err := tx.Node(c.Node)
	if err != nil || !ok {
		return nil, orError(err, errNoNode)
	}
	if n.Role != AgentNode {
		return nil,
			fault.New(fault.Conflict, msg.New("%s is a manager. Only Docker hosts can be drained.", n.Name))
	}
	if c.Availability != Active && c.Availability != Draining {
		return nil, fault.New(fault.Invalid, "The availability must be active or drain.")
	}
	begins := c.Availability == Draining && n.Availability != Draining
	n.Availability, n.DrainBy = c.Availability, c.DrainBy
	if begins && !c.At.IsZero() {
		if err := n.noticeDrain(tx, c.At); err != nil {
			return nil, err
		}
	}
	return n, n.save(tx)
}

// ManagerVoteSet says whether a manager shall vote in Raft. Raft itself is changed by the leader, once that is safe.
// Applied, it returns the Node.
type ManagerVoteSet struct {
	Node string
	Vote bool
}

func (c *ManagerVoteSet) apply(tx *Tx) (any, error) {
	n, ok, err := tx.Node(c.Node)
	if err != nil || !ok {
		return nil, orError(err, errNoNode)
	}
	if n.Role != ManagerNode {
		return nil, fault.New(fault.Conflict, msg.New("%s is a Docker host. Only managers can vote.", n.Name))
	}
	n.NoVote = !c.Vote
	return n, n.save(tx)
}

// NodeLabelled changes the operators' labels of a node. Applied, it returns the Node.
type NodeLabelled struct {
	Node   string
	Set    map[string]string
	Remove []string
}

func (c *NodeLabelled) apply(tx *Tx) (any, error) {
	n, ok, err := tx.Node(c.Node)
	if err != nil || !ok {
		return nil, orError(err, errNoNode)
	}
	if n.SetLabels == nil {
		n.SetLabels = make(map[string]string)
	}
	for _, k := range c.Remove {
		if _, own := n.Labels[k]; own && n.SetLabels[k] == "" {
			return nil, fault.New(fault.Conflict,
				msg.New("The label %s is set in the agent's configuration. Change it there.", k))
		}
		delete(n.SetLabels, k)
	}
	maps.Copy(n.SetLabels, c.Set)
	f := validate.New(tx.FeatureLevel())
	validate.Labels(f, "A node", MaxNodeLabels, n.SetLabels)
	if err := f.Err(); err != nil {
		return nil, err
	}
	return n, n.save(tx)
}

// NodeRemoved takes a node out of the cluster for good: its certificate is refused from here on.
type NodeRemoved struct {
	Node string
	// Force removes a Docker host with running containers, which are started elsewhere, or with volumes.
	Force bool
	At    time.Time
}

func (c *NodeRemoved) apply(tx *Tx) (any, error) {
	n, ok, err := tx.Node(c.Node)
	if err != nil || !ok {
		return nil, orError(err, errNoNode)
	}
	if n.Role == AgentNode {
		if err := c.release(tx, n); err != nil {
			return nil, err
		}
		if err := c.abandonVolumes(tx, &n); err != nil {
			return nil, err
		}
	}
	if err := n.revoke(tx, c.At); err != nil || tx.FeatureLevel() < Level5 {
		return n, err
	}
	return n, errors.Join(tx.Volumes().reviewAll(c.At), tx.settlePendingVolumes())
}

// revoke takes the node out of the state, and its certificate's worth.
func (n *Node) revoke(tx *Tx, at time.Time) error {
	tx.touch(TopicNodes)
	tx.touch(TopicPending)
	id := []byte(n.ID)
	return errors.Join(tx.forgetOrphans(n.ID), tx.delete(bucketNodeKeys, id), tx.put(bucketRevoked, id, at),
		tx.delete(bucketNodeNames, n.nameKey()), tx.delete(bucketNodes, id), tx.setHostAddresses(n.ID, nil),
		tx.forgetRisks(n.ID))
}

// NodeKeysNoted says which keys nodes have, as the SHA-256 of the public ones by node id. A node keeps its key for as
// long as it is one, so that only the first that is noted counts: no certificate makes another key that node's.
type NodeKeysNoted struct {
	Keys map[string][]byte
	// Replace is the exception, for an agent whose key was lost with the data directory of a restored manager.
	Replace bool `cbor:",omitempty"`
}

func (c *NodeKeysNoted) needs() FeatureLevel {
	if c.Replace {
		return 6
	}
	return 0
}

func (c *NodeKeysNoted) apply(tx *Tx) (any, error) {
	for _, id := range slices.Sorted(maps.Keys(c.Keys)) {
		_, known, err := tx.Node(id)
		if err != nil {
			return nil, err
		}
		if !known || tx.NodeKey(id) != nil && !c.Replace {
			continue
		}
		if err := tx.putRaw(bucketNodeKeys, []byte(id), c.Keys[id]); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// NodeKey is the SHA-256 of a node's public key; nil where it isn't known yet.
func (tx *Tx) NodeKey(id string) []byte {
	return bytes.Clone(tx.raw(bucketNodeKeys, []byte(id)))
}

// NodeName is what people call a node; its id where it isn't known, or was removed.
func (s *Store) NodeName(id string) (name string) {
	s.View(func(tx *Tx) error {
		n, _, err := tx.Node(id)
		name = n.Name
		return err
	})
	return cmp.Or(name, id)
}

// release makes the node's containers that don't run placeable anywhere. Those that run stay its own until the leader
// has another node for them.
func (c *NodeRemoved) release(tx *Tx, n Node) error {
	usage, err := tx.Usage(n.ID)
	if err != nil {
		return err
	}
	if usage.Active > 0 && !c.Force && n.Availability == Draining {
		return fault.New(fault.Conflict, msg.New("The node %s is still draining: %d of its instances have not moved "+
			"yet. Run \"kiosc node drain %s\" to wait for them, or use --force.", n.Name, usage.Active, n.Name))
	}
	if usage.Active > 0 && !c.Force {
		return fault.New(fault.Conflict, msg.New("The node %s has running instances. Run \"kiosc node drain %s\" "+
			"first, or use --force.", n.Name, n.Name))
	}
	mine, err := tx.InstancesOn(n.ID)
	if err != nil {
		return err
	}
	for _, cont := range mine {
		if cont.Status.Active() {
			continue
		}
		cont.unplace()
		if err := cont.save(tx); err != nil {
			return err
		}
	}
	return nil
}

// Revoked tells whether a node was removed: its certificate doesn't count any more.
func (tx *Tx) Revoked(node string) bool {
	return tx.raw(bucketRevoked, []byte(node)) != nil
}

// Node returns a node by id.
func (tx *Tx) Node(id string) (n Node, ok bool, err error) {
	n, ok, err = get[Node](tx, bucketNodes, []byte(id))
	if n.Role == "" { // registered by a kiosc that knew agents only
		n.Role, n.Health, n.Availability = AgentNode, Ready, Active
	}
	return n, ok, err
}

// Nodes returns all nodes, in an order that stays the same.
func (tx *Tx) Nodes() (nodes []Node, err error) {
	for k := range tx.all(bucketNodes, nil) {
		n, _, err := tx.Node(string(k))
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// Agents returns the Docker hosts.
func (tx *Tx) Agents() ([]Node, error) { return tx.nodesOf(AgentNode) }

// Managers returns the managers as the state knows them. Which of them vote is Raft's to say.
func (tx *Tx) Managers() ([]Node, error) { return tx.nodesOf(ManagerNode) }

func (tx *Tx) nodesOf(role NodeRole) ([]Node, error) {
	nodes, err := tx.Nodes()
	return slices.DeleteFunc(nodes, func(n Node) bool { return n.Role != role }), err
}

// Meets reports whether the node satisfies a placement constraint.
func (n *Node) Meets(c spec.Constraint) bool { return c.Met(n.ID, n.Name, n.AllLabels()) }
