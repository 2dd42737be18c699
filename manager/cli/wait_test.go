package cli_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
)

var instanceModes = map[string][]string{
	"single":   nil,
	"replicas": {"--replicas=2"},
	"per user": {"--instances=per user", "--min-instances=1"},
	"seats":    {"--instances=seats", "--seats=2", "--min-instances=1"},
}

// withHost runs a command that waits, and calls host for each instance that gets an order meanwhile.
func (s *testSite) withHost(command string, host func(state.Instance)) (stderr string, code int) {
	changed, stop := s.Store().Watch(state.TopicContainers)
	defer stop()
	if command != "container stop-all" {
		command += " --wait=30s"
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, stderr, code = s.run(strings.Fields(command)...)
	}()
	for {
		select {
		case <-done:
			return stderr, code
		case <-changed:
			s.retireLeaving()
			for _, in := range s.PendingInstances() {
				host(in)
			}
		}
	}
}

// retireLeaving removes replaced instances, as the leader does once their visitors have left.
func (s *testSite) retireLeaving() {
	var leaving []state.Instance
	s.View(func(tx *state.Tx) (err error) {
		leaving, err = tx.Leaving()
		return err
	})
	for _, in := range leaving {
		if !in.Status.Pending() {
			s.Do(&state.ActionRequested{Container: in.ID, Action: state.Delete, Time: in.LeavingSince})
		}
	}
}

func (s *testSite) succeed(in state.Instance) { s.Report(in.ID, in.Status.Expected()) }

func (s *testSite) createIn(mode string) {
	create := strings.Fields("container create Mice --title App --repository nginx --tag 1")
	s.ok(append(create, instanceModes[mode]...)...)
}

func (s *testSite) succeeds(command string) {
	s.T.Helper()
	stderr, code := s.withHost(command, s.succeed)
	require.Zero(s.T, code, stderr)
}

func TestWait_NewProcessCrashes(t *testing.T) {
	for mode := range instanceModes {
		t.Run(mode, func(t *testing.T) {
			s := newSite(t)
			s.createIn(mode)
			for _, command := range []string{"start App", "restart App", "update-image App", "update App --tag 2",
				"rollback App 1"} {
				stderr, code := s.withHost("container "+command, func(in state.Instance) {
					if in.Status.Starting() {
						s.ReportCrash(in.ID)
					} else {
						s.succeed(in)
					}
				})
				require.Equal(t, 1, code, command)
				require.Contains(t, stderr, "exit code 3", command)
				require.Regexp(t, `Status .*failed.*\nReason .*exit code 3`, s.ok("container", "show", "App"))
				s.ok("container", "update", "App", "--description", command, "--wait")
				s.succeeds("container stop App")
				require.Equal(t, "[]\n", s.ok("container", "instances", "App", "--json"))
				s.succeeds("container start App")
				require.Regexp(t, `Status +running\nDocker`, s.ok("container", "show", "App"))
			}
			s.succeeds("container update App --tag 3")
		})
	}
}

func TestWait_ScalingFails(t *testing.T) {
	s := newSite(t)
	s.createIn("replicas")
	s.succeeds("container start App")
	s.as("root")
	s.ok("quota", "set", "Mice", "--running", "2")
	require.Contains(t, s.refused(1, "container", "update", "App", "--replicas", "3", "--wait=30s"), "quota")
	s.ok("quota", "set", "Mice", "--running", "9")
	stderr, code := s.withHost("container update App --replicas 4", func(in state.Instance) { s.ReportCrash(in.ID) })
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "exit code 3")
}

func TestWait_RemovalFails(t *testing.T) {
	for mode := range instanceModes {
		t.Run(mode, func(t *testing.T) {
			s := newSite(t)
			s.createIn(mode)
			s.succeeds("container start App")
			for _, command := range []string{"container stop App", "container rm App", "project rm Mice --force"} {
				stderr, code := s.withHost(command, func(in state.Instance) { s.Report(in.ID, state.Failed) })
				require.Equal(t, 1, code, command)
				require.Contains(t, stderr, "kiosc app logs", command)
			}
		})
	}
}

func TestStopAll_InstanceFailsToStop(t *testing.T) {
	for mode := range instanceModes {
		t.Run(mode, func(t *testing.T) {
			s := newSite(t)
			s.createIn(mode)
			s.succeeds("container start App")
			s.as("root")
			for range 2 {
				stderr, code := s.withHost("container stop-all",
					func(in state.Instance) { s.Report(in.ID, state.Failed) })
				require.Equal(t, 1, code)
				require.Contains(t, stderr, "1 of 1 apps")
			}
		})
	}
}

