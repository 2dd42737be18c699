package apps_test

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/oci/ocitest"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
)

func TestMove_NeedsAPushedImageInTheTargetProject(t *testing.T) {
	s := managertest.New(t, service.Config{})
	s.Fill()
	id, target := s.Container("App"), uuid.NewString()
	s.Do(&state.ProjectCreated{
		Owner:   s.Users["owner"],
		Project: state.Project{ID: target, Title: "Rats", Type: state.TypeProject},
	})
	image := ocitest.Image{Name: "app:1", Layers: []string{"base"}}
	s.PushImage(s.Project, image)
	s.Edit(id, func(s *spec.Spec) { s.Repository, s.Tag = "app", "1" })

	_, err := s.Service.Apps.Move(t.Context(), auth.Operator(), id, target)
	require.ErrorContains(t, err, "Push it to Rats first")
	s.PushImage(target, image)
	moved, err := s.Service.Apps.Move(t.Context(), auth.Operator(), id, target)
	require.NoError(t, err)
	require.Equal(t, target, moved.Project)
}
