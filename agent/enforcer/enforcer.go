// Package enforcer enforces the projects' egress policies on a Docker host. It keeps the kernel's rules up to date,
// resolves the allowed names, and collects blocked attempts.
//
// Invariants:
//   - Only an explicit open policy opens a restricted network. If the kernel restricts a network whose policy is
//     unknown, that policy is none.
//   - Rules outlive the agent. They are removed only after their bridge.
//   - An address is open before a container learns it from the resolver.
//   - A query leaves the host only for an allowed name, and carries nothing but that name and its type.
package enforcer

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kiosc/agent/firewall"
	"kiosc/cluster/egress"
	"kiosc/cluster/msg"
)

// retention is how long a policy is kept without a network. It covers the pull between an order and its start.
const retention = 24 * time.Hour

// Config holds the dependencies of an Enforcer.
type Config struct {
	// Dir is the agent's data directory.
	Dir      string
	Firewall *firewall.Firewall
	// ResolvConf names the upstream nameservers.
	ResolvConf string
	// Pool is the range of all project networks. Other hosts usually have the same.
	Pool netip.Prefix
	// Warn sets or clears a warning of the node.
	Warn func(topic string, text msg.Text)
	// Restored is called after missing rules were written again.
	Restored func()
	Logger   *slog.Logger
}

// Network is a project's network, or that of an installation.
type Network struct {
	firewall.Network
	Project string
	Subnet  netip.Prefix
	// Running is set if a container runs in it, and UsesResolver if one has the gateway as its nameserver.
	Running, UsesResolver bool
	// Mismatch is the error of Verify, if Docker still lists the network.
	Mismatch error
}

// Enforcer is safe for concurrent use.
type Enforcer struct {
	cfg      Config
	blocked  *blockedLog
	health   health
	protects atomic.Pointer[func(netip.Addr) bool]
	upstream atomic.Pointer[upstream]
	due      chan struct{}
	damaged  chan struct{} // see Check
	leased   chan struct{} // signals new leases, which are worth saving

	syncing  sync.Mutex // held while the kernel is changed or checked
	log      *firewall.PacketLog
	reading  sync.WaitGroup
	adopted  map[string]bool // see firewall.EgressBridges; nil until the first sync
	networks []Network
	saved    []byte
	stopped  bool

	mu       sync.Mutex
	projects map[string]*project
	guards   map[string]*guard   // by bridge; changed only with syncing held
	broken   map[string]breakage // by project
}

// project is what the agent knows about a project.
type project struct {
	Policy egress.Policy
	// These describe the project's network when the file was saved. Enforced means that the kernel had its rules.
	Bridge   string  `json:",omitempty"`
	Leases   []lease `json:",omitempty"`
	Enforced bool    `json:",omitempty"`

	mirrors []egress.Rule // of an installation
	used    time.Time
}

// New returns an Enforcer with the policies that the last agent has saved. It changes nothing before Sync.
func New(cfg Config) *Enforcer {
	e := &Enforcer{cfg: cfg, blocked: newBlockedLog(), guards: make(map[string]*guard)}
	e.due, e.damaged, e.leased = make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{}, 1)
	e.projects = e.load()
	e.protects.Store(new(func(netip.Addr) bool { return false }))
	e.upstream.Store(readUpstream(cfg.ResolvConf))
	return e
}

// SetPolicy takes a project's policy, and reports whether it has changed.
func (e *Enforcer) SetPolicy(id string, policy egress.Policy) (changed bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.projects[id]
	if p == nil {
		p = &project{}
		e.projects[id] = p
	}
	changed = p.used.IsZero() || !p.Policy.Equal(policy)
	if p.used = time.Now(); changed {
		p.Policy, p.Enforced = policy, false
		e.wake()
	}
	return changed
}

// Restricted reports whether a project has a restricted policy.
func (e *Enforcer) Restricted(id string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.projects[id]
	return p != nil && p.Policy.Restricted
}

// AnyRestricted reports whether any project has a restricted policy.
func (e *Enforcer) AnyRestricted() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, p := range e.projects {
		if p.Policy.Restricted {
			return true
		}
	}
	return false
}

// Installation gives the network of an installation a project's policy plus the mirrors. The result forgets it, and
// returns what was blocked.
func (e *Enforcer) Installation(id string, policy egress.Policy, mirrors []egress.Rule) func() []egress.Destination {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.projects[id] = &project{Policy: policy, mirrors: mirrors, used: time.Now()}
	e.blocked.hold(id)
	return func() []egress.Destination {
		e.mu.Lock()
		defer e.mu.Unlock()
		delete(e.projects, id)
		return e.blocked.release(id)
	}
}

// Resolves reports whether the agent answers DNS queries in a network.
func (e *Enforcer) Resolves(bridge string) bool {
	g := e.guard(bridge)
	return g != nil && g.resolving.Load()
}

func (e *Enforcer) guard(bridge string) *guard {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.guards[bridge]
}

