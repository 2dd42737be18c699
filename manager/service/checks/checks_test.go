package checks_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/checks"
	"kiosc/manager/service/site"
	"kiosc/manager/service/timeline"
)

const secondHost = "7d2f3a52-7d1c-4d1f-9a53-0d7a8d1f7b22"

// sources are what a manager's components report.
type sources struct {
	status   site.ClusterStatus
	tasks    []site.TaskStatus
	recovery site.Recovery
	facts    checks.Facts
}

type (
	otherChanges struct{ site.Cluster }
	otherTasks   struct{ site.Tasks }
	cluster      struct {
		otherChanges
		*sources
	}
	tasks struct {
		otherTasks
		*sources
	}
)

func (c cluster) Cluster() (site.ClusterStatus, error)           { return c.status, nil }
func (t tasks) Tasks(context.Context) ([]site.TaskStatus, error) { return t.tasks, nil }

type fixture struct {
	*managertest.Site
	*sources
}

// newSite returns a well-configured site on one machine, with two Docker hosts and no policies.
func newSite(t *testing.T, level state.FeatureLevel) fixture {
	host := func(id, name string) site.NodeStatus {
		return site.NodeStatus{ID: id, Name: name, Role: "agent", Health: "ready", Diagnosed: true,
			EgressVerified: true, DiskSize: 1 << 40}
	}
	s := &sources{
		status: site.ClusterStatus{Quorum: true, Nodes: []site.NodeStatus{
			{ID: "m", Name: "m1", Role: "manager", Health: "ready", Voter: true},
			host(managertest.Host, "docker-1"), host(secondHost, "docker-2"),
		}},
		tasks: []site.TaskStatus{{Name: site.BackupTask, Next: new(time.Now())}},
		facts: checks.Facts{
			Certificate:        true,
			SeparateOrigin:     true,
			Backups:            checks.Location{Name: "/var/backups/kiosc", Local: true},
			Store:              checks.Location{Name: "/var/lib/kiosc/store", Local: true},
			StoreChecked:       true,
			StoreNeeded:        true,
			ScheduledSnapshots: true,
			ImageArchive:       true,
		},
	}
	f := fixture{managertest.New(t, service.Config{
		Cluster:  cluster{sources: s},
		Tasks:    tasks{sources: s},
		Recovery: func(context.Context) (*site.Recovery, error) { return &s.recovery, nil },
		Facts:    func() (checks.Facts, error) { return s.facts, nil },
	}), s}
	f.Level = level
	f.Fill()
	f.Do(&state.NodeRegistered{Node: state.Node{ID: secondHost, Name: "docker-2", Role: state.AgentNode}})
	return f
}

// with lists the results that have a status, as "code" or "code subject".
func (f fixture) with(status string) (list []string) {
	report, err := f.Service.Checks.Run(f.T.Context(), auth.Operator())
	require.NoError(f.T, err)
	codes := make(map[string]bool)
	for _, r := range report.Results {
		if codes[r.Code] = true; r.Status == status {
			list = append(list, strings.TrimSpace(r.Code+" "+r.Subject))
		}
	}
	require.Len(f.T, codes, len(checks.Catalog()), "every run reports every code")
	return list
}

func (f fixture) warn(node int, topic string, text msg.Text) {
	n := &f.status.Nodes[node]
	n.Warnings, n.WarningTopics = append(n.Warnings, text), append(n.WarningTopics, topic)
}

func (f fixture) accept(code, node, reason string) error {
	_, err := f.Service.Checks.Accept(f.T.Context(), auth.Operator(), code,
		client.AcceptInput{Reason: reason, Node: node})
	return err
}

func (f fixture) concerns() map[string]time.Duration {
	list, err := f.Service.Checks.Concerns(f.T.Context())
	require.NoError(f.T, err)
	patience := make(map[string]time.Duration)
	for _, c := range list {
		patience[c.Key] = c.Patience
	}
	return patience
}

