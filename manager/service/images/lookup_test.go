package images_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/images"
)

// dockerHost plays one that is asked for images.
type dockerHost struct {
	asked  []wire.CheckImage
	answer wire.ImageChecked
}

func (h *dockerHost) CheckImage(_ context.Context, node string, what *wire.CheckImage) (*wire.ImageChecked, error) {
	if what.Local == "local/shiny:1" {
		return &wire.ImageChecked{Ports: []uint16{3838}, Volumes: []string{"/data", "/sys/fs/cgroup"}}, nil
	}
	if what.Image == "" && what.Registry == nil { // the response of an older agent
		return &wire.ImageChecked{Missing: "the image name is not valid"}, nil
	}
	h.asked = append(h.asked, *what)
	answer := h.answer
	return &answer, nil
}

func TestFindImage_LocalImageHasPortsAndVolumes(t *testing.T) {
	t.Parallel()
	host := new(dockerHost)
	s := managertest.New(t, service.Config{Images: host})
	s.Fill()
	found, err := s.Service.Images.FindImage(t.Context(), auth.Operator(), s.Project,
		spec.Spec{Repository: "local/shiny", Tag: "1"})
	require.NoError(t, err)
	require.Equal(t, images.FoundImage{Found: true, Ports: []uint16{3838}, Volumes: []string{"/data"}}, found)
	require.Empty(t, host.asked, "no registry is contacted")
}

func TestFindImage(t *testing.T) {
	t.Parallel()
	host := &dockerHost{answer: wire.ImageChecked{Missing: "there is no image x in its registry (manifest unknown)"}}
	s := managertest.New(t, service.Config{Images: host})
	s.Fill()
	// An app was started with an image that has come from a registry.
	at := time.Now().UTC()
	id := s.Container("App")
	c, _ := s.Read(id)
	c.Spec().Repository = "registry.example.org/app"
	s.Do(&state.ContainerUpdated{Container: id, Spec: *c.Spec(), Secrets: c.Container.Secrets,
		Seen: c.Container.ModifiedAt, Time: at})
	s.Do(&state.ActionRequested{Container: id, Action: state.Start, User: "owner", Time: at})
	s.Do(&state.ContainerPlaced{Container: id, Generation: 1, Node: managertest.Host})
	s.Do(&state.ContainerReported{Container: id, Node: managertest.Host, Generation: 1, Seq: 1, Done: true,
		State: state.Running, DockerID: "d", ImageID: "sha256:1", ImageDigest: "sha256:2", Time: at})
	s.Do(&state.ImageAllowListSet{Patterns: []string{"registry.example.org/**", "10.0.0.1:80/**"}})
	owner, err := s.Service.People.BySession(s.Sessions["owner"])
	require.NoError(t, err)
	_, err = s.Service.Images.SetRegistry(t.Context(), owner, s.Project,
		images.RegistryInput{Host: "registry.example.org", User: "robot", Password: "p"})
	require.NoError(t, err)

	find := func(repository, tag string) (images.FoundImage, error) {
		return s.Service.Images.FindImage(t.Context(), owner, s.Project, spec.Spec{Repository: repository, Tag: tag})
	}
	found, err := s.Service.Images.FindImage(t.Context(), auth.Operator(), s.Project, // with its own rate limit
		spec.Spec{Repository: "10.0.0.1:80/admin", Tag: "1"})
	require.NoError(t, err)
	require.Equal(t, images.FoundImage{}, found, "nobody learns what is at other addresses")
	found, err = find("Nginx", "1")
	require.NoError(t, err)
	require.Contains(t, found.Problem, "Enter nginx as the image")
	found, err = find("nginx", "1")
	require.NoError(t, err)
	require.Contains(t, found.Problem, "is not allowed on this site")
	require.Empty(t, host.asked)

	found, err = find(" registry.example.org/app", "2")
	require.NoError(t, err)
	require.Equal(t, images.FoundImage{Problem: "There is no image x in its registry."}, found)
	require.Equal(t, []wire.CheckImage{{Image: "registry.example.org/app:2", Registry: &wire.RegistryLogin{
		Host: "registry.example.org", User: "robot", Password: "p"}}}, host.asked)
	_, err = find("registry.example.org/app", "2")
	require.NoError(t, err)
	require.Len(t, host.asked, 1, "the answer holds for a while")
	for tag := 3; err == nil; tag++ { // until one comes right after another
		require.Less(t, tag, 100, "nobody is told to wait")
		_, err = find("registry.example.org/app", strconv.Itoa(tag))
	}
	require.Equal(t, fault.TooMany, fault.CodeOf(err))

	repositories, err := s.Service.Images.UsedImages(owner)
	require.NoError(t, err)
	require.Equal(t, []string{"registry.example.org/app"}, repositories)
	outsider, err := s.Service.People.BySession(s.Sessions["outsider"])
	require.NoError(t, err)
	repositories, err = s.Service.Images.UsedImages(outsider)
	require.NoError(t, err)
	require.Empty(t, repositories)
}

func TestFindImage_ConcealsPrivateImagesOfOtherProjects(t *testing.T) {
	t.Parallel()
	s := managertest.New(t, service.Config{Images: new(dockerHost)})
	s.Fill()
	secret := state.Project{ID: uuid.NewString(), Title: "Secret", Type: state.TypeProject}
	s.Do(&state.ProjectCreated{Owner: s.Users["owner"], Project: secret})
	owner, err := s.Service.People.BySession(s.Sessions["owner"])
	require.NoError(t, err)
	_, err = s.Service.Images.SetRegistry(t.Context(), owner, secret.ID,
		images.RegistryInput{Host: "docker.io", User: "robot", Password: "p"})
	require.NoError(t, err)
	in := apps.ContainerInput{Spec: s.Service.Apps.NewSpec()}
	in.Title, in.Repository, in.Tag = "App", "docker.io/local/shiny", "1"
	_, err = s.Service.Apps.CreateContainer(t.Context(), owner, secret.ID, in)
	require.NoError(t, err)

	image := spec.Spec{Repository: "local/shiny", Tag: "1"}
	found, err := s.Service.Images.FindImage(t.Context(), owner, s.Project, image)
	require.NoError(t, err)
	require.Equal(t, []uint16{3838}, found.Ports)
	contributor, err := s.Service.People.BySession(s.Sessions["contributor"])
	require.NoError(t, err)
	found, err = s.Service.Images.FindImage(t.Context(), contributor, s.Project, image)
	require.NoError(t, err)
	require.Zero(t, found, "not even from the cache")
}
