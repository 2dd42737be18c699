package enforcer

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"kiosc/agent/firewall"
	"kiosc/cluster/egress"
)

const (
	// leaseTime is how long an address stays open after a lookup, or after a connection to it was seen. It exceeds
	// most TTLs, because many clients cache addresses for longer.
	leaseTime = time.Hour
	// maxLeases limits the leases of a network.
	maxLeases = 1024
	// reviewEvery spaces out the reviews of expired leases.
	reviewEvery = 5 * time.Minute
	// changeRate limits how many new addresses a network's lookups open per second, after a burst.
	changeRate, changeBurst = 30, 500
)

// lease records that an allowed name has resolved to an address.
type lease struct {
	Name  string
	Addr  netip.Addr
	Until time.Time
}

// guard enforces the policy of one network.
type guard struct {
	enforcer  *Enforcer
	network   Network
	changes   *rate.Limiter
	resolver  *resolver // guarded by Enforcer.syncing
	resolving atomic.Bool

	mu       sync.Mutex
	policy   egress.Policy
	mirrors  []egress.Rule
	kernel   firewall.Egress
	leases   []lease
	granted  map[firewall.Grant]bool // in the kernel
	known    bool                    // a policy was set
	stale    bool                    // the kernel needs a full write
	expected bool                    // the kernel should have rules that match
	changed  bool                    // since the last review
	reviewed time.Time
}

func newGuard(e *Enforcer, n Network) *guard {
	return &guard{
		enforcer: e,
		network:  n,
		changes:  rate.NewLimiter(changeRate, changeBurst),
		kernel:   firewall.Egress{Network: n.Network, Firewall: e.cfg.Firewall, Subnet: n.Subnet},
	}
}

// resume continues from an earlier agent. Its rules must exist unless the host has rebooted, which stops containers.
func (g *guard) resume(p *project, running bool) {
	g.leases = p.Leases[:min(len(p.Leases), maxLeases)]
	g.setPolicy(p.Policy, nil)
	g.expected = running && p.Enforced
}

// setPolicy reports whether the policy has changed.
func (g *guard) setPolicy(policy egress.Policy, mirrors []egress.Rule) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.known && g.policy.Equal(policy) {
		return false
	}
	g.policy, g.mirrors, g.known, g.stale, g.expected = policy, mirrors, true, true, false
	g.kernel.Restricted, g.kernel.Rules = policy.Restricted, slices.Concat(policy.Rules(), mirrors)
	g.leases = slices.DeleteFunc(g.leases, func(l lease) bool { return !matches(g.kernel.Rules, l.Name) })
	return true
}

func matches(rules []egress.Rule, name string) bool {
	return slices.ContainsFunc(rules, func(r egress.Rule) bool { return r.MatchesName(name) })
}

// allowsName also reports whether the network is restricted.
func (g *guard) allowsName(name string) (allowed, restricted bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return matches(g.kernel.Rules, name), g.kernel.Restricted
}

func (g *guard) written() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.stale
}

// enforce writes the rules if they are outdated or damaged, and verifies them. It reports whether they were damaged.
func (g *guard) enforce() (restored bool, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	grants := g.grantsOf(g.leases)
	if g.expected {
		intact, err := g.kernel.Intact(grants)
		if intact && !g.stale {
			g.kernel.RetryCopy(g.granted)
			return false, nil
		}
		restored = !intact && err == nil
	}
	g.stale, g.expected, g.changed = true, false, true
	if err := g.kernel.Write(grants); err != nil {
		return false, err
	}
	if intact, err := g.kernel.Intact(grants); err != nil {
		return false, err
	} else if !intact {
		return false, firewall.ErrIneffective
	}
	g.stale, g.expected, g.granted = false, true, make(map[firewall.Grant]bool)
	for _, grant := range grants {
		g.granted[grant] = true
	}
	return restored, nil
}

// grantsOf omits protected addresses, except for mirrors.
func (g *guard) grantsOf(leases []lease) (grants []firewall.Grant) {
	protects, seen := *g.enforcer.protects.Load(), make(map[firewall.Grant]bool)
	for _, l := range leases {
		if !firewall.Grantable(l.Addr) || protects(l.Addr) && !matches(g.mirrors, l.Name) {
			continue
		}
		for _, r := range g.kernel.Rules {
			if grant := (firewall.Grant{Addr: l.Addr, Ports: r.Ports}); r.MatchesName(l.Name) && !seen[grant] {
				grants, seen[grant] = append(grants, grant), true
			}
		}
	}
	return grants
}