func (e *Enforcer) wake() { signal(e.due) }

// Check has the rules of all networks compared with the kernel's, and repaired.
func (e *Enforcer) Check() { signal(e.damaged) }

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run applies new policies and checks the rules periodically, also while Docker is unavailable. The rules remain when
// it returns.
func (e *Enforcer) Run(ctx context.Context, every time.Duration) {
	defer e.stop()
	tick := time.NewTicker(every)
	defer tick.Stop()
	leased, pause := e.leased, (<-chan time.Time)(nil)
	unreadable := e.reloadUpstream(nil)
	for {
		select {
		case <-leased:
			e.syncing.Lock()
			e.save()
			e.syncing.Unlock()
			leased, pause = nil, time.After(savePause)
		case <-pause:
			leased = e.leased
		case <-tick.C:
			unreadable = e.reloadUpstream(unreadable)
			e.resync(true)
		case <-e.damaged:
			e.resync(true)
		case <-e.due:
			e.resync(false)
		case <-ctx.Done():
			return
		}
	}
}

func (e *Enforcer) resync(check bool) {
	e.syncing.Lock()
	defer e.syncing.Unlock()
	if e.adopted == nil {
		return
	}
	e.sync(func(string) bool { return check })
	e.reviewFlows()
	if check {
		e.save()
		e.removeAbandoned()
	}
}

func (e *Enforcer) stop() {
	e.syncing.Lock()
	defer e.syncing.Unlock()
	e.stopped = true
	for _, g := range e.guards {
		g.stopResolver()
	}
	if e.log != nil {
		e.log.Close()
	}
	e.reading.Wait()
	e.cfg.Firewall.Release()
	e.save()
}

// Sync applies the policies to the host's current networks. protects reports the addresses that no policy opens. The
// project that is about to start, if any, has its rules checked, and the error is that project's.
func (e *Enforcer) Sync(networks []Network, protects func(netip.Addr) bool, starting string) error {
	e.protects.Store(&protects)
	e.syncing.Lock()
	defer e.syncing.Unlock()
	if e.stopped {
		return context.Canceled
	}
	if err := e.prepare(); err != nil {
		e.health.report(topicKernel, err, true)
		return e.refuse(starting, err)
	}
	e.networks = networks
	failed := e.sync(func(id string) bool { return id == starting })
	e.wake() // for the review of connections, which a start need not wait for
	if !slices.ContainsFunc(networks, func(n Network) bool { return n.Project == starting }) {
		return e.refuse(starting, errNoNetwork)
	}
	return e.refuse(starting, failed[starting])
}

var errNoNetwork = msg.Error("the project's network was not found")

func (e *Enforcer) refuse(id string, err error) error {
	if !e.Restricted(id) {
		return nil
	}
	return err
}

// prepare tests the kernel once, and finds the networks that an earlier agent has restricted.
func (e *Enforcer) prepare() error {
	if e.adopted != nil {
		return nil
	}
	if err := e.cfg.Firewall.TestEgress(); err != nil {
		return err
	}
	adopted, err := firewall.EgressBridges()
	if err != nil {
		return err
	}
	e.adopted = adopted
	if e.log, err = e.cfg.Firewall.OpenPacketLog(); err != nil {
		e.cfg.Logger.Warn("blocked connections will not be reported", "error", err)
		return nil
	}
	e.reading.Go(func() { _ = e.log.Read(e.rejected) }) // it fails when the log is closed
	return nil
}

// sync returns the errors by project. check selects the projects whose rules are compared with the kernel's.
func (e *Enforcer) sync(check func(project string) bool) map[string]error {
	failed := make(map[string]error)
	current := make(map[string]bool)
	for _, n := range e.networks {
		current[n.Bridge] = true
	}
	// This comes first, because a new network may have the gateway of a removed one, and needs its port.
	for bridge, g := range maps.Clone(e.guards) {
		if !current[bridge] {
			e.dropGuard(g)
		}
	}
	bypassed := e.checkRouting()
	var deaf, kernel error
	broken, testKernel := make(map[string]error), sync.OnceValue(e.cfg.Firewall.TestEgress)
	for _, n := range e.networks {
		err := e.syncNetwork(n, check(n.Project))
		if g := e.guard(n.Bridge); g != nil {
			deaf = cmp.Or(deaf, g.startResolver(), e.upstream.Load().err)
		}
		failed[n.Project] = cmp.Or(bypassed, n.Mismatch, err)
		if err != nil && firewall.Gone(n.Bridge) {
			err = nil
		}
		if err != nil && bypassed == nil { // the host is at fault only if it rejects other rules too
			kernel = testKernel()
		}
		if err = cmp.Or(n.Mismatch, err); err != nil && bypassed == nil && kernel == nil && e.Restricted(n.Project) {
			broken[n.Project] = err
		}
	}
	e.health.report(topicKernel, kernel, false)
	e.noteBroken(broken)
	var warning msg.Text
	if deaf != nil {
		warning = msg.New("Apps with an egress policy cannot resolve names: %s.", deaf)
	}
	e.cfg.Warn("resolver", warning)
	return failed
}

