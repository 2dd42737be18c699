package webui_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/auth"
	"kiosc/manager/service/site"
	"kiosc/manager/service/timeline"
)

// dockerID is the node in whose Docker things are removed; addresses have ids of this form.
const dockerID = "9d0f6a0e-53a1-4b0a-8f0e-6f6f2d0c7a10"

const removePath = "/kioscadmin/docker/remove/" + dockerID

// newDocker is a site with a Docker host that has one of each kind of image and volume.
func newDocker(t *testing.T) *testSite {
	s := newSite(t)
	s.Do(&state.NodeRegistered{Node: state.Node{ID: dockerID, Name: "docker-9", Role: state.AgentNode}})
	require.NoError(t, s.Store().View(func(tx *state.Tx) error {
		cluster, _, err := tx.Cluster()
		s.cluster.id = cluster.ID
		return err
	}))
	size := int64(3 << 20)
	ours := func(name, project string) wire.DockerVolume {
		return wire.DockerVolume{
			Name:    "kiosc-" + name,
			Ours:    true,
			Cluster: s.cluster.id,
			Project: project,
			Volume:  name,
		}
	}
	s.cluster.stock = &wire.Resources{
		Images: []wire.DockerImage{
			{ID: "sha256:used", Tags: []string{"postgres:17"}, Size: 9 << 20, Used: 12, UsedBy: []string{"db", "db2"}},
			{ID: "sha256:named", Tags: []string{"nginx:latest"}, Size: 7 << 20},
			{ID: "sha256:digest", Digests: []string{"app@sha256:" + strings.Repeat("ab", 32)}, Size: 1},
			{ID: "sha256:old", Tags: []string{"old:1", "old:2"}, Size: 5 << 20},
			{ID: "sha256:0123456789abcdef", Size: 2 << 20},
		},
		Volumes: []wire.DockerVolume{
			{Name: "nameless", Anonymous: true, Size: &size},
			{Name: "nameless-used", Anonymous: true, Used: 1, UsedBy: []string{"db"}},
			{Name: "somebodys"},
			{Name: "other-kiosc", Cluster: "another", Project: s.Project, Volume: "data"},
			{Name: "old-agents", Ours: true},
			ours("data", s.Project), ours("forgotten", s.Project), ours("lost", "no project any more"),
		},
	}
	c := state.FlatContainer{
		ID:        "5a1f0a0e-53a1-4b0a-8f0e-6f6f2d0c7a11",
		Project:   s.Project,
		CreatedAt: time.Now().UTC(),
		Spec: spec.Spec{
			Title:          "App",
			Repository:     "docker.io/library/nginx",
			Port:           80,
			Timeout:        60,
			MaxRetries:     5,
			InactivityDays: 7,
			Volumes:        []spec.VolumeMount{{Name: "data", Path: "/data"}},
		},
	}
	s.Do(&state.ContainerCreated{Container: c, User: "owner"})
	c.ID, c.Title, c.Volumes = "5a1f0a0e-53a1-4b0a-8f0e-6f6f2d0c7a12", "Pinned", nil
	c.Repository, c.Tag = "app@sha256", strings.Repeat("ab", 32)
	s.Do(&state.ContainerCreated{Container: c, User: "owner"})
	return s
}

func (s *testSite) admin() auth.Actor {
	a, err := s.Service.People.BySession(s.Sessions["root"])
	require.NoError(s.T, err)
	return a
}

// removal says what would become of one thing, or what has become of it.
func (s *testSite) removal(kind, id string, really bool) site.DockerRemoved {
	s.T.Helper()
	things := site.PruneSelection{Volumes: []string{id}}
	if kind == site.KindImage {
		things = site.PruneSelection{Images: []string{id}}
	}
	out, err := s.Service.Site.RemoveFromDocker(s.T.Context(), s.admin(), dockerID, things, really)
	require.NoError(s.T, err)
	require.Len(s.T, out.Results, 1)
	return out.Results[0]
}

