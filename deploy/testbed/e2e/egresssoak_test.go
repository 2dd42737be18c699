//go:build e2e && soak

package e2e_test

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/service/apps"
)

// TestSoakEgress_LoopbackNameserver covers hosts on which dockerd itself sends the containers' queries.
func TestSoakEgress_LoopbackNameserver(t *testing.T) {
	testbed.EachEngine(t, func(t *testing.T, engine testbed.Engine) {
		s := startEgressSite(t, testbed.Options{Agents: 1, Engines: []testbed.Engine{engine}, Nameserver: "127.0.0.1"})
		s.targets.resolve(dockerHost, "127.0.0.1")
		s.launchControl()
		app := s.launch(s.project, "app", nil)
		s.await(s.control, app)
		s.holds("under open", reach{open: unlisted()}, app)
		datagrams, queries := s.firstPackets(app)

		s.setPolicy(finalPolicy)
		s.await(app)
		s.holds("after tightening", reach{[]string{"tcp db.example.test:443"}, unlisted()}, app)
		require.Equal(t, datagrams, s.targets.count(app.name))
		require.Equal(t, queries, s.targets.count(app.name+".other.test"))
		require.Len(t, strings.Fields(s.Machines.Docker(dockerHost, "ps", "-q")), 2)
		s.open(s.control, false)

		s.Agent(1).Kill()
		s.holds("while the agent is down", reach{blocked: unlisted()}, app)
		s.Agent(1).Start()
		s.WaitReady()
		s.open(app, false)

		s.setPolicy("open")
		s.becomes("after loosening", reach{open: unlisted()}, app)
	})
}

func TestSoakEgress_ReleasedAgentRunsNoRestrictedInstance(t *testing.T) {
	s := startEgressSite(t, testbed.Options{Agents: 2})
	s.Agent(1).Stop()
	s.Agent(1).Install(testbed.Earlier(t, testbed.ReleaseLevel4))
	s.Agent(1).Start()
	s.WaitReady()
	s.launchControl()
	pinned := s.launch(s.project, "pinned", nil)
	s.await(s.control, pinned)
	s.holds("under open", reach{open: unlisted()}, pinned)
	onlyControl := func() bool { return s.Machines.Docker(dockerHost, "ps", "-q") == s.control.dockerID }

	s.setPolicy("none")
	s.Wait(moment, "the released agent stops the restricted app", onlyControl)
	free := s.launch(s.project, "free", map[string]any{"constraints": []string{}, "replicas": 2})
	s.Wait(settling, "both replicas run", func() bool { return len(instancesOf(&s.Client, free.container)) == 2 })
	require.Empty(t, s.Containers(free.container)[dockerHost])
	require.True(t, onlyControl())
	require.True(t, s.LogHas(pinned.container, "d1 needs a newer agent"))

	datagrams := s.targets.count(pinned.name)
	s.Agent(1).Stop()
	s.Agent(1).Install("")
	s.Agent(1).Start()
	s.await(pinned)
	s.holds("after the agent's upgrade", reach{blocked: unlisted()}, pinned)
	require.Equal(t, datagrams, s.targets.count(pinned.name))
}

func TestSoakEgress_InstallationReachesOnlyTheMirror(t *testing.T) {
	const mirror = "db.example.test:8200"
	s := startEgressSite(t, testbed.Options{Agents: 1})
	importAppsImage(s.Cluster, withoutR)
	name, wheel := greetWheel(t, "1.0")
	server := &http.Server{Handler: http.FileServerFS(fstest.MapFS{"simple/greet/" + name: {Data: wheel}})}
	s.Machines.InNetwork(internet, func() error {
		listener, err := net.Listen("tcp", dbAddress+":8200")
		if err == nil {
			s.targets.serve(server, func() { server.Serve(listener) })
		}
		return err
	})
	s.CLI("settings", "set", "KIOSC_PYTHON_INDEX_URL=http://"+mirror+"/simple")

	// install returns the evidence of each probe that the installation sends.
	install := func(policy string) (evidence []string) {
		s.setPolicy(policy)
		script := "getent hosts " + policy + ".other.test; "
		for i, to := range []string{"tcp/" + outside4, "udp/" + outside4, "tcp/db.example.test", "udp/" + dbAddress} {
			evidence = append(evidence, fmt.Sprint(policy, i))
			script += fmt.Sprintf("timeout 3 bash -c 'echo %s >/dev/%s/443'; ", evidence[i], to)
		}
		f := newLockedFolder(t, &s.Manager(1).Client, s.Binary(), policy, pythonFields("kiosc-e2e/apps",
			map[string]any{"install_command": script + apps.PipInstallCommand}))
		require.Contains(t, f.deploy("app.py", greetApp(policy), "requirements.txt", "greet==1.0\n"),
			"Successfully installed greet-1.0")
		f.awaitResponse(f.id(), policy+" greet 1.0")
		return append(evidence, policy+".other.test")
	}
	blocked := install("none")
	for _, evidence := range install("open") {
		s.Wait(moment, evidence+" arrives", func() bool { return s.targets.count(evidence) > 0 })
	}
	for _, evidence := range blocked {
		require.Zero(t, s.targets.count(evidence), evidence)
	}
	awaitNoInstallation(s.Cluster)

	s.setPolicy("none")
	s.launchControl()
	app := s.launch(s.project, "app", nil)
	s.await(s.control, app)
	s.holds("in an app", reach{blocked: []string{"tcp " + mirror, "tcp " + dbAddress + ":8200"}}, app)
}

func TestSoakEgress_InstancesAndReplicas(t *testing.T) {
	s := startEgressSite(t, testbed.Options{Agents: 1})
	s.file = s.Upload(s.project, "data.csv", []byte("a,b"))
	s.launchControl()
	s.CLI("settings", "network", "--egress", "none")
	replica := s.launch(s.project, "replica", map[string]any{"replicas": 1})
	private := []*neighbor{
		s.launch(s.project, "per-user", map[string]any{"instances": "per user"}),
		s.launch(s.project, "seat", map[string]any{"instances": "seats", "seats": 2}),
	}
	all := append([]*neighbor{replica}, private...)
	s.await(append(all, s.control)...)
	for _, app := range all {
		s.checkFirstPackets(app)
	}
	project := s.withinProject(replica)
	s.holds("under the site's default", reach{project, unlisted()}, all...)

	s.CLI("settings", "network", "--egress", finalPolicy+",10.0.0.0/8")
	open := slices.Concat(project, allProtocols("db.example.test", "443"), allProtocols(inside4, "443"))
	s.becomes("under the site's allow list", reach{open, unlisted()}, all...)
	for _, app := range private {
		s.holdsWith(s.host, "a private instance", reach{blocked: allProtocols(app.ip.String(), "8080")}, replica)
	}
}

// TestSoakEgress_StrictReversePathFilter matters because the kernel's reverse path check also uses the routing rule.
func TestSoakEgress_StrictReversePathFilter(t *testing.T) {
	s := startEgressSite(t, testbed.Options{Agents: 1})
	s.shell(dockerHost, "echo 1 | tee /proc/sys/net/ipv4/conf/*/rp_filter")
	s.file = s.Upload(s.project, "data.csv", []byte("a,b"))
	s.setPolicy("none")
	s.launchControl()
	first, second := s.launch(s.project, "first", nil), s.launch(s.project, "second", nil)
	s.await(s.control, first, second)
	s.checkReports(first)
	s.checkPolicies(first, second)
	s.checkTightening(first)
}
