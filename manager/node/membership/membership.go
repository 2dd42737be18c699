package membership

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/consensus"
	"kiosc/cluster/msg"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/agents"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/node/disk"
	"kiosc/manager/node/health"
	"kiosc/manager/node/peers"
)

const (
	// tellEvery is how often this manager tells the others how it stands.
	tellEvery = time.Second
	// contact is how old a manager's last word may be for it to count as in contact.
	contact = 4 * time.Second
)

// Config is what a Controller works with.
type Config struct {
	Node        *consensus.Node
	Health      *health.Health
	Peers       *peers.Peers
	Hub         *agents.Hub
	Dispatcher  *dispatch.Dispatcher
	Credentials *pki.Credentials
	// Keys are the cluster keys, which managers get that join.
	Keys *pki.Keyring
	// CA opens the cluster's certificate authority.
	CA func() (*pki.CA, error)
	// CertLife is how long node certificates are valid.
	CertLife time.Duration
	// Self describes this manager: name, version and address.
	Self state.Node
	// Disk has this manager's data; nil in tests without one.
	Disk *disk.Monitor
	// Settings are hashes of this manager's settings that must be the same on all managers, by their names; nil while
	// they can't be compared.
	Settings func() map[string]uint32
	// Fixed are its own values of settings that can also be set for the whole site.
	Fixed map[string]string
	// Warnings are sentences for operators about this manager; nil for none.
	Warnings func() wire.Warnings
	// TaskRuns are what the leader tells of its periodic tasks.
	TaskRuns func() map[string]wire.TaskRun
	// LastUsage is when Docker hosts have told last what their containers use, by node id; only the leader knows.
	LastUsage func() map[string]time.Time
	Logger    *slog.Logger
}

// Controller is safe for use by many goroutines.
type Controller struct {
	cfg     Config
	node    *consensus.Node
	store   *state.Store
	self    string
	logger  *slog.Logger
	joining chan struct{} // has a value for each node that is joining
	joined  sync.Mutex    // held while a manager becomes a member, and while the feature level is raised
	// voting is held while votes are given and taken, and while a manager is removed. The cluster may do without either
	// of two votes, but not without both, and who gets one must not be just leaving.
	voting sync.Mutex

	mu     sync.Mutex
	heard  map[string]heard // managers, by node id
	steady map[string]int   // how often in a row a manager without a vote had caught up
}

// heard is a manager's last word.
type heard struct {
	status wire.PeerStatus
	at     time.Time
	ahead  time.Duration // by which its clock was ahead of this one's
}

// New makes a Controller.
func New(cfg Config) *Controller {
	return &Controller{
		cfg:     cfg,
		node:    cfg.Node,
		store:   cfg.Node.Store(),
		self:    cfg.Credentials.Peer().NodeID,
		logger:  cfg.Logger,
		joining: make(chan struct{}, maxJoining),
		heard:   make(map[string]heard),
		steady:  make(map[string]int),
	}
}

// Told takes what another manager tells of itself.
func (n *Controller) Told(from string, msg any) {
	status, ok := msg.(*wire.PeerStatus)
	if !ok {
		return
	}
	if n.isMember(from) { // one that isn't may have a log of its own
		n.cfg.Health.Heard(status)
	}
	now := time.Now()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.heard[from] = heard{*status, now, aheadBy(status, now)}
}

func (n *Controller) isMember(id string) bool {
	return slices.ContainsFunc(Addresses(n.node), func(m wire.ManagerAddress) bool { return m.ID == id })
}

// last is a manager's last word; of this one, how it stands now.
func (n *Controller) last(id string) (heard, bool) {
	if id == n.self {
		return heard{status: *n.Status(), at: time.Now()}, true
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	h, ok := n.heard[id]
	return h, ok
}

// HostSeen is what another manager has last told of a Docker host while it led.
func (n *Controller) HostSeen(node string) (last dispatch.LastContact) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, h := range n.heard {
		if host, ok := h.status.Hosts[node]; ok && h.at.After(last.At) {
			last = dispatch.LastContact{Seen: h.at.Add(-host.Unseen), At: h.at}
		}
	}
	return last
}

// managerSeen returns the latest time at which any other manager has heard from a manager, or the zero time.
func (n *Controller) managerSeen(id string) (last time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, h := range n.heard {
		if seen, ok := h.status.Hosts[id]; ok && h.at.Add(-seen.Unseen).After(last) {
			last = h.at.Add(-seen.Unseen)
		}
	}
	return last
}

// Status is what this manager tells the others.
func (n *Controller) Status() *wire.PeerStatus {
	s := n.node.Status()
	var warnings wire.Warnings
	if n.cfg.Warnings != nil {
		warnings = n.cfg.Warnings()
	}
	hostWarnings, english, topics := make(map[string][]msg.Text), make(map[string][]string), make(map[string][]string)
	for node, w := range n.localHostWarnings() {
		hostWarnings[node], english[node], topics[node] = w.Texts, msg.Strings(w.Texts), w.Topics
	}
	return &wire.PeerStatus{
		Term:            s.Term,
		Leader:          s.Leader,
		Applied:         s.Applied,
		Last:            s.Last,
		Build:           n.cfg.Self.Version,
		FeatureLevel:    uint16(state.KnownLevel),
		Unready:         n.cfg.Health.Unready().String(),
		Disk:            n.diskSpace(),
		Warnings:        msg.Strings(warnings.Texts),
		WarningMsgs:     warnings.Texts,
		HostWarnings:    english,
		HostWarningMsgs: hostWarnings,
		Hosts:           n.seen(),
		TaskRuns:        n.cfg.TaskRuns(),
		Settings:        n.cfg.Settings(),
		Fixed:           n.cfg.Fixed,
		Time:            time.Now().UTC(),

		WarningTopics:     warnings.Topics,
		HostWarningTopics: topics,
	}
}