func TestRemovalFromDocker(t *testing.T) {
	s := newDocker(t)
	hosts, err := s.Service.Site.Docker(t.Context(), s.admin(), true)
	require.NoError(t, err)
	swept := make(map[string]bool)
	for _, host := range hosts {
		if host.ID == dockerID {
			for _, i := range host.Images {
				swept[i.ID] = i.Prunable
			}
			for _, v := range host.Volumes {
				swept[v.Name] = v.Prunable
			}
		}
	}
	for _, one := range []struct {
		kind, id, note, refused string
		swept                   bool
	}{
		{"image", "sha256:used", "", "In use by the Docker container db.", false},
		{"image", "sha256:named", "The app Mice / App needs this image to start.", "", false},
		{"image", "sha256:digest", "The app Mice / Pinned needs this image to start.", "", false},
		{"image", "sha256:old", "", "", true},
		{"image", "sha256:0123456789abcdef", "", "", true},
		{"volume", "nameless", "", "", true},
		{"volume", "nameless-used", "", "In use by the Docker container db.", false},
		{"volume", "somebodys", "Not created by Kiosc. It may contain user data.", "", false},
		{"volume", "other-kiosc", "Managed by another Kiosc cluster.",
			"Managed by another Kiosc cluster.", false},
		{"volume", "old-agents", "Created by Kiosc. Upgrade the host's agent to see which app uses it.",
			"Created by Kiosc. Upgrade the host's agent to see which app uses it.", false},
		{"volume", "kiosc-data", "Belongs to the app Mice / App.",
			"Belongs to the app Mice / App.", false},
		{"volume", "kiosc-forgotten", "Belongs to the project Mice, but no app uses it. It may contain user " +
			"data.", "", false},
		{"volume", "kiosc-lost", "Belongs to a deleted project. It may contain user data.", "", false},
	} {
		got := s.removal(one.kind, one.id, false)
		require.Equal(t, one.refused, got.Detail.String(), one.id)
		require.Equal(t, one.note, got.Note.String(), one.id)
		require.False(t, got.Removed)
		require.Equal(t, one.swept, swept[one.id], one.id)
		if one.refused != "" {
			require.Equal(t, one.refused, s.removal(one.kind, one.id, true).Detail.String(),
				"also who asks past the page is refused")
		}
	}
	require.Empty(t, s.cluster.done, "the host was asked for nothing")
	got := s.removal("volume", "never", true)
	require.True(t, got.Removed)
	require.Equal(t, "Already removed.", got.Detail.String())
	require.Empty(t, s.cluster.done)
}

func TestAnUnusedImageIsRemovedAfterAConfirmation(t *testing.T) {
	s := newDocker(t)
	list := s.get("root", "/kioscadmin/overview/docker").body
	for _, text := range []string{"db, db2 and 10 more", "5 MiB", "3 MiB", "unknown",
		"Belongs to the app Mice / App.",
		removePath + "?image=sha256%3aold",
		removePath + "?volume=somebodys", removePath + "?unused=images", removePath + "?unused=volumes"} {
		require.Contains(t, list, text)
	}
	for _, text := range []string{"?image=sha256%3aused", "?volume=kiosc-data", "?volume=other-kiosc",
		"?volume=nameless-used"} {
		require.NotContains(t, list, removePath+text)
	}
	page := s.get("root", removePath+"?image=sha256:old").body
	require.Contains(t, page, "the image old:1, old:2 (5 MiB)")
	require.Contains(t, page, "freeing up to 5 MiB")
	require.Contains(t, page, `name="image" value="sha256:old"`)
	require.NotContains(t, page, "cannot be undone", "nobody misses it")
	require.Empty(t, s.cluster.done, "a look removes nothing")

	require.Equal(t, http.StatusForbidden,
		s.send("root", http.MethodPost, removePath, url.Values{"image": {"sha256:old"}}).status, "no token")
	require.Empty(t, s.cluster.done)
	got := s.post("root", removePath, "image", "sha256:old")
	require.Equal(t, http.StatusFound, got.status)
	require.Equal(t, []string{"remove sha256:old"}, s.cluster.done)

	events, err := s.Service.Timeline.List(s.admin(), "", timeline.Filter{Object: dockerID})
	require.NoError(t, err)
	require.Len(t, events, 1)
	require.Equal(t, "remove 1 image from the Docker host {node}", events[0].Description)
	require.Equal(t, state.EventSubmit, events[0].Status)
	require.Equal(t, "root", events[0].User)
	require.Len(t, events[0].Later, 1)
	require.Equal(t, "remove the image old:1, old:2 (5 MiB) from the Docker host docker-9",
		events[0].Later[0].Sentence())
}

func TestAllUnusedAreNamedBeforeTheyGo(t *testing.T) {
	s := newDocker(t)
	page := s.get("root", removePath+"?unused=images").body
	require.Contains(t, page, "the image old:1, old:2 (5 MiB)")
	require.Contains(t, page, "the image 0123456789ab (2 MiB)")
	require.Contains(t, page, "freeing up to 7 MiB")
	for _, kept := range []string{"sha256:named", "sha256:used", "sha256:digest"} {
		require.NotContains(t, page, kept)
	}
	page = s.get("root", removePath+"?unused=volumes").body
	require.Equal(t, 1, strings.Count(page, `name="volume"`))
	require.Contains(t, page, `value="nameless"`)
	require.Contains(t, page, "freeing 3 MiB")

	// What is confirmed goes, whatever has come to be unused since.
	s.cluster.removed = map[string]wire.PruneResult{"sha256:old": {Refused: "It is used by a Docker container."},
		"nameless": {Gone: true}}
	got := s.post("root", removePath, "image", "sha256:old", "image", "sha256:0123456789abcdef", "volume", "nameless",
		"volume", "gone")
	require.Equal(t, http.StatusOK, got.status)
	require.ElementsMatch(t, []string{"remove sha256:0123456789abcdef", "remove sha256:old", "remove nameless"},
		s.cluster.done)
	for _, text := range []string{"Removed.", "It is used by a Docker container.", "Already removed."} {
		require.Contains(t, got.body, text)
	}
	var told []string
	events, err := s.Service.Timeline.List(s.admin(), "", timeline.Filter{Object: dockerID})
	require.NoError(t, err)
	require.Len(t, events, 1)
	require.Equal(t, state.EventFailed, events[0].Outcome())
	for _, e := range events[0].Later {
		told = append(told, e.Name+" "+string(e.Status)+" "+e.Extra["detail"])
	}
	require.ElementsMatch(t, []string{"docker_remove_image OK ",
		"docker_remove_image FAILED It is used by a Docker container."}, told,
		"what was gone before isn't told twice")

	s.cluster.done = nil
	s.cluster.stock = &wire.Resources{}
	require.Contains(t, s.get("root", removePath+"?unused=images").body, "There is nothing to remove.")
	require.Equal(t, http.StatusFound, s.post("root", removePath).status)
	require.Empty(t, s.cluster.done)
}