func TestRun_HardeningFollowsThePolicies(t *testing.T) {
	f := newSite(t, state.KnownLevel)
	oneMachine := []string{"single-manager", "backups-local", "store-local", "mail-server", "app-subdomains"}
	assert.ElementsMatch(t, append([]string{"image-allow-list", "resource-limits", "resource-limits", "disk-limits",
		"disk-limits", "egress-default", "host-protection"}, oneMachine...), f.with("failed"))
	assert.Empty(t, f.concerns(), "gaps do not notify")

	f.Do(&state.ImageAllowListSet{Patterns: []string{"nginx", "**"}})
	assert.Contains(t, f.with("failed"), "image-allow-list", "the list allows everything")
	f.Do(&state.ImageAllowListSet{Patterns: []string{"nginx"}})
	f.Do(&state.SiteNetworkChanged{Egress: &egress.Policy{Restricted: true}, ProtectHosts: new(true)})
	f.Do(&state.QuotaSet{Quota: state.Quota{
		MilliCPUs: new(int64(4000)),
		Defaults:  state.Limits{MemoryBytes: 1 << 30},
		Volume:    state.SizeLimit{Default: 1 << 30},
		Layer:     state.SizeLimit{Max: 1 << 30},
	}})
	assert.Equal(t, oneMachine, f.with("failed"))
	assert.Empty(t, f.with("unknown"))
}

func TestRun_ClassifiesWarningsByTopic(t *testing.T) {
	f := newSite(t, state.KnownLevel)
	f.warn(0, wire.TopicWebCertificate, "It expires.")
	f.warn(1, wire.TopicClock, "It is late.")
	f.warn(1, "from a newer release", "It is odd.")
	f.status.Nodes[1].EgressProblem = "The test has failed."
	old := &f.status.Nodes[2]
	old.Diagnosed, old.Warnings = false, []msg.Text{"The firewall is gone."}
	failed := f.with("failed")
	assert.Equal(t, "web-certificate m1", failed[0], "critical problems come first")
	assert.Subset(t, failed, []string{"clock docker-1", "node-health docker-1", "host-firewall docker-1",
		"node-health docker-2"})
	assert.Equal(t, []string{"clock docker-2", "host-firewall docker-2"}, f.with("unknown"))
}

func TestRun_DoesNotPassWhatIsUnchecked(t *testing.T) {
	f := newSite(t, state.KnownLevel)
	f.status.Nodes[1].EgressVerified = false
	f.status.Nodes[2].Health, f.status.Nodes[2].DiskSize = "no-docker", 0
	f.facts.Certificate, f.facts.URL = false, "https://kiosc.example.org"
	assert.ElementsMatch(t, []string{"host-firewall docker-1", "host-firewall docker-2", "disk-space docker-2",
		"web-certificate"}, f.with("unknown"))
}

func TestRun_WithoutALeader(t *testing.T) {
	f := newSite(t, state.KnownLevel)
	f.status.Quorum = false
	assert.Subset(t, f.with("failed"), []string{"leader", "egress-default"})
	assert.Subset(t, f.with("unknown"), []string{"tasks", "docker-hosts", "backup-schedule", "host-firewall docker-1"})
	_, err := f.Service.Checks.Concerns(t.Context())
	assert.Error(t, err, "unknown problems are not resolved")
}

func TestConcerns_KeepTheirKeysAndPatience(t *testing.T) {
	f := newSite(t, state.KnownLevel)
	f.warn(0, wire.TopicDisk, "The disk with /srv is nearly full: 900 MiB of 10 GiB are free. Make room.")
	f.warn(1, wire.TopicDisk, "It is out of date.")
	f.status.Nodes[1].Health = "down"
	f.tasks[0].Last = &site.TaskRun{Error: "No space."}
	f.facts.StoreProblems = []msg.Text{"The content store is nearly full: 1 GiB are left."}
	f.facts.SnapshotProblems = []site.Concern{{Key: "snapshots failing", Text: "They fail."}}
	f.facts.Undelivered = []site.Concern{{Key: "notices by email", Text: "Refused."}}
	want := map[string]time.Duration{
		"m The disk with /srv is nearly full":    10 * time.Minute,
		managertest.Host + " down":               time.Minute,
		"task backup":                            10 * time.Minute,
		"store The content store is nearly full": 10 * time.Minute,
		"snapshots failing":                      0,
	}
	assert.Equal(t, want, f.concerns())
	f.status.Nodes[0].Warnings[0] = "The disk with /srv is nearly full: 1.1 GiB of 10 GiB are free. Make room."
	assert.Equal(t, want, f.concerns())
	assert.Subset(t, f.with("failed"), []string{"disk-space m1", "node-down docker-1", "backup-result backup",
		"store-health", "snapshot-problems", "mail-delivery"})
}

