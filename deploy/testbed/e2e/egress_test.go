//go:build e2e

package e2e_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// TestEgress_PoliciesHoldInRealContainers sends every kind of probe under every kind of policy, and then removes one
// part of the enforcement after the other. All targets are listeners in the testbed, which has no route out.
func TestEgress_PoliciesHoldInRealContainers(t *testing.T) {
	t.Parallel()
	modes := map[testbed.Engine]string{testbed.Classic: "docker-shared", testbed.Containerd: "host"}
	testbed.EachEngine(t, func(t *testing.T, engine testbed.Engine) {
		s := startEgressSite(t, testbed.Options{
			Agents:    2,
			Engines:   []testbed.Engine{engine},
			AgentArgs: []string{"--network-mode", modes[engine]},
		})
		s.file = s.Upload(s.project, "data.csv", []byte("a,b"))
		s.setPolicy("none")
		s.launchControl()
		early := s.launch(s.project, "created-restricted", nil)
		s.await(s.control, early)
		s.checkFirstPackets(early)
		s.checkReports(early)

		s.setPolicy("open")
		s.becomes("after loosening", reach{open: unlisted()}, early)
		late := s.launch(s.project, "created-open", nil)
		s.await(late)
		s.checkPolicies(early, late)
		s.checkProtected(early)

		surviving := s.checkTightening(late)
		s.checkAgentRestart(surviving, late)
		s.checkDockerRestart(early, late)
		s.checkFirstPackets(early)
		s.checkRemovedRules(late)
	})
}

// finalPolicy is in effect from checkTightening on.
const finalPolicy = inside4 + ",db.example.test"

// unlisted returns probes of names and addresses that finalPolicy does not allow on any port.
func unlisted() []string {
	return slices.Concat(allProtocols(outside4, "443"), allProtocols(outside6, "443"), lookups("a#.other.test"),
		[]string{"dns-udp a#.other.test@" + nameserver6})
}

// checkFirstPackets requires that the app has only ever started under a restricted policy.
func (s *egressSite) checkFirstPackets(app *neighbor) {
	s.Helper()
	s.Wait(moment, "the first packets of the control app arrive", func() bool {
		datagrams, queries := s.firstPackets(s.control)
		return datagrams > 0 && queries > 0
	})
	s.holds("after the start of "+app.name, reach{blocked: unlisted()}, app)
	datagrams, queries := s.firstPackets(app)
	require.Zero(s, datagrams, "the first datagram of %s arrived", app.name)
	require.Zero(s, queries, "the first DNS query of %s arrived", app.name)
}

// checkReports starts from the policy none, and follows the suggestions until the app reaches a database.
func (s *egressSite) checkReports(app *neighbor) {
	const entry = "tcp db.example.test:5432"
	for _, want := range []struct{ line, rule string }{
		{"blocked a DNS lookup of db.example.test.", "db.example.test:443"},
		{"blocked a connection to db.example.test:5432 (tcp).", "db.example.test:5432"},
	} {
		s.Wait(moment, "the log has: "+want.line, func() bool {
			s.repeat("before allowing "+want.rule, reach{blocked: []string{entry}}, []*neighbor{app}, true)
			return s.LogHas(app.container, want.line)
		})
		s.Wait(moment, "the project suggests "+want.rule, func() bool {
			var egress client.Egress
			s.Get("/project/api/egress/"+s.project, &egress)
			return slices.ContainsFunc(egress.Blocked, func(b client.BlockedDestination) bool {
				return b.Container == app.container && b.Rule != nil && *b.Rule == want.rule
			})
		})
		s.CLI("project", "egress", s.project, "--allow", want.rule)
		s.becomes("after allowing "+want.rule, reach{open: []string{"tcp " + want.rule}}, app)
	}
	require.Regexp(s, `(?m)^kiosc_egress_blocked_total(\{.*\})? [1-9]`, s.metrics())
	require.False(s, s.LogHas(s.control.container, "egress policy"))
}

func heldOpen(host string) []string {
	return []string{"tcp-held " + host + ":443", "udp-held " + host + ":443"}
}

