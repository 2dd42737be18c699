package agent

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kiosc/agent/content"
	"kiosc/agent/enforcer"
	"kiosc/agent/engine"
	"kiosc/agent/firewall"
	"kiosc/cluster/egress"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

const (
	// lookAtRules is the interval of the check that needs no notification. It retries failures, follows the addresses
	// of the nodes, and covers legacy iptables.
	lookAtRules    = 10 * time.Second
	resolveTimeout = 3 * time.Second
	// firstLook is how long a session waits at most to know whether there is protection.
	firstLook  = 5 * time.Second
	resolvConf = "/etc/resolv.conf"
	// hostsFile has the last wire.HostAddresses.
	hostsFile = "docker-hosts"
)

// firewallSync keeps the guard's rules in step with the projects' networks of this host and the addresses of the
// other nodes. If it can't, containers without an egress policy still run, and the log and the node's page say why they
// are not kept away.
type firewallSync struct {
	agent *Agent
	every time.Duration // lookAtRules, but in tests

	looking  sync.Mutex              // one look at a time, which waits for Docker
	resolved map[string][]netip.Addr // host name → as it was last found
	first    chan struct{}           // closed after the first look
	once     sync.Once

	due       chan struct{} // has a value if the rules should be written before the next tick
	isolating atomic.Bool   // whether the host had private instances at the last look
	mirrors   sync.Map      // bridge of an installation → []firewall.Endpoint

	damaged, undiagnosed chan struct{}               // see watchKernel
	target               atomic.Pointer[probeTarget] // nil without a project network
	probed               map[bool]bool               // by firewall.Network.Resolver; guarded by looking
	guarded              atomic.Bool                 // whether all rules had a copy after the last look

	egress         *enforcer.Enforcer
	private, hosts *savedList
	restored       atomic.Pointer[time.Time] // see noteRestored

	mu        sync.Mutex
	managers  []netip.Addr
	local     []netip.Addr // see ownAddresses
	reachable []string
	why       *msg.Text // see status
}

func newFirewallSync(a *Agent) *firewallSync {
	f := &firewallSync{
		agent:       a,
		every:       lookAtRules,
		resolved:    make(map[string][]netip.Addr),
		first:       make(chan struct{}),
		due:         make(chan struct{}, 1),
		damaged:     make(chan struct{}, 1),
		undiagnosed: make(chan struct{}, 1),
		probed:      make(map[bool]bool),
		private:     loadList(filepath.Join(a.cfg.Dir, privateFile), a.logger),
		hosts:       loadList(filepath.Join(a.cfg.Dir, hostsFile), a.logger),
	}
	f.egress = enforcer.New(enforcer.Config{
		Dir:        a.cfg.Dir,
		Firewall:   a.cfg.Firewall,
		ResolvConf: resolvConf,
		Pool:       a.engine.SubnetPool(),
		Warn:       a.engine.Warn,
		Restored:   f.noteRestored,
		Logger:     a.logger,
	})
	f.refreshAddresses()
	return f
}

func (f *firewallSync) run(ctx context.Context) {
	if f.agent.cfg.Firewall == nil {
		return
	}
	var running sync.WaitGroup
	defer f.agent.cfg.Firewall.Release()
	defer running.Wait()
	running.Go(func() { f.egress.Run(ctx, f.every) })
	for _, follow := range []func(context.Context){f.watchKernel, f.repair, f.diagnose} {
		running.Go(func() { follow(ctx) })
	}
	tick := time.NewTicker(f.every)
	defer tick.Stop()
	f.resolve(ctx)
	for {
		f.private.save()
		f.hosts.save()
		_, _ = f.reconcile(ctx, "") // retried at the next tick
		f.once.Do(func() { close(f.first) })
		f.stopUnfiltered(ctx, &running)
		select {
		case <-tick.C:
			f.resolve(ctx)
			f.expireRestored()
			if f.refreshAddresses() {
				f.agent.sendInventory()
			}
		case <-f.due:
		case <-ctx.Done():
			return // the rules stay, as the containers do
		}
	}
}