// localHostWarnings are sentences for operators about Docker hosts, by node id: the leader's, and those about agents
// that this manager has turned away.
func (n *Controller) localHostWarnings() map[string]wire.Warnings {
	warnings := n.cfg.Dispatcher.HostWarnings()
	for node, about := range n.cfg.Hub.Warnings() {
		w := warnings[node]
		w.Add(wire.TopicHealth, about)
		warnings[node] = w
	}
	return warnings
}

// seen reports the other managers by node ID, and on the leader also the Docker hosts. Followers report managers too,
// because a leader that has restarted may never have heard from one that is down.
func (n *Controller) seen() map[string]wire.HostStatus {
	all := n.cfg.Dispatcher.Hosts()
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, h := range n.heard {
		all[id] = wire.HostStatus{Unseen: time.Since(h.at)}
	}
	return all
}

// Addresses lists where the managers are, as Raft knows them.
func Addresses(node *consensus.Node) []wire.ManagerAddress {
	members, err := node.Members()
	if err != nil {
		return nil // Raft has stopped
	}
	list := make([]wire.ManagerAddress, len(members))
	for i, m := range members {
		list[i] = wire.ManagerAddress{ID: m.ID, Address: m.Address}
	}
	return list
}

// Run tells the other managers how this one stands, and keeps its description in the state up to date, until ctx ends.
func (n *Controller) Run(ctx context.Context) error {
	tick := time.NewTicker(tellEvery)
	defer tick.Stop()
	// A proposal can block for longer than contact, so it must not delay the status reports.
	var registering sync.WaitGroup
	defer registering.Wait()
	registering.Go(func() {
		for n.node.WaitLeader(ctx) == nil && !n.register(ctx) {
			if backoff.Sleep(ctx, tellEvery) != nil {
				return
			}
		}
	})
	var settings settingsLog
	for {
		n.cfg.Peers.Tell(n.Status())
		n.cfg.Hub.TellVisits()
		settings.note(n.logger, n.differences(), time.Now())
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// register brings this manager's description up to date, and tells whether that is done.
func (n *Controller) register(ctx context.Context) bool {
	var old state.Node
	err := n.store.View(func(tx *state.Tx) (err error) {
		old, _, err = tx.Node(n.self)
		return err
	})
	self := n.cfg.Self
	if err == nil && old.Name == self.Name && old.Version == self.Version && old.Address == self.Address {
		return true
	}
	self.ID, self.Role, self.JoinedAt = n.self, state.ManagerNode, time.Now().UTC()
	if _, err = n.node.Propose(ctx, &state.NodeRegistered{Node: self}); err != nil && ctx.Err() == nil {
		n.logger.Warn("cannot store this manager's node description", "error", err)
	}
	return err == nil
}

// Removed waits until ctx ends, or fails with wire.ErrRemoved once this manager was removed from the cluster.
func (n *Controller) Removed(ctx context.Context) error {
	changed, stop := n.store.Watch(state.TopicNodes)
	defer stop()
	for {
		if err := n.refuseRemoved(n.self); err != nil {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// errOtherKey refuses a certificate that was not issued for the node that it names, by whoever has the CA's key.
var errOtherKey = errors.New("the certificate's key does not match the node's registered key")

// Refuse keeps nodes out of the cluster port that were removed, or that aren't who their certificate says. It also
// judges connections from before the cluster has replaced its CA.
func (n *Controller) Refuse(peer pki.Peer, certificate *x509.Certificate) error {
	if err := n.refuseRemoved(peer.NodeID); err != nil {
		return err
	}
	key := n.nodeKey(peer.NodeID)
	if bytes.Equal(key, pki.KeySum(certificate)) {
		return nil
	}
	if key != nil || !n.cfg.Credentials.Identity().Accepts(certificate) {
		return errOtherKey
	}
	return nil // one that has just joined
}

// nodeKey is the KeySum of a node's key; nil where it isn't known yet.
func (n *Controller) nodeKey(id string) (key []byte) {
	n.store.View(func(tx *state.Tx) error {
		key = tx.NodeKey(id)
		return nil
	})
	return key
}

func (n *Controller) refuseRemoved(id string) error {
	return n.store.View(func(tx *state.Tx) error {
		if tx.Revoked(id) {
			return wire.ErrRemoved
		}
		return nil
	})
}

// forget drops what was heard of managers that are no longer members.
func (n *Controller) forget(members []consensus.Member) {
	n.mu.Lock()
	defer n.mu.Unlock()
	there := make(map[string]bool, len(members))
	for _, m := range members {
		there[m.ID] = true
	}
	maps.DeleteFunc(n.heard, func(id string, _ heard) bool { return !there[id] })
	maps.DeleteFunc(n.steady, func(id string, _ int) bool { return !there[id] })
}