// checkTightening returns the connections that are still allowed.
func (s *egressSite) checkTightening(app *neighbor) (surviving []string) {
	surviving = heldOpen(inside4)
	tighten := func(policy string, closed ...string) {
		var blocked, reset []string
		for _, host := range closed {
			blocked, reset = append(blocked, heldOpen(host)...), append(reset, "tcp-reset "+host+":443")
		}
		s.holds("before tightening to "+policy, reach{open: slices.Concat(surviving, blocked)}, app)
		s.setPolicy(policy)
		s.becomes("after tightening to "+policy, reach{surviving, blocked}, app)
		s.holds("the resets after tightening to "+policy, reach{open: reset}, app)
	}
	s.setPolicy("open")
	s.becomes("under open", reach{open: unlisted()}, app)
	tighten(finalPolicy+",*.cdn.test", outside4, "["+outside6+"]")
	surviving = append(surviving, heldOpen("db.example.test")...)
	tighten(finalPolicy, "www.cdn.test")
	return surviving
}

func (s *egressSite) checkAgentRestart(surviving []string, app *neighbor) {
	open := slices.Concat(surviving, allProtocols(inside4, "443"), allProtocols(dbAddress, "443"))
	s.Agent(1).Stop()
	s.holds("while the agent is down", reach{open, unlisted()}, app)
	s.Agent(1).Start()
	s.holds("while the agent starts", reach{open, unlisted()}, app)
	s.WaitReady()
	s.open(app, false)
	s.holds("after an agent restart", reach{append(open, lookups("db.example.test")...), unlisted()}, app)
}

// checkDockerRestart starts the Docker containers by hand, so that the agent cannot have renewed any rule. It leaves
// the agent down.
func (s *egressSite) checkDockerRestart(apps ...*neighbor) {
	want := reach{allProtocols(inside4, "443"), unlisted()}
	s.Agent(1).Kill()
	s.Machines.Kill(dockerHost, testbed.DockerdOnly)
	s.Machines.Restart(dockerHost)
	for _, app := range append([]*neighbor{s.control}, apps...) {
		s.Machines.Docker(dockerHost, "start", app.dockerID)
		s.connect(app)
	}
	s.holds("after a Docker restart", want, apps...)
}

const (
	removeRouting = "for family in -4 -6; do while ip $family rule del priority 10 2>/dev/null; do :; done; done"
	removeFilter  = "nft flush ruleset"
)

// checkRemovedRules shows that the packet filter and the routing rule each block on their own. The agent must be down.
// The app must have been created under an open policy, because others have no DNS without the agent.
func (s *egressSite) checkRemovedRules(app *neighbor) {
	want := reach{allProtocols(inside4, "443"), unlisted()}
	installed := func() (routing, filter bool) {
		out := s.shell(dockerHost, "ip -4 rule; ip -6 rule; nft list tables")
		return strings.Count(out, "iif br-") >= 2, strings.Contains(out, "inet kiosc-br-")
	}
	awaitRules := func() {
		s.Helper()
		s.Wait(moment, "the agent restores the rules", func() bool {
			routing, filter := installed()
			return routing && filter
		})
	}
	s.shell(dockerHost, removeRouting)
	routing, _ := installed()
	require.False(s, routing)
	s.holds("without the routing rule", want, app)
	s.Agent(1).Start()
	awaitRules()
	s.WaitReady()

	s.Agent(1).Kill()
	s.shell(dockerHost, removeFilter)
	s.holds("without the packet filter", want, app)
	s.shell(dockerHost, removeRouting)
	s.holds("the control without both", reach{open: unlisted()}, app)
	s.Agent(1).Start()
	awaitRules()
	s.WaitReady()
	s.warned("restored")
	want.open = append(want.open, lookups("db.example.test")...)
	s.becomes("after the agent's start", want, app)

	s.shell(dockerHost, removeFilter+"; "+removeRouting)
	awaitRules()
	s.becomes("after the agent has restored the rules", want, app)
}