func TestAVolumeThatMayHoldDataHasAWarning(t *testing.T) {
	s := newDocker(t)
	page := s.get("root", removePath+"?volume=somebodys").body
	require.Contains(t, page, "The volume somebodys: Not created by Kiosc. It may contain user data. This "+
		"cannot be undone.")
	require.Contains(t, page, "freeing an unknown amount of disk space")
	page = s.get("root", removePath+"?volume=kiosc-data").body
	require.Contains(t, page, "The volume kiosc-data: Belongs to the app Mice / App.")
	require.NotContains(t, page, ">Remove</button>")
	require.Equal(t, http.StatusFound, s.post("root", removePath, "volume", "kiosc-forgotten").status)
	require.Equal(t, []string{"remove kiosc-forgotten"}, s.cluster.done)
}

func TestADockerHostThatIsLostBeforeARemoval(t *testing.T) {
	s := newDocker(t)
	s.cluster.lost = true
	got := s.post("root", removePath, "image", "sha256:old")
	require.Equal(t, http.StatusOK, got.status)
	require.Contains(t, got.body, "did not report a result")
	s.cluster.stock = &wire.Resources{Error: "Its Docker Engine does not respond."}
	for _, got := range []answer{s.get("root", removePath+"?image=sha256:old"),
		s.post("root", removePath, "image", "sha256:old")} {
		require.Equal(t, http.StatusFound, got.status)
	}
	require.Contains(t, s.get("root", "/kioscadmin/overview/docker").body, "Its Docker Engine does not respond.")
}

func TestRemovalsAreForAdministrators(t *testing.T) {
	s := newDocker(t)
	for _, user := range []string{"owner", "outsider"} {
		require.Equal(t, http.StatusForbidden, s.get(user, removePath+"?image=sha256:old").status)
		require.Equal(t, http.StatusForbidden, s.post(user, removePath, "image", "sha256:old").status)
	}
	require.Empty(t, s.cluster.done)
	require.Equal(t, http.StatusNotFound, s.get("root", "/kioscadmin/docker/remove/nonsense?image=a").status)
	require.Equal(t, http.StatusNotFound,
		s.post("root", "/kioscadmin/docker/remove/0b4cb5d2-6f0e-4d4f-9d6e-0f0a3c1b7a55", "image", "a").status)
	_, err := s.Service.Site.RemoveFromDocker(t.Context(), s.admin(), dockerID,
		site.PruneSelection{Images: make([]string, site.MaxDockerRemoval+1)}, true)
	require.Equal(t, fault.Invalid, fault.CodeOf(err))
}

func TestDockerTabLeadsToContainersAndProjects(t *testing.T) {
	s := newDocker(t)
	const app = "5a1f0a0e-53a1-4b0a-8f0e-6f6f2d0c7a11"
	size := int64(3 << 20)
	s.cluster.stock = &wire.Resources{
		Images: []wire.DockerImage{
			{ID: "sha256:a", Size: 1 << 20, Used: 4, UsedBy: []string{"kiosc-" + app + "-2", "db"}},
			{ID: "sha256:b", Size: 5 << 20},
		},
		Networks: []wire.DockerNetwork{{Name: "kiosc-01234567-" + s.Project, Ours: true}},
		Volumes:  []wire.DockerVolume{{Name: "v", Size: &size, Used: 2}},
	}
	page := s.get("root", "/kioscadmin/overview/docker").body
	for _, text := range []string{
		`<a href="/containers/detail/` + app + `">Mice / App</a>, db and 2 more`,
		`<a href="/containers/` + s.Project + `">Mice</a>`,
		"(up to 6 MiB in total)", "(3 MiB in total)", ">2 Docker containers<", ">unused<",
	} {
		require.Contains(t, page, text)
	}
}