// checkRouting also runs without a restricted network, so that the host is not offered for one.
func (e *Enforcer) checkRouting() error {
	var apps firewall.Apps
	if e.cfg.Pool.IsValid() {
		apps.Sources = append(apps.Sources, e.cfg.Pool)
	}
	for _, n := range e.networks {
		apps.Bridges, apps.Sources = append(apps.Bridges, n.Bridge), append(apps.Sources, n.Subnet)
	}
	err := firewall.CheckRoutingRules(apps)
	e.health.report(topicRouting, err, errors.Is(err, firewall.ErrIneffective))
	return err
}

func (e *Enforcer) syncNetwork(n Network, check bool) error {
	p, g := e.projectOf(n), e.guard(n.Bridge)
	if !p.Policy.Restricted && !n.UsesResolver {
		if _, has := e.adopted[n.Bridge]; !has {
			return nil
		}
		if g != nil {
			e.dropGuard(g)
		}
		e.save()
		if err := e.cfg.Firewall.RemoveEgress(n.Bridge); err != nil {
			return err
		}
		delete(e.adopted, n.Bridge)
		return nil
	}
	if g == nil {
		g = e.addGuard(n, &p)
	}
	if g.setPolicy(p.Policy, p.mirrors) {
		e.save() // first, so that a restarted agent does not return to the previous policy
		defer e.save()
	} else if !check && g.written() {
		return nil
	}
	e.adopted[n.Bridge] = p.Policy.Restricted
	restored, err := g.enforce()
	if restored {
		e.cfg.Restored()
	}
	return err
}

// projectOf returns a copy of what is known about the network's project.
func (e *Enforcer) projectOf(n Network) project {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.projects[n.Project]
	if p == nil && !e.adopted[n.Bridge] {
		return project{}
	}
	if p == nil {
		p = &project{Policy: egress.Policy{Restricted: true}}
		e.projects[n.Project] = p
	}
	p.used = time.Now()
	return *p
}

func (e *Enforcer) addGuard(n Network, p *project) *guard {
	g := newGuard(e, n)
	if e.log != nil {
		g.kernel.LogGroup = e.log.Group
	}
	if p.Bridge == n.Bridge {
		g.resume(p, n.Running)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.guards[n.Bridge] = g
	return g
}

// dropGuard leaves the rules in the kernel.
func (e *Enforcer) dropGuard(g *guard) {
	g.stopResolver()
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.guards, g.network.Bridge)
	if p := e.projects[g.network.Project]; p != nil {
		p.Bridge, p.Leases = "", nil
	}
}

// removeAbandoned removes the rules of networks that are gone, and forgets their policies later.
func (e *Enforcer) removeAbandoned() {
	bridges, err := firewall.EgressBridges()
	for _, bridge := range slices.AppendSeq(e.cfg.Firewall.CopiedBridges(), maps.Keys(bridges)) {
		if e.guard(bridge) == nil && firewall.Gone(bridge) {
			delete(e.adopted, bridge)
			err = errors.Join(err, e.cfg.Firewall.RemoveEgress(bridge))
		}
	}
	if err != nil {
		e.cfg.Logger.Warn("cannot remove the egress rules of deleted networks", "error", err)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	maps.DeleteFunc(e.projects, func(_ string, p *project) bool { return time.Since(p.used) > retention })
}

// reviewFlows ends the connections that a new policy forbids, and expires the leases that no connection uses. It reads
// the whole connection table, so it does both for all networks at once.
func (e *Enforcer) reviewFlows() {
	var reviews []*review
	now := time.Now() // a lease that expires later may get a connection that the listing lacks
	for _, g := range e.guards {
		if r := g.beginReview(now); r != nil {
			reviews = append(reviews, r)
		}
	}
	if len(reviews) == 0 {
		return
	}
	err := firewall.CutFlows(func(f firewall.Flow) bool {
		i := slices.IndexFunc(reviews, func(r *review) bool { return r.kernel.Subnet.Contains(f.From) })
		return i >= 0 && reviews[i].cuts(f)
	})
	if err != nil {
		e.cfg.Logger.Warn("cannot review the tracked connections; the rules still block their packets", "error", err)
	}
	for _, r := range reviews {
		if r.finish(now) {
			e.wake()
		}
	}
}

func (e *Enforcer) rejected(p firewall.Rejected) {
	g := e.guard(p.Bridge)
	if to := p.To.Addr(); g != nil && !to.IsMulticast() {
		e.blocked.add(g.network.Project, p.From, egress.Destination{
			Host:      cmp.Or(g.nameOf(to), to.String()),
			Protocol:  p.Protocol,
			Port:      p.To.Port(),
			Protected: (*e.protects.Load())(to) || e.cfg.Pool.Contains(to),
		})
	}
}
