package webui_test

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/service/apps"
)

// mount changes the instance mode and the volumes of a container.
func (s *testSite) mount(id string, mode spec.Mode, names ...string) error {
	c, _ := s.Read(id)
	c.Spec().Instances, c.Spec().Volumes = mode, nil
	for _, name := range names {
		c.Spec().Volumes = append(c.Spec().Volumes, spec.VolumeMount{Name: name, Path: "/" + name})
	}
	_, _, err := s.Service.Apps.UpdateContainer(s.T.Context(), s.admin(), id, apps.ContainerInput{Spec: *c.Spec()},
		c.Container.ModifiedAt)
	return err
}

func TestVolumes_ConfirmationsNameWhatIsDeleted(t *testing.T) {
	s := newSite(t)
	notebook, viewer := s.Container("Notebook"), s.Container("Viewer")
	require.NoError(t, s.mount(notebook, spec.PerUser, "course", "both", "w-{user}"))
	require.NoError(t, s.mount(viewer, "", "both"))
	s.OwnInstance(notebook, "guest")
	for _, page := range []string{"/containers/delete/" + notebook, "/project/delete/" + s.Project} {
		require.Regexp(t, `deleted once they have a final snapshot: (both, )?course\.`, s.get("owner", page).body)
	}

	s.Do(&state.FinalSnapshotsSet{Off: true})
	require.Contains(t, s.get("owner", "/containers/delete/"+notebook).body, "These volumes and their data will be "+
		"deleted: course. They get no final snapshot. Files that are in no snapshot are deleted permanently. "+
		"These volumes are kept: both. Personal volumes are kept until their users delete them: w-{user}.")
	require.Contains(t, s.choose("owner", "delete", []string{notebook, viewer}).body,
		"These volumes and their data will be deleted: both, course.")
	require.Contains(t, s.get("owner", "/containers/delete/"+notebook, "Accept-Language", "de").body,
		"samt Daten gelöscht: course. Sie erhalten keinen letzten Snapshot. Dateien, die in keinem Snapshot "+
			"enthalten sind, werden endgültig gelöscht. Diese Volumes bleiben erhalten: both. Persönliche Volumes")
	page := s.get("owner", "/project/delete/"+s.Project).body
	require.Contains(t, page, "the volume course with its data")
	require.Contains(t, page, "1 personal volume is kept")
}

func TestVolumes_PersonalOnesCannotBeNamed(t *testing.T) {
	s := newSite(t)
	id, name := s.Container("App"), "w-"+s.Users["guest"]
	c, _ := s.Read(id)
	c.Spec().Title, c.Spec().Volumes = "Copy", []spec.VolumeMount{{Name: name, Path: "/work"}}
	c.Spec().Environment, c.Spec().SecretKeys = nil, nil
	_, created := s.Service.Apps.CreateContainer(t.Context(), s.admin(), s.Project,
		apps.ContainerInput{Spec: *c.Spec()})
	for _, err := range []error{created, s.mount(id, "", name), s.mount(id, spec.PerUser, name),
		s.Service.Apps.CheckAllowed(s.Project, c.Spec())} {
		var refused *fault.Error
		require.ErrorAs(t, err, &refused)
		require.Contains(t, refused.Sentence().String(), "is personal")
	}
}

func TestVolumes_PersonalOnesOnTheAdminPage(t *testing.T) {
	s := newDocker(t)
	id, now := s.Container("Notebook"), time.Now().UTC()
	require.NoError(t, s.mount(id, spec.PerUser, "w-{user}"))
	link := state.Link{ID: uuid.NewString(), Hash: []byte("hash"), Container: id, Label: "class", MaxVisitors: 2,
		CreatedAt: now, ExpiresAt: now.Add(time.Hour)}
	s.Do(&state.LinkCreated{Link: link})
	for _, one := range []struct {
		owner, volume string
		deactivate    state.Command
	}{
		{"link:class", "w-link-" + link.ID + ".1", &state.LinkRevoked{Container: id, ID: link.ID, At: now}},
		{"guest", "w-" + s.Users["guest"], &state.UserChanged{ID: s.Users["guest"], Active: new(bool)}},
	} {
		s.cluster.stock.Volumes = []wire.DockerVolume{
			{Name: "personal", Ours: true, Cluster: s.cluster.id, Project: s.Project, Volume: one.volume},
		}
		require.False(t, s.removal("volume", "personal", true).Removed, one.owner)
		require.Contains(t, s.get("root", "/kioscadmin/overview/docker").body,
			"Personal volume of "+one.owner+" for the app Mice / Notebook.")
		s.Do(one.deactivate)
		require.True(t, s.removal("volume", "personal", true).Removed, one.owner)
	}
}
