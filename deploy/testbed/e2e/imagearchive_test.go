//go:build e2e

package e2e_test

import (
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// TestImageArchive_ReplacesTheRegistry moves images between both kinds of engine, with no other copy left.
func TestImageArchive_ReplacesTheRegistry(t *testing.T) {
	t.Parallel()
	s := startStoreSite(t, testbed.Options{
		Engines: []testbed.Engine{testbed.Classic, testbed.Containerd},
		Labels:  map[string]map[string]string{"d1": {"host": "d1"}, "d2": {"host": "d2"}},
	})
	hosts := []string{"d1", "d2"}
	on := func(host string) string { return "--constraints=node.labels.host == " + host }
	wipe := func() {
		for _, host := range hosts {
			if all := strings.Fields(s.Machines.Docker(host, "ps", "--all", "--quiet")); len(all) > 0 {
				s.Machines.Docker(host, append([]string{"rm", "--force"}, all...)...)
			}
			s.Machines.Docker(host, "image", "prune", "--all", "--force")
		}
	}

	// Each host pulls one image and builds another.
	type app struct{ id, build, digest, to string }
	var apps []app
	for i, host := range hosts {
		pulled, built := "pulled-"+host, "built-"+host
		digest := s.push(pulled, pulled)
		s.build(host, built, built)
		apps = append(apps, app{s.app(pulled, pulled, on(host)), pulled, digest, hosts[1-i]},
			app{s.app(built, built, on(host)), built, "", hosts[1-i]})
	}
	for _, a := range apps {
		s.do("start", a.id)
	}
	s.Wait(settling, "the images to be archived", func() bool {
		s.CLI("task", "run", "archive-images")
		var list []client.Image
		s.Get("/containers/api/images/"+s.Project(), &list)
		return len(list) == len(apps)
	})
	for _, a := range apps {
		s.do("stop", a.id)
		s.CLI("container", "update", a.id, on(a.to))
	}
	wipe()
	s.registry.SetFault("pulled-d1", testbed.RegistryError(http.StatusServiceUnavailable, ""))
	s.registry.Delete("pulled-d2", apps[2].digest)
	for _, a := range apps {
		s.do("start", a.id)
		s.requireRuns(a.id, a.to, a.build, a.digest)
		require.False(t, s.LogHas(a.id, "The image has changed"))
	}

	s.CLI("settings", "set", "KIOSC_IMAGE_ARCHIVE=false") // as on an upgraded site

	// A pushed name wins over the registry and over the host's image, but only in its project.
	name := s.registry.Addr + "/pushed:1"
	push := func(host, build string) {
		s.build(host, "pushed", build)
		cmd := exec.Command(s.Binary(), "image", "push", s.Project(), name)
		cmd.Env = append(os.Environ(), "DOCKER_HOST=unix://"+s.Machines.Socket(host),
			"KIOSC_ADDR=http://"+s.Manager(1).Addr, "KIOSC_TOKEN="+s.Token)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, string(out))
		s.Machines.Docker(host, "rmi", name)
	}
	s.push("pushed", "registry")
	push("d2", "first")
	s.build("d1", "pushed", "host")
	id := s.app("pushed", "pushed", on("d1"))
	s.do("start", id)
	s.requireRuns(id, "d1", "first", "")
	require.Equal(t, "host", s.Machines.Docker("d1", "inspect", "--format", "{{.Config.Labels.build}}", name))

	push("d1", "second")
	s.CLI("container", "update", id, on("d2"), "--wait=2m")
	s.do("stop", id)
	s.do("start", id)
	s.requireRuns(id, "d2", "first", "")
	s.do("update-image", id)
	s.requireRuns(id, "d2", "second", "")

	s.CLI("project", "create", "Other", "--owner", "admin")
	s.CLI("container", "create", "Other", "--title", "App", "--repository", s.registry.Addr+"/pushed", "--tag", "1",
		"--pull-policy", "never", on("d2"))
	require.Contains(t, s.FailingCLI("container", "start", "Other/App", "--wait=2m"), "is not on this Docker host")

	s.CLI("container", "rollback", id, "--wait=2m")
	s.requireRuns(id, "d2", "first", "")
}
