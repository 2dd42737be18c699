package cli_test

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/oci"
	"kiosc/cluster/oci/ocitest"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/timeline"
)

var (
	firstBuild  = ocitest.Image{Name: "nginx:latest", Layers: []string{"base", "first"}}
	secondBuild = ocitest.Image{Name: "nginx:latest", Layers: []string{"base", "second"}}
)

func (s *testSite) imageFile(content []byte) string {
	file := filepath.Join(s.T.TempDir(), "image.tar")
	require.NoError(s.T, os.WriteFile(file, content, 0o600))
	return file
}

func (s *testSite) saved(images ...ocitest.Image) string {
	return s.imageFile(ocitest.Tar(ocitest.Classic(images...)))
}

// push returns the progress of a successful push.
func (s *testSite) push(args ...string) string {
	s.T.Helper()
	_, stderr, code := s.run(append([]string{"image", "push"}, args...)...)
	require.Zero(s.T, code, stderr)
	return stderr
}

func (s *testSite) images(project string) (list []client.Image) {
	s.T.Helper()
	require.NoError(s.T, json.Unmarshal([]byte(s.ok("image", "ls", project, "--json")), &list))
	return list
}

func (s *testSite) client(user string) *client.Client {
	c, err := client.New(client.Config{URL: s.addr, Token: s.Token(s.Users[user], state.ScopeAll, "")})
	require.NoError(s.T, err)
	return c
}

func announce(image ocitest.Image) client.ImageUploadInput {
	in := client.ImageUploadInput{Name: image.Name}
	for _, content := range append([]string{string(image.Config())}, image.Layers...) {
		in.Blobs = append(in.Blobs, client.ImageBlob(oci.BlobOf([]byte(content))))
	}
	return in
}

func TestImagePush_SendsOnlyMissingLayers(t *testing.T) {
	s := newSite(t)
	s.as("contributor")
	require.Contains(t, s.push("Mice", s.saved(firstBuild)), "Pushing nginx:latest: 2 of 2 layers are missing")
	layout, _ := ocitest.Layout(secondBuild)
	s.stdin = string(ocitest.Gzip(ocitest.Tar(layout)))
	progress := s.push("Mice", "-")
	require.Contains(t, progress, "1 of 2 layers are missing")
	require.Equal(t, 1, strings.Count(progress, "Layer "))
	require.Contains(t, s.push("Mice", s.saved(secondBuild), "--name", "lab/copy"), "0 of 2 layers are missing")
	require.Regexp(t, `^NAME +ID +SOURCE .*\nlab/copy:latest +(\w{12}) +pushed +linux/amd64 .*\n`+
		`nginx:latest +`+secondBuild.ID()[7:19]+` +pushed .*\n$`, s.ok("image", "ls", "Mice"),
		"a replaced version that never ran is gone")

	noise := make([]byte, 2*managertest.MaxBody) // more than the server accepts in other requests
	_, _ = rand.Read(noise)
	s.push("Mice", s.saved(ocitest.Image{Name: "large:1", Layers: []string{string(noise)}}))
	require.NotContains(t, s.ok("image", "rm", "Mice", "large:1", "lab/copy"), "large")
	require.Len(t, s.images("Mice"), 1)

	events, err := s.Service.Timeline.List(auth.Operator(), s.Project, timeline.Filter{})
	require.NoError(t, err)
	require.Equal(t, []string{"image_remove", "image_remove", "image_push"},
		[]string{events[0].Name, events[1].Name, events[2].Name})
	found, err := s.Service.Images.FindImage(t.Context(), auth.Operator(), s.Project, spec.Spec{Repository: "nginx"})
	require.NoError(t, err)
	require.True(t, found.Found)
	require.Equal(t, []uint16{8080}, found.Ports)
}