// open leases the addresses of a name, and returns once the kernel passes packets to them.
func (g *guard) open(ctx context.Context, name string, addrs []netip.Addr) error {
	if len(g.lease(name, addrs, time.Now())) == 0 {
		return nil
	}
	if err := g.changes.WaitN(ctx, len(addrs)); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	missing := g.missing(name, addrs) // the policy may have changed during the wait
	if len(missing) == 0 {
		return nil
	}
	if err := g.kernel.Add(missing); err != nil {
		return err
	}
	for _, grant := range missing {
		g.granted[grant] = true
	}
	signal(g.enforcer.leased)
	return nil
}

// lease returns the grants that the kernel lacks. Beyond maxLeases, it drops the quarter that expires first.
func (g *guard) lease(name string, addrs []netip.Addr, now time.Time) []firewall.Grant {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.granted == nil || !matches(g.kernel.Rules, name) {
		return nil
	}
	for _, addr := range addrs {
		i := slices.IndexFunc(g.leases, func(l lease) bool { return l.Addr == addr && l.Name == name })
		if i < 0 {
			i, g.leases = len(g.leases), append(g.leases, lease{Name: name, Addr: addr})
		}
		g.leases[i].Until = now.Add(leaseTime)
	}
	if len(g.leases) > maxLeases {
		slices.SortFunc(g.leases, func(a, b lease) int { return b.Until.Compare(a.Until) })
		g.leases, g.stale = g.leases[:maxLeases*3/4], true // the next check removes their grants
	}
	return g.missing(name, addrs)
}

func (g *guard) missing(name string, addrs []netip.Addr) []firewall.Grant {
	var leases []lease
	for _, addr := range addrs {
		leases = append(leases, lease{Name: name, Addr: addr})
	}
	return slices.DeleteFunc(g.grantsOf(leases), func(grant firewall.Grant) bool { return g.granted[grant] })
}

// nameOf returns the name that has last resolved to an address, or "".
func (g *guard) nameOf(addr netip.Addr) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	var last lease
	for _, l := range g.leases {
		if l.Addr == addr && l.Until.After(last.Until) {
			last = l
		}
	}
	return last.Name
}

// review compares a network's tracked connections with its rules.
type review struct {
	guard  *guard
	kernel firewall.Egress
	used   map[netip.Addr]bool
}

// beginReview returns nil if the network needs none.
func (g *guard) beginReview(now time.Time) *review {
	g.mu.Lock()
	defer g.mu.Unlock()
	expired := now.Sub(g.reviewed) > reviewEvery &&
		slices.ContainsFunc(g.leases, func(l lease) bool { return now.After(l.Until) })
	if !g.kernel.Restricted || !g.changed && !expired {
		return nil
	}
	g.changed, g.reviewed = false, now
	return &review{guard: g, kernel: g.kernel, used: make(map[netip.Addr]bool)}
}

func (r *review) cuts(f firewall.Flow) bool {
	gateway := r.kernel.Gateway.Addr()
	if f.From == gateway || r.kernel.Subnet.Contains(f.To.Addr()) && f.To != netip.AddrPortFrom(gateway, egress.DNSPort) {
		return false
	}
	r.guard.mu.Lock()
	defer r.guard.mu.Unlock()
	allowed := r.kernel.Allows(r.guard.granted, f.To)
	if allowed {
		r.used[f.To.Addr()] = true
	}
	return !allowed
}

// finish reports whether leases have expired, so that the rules need to be written.
func (r *review) finish(now time.Time) bool {
	g := r.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	before := len(g.leases)
	for i, l := range g.leases {
		if r.used[l.Addr] && l.Until.Before(now.Add(leaseTime/2)) {
			g.leases[i].Until = now.Add(leaseTime)
		}
	}
	g.leases = slices.DeleteFunc(g.leases, func(l lease) bool { return now.After(l.Until) })
	g.stale = g.stale || len(g.leases) < before
	return len(g.leases) < before
}
