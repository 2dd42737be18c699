//go:build e2e

package e2e_test

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
)

func tcpAndUDP(host string, ports ...string) (entries []string) {
	for _, port := range ports {
		entries = append(entries, "tcp "+net.JoinHostPort(host, port), "udp "+net.JoinHostPort(host, port))
	}
	return entries
}

// allProtocols returns TCP and UDP probes of the ports, and a ping.
func allProtocols(host string, ports ...string) []string {
	return append(tcpAndUDP(host, ports...), "icmp "+net.JoinHostPort(host, "0"))
}

// lookups returns queries through Docker's resolver, and directly to the nameserver.
func lookups(name string) []string {
	return []string{"dns " + name, "dns-udp " + name + "@" + nameserver4, "dns-tcp " + name + "@" + nameserver4}
}

// policyRow lists the probes that a policy allows. It must block all others.
type policyRow struct {
	name, policy string
	open         []string
}

// policyTable returns all probes that leave the project, and the rows. Each row's policy replaces the previous one on
// running apps.
func (s *egressSite) policyTable() (all []string, rows []policyRow) {
	var (
		db = slices.Concat(lookups("db.example.test"), allProtocols("db.example.test", "443", "5432"),
			allProtocols(dbAddress, "443"))
		cdn     = slices.Concat(lookups("a#.cdn.test"), allProtocols("www.cdn.test", "443"), lookups("www.cdn.test"))
		inRange = allProtocols(inside4, "5432", "8000", "8100", "8101")
		ipv6    = allProtocols(inside6, "443", "5432")
		// A wildcard covers neither its domain nor a longer label, and a name does not cover its subdomains.
		otherNames = slices.Concat(lookups("a#.other.test"), lookups("cdn.test"), lookups("notcdn.test"),
			lookups("a#.db.example.test"),
			[]string{"dns-udp a#.other.test@" + nameserver6, "dns-tcp a#.other.test@" + nameserver6})
		otherAddresses = slices.Concat(allProtocols(outside4, "443"), allProtocols(outside6, "443"),
			allProtocols(s.Machines.IP(internet), "443"))
	)
	all = slices.Concat(db, cdn, inRange, ipv6, otherNames, otherAddresses)
	return all, []policyRow{
		{"open", "open", all},
		{"none", "none", nil},
		{"a name", "db.example.test", db},
		{"a name with a port", "db.example.test:5432",
			slices.Concat(lookups("db.example.test"), tcpAndUDP("db.example.test", "5432"))},
		{"a wildcard", "*.cdn.test", cdn},
		{"a CIDR range", range4, inRange},
		{"a CIDR range with ports", range4 + ":8000-8100", tcpAndUDP(inside4, "8000", "8100")},
		{"an IPv6 range", range6, ipv6},
		{"an IPv6 range with a port", "[" + range6 + "]:443", tcpAndUDP(inside6, "443")},
		{"all addresses", "0.0.0.0/0,::/0",
			slices.Concat(inRange, ipv6, otherAddresses, allProtocols(dbAddress, "443"))},
		{"open again", "open", all},
	}
}

// withinProject returns the probes that every policy allows: those of the apps by address and by name, and a small
// file.
func (s *egressSite) withinProject(apps ...*neighbor) []string {
	entries := []string{fmt.Sprintf("http http://kiosc-web:8080/containers/file/serve/%s/data.csv", s.file)}
	for _, app := range apps {
		name := strings.TrimPrefix(s.Machines.Docker(dockerHost, "inspect", "-f", "{{.Name}}", app.dockerID), "/")
		entries = slices.Concat(entries, allProtocols(app.ip.String(), "8080"), []string{"tcp " + name + ":8080"})
	}
	return entries
}

func (s *egressSite) checkPolicies(apps ...*neighbor) {
	all, rows := s.policyTable()
	for _, entry := range all {
		allows := func(row policyRow) bool { return slices.Contains(row.open, entry) }
		require.True(s, slices.ContainsFunc(rows, allows), "%s has no control row", entry)
		require.True(s, slices.ContainsFunc(rows, func(row policyRow) bool { return !allows(row) }),
			"%s is never blocked", entry)
	}
	project := s.withinProject(apps...)
	for _, row := range rows {
		require.Subset(s, all, row.open, row.name)
		s.setPolicy(row.policy)
		s.becomes("under "+row.name, only(all, slices.Concat(row.open, project)...), apps...)
		for _, app := range apps {
			s.open(app, false)
		}
	}
}

// checkProtected allows the Docker hosts, the manager and another project by name and by address.
func (s *egressSite) checkProtected(app *neighbor) {
	host, peer, manager := s.Machines.IP(dockerHost), s.Machines.IP("d2"), s.Machines.IP("p1")
	gateway := s.gateway(app).String()
	s.targets.listen(dockerHost, host, gateway, "fd00:b::"+gateway)
	s.targets.listen("d2", peer)
	s.targets.listen("p1", manager)
	var closed []string
	for _, to := range []string{host, gateway, "fd00:b::" + gateway, "host.inner.test", manager, "manager.inner.test"} {
		closed = append(closed, allProtocols(to, "443")...)
	}
	closed = slices.Concat(closed, tcpAndUDP(s.control.ip.String(), "8080"), []string{"tcp " + s.Manager(1).Addr})
	peers := slices.Concat(allProtocols(peer, "443"), allProtocols("peer.inner.test", "443"))
	allowed := allProtocols(outside4, "443")

	check := func(phase string, r reach, from *neighbor) {
		s.Helper()
		s.repeat(phase, r, []*neighbor{from}, false)
		s.holdsWith(s.host, phase, r, from)
	}
	s.setPolicy(strings.Join([]string{"*.inner.test", "0.0.0.0/0", "::/0", host, peer, manager}, ","))
	check("with host protection", reach{allowed, slices.Concat(closed, peers, lookups("a#.other.test"))}, app)
	check("with host protection, in an open project", reach{allowed, peers}, s.control)
	s.CLI("settings", "network", "--protect-hosts=false")
	check("without host protection", reach{slices.Concat(allowed, peers), closed}, app)
	s.holds("without host protection, in an open project", reach{open: peers}, s.control)
}
