package managertest

import (
	"kiosc/cluster/state"
)

// ReportPort reports a running process with a closed port, or with an open one if closed is nil. It completes a pending
// start.
func (s *Site) ReportPort(id string, closed *state.ClosedPort) {
	s.T.Helper()
	r := &state.ContainerReported{Closed: closed, Began: reported}
	if c, _ := s.Read(id); c.Status().Pending() {
		s.reportRunning(id, r)
		return
	}
	r.Container, r.Node, r.State, r.DockerID, r.Time = id, Host, state.Running, DockerID, reported
	s.Do(r)
}

// ReportCrash completes a pending start with a process that exits with code 3 before it opens its port.
func (s *Site) ReportCrash(id string) {
	s.T.Helper()
	r := state.ContainerReported{Container: id, Node: Host, State: state.Exited, DockerID: DockerID, ExitCode: 3}
	c, _ := s.Read(id)
	s.reportRunning(id, &state.ContainerReported{Closed: &state.ClosedPort{Port: c.Spec().Port}, Began: reported})
	r.StartedAt, r.Time = reported, reported
	s.Do(&r)
}

// PendingInstances returns the instances that wait for their Docker host.
func (s *Site) PendingInstances() (pending []state.Instance) {
	s.T.Helper()
	s.View(func(tx *state.Tx) (err error) {
		pending, err = tx.Pending()
		return err
	})
	return pending
}
