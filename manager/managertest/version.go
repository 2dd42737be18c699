package managertest

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/auth"
	"kiosc/manager/service/versions"
)

// Publishable creates a running container whose image needs no archive, and returns its ID.
func (s *Site) Publishable(project, title string) string {
	s.T.Helper()
	at := time.Now().UTC()
	c := state.FlatContainer{ID: uuid.NewString(), Project: project, CreatedAt: at, ModifiedAt: at, Spec: spec.Spec{
		Title:          title,
		Repository:     spec.StaticRepository,
		Tag:            spec.OwnImageTag,
		Port:           80,
		Timeout:        60,
		MaxRetries:     5,
		InactivityDays: 7,
	}}
	s.Do(&state.ContainerCreated{Container: c, User: "owner"})
	s.Report(c.ID, state.Running)
	return c.ID
}

// Publish publishes an app's current revision, and returns the version's ID.
func (s *Site) Publish(app, name string) string {
	s.T.Helper()
	v, err := s.Service.Versions.Publish(s.T.Context(), auth.Operator(), app, versions.Input{Name: name}, nil)
	require.NoError(s.T, err)
	return v.ID
}

// noJobs stands in for Docker hosts that are not connected.
type noJobs struct{}

func (noJobs) Run(context.Context, string, transfer.Call) error { return transfer.ErrUnsupported }
