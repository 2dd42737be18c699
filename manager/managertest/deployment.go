package managertest

import (
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

// FinishActions reports that all pending actions have succeeded, including those that follow from them.
func (s *Site) FinishActions() {
	s.T.Helper()
	for pending := s.PendingInstances(); len(pending) > 0; pending = s.PendingInstances() {
		if in := pending[0]; in.Status.Starting() {
			s.ReportPort(in.ID, nil)
		} else {
			s.Report(in.ID, in.Status.Expected())
		}
	}
}

// FailDeployment reports that the new instance writes a line and exits, and that the app recovers.
func (s *Site) FailDeployment(container, line string) {
	s.T.Helper()
	trial := s.PendingInstances()[0]
	s.ReportPort(trial.ID, &state.ClosedPort{Port: trial.Spec.Port})
	s.WriteLog(trial.ID, line)
	s.Do(&state.ContainerReported{Container: trial.ID, Node: Host, State: state.Exited, DockerID: DockerID, ExitCode: 3,
		StartedAt: reported, Time: reported})
	s.FinishActions()
	s.Do(&state.PoolReconciled{Container: container, At: time.Now().UTC()})
}

// WriteLog adds a line of the app's output to an instance's log.
func (s *Site) WriteLog(instance, line string) {
	s.T.Helper()
	chunk, err := state.PackLog([]state.LogEntry{{Time: time.Now().UTC(), Process: state.ProcessDocker, Text: line}})
	require.NoError(s.T, err)
	s.Do(&state.LogAppended{Container: instance, Node: Host, DockerID: DockerID, Chunk: chunk})
}
