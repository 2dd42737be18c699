package webui_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

const noVolume = "The app has no volume, so files saved in it are discarded when it stops or restarts."

func TestStorageWarning_AtEveryEntryPoint(t *testing.T) {
	s := newSite(t)
	id := s.WithUpdatedImage("App")
	for _, path := range []string{"/containers/detail/" + id, "/containers/" + s.Project} {
		page := s.get("owner", path).body
		for _, question := range []string{"Stop App?", "Restart App?", "Update the image of App?"} {
			require.Contains(t, page, `name="ask" value="`+question+" "+noVolume, path)
		}
	}
	for _, page := range []string{"update", "restart", "rollback"} {
		require.Contains(t, s.get("owner", "/containers/"+page+"/"+id).body, noVolume, page)
	}
	require.Contains(t, s.get("guest", "/containers/detail/"+id).body, noVolume+" Idle apps stop automatically.")

	require.Contains(t, s.get("owner", "/containers/"+s.Project).body,
		`formaction="/containers/bulk?action=stop" name="ask" value="Stop the selected apps? Files saved outside`)
	page := s.post("owner", "/containers/bulk?action=stop", "container", id, "ask", "Stop?").body
	require.Contains(t, page, `name="action" value="stop"`, "without scripts, a page asks")
	c, _ := s.Read(id)
	require.False(t, c.Status().Pending())
	s.post("owner", "/containers/bulk?action=stop", "container", id)
	c, _ = s.Read(id)
	require.Equal(t, state.Stop, c.Status().Action)
}

func TestVolumeOffer_CoversTheImagesPaths(t *testing.T) {
	s := newSite(t)
	id := s.Running("App")
	s.Edit(id, func(s *spec.Spec) { s.ReadOnlyRoot, s.Volumes = true, []spec.VolumeMount{{Name: "srv", Path: "/srv"}} })
	s.ReportImageVolumes(id, "/data", "/srv", "/srv/data", "/sys/fs/cgroup")
	detail, update := "/containers/detail/"+id, "/containers/update/"+id
	page := s.get("owner", detail).body
	require.Contains(t, page, "Stop App? Files saved outside /srv are discarded when the app stops or restarts. The data "+
		"in /data, /srv/data is discarded, too.")
	require.Contains(t, page, update+"?add_volumes=true")
	require.NotContains(t, s.get("guest", detail).body, "add_volumes")

	s.post("owner", update, form(t, s.get("owner", update+"?add_volumes=true").body)...)
	c, _ := s.Read(id)
	require.Equal(t, []spec.VolumeMount{{Name: "data-" + id[:8], Path: "/data"},
		{Name: "data2-" + id[:8], Path: "/srv/data"}, {Name: "srv", Path: "/srv"}}, c.Spec().Volumes)
	require.NotContains(t, s.get("owner", detail).body, "discarded", "the app can write only to volumes")

	s.Report(id, state.Running)
	s.Edit(id, func(s *spec.Spec) { s.Repository, s.Volumes = "other", nil })
	page = s.get("owner", detail).body
	require.NotContains(t, page, "add_volumes", "the paths were those of another image")
	require.Contains(t, page, noVolume)
}

func TestVolumeOffer_IsPersonalForPerUserInstances(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	s.Edit(id, func(s *spec.Spec) { s.Instances = spec.PerUser })
	instance := s.OwnInstance(id, "guest")
	if c, _ := s.Read(instance); !c.Status().Pending() {
		s.post("guest", "/containers/own/"+id+"/restart")
	}
	s.ReportImageVolumes(instance, "/home/.AVeryLongDirectoryNameForNotebooks")
	page := s.get("guest", "/containers/own/"+id).body
	require.Contains(t, page, noVolume)
	for _, verb := range []string{"Restart", "Stop"} {
		require.Contains(t, page, verb+" your instance of App? Unsaved work and files outside volumes are discarded.")
	}
	require.Contains(t, s.get("owner", "/containers/delete/"+instance).body, noVolume)

	update := "/containers/update/" + id
	s.post("owner", update, form(t, s.get("owner", update+"?add_volumes=true").body)...)
	c, _ := s.Read(id)
	require.Len(t, c.Spec().Volumes, 1)
	require.Equal(t, "AVeryLongDir-"+id[:8]+"-{user}", c.Spec().Volumes[0].Name)
}