func TestAccept_CoversOnlyTheProblemOnItsHost(t *testing.T) {
	f := newSite(t, state.KnownLevel)
	f.warn(1, wire.TopicFirewall, "Apps can reach this host: Docker is rootless.")
	f.warn(2, wire.TopicFirewall, "Apps can reach this host: Docker is rootless.")
	assert.Equal(t, fault.Invalid, fault.CodeOf(f.accept("host-firewall", "", "A test host.")))
	require.NoError(t, f.accept("host-firewall", "docker-1", "A test host."))
	assert.Equal(t, []string{"host-firewall docker-1"}, f.with("accepted"))
	assert.Contains(t, f.with("failed"), "host-firewall docker-2")
	assert.Len(t, f.concerns(), 2, "it is not reported as resolved")

	f.warn(1, wire.TopicFirewall, "Apps can reach this host: the rules are gone.")
	assert.Contains(t, f.with("failed"), "host-firewall docker-1")
	assert.Len(t, f.with("accepted"), 1)

	require.NoError(t, f.Service.Checks.Reopen(t.Context(), auth.Operator(), "host-firewall", ""))
	assert.Empty(t, f.with("accepted"))
	assert.Equal(t, fault.Conflict,
		fault.CodeOf(f.Service.Checks.Reopen(t.Context(), auth.Operator(), "host-firewall", "docker-1")))
	events, err := f.Service.Timeline.List(auth.Operator(), "", timeline.Filter{Name: "risk_accept", Limit: 5})
	require.NoError(t, err)
	require.Len(t, events, 1)
	assert.Equal(t, "A test host.", events[0].Extra["reason"])

	require.NoError(t, f.accept("host-firewall", secondHost, "A test host."))
	f.Do(&state.NodeRemoved{Force: true, Node: secondHost, At: time.Now().UTC()})
	assert.Empty(t, f.with("accepted"), "the decision is removed with its node")
}

func TestAccept_DoesNotHideAnEgressProblem(t *testing.T) {
	f := newSite(t, state.KnownLevel)
	f.warn(1, wire.TopicFirewall, "The host's firewall blocks ports.")
	require.NoError(t, f.accept("host-firewall", "", "No app needs them."))
	f.status.Nodes[1].EgressProblem = "The test has failed."
	assert.Contains(t, f.with("failed"), "host-firewall docker-1")

	f.warn(1, wire.TopicFirewall, "It cannot enforce egress policies. The test has failed.")
	require.NoError(t, f.accept("host-firewall", "", "A test host."))
	assert.Len(t, f.with("accepted"), 2, "the problem is listed once")
}

func TestAccept_AnotherUnrecoverableVolumeFailsAgain(t *testing.T) {
	f := newSite(t, state.KnownLevel)
	add := func(name string) {
		f.recovery.Exceptions = append(f.recovery.Exceptions,
			site.RecoveryException{Kind: client.ExceptionVolume, Name: name, Problem: "It has no snapshot."})
	}
	add("scratch")
	require.NoError(t, f.accept("recovery", "", "Only scratch data."))
	assert.Equal(t, []string{"recovery"}, f.with("accepted"))
	add("results")
	assert.Contains(t, f.with("failed"), "recovery")
}

func TestAccept_Refusals(t *testing.T) {
	f := newSite(t, state.KnownLevel)
	f.status.Nodes[1].Health = "down"
	assert.ErrorContains(t, f.accept("node-down", "", "Fine."), "cannot be accepted")
	assert.ErrorContains(t, f.accept("tls", "", "In advance."), "has not failed")
	assert.ErrorContains(t, f.accept("mail-server", "docker-2", "Fine."), "has not failed")
	assert.Equal(t, fault.NotFound, fault.CodeOf(f.accept("nonsense", "", "Fine.")))
	for _, reason := range []string{" ", strings.Repeat("x", checks.MaxReason+1)} {
		assert.Equal(t, fault.Invalid, fault.CodeOf(f.accept("mail-server", "", reason)))
	}
	assert.Empty(t, f.with("accepted"))

	f = newSite(t, state.ReleaseA3110a68)
	assert.ErrorContains(t, f.accept("mail-server", "", "Fine."), "on all managers")
	assert.Contains(t, f.with("failed"), "mail-server")
}