func TestImagePush_WarnsIfNoHostHasTheArchitecture(t *testing.T) {
	s := newSite(t)
	register := func(id, name, architecture string) {
		s.Do(&state.NodeRegistered{Node: state.Node{ID: id, Name: name, Role: state.AgentNode, Version: "test",
			Architecture: architecture}})
	}
	push := func(platform string) string {
		return s.push("Mice", s.saved(ocitest.Image{Name: "app:1", Platform: platform, Layers: []string{"base"}}))
	}
	register(managertest.Host, "docker-1", "amd64")
	require.Regexp(t, "Warning: No Docker host .* arm64.*--platform linux/amd64", push("linux/arm64"))
	require.NotContains(t, push("linux/amd64")+push("linux/386"), "Warning")
	second := s.AddHost("docker-2")
	require.NotContains(t, push("linux/arm64"), "Warning", "an older agent reports no architecture")
	register(second, "docker-2", "arm64")
	require.NotContains(t, push("linux/arm64"), "Warning")
}

func TestImagePush_ResumesAfterAnInterruption(t *testing.T) {
	s := newSite(t)
	c, in := s.client("owner"), announce(firstBuild)
	_, err := c.StartImageUpload(t.Context(), s.Project, in)
	require.NoError(t, err)
	require.NoError(t, c.UploadImageBlob(t.Context(), s.Project, in.Blobs[1].Digest, strings.NewReader("base")))
	require.Error(t, c.UploadImageBlob(t.Context(), s.Project, in.Blobs[2].Digest,
		io.MultiReader(strings.NewReader("fir"), iotest.ErrReader(errors.New("interrupted")))))
	require.ErrorContains(t, c.UploadImageBlob(t.Context(), s.Project, in.Blobs[2].Digest, strings.NewReader("wrong")),
		"does not match its digest")
	require.Empty(t, s.images("Mice"))
	require.Contains(t, s.push("Mice", s.saved(firstBuild)), "1 of 2 layers are missing")

	require.NoError(t, s.Content.Delete(t.Context(), oci.Key(in.Blobs[1].Digest)))
	require.Contains(t, s.push("Mice", s.saved(firstBuild)), "1 of 2 layers are missing", "a push repairs the store")
}

func TestImagePush_GainsNothingFromOtherProjects(t *testing.T) {
	s := newSite(t)
	s.push("Mice", s.saved(firstBuild))
	other := uuid.NewString()
	s.Do(&state.ProjectCreated{Owner: s.Users["outsider"],
		Project: state.Project{ID: other, Title: "Rats", Type: state.TypeProject}})
	c, in := s.client("outsider"), announce(firstBuild)
	finish := func() error {
		_, err := c.CreateImage(t.Context(), other, client.ImageInput{Name: "mine", Config: firstBuild.ID()})
		return err
	}
	require.ErrorContains(t, finish(), "never started")
	upload, err := c.StartImageUpload(t.Context(), other, in)
	require.NoError(t, err)
	require.Len(t, upload.Missing, 3)
	require.ErrorContains(t, finish(), "was not uploaded")
	require.NoError(t, c.UploadImageBlob(t.Context(), other, firstBuild.ID(),
		strings.NewReader(string(firstBuild.Config()))))
	require.ErrorContains(t, c.UploadImageBlob(t.Context(), other, in.Blobs[1].Digest, strings.NewReader("")), "digest")
	require.ErrorContains(t, finish(), "was not uploaded")
	found, err := s.Service.Images.FindImage(t.Context(), auth.Operator(), other, spec.Spec{Repository: "nginx"})
	require.NoError(t, err)
	require.False(t, found.Found)

	s.as("outsider")
	require.Contains(t, s.refused(1, "image", "rm", "Rats", firstBuild.ID()), "no such image")
	require.Contains(t, s.push("Rats", s.saved(secondBuild)), "2 of 2 layers are missing")
	s.as("owner")
	require.Equal(t, firstBuild.ID(), s.images("Mice")[0].ID)
}

