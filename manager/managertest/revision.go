package managertest

import (
	"strings"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

// The digests of the two revisions that WithUpdatedImage creates.
var (
	OldDigest = "sha256:" + strings.Repeat("a", 64)
	NewDigest = "sha256:" + strings.Repeat("b", 64)
)

// WithUpdatedImage creates a running container whose tag has moved, and returns its ID.
func (s *Site) WithUpdatedImage(title string) string {
	s.T.Helper()
	id := s.Container(title)
	s.Do(&state.ActionRequested{Container: id, Action: state.Start, User: "owner", Time: reported})
	s.ReportImage(id, OldDigest)
	s.Do(&state.ActionRequested{Container: id, Action: state.Restart, NewImage: true, User: "owner", Time: reported})
	s.ReportImage(id, NewDigest)
	return id
}

// ReportImage completes a pending start with an image.
func (s *Site) ReportImage(id, digest string) {
	s.T.Helper()
	s.reportRunning(id, &state.ContainerReported{ImageID: digest[:20], ImageDigest: digest})
}

// ReportKept fails a pending restart, but leaves the app running.
func (s *Site) ReportKept(id, reason string) {
	s.T.Helper()
	line := state.LogEntry{Time: reported, Level: state.Severe, Process: state.ProcessDocker, Text: reason}
	s.reportRunning(id, &state.ContainerReported{Kept: true, Lines: []state.LogEntry{line}})
}

func (s *Site) reportRunning(id string, r *state.ContainerReported) {
	s.T.Helper()
	c, _ := s.Read(id)
	require.True(s.T, c.Status().Starting())
	s.Do(&state.ContainerPlaced{Container: id, Generation: c.Status().Generation, Node: Host})
	r.Container, r.Node, r.Generation, r.Seq = id, Host, c.Status().Generation, c.Instance.ReportSeq+1
	if !r.Kept && c.Status().State == state.Running { // as an agent does when it replaces the Docker container
		created := *r
		created.State, created.Time = state.Created, reported
		s.Do(&created)
		r.Seq++
	}
	r.Done, r.State, r.DockerID, r.Time = true, state.Running, DockerID, reported
	s.Do(r)
}

// Edit updates a container's settings.
func (s *Site) Edit(id string, change func(*spec.Spec)) {
	s.T.Helper()
	c, _ := s.Read(id)
	change(c.Spec())
	_, _, err := s.Service.Apps.UpdateContainer(s.T.Context(), auth.Operator(), id,
		apps.ContainerInput{Spec: *c.Spec()}, c.Container.ModifiedAt)
	require.NoError(s.T, err)
}

// ReportImageVolumes completes a pending start with an image that has VOLUME instructions.
func (s *Site) ReportImageVolumes(id string, paths ...string) {
	s.T.Helper()
	s.reportRunning(id, &state.ContainerReported{ImageVolumes: &state.ImageVolumes{Paths: paths}})
}