// exposed tells why containers are not kept away from the host's ports; empty where they are.
func (f *firewallSync) exposed(ctx context.Context) msg.Text {
	if f.agent.cfg.Firewall == nil {
		return ""
	}
	wait := time.NewTimer(firstLook)
	defer wait.Stop()
	select {
	case <-f.first:
	case <-wait.C:
		return "" // Docker is slow; the next lease reports it
	case <-ctx.Done():
		return ""
	}
	if why := f.status(); why != nil {
		return *why
	}
	return ""
}

// status returns why the host is unprotected: an empty text if it is protected, and nil before the first check.
func (f *firewallSync) status() *msg.Text {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.why
}

// gaps are the reasons why private instances are unprotected, and why the egress policy of a project is not in force.
type gaps struct{ notIsolated, notEnforced error }

// reconcile brings the rules up to date. It is also called before each start of a container, whose network may be new,
// with its project. It fails if Docker is unavailable, because the start must then wait for its rules.
func (f *firewallSync) reconcile(ctx context.Context, starting string) (g gaps, err error) {
	if f.agent.cfg.Firewall == nil {
		return gaps{notEnforced: errNoFirewall}, nil
	}
	f.looking.Lock()
	defer f.looking.Unlock()
	unsupported := f.checkEngine(ctx)
	exposed := unsupported
	var mismatches map[string]error
	if unsupported == nil {
		mismatches, g.notEnforced, exposed = f.apply(ctx, starting)
	}
	if ctx.Err() != nil || errors.Is(exposed, engine.ErrUnavailable) {
		return gaps{}, cmp.Or(ctx.Err(), exposed)
	}
	f.reportExposed(cmp.Or(exposed, firstOf(mismatches)))
	f.egress.ReportHost(exposed, isHostLimit(exposed))
	g.notEnforced, g.notIsolated = cmp.Or(exposed, g.notEnforced), f.isolate(ctx, unsupported)
	if ctx.Err() != nil || errors.Is(g.notIsolated, engine.ErrUnavailable) {
		return gaps{}, cmp.Or(ctx.Err(), g.notIsolated)
	}
	f.agent.engine.Warn("isolation", f.isolationWarning(g.notIsolated))
	if errors.Is(g.notIsolated, firewall.ErrMismatch) {
		g.notIsolated = mismatches[starting]
	}
	if f.agent.cfg.Firewall.Restored() {
		f.noteRestored()
	}
	unguarded := f.agent.cfg.Firewall.Unguarded()
	if f.guarded.Swap(exposed == nil && unguarded == nil) && unguarded != nil {
		f.agent.logger.Info("the firewall rules have no copy that survives a flush", "reason", unguarded)
	}
	return g, nil
}

func (f *firewallSync) reportExposed(err error) {
	var why msg.Text
	if err != nil {
		why = msg.Truncate(msg.New("Apps can reach the ports of this host: %s.", err), wire.MaxWarning)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.why != nil && *f.why == why:
	case why != "":
		f.agent.logger.Warn("the firewall does not block containers from this host's ports", "reason", err)
	case f.why != nil:
		f.agent.logger.Info("the firewall protects this host again")
	}
	f.why = &why
}

var errElsewhere = msg.Error("the agent is not in the network namespace of this Docker Engine, as with rootless " +
	"Docker")

var errPodman = msg.Error("Podman is unsupported, and the firewall leaves its networks unprotected; use Docker Engine")

// checkEngine fails if this host's packet filter does not see the engine's networks.
func (f *firewallSync) checkEngine(ctx context.Context) error {
	if f.agent.engine.IsPodman() {
		return errPodman
	}
	local, err := f.agent.engine.Local(ctx)
	if err == nil && !local {
		return errElsewhere
	}
	return err
}

