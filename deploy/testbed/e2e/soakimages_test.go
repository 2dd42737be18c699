//go:build e2e && soak

package e2e_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// TestSoak_ImageCopyDirections passes images from each kind of engine to each kind, with the registry down.
func TestSoak_ImageCopyDirections(t *testing.T) {
	classic, containerd := testbed.Classic, testbed.Containerd
	for name, engines := range map[string][]testbed.Engine{
		"classic":    {classic, classic, containerd},
		"containerd": {containerd, containerd, classic},
	} {
		t.Run(name, func(t *testing.T) {
			s := startStoreSite(t, testbed.Options{Engines: engines})
			s.CLI("node", "drain", "d2")
			s.CLI("node", "drain", "d3")
			digest, pulled := s.push("pulled", "pulled"), s.app("pulled", "pulled")
			s.build("d1", "built", "built")
			built := s.app("built", "built", "--replicas=1")
			s.do("start", pulled)
			s.do("start", built)
			s.outage("pulled")
			s.outage("built")
			for _, hop := range [][2]string{{"d1", "d2"}, {"d2", "d3"}} {
				s.drainTo(hop[0], hop[1])
				s.requireRuns(pulled, hop[1], "pulled", digest)
				s.requireRuns(built, hop[1], "built", "")
				s.requireOnlyCopies(hop[1])
			}
			s.requireSameImage(pulled, built)
		})
	}
}

func TestSoak_ImageFaults(t *testing.T) {
	s := startStoreSite(t, testbed.Options{
		Engines: []testbed.Engine{testbed.Classic, testbed.Containerd, testbed.Classic},
		Grace:   grace,
	})
	s.CLI("node", "drain", "d3")

	t.Log("replicas of a local build spread")
	s.build("d2", "spread", "spread")
	spread := s.app("spread", "spread", "--replicas=2", "--pull-policy=never")
	s.do("start", spread)
	for _, host := range []string{"d1", "d2"} {
		require.Len(t, strings.Fields(s.Machines.Docker(host, "ps", "--quiet", "--filter", "label=build=spread")), 1)
	}
	s.do("stop", spread)

	t.Log("an app whose image no other host can run stays, and the drain says why")
	s.CLI("node", "drain", "d2")
	digest, app := s.push("app", "app"), s.app("app", "app", "--max-retries=0")
	s.do("start", app)
	s.registry.Push("alien", "alien", "riscv64")
	s.Machines.Docker("d1", "pull", "--platform=linux/riscv64", s.registry.Addr+"/alien:1")
	alien := s.app("alien", "alien")
	s.do("start", alien)
	s.outage("alien")
	s.outage("app")
	before := s.Containers(alien)
	s.CLI("node", "activate", "d2")
	s.CLI("node", "drain", "d1", "--now", "--detach")
	s.requireRuns(app, "d2", "app", digest)
	s.WaitWhile(moment, func() string {
		var node client.NodeStatus
		s.Get("/kioscadmin/api/nodes/retrieve/d1", &node)
		for _, c := range node.Placed {
			if c.ID == alien && !strings.Contains(c.Note, "is built for the CPU architecture riscv64") {
				return "the note is: " + c.Note
			}
		}
		return ""
	})
	require.Equal(t, before, s.Containers(alien))
	require.Equal(t, "running", s.State(alien))
	s.do("stop", alien)
	require.Contains(t, s.CLI("node", "drain", "d1", "--now"), "d1")
	require.Contains(t, s.CLI("node", "inspect", "d1"), "exists only on this host")

	t.Log("a failover with the registry down copies the image from a drained host")
	s.CLI("node", "activate", "d3")
	s.Machines.Kill("d2", testbed.PowerOff)
	s.requireRuns(app, "d3", "app", digest)
	s.requireSameImage(app)

	t.Log("if no host has the image, the error names the cause and the remedies")
	s.do("stop", app)
	s.registry.SetFault("app", nil)
	newer := s.push("app", "newer")
	s.registry.Delete("app", digest)
	s.Machines.Docker("d3", "rm", s.Containers(app)["d3"][0])
	s.removeImage("d1", "app")
	s.removeImage("d3", "app")
	said := s.FailingCLI("container", "start", app, "--wait=2m")
	require.Contains(t, said, "the registry no longer has")
	require.Contains(t, said, "use Update image")
	require.Contains(t, said, "need a newer agent: d2")
	s.do("update-image", app)
	s.requireRuns(app, "d3", "newer", newer)
}

// Another project's private image is neither copied nor a reason to choose a host.
func TestSoak_PrivateImage(t *testing.T) {
	s := startStoreSite(t, testbed.Options{Engines: []testbed.Engine{testbed.Containerd, testbed.Classic}})
	s.push("private", "secret")
	owner := s.Create("owner", map[string]any{"repository": s.registry.Addr + "/private",
		"registry_user": "ana", "registry_password": "secret", "constraints": []string{"node.name == d1"}})
	s.do("start", owner)
	s.registry.SetFault("private", testbed.RegistryError(http.StatusForbidden, "DENIED"))
	var project, other struct {
		ID string `json:"sodar_uuid"`
	}
	require.NoError(t, json.Unmarshal([]byte(s.CLI("project", "create", "Other", "--owner=admin", "--json")), &project))
	_, raw := s.Request(http.MethodPost, "/containers/api/create/"+project.ID, map[string]any{"title": "other",
		"repository": s.registry.Addr + "/private", "tag": "1", "container_port": 8080, "max_retries": 0})
	require.NoError(t, json.Unmarshal(raw, &other))
	require.Contains(t, s.FailingCLI("container", "start", other.ID, "--wait=2m"), "no access to the image")
	require.Empty(t, s.Machines.Docker("d2", "images", "--quiet", "--filter", "label=build=secret"))

	// Where the project has no other choice, it gets no copy either.
	s.CLI("container", "update", other.ID, "--constraints=node.name == d2")
	require.Contains(t, s.FailingCLI("container", "start", other.ID, "--wait=2m"), "no access to the image")
}
