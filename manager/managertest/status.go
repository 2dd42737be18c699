package managertest

import (
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

// Situation is a history of an app, and the status that every page, filter and table must show for it.
type Situation struct {
	Name, Status string
	// Arrange gets the ID of an app that has never started. It may take the site's Docker host down.
	Arrange func(s *Site, id string)
}

// Situations covers the statuses for each instance mode.
var Situations = []Situation{
	{"new", "not started", func(*Site, string) {}},
	{"start pending", "starting", func(s *Site, id string) { s.request(id, state.Start) }},
	{"port closed", "starting", func(s *Site, id string) {
		s.request(id, state.Start)
		s.ReportPort(id, &state.ClosedPort{Port: 80})
	}},
	{"running", "running", func(s *Site, id string) { s.Report(id, state.Running) }},
	{"stopped", "stopped", func(s *Site, id string) {
		s.Report(id, state.Running)
		s.request(id, state.Stop)
		s.Report(id, state.Exited)
	}},
	{"paused", "paused", func(s *Site, id string) {
		s.Report(id, state.Running)
		s.request(id, state.Pause)
		s.Report(id, state.Paused)
	}},
	{"failed start", "failed", func(s *Site, id string) { s.Report(id, state.Failed) }},
	{"crash", "failed", func(s *Site, id string) {
		s.Report(id, state.Running)
		s.ReportExit(id, 137)
	}},
	{"retry pending", "failed", func(s *Site, id string) {
		s.Report(id, state.Running)
		s.ReportExit(id, 137)
		c, _ := s.Read(id)
		require.Equal(s.T, true, s.Do(&state.ActionScheduled{Container: id, Generation: c.Status().Generation,
			Seen: state.Exited, Action: state.Start, Retry: true, At: reported}))
	}},
	{"suspended", "suspended", func(s *Site, id string) {
		s.Report(id, state.Running)
		s.ReportSuspension(id)
	}},
	{"failed health check", "not answering", func(s *Site, id string) {
		s.Report(id, state.Running)
		s.observe(id, state.ContainerReported{State: state.Running, Silent: true})
	}},
	{"dead host", "host unreachable", func(s *Site, id string) {
		s.Report(id, state.Running)
		s.SetHealth(Host, state.Down)
	}},
	{"one replica crashed", "running", func(s *Site, id string) { s.ReportExit(s.RunReplicas(id, 2)[0], 137) }},
	{"all replicas crashed", "failed", func(s *Site, id string) {
		for _, replica := range s.RunReplicas(id, 2) {
			s.ReportExit(replica, 137)
		}
	}},
	{"one replica suspended", "running", func(s *Site, id string) { s.ReportSuspension(s.RunReplicas(id, 2)[0]) }},
	{"only replica suspended", "suspended", func(s *Site, id string) { s.ReportSuspension(s.RunReplicas(id, 1)[0]) }},
	{"replicas on a dead host", "host unreachable", func(s *Site, id string) {
		s.RunReplicas(id, 2)
		s.SetHealth(Host, state.Down)
	}},
	{"per user without users", "on demand", func(s *Site, id string) {
		s.Edit(id, func(s *spec.Spec) { s.Instances = spec.PerUser })
		s.request(id, state.Start)
	}},
	{"per user with another user", "running", func(s *Site, id string) { s.OwnInstance(id, "contributor") }},
	{"per user, one crashed", "running", func(s *Site, id string) {
		s.OwnInstance(id, "contributor")
		s.ReportExit(s.OwnInstance(id, "guest"), 137)
	}},
	{"per user, all crashed", "failed", func(s *Site, id string) { s.ReportExit(s.OwnInstance(id, "guest"), 137) }},
	{"per user, quit", "on demand", func(s *Site, id string) { s.ReportExit(s.OwnInstance(id, "guest"), 0) }},
}

// RunReplicas starts an app with n replicas, and returns their IDs.
func (s *Site) RunReplicas(id string, n int) (replicas []string) {
	s.T.Helper()
	s.Edit(id, func(s *spec.Spec) { s.Replicas = n })
	s.request(id, state.Start)
	for _, in := range s.PendingInstances() {
		if in.Container == id {
			s.Report(in.ID, state.Running)
			replicas = append(replicas, in.ID)
		}
	}
	return replicas
}

// ReportExit reports that the process of a running instance has exited, long after its start.
func (s *Site) ReportExit(id string, code int) {
	s.T.Helper()
	s.observe(id, state.ContainerReported{State: state.Exited, ExitCode: code})
}

// ReportSuspension reports that a running instance is suspended.
func (s *Site) ReportSuspension(id string) {
	s.T.Helper()
	s.observe(id, state.ContainerReported{State: state.Running, Suspension: state.Suspension{IdleSince: reported}})
}

func (s *Site) observe(id string, r state.ContainerReported) {
	s.T.Helper()
	r.Container, r.Node, r.DockerID, r.Time = id, Host, DockerID, reported.Add(time.Hour)
	s.Do(&r)
}

func (s *Site) request(id string, action state.Action) {
	s.T.Helper()
	s.Do(&state.ActionRequested{Container: id, Action: action, User: "owner", Time: reported})
}