// apply returns the errors of single networks by project, of the starting project's policy, and of the whole host.
func (f *firewallSync) apply(ctx context.Context, starting string) (mismatches map[string]error, notEnforced,
	exposed error) {
	networks, err := f.agent.engine.Networks(ctx)
	if err == nil {
		mismatches, err = f.verify(ctx, networks)
	}
	if err != nil {
		return nil, err, err
	}
	f.mu.Lock()
	local := f.local
	f.mu.Unlock()
	rules := firewall.Rules{Nodes: f.nodes(), Allowed: slices.Concat(f.agent.cfg.Allowed, nameservers())}
	protected := firewall.Rules{Nodes: slices.Concat(rules.Nodes, local), Allowed: f.agent.cfg.Allowed}
	for _, n := range networks {
		protected.Nodes = append(protected.Nodes, n.Gateway)
	}
	if protected.Bridged, err = firewall.BridgedSubnets(); err != nil { // the rules block them nevertheless
		f.agent.logger.Warn("cannot tell which blocked addresses belong to Docker networks", "error", err)
	}
	notEnforced = f.enforce(networks, mismatches, protected.Protects, starting)
	plain := firewallNetworks(networks)
	for _, n := range plain {
		n.Resolver = f.egress.Resolves(n.Bridge)
		rules.Networks = append(rules.Networks, n)
	}
	rules.Mirrors = f.mirrorsOf(plain)
	exposed = f.agent.cfg.Firewall.Apply(ctx, rules)
	f.chooseProbeTarget(networks)
	return mismatches, notEnforced, exposed
}

// verify returns the mismatches between the rules and the host's interfaces, by project.
func (f *firewallSync) verify(ctx context.Context, networks []engine.ProjectNetwork) (map[string]error, error) {
	mismatches := make(map[string]error)
	for _, n := range networks {
		mismatch := firewallNetwork(n).Verify()
		if mismatch == nil {
			continue
		}
		// The network may have been removed since it was listed.
		current, err := f.agent.engine.Networks(ctx)
		if err != nil {
			return nil, err
		}
		if slices.Contains(firewallNetworks(current), firewallNetwork(n)) {
			mismatches[n.Project] = mismatch
		}
	}
	return mismatches, nil
}

// firstOf always selects the same error, so that a warning does not alternate between them.
func firstOf(byProject map[string]error) error {
	if len(byProject) == 0 {
		return nil
	}
	return byProject[slices.Min(slices.Collect(maps.Keys(byProject)))]
}

// firewallNetworks returns them in a stable order, so that unchanged rules are not written again.
func firewallNetworks(networks []engine.ProjectNetwork) (list []firewall.Network) {
	for _, n := range networks {
		list = append(list, firewallNetwork(n))
	}
	slices.SortFunc(list, func(a, b firewall.Network) int { return cmp.Compare(a.Bridge, b.Bridge) })
	return list
}

func firewallNetwork(n engine.ProjectNetwork) firewall.Network {
	port := uint16(content.Port)
	if n.IsInstall() {
		port = 0
	}
	return firewall.Network{Bridge: n.Bridge, Gateway: netip.AddrPortFrom(n.Gateway, port)}
}

// nameservers are the DNS servers that this host asks, and that Docker gives to containers: one may be the host itself,
// or link-local.
func nameservers() (places []firewall.Endpoint) {
	for _, addr := range enforcer.Nameservers(resolvConf) {
		if addr.Is4() && !addr.IsLoopback() {
			prefix := netip.PrefixFrom(addr, addr.BitLen())
			places = append(places, firewall.Endpoint{Prefix: prefix, Port: egress.DNSPort})
		}
	}
	return places
}

// resolve finds the managers' addresses. What can't be found now stays as it was.
func (f *firewallSync) resolve(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	var all []netip.Addr
	for _, address := range f.agent.conns.addresses() {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			continue
		}
		if found, err := net.DefaultResolver.LookupNetIP(ctx, "ip4", host); err == nil {
			f.resolved[host] = found
		}
		for _, addr := range f.resolved[host] {
			if addr = addr.Unmap(); !addr.IsLoopback() && !addr.IsUnspecified() {
				all = append(all, addr)
			}
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.managers = slices.Compact(all)
}