func TestWait_PullFailsWhileTheAppRuns(t *testing.T) {
	s := newSite(t)
	id := s.Running("App")
	s.Running("Other")
	stderr, code := s.withHost("container update-image App Other", func(in state.Instance) {
		if in.ID == id {
			s.ReportKept(id, "the registry is down")
		} else {
			s.succeed(in)
		}
	})
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "App: the action failed: the registry is down")
	require.NotContains(t, stderr, "Other: the action")
	c, _ := s.Read(id)
	s.Do(&state.ContainerReported{Container: id, Node: c.Instance.Node, State: state.Running,
		DockerID: c.Instance.DockerID, IP: "172.30.0.9"})
	require.Contains(t, s.ok("container", "ls"), "running (deployment failed)", "a later observation keeps the failure")
	s.Do(&state.ContainerReported{Container: id, Node: c.Instance.Node, State: state.Running,
		DockerID: c.Instance.DockerID, Suspension: state.Suspension{IdleSince: time.Now().UTC()}})
	require.Contains(t, s.ok("container", "ls"), "suspended (deployment failed)", "and so does a suspension")
}

func TestWait_OlderManager(t *testing.T) {
	const id = "0b4cb5d2-6f0e-4d4f-9d6e-0f0a3c1b7a55"
	f := newFake(t)
	f.fallback = func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("[]")) }
	f.answer("GET /containers/api/detail/"+id, `{"state": "running", "pending_action": "restart"}`,
		`{"state": "running", "reason": "The rolling update was stopped."}`)
	_, stderr, code := f.run("container", "restart", id, "--wait")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "The rolling update was stopped.")
}

func TestDrain_MovedAppFails(t *testing.T) {
	f := newFake(t)
	f.answer("POST /kioscadmin/api/nodes/drain/host-2", host("host-2", 4,
		client.PlacedContainer{ID: "fine", Active: true},
		client.PlacedContainer{ID: "deleted", Active: true},
		client.PlacedContainer{ID: "never-ready", Active: true, Starting: true},
		client.PlacedContainer{ID: "broken", Title: "Shiny", Project: "Mice", Active: true}))
	f.answer(look, host("host-2", 0))
	f.answer("GET /containers/api/detail/fine", `{"outcome": "succeeded"}`)
	f.answer("GET /containers/api/detail/broken", `{"outcome": "pending"}`,
		`{"outcome": "failed", "reason": "no image"}`)
	_, stderr, code := f.run("node", "drain", "host-2")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "elsewhere:\nShiny (Mice): the action failed: no image")
	require.NotContains(t, f.names(), "GET /containers/api/detail/never-ready")
}

func TestWait_NegativeTime(t *testing.T) {
	s := newSite(t)
	s.Container("App")
	s.refused(2, "container", "start", "App", "--wait=-1s")
	require.Empty(t, s.PendingInstances())
}

func TestWait_TimeoutNamesTheStep(t *testing.T) {
	for mode := range instanceModes {
		t.Run(mode, func(t *testing.T) {
			s := newSite(t)
			s.createIn(mode)
			require.Contains(t, s.refused(1, "container", "start", "App", "--wait=3s"),
				"in the background: Pulling image")
		})
	}
}

func TestWait_WarnsIfNothingWasStarted(t *testing.T) {
	s := newSite(t)
	s.createIn("single")
	s.ok("container", "update", "App", "--instances=per user")
	for _, command := range []string{"start App", "update-image App", "update App --tag 2"} {
		stderr, code := s.withHost("container "+command, s.succeed)
		require.Zero(t, code, stderr)
		require.Contains(t, stderr, "untested", command)
	}
	stderr, code := s.withHost("container update App --min-instances 1", s.succeed)
	require.Zero(t, code, stderr)
	require.NotContains(t, stderr, "untested")
}

func TestStatus_HostUnreachable(t *testing.T) {
	s := newSite(t)
	id := s.Running("App")
	s.Do(&state.NodeHealthChanged{Node: managertest.Host, Health: state.Down, At: time.Now()})
	require.Contains(t, s.ok("container", "ls"), "host unreachable")
	require.Contains(t, s.ok("container", "show", id), "host unreachable")
	require.Contains(t, s.ok("container", "show", id, "--json"), `"status": "running"`)
}