func TestImagePush_KeepsToTheAllowListAndQuotas(t *testing.T) {
	s := newSite(t)
	sized := func(name, fill string) string {
		return s.saved(ocitest.Image{Name: name, Layers: []string{strings.Repeat(fill, 6<<10)}})
	}
	s.as("root")
	s.ok("image-allow-list", "set", "lab/*")
	require.Contains(t, s.refused(1, "image", "push", "Mice", sized("other:1", "a")), "is not allowed on this site")
	s.ok("image-allow-list", "set", "--all")
	require.Contains(t, s.refused(1, "image", "push", "Mice", sized("kiosc.invalid/copy:1", "a")), "is not allowed")

	s.ok("quota", "set", "Mice", "--images", "10k")
	s.UploadImage(s.Project, ocitest.Image{Name: "resumed", Layers: []string{strings.Repeat("a", 6<<10)}})
	require.Contains(t, s.refused(1, "image", "push", "Mice", sized("lab/b:1", "b")), "Unfinished pushes use")
	s.push("Mice", sized("lab/a:1", "a"))
	s.push("Mice", sized("lab/same:1", "a"))
	require.Contains(t, s.refused(1, "image", "push", "Mice", sized("lab/b:1", "b")), "image quota of this project")
	require.Regexp(t, `6\.\d+ ?KiB of 10 ?KiB`, s.ok("quota", "ls"))
	s.ok("quota", "set", "Mice", "--images", "none")
	s.ok("quota", "set", "site", "--images", "10k")
	require.Contains(t, s.refused(1, "image", "push", "Mice", sized("lab/b:1", "b")), "image quota of this site")
	s.ok("image", "rm", "Mice", "lab/a:1", "lab/same:1")
	s.push("Mice", sized("lab/b:1", "b"))
}

func TestImagePush_ExplainsBadInput(t *testing.T) {
	s := newSite(t)
	arm := ocitest.Image{Name: "nginx:latest", Platform: "linux/arm64", Layers: []string{"arm"}}
	platforms, _ := ocitest.Layout(firstBuild, arm)
	refused := func(code int, want string, args ...string) {
		t.Helper()
		require.Contains(t, s.refused(code, append([]string{"image", "push", "Mice"}, args...)...), want)
	}
	refused(1, "missing.tar: no such file", "missing.tar")
	refused(1, "is a directory", t.TempDir())
	refused(1, "not a tar file", s.imageFile([]byte("FROM scratch")))
	refused(2, "has no name", s.saved(ocitest.Image{}))
	refused(2, "a:1 or b:1", s.saved(ocitest.Image{Name: "a:1 b:1"}))
	refused(2, "nginx:latest for linux/amd64, nginx:latest for linux/arm64", s.imageFile(ocitest.Tar(platforms)))
	refused(1, "in lowercase", s.saved(firstBuild), "--name", "App")
	refused(1, "only Linux images", s.saved(ocitest.Image{Name: "win", Platform: "windows/amd64"}))
	require.Empty(t, s.images("Mice"))

	s.push("Mice", s.imageFile(ocitest.Tar(platforms)), "--platform", "linux/arm64/v8")
	s.push("Mice", s.saved(firstBuild, ocitest.Image{Name: "tool:2", Layers: []string{"tool"}}), "--name", "tool:2")
	list := s.images("Mice")
	require.Equal(t, []string{arm.ID(), "tool:2"}, []string{list[0].ID, list[1].Name})
	s.as("guest")
	refused(1, "does not allow this", s.saved(firstBuild))
}

func TestImageRemove_KeepsWhatContainersUse(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	run := func(action state.Action, image ocitest.Image) {
		s.push("Mice", s.saved(image))
		s.Do(&state.ActionRequested{Container: id, Action: action, NewImage: true, Time: time.Now().UTC()})
		s.ReportExactImage(id, image.ID(), "")
	}
	run(state.Start, firstBuild)
	run(state.Restart, secondBuild)
	require.Contains(t, s.ok("image", "ls", "Mice"), firstBuild.ID()[7:19]+"  earlier push", "for a rollback")
	for _, image := range []string{"nginx", secondBuild.ID()} {
		require.Contains(t, s.refused(1, "image", "rm", "Mice", image), "The app App uses this image.")
	}
	require.NotContains(t, s.ok("image", "rm", "Mice", firstBuild.ID()[7:19]), "earlier push")
	require.Contains(t, s.refused(1, "image", "rm", "Mice", ""), "no such image")
}

func TestImagePush_WaitsForTheEndOfAnUpgrade(t *testing.T) {
	t.Parallel()
	s := managertest.New(t, service.Config{})
	s.Level = state.ReleaseA3110a68 - 1
	s.Fill()
	_, err := s.Service.Images.StartPush(t.Context(), auth.Operator(), s.Project, "app", []oci.Blob{oci.BlobOf(nil)})
	require.Equal(t, fault.Unavailable, fault.CodeOf(err), err)
}
