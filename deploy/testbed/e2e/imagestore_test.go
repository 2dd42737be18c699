//go:build e2e

package e2e_test

import (
	"net/http"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// storeSite is a cluster with a registry. Images differ by their label "build".
type storeSite struct {
	*testbed.Cluster
	registry *testbed.MockRegistry
}

func startStoreSite(t *testing.T, o testbed.Options) storeSite {
	o.Managers, o.Agents = 1, len(o.Engines)
	c := testbed.StartCluster(t, o)
	return storeSite{c, c.Machines.MockRegistry()}
}

func (s storeSite) push(repository, build string) (digest string) {
	return s.registry.Push(repository, build, runtime.GOARCH)
}

func (s storeSite) build(host, repository, build string) {
	s.Machines.Docker(host, "import", "--change", `ENTRYPOINT ["/app"]`, "--change", "LABEL build="+build,
		s.registry.Layer, s.registry.Addr+"/"+repository+":1")
}

// keepUntagged imitates Docker 28, which keeps a pulled image, without its digest, when the tag moves. Docker 26
// deletes it.
func (s storeSite) keepUntagged(repository string) {
	s.Machines.Docker("d1", "tag", s.registry.Addr+"/"+repository+":1", "untagged")
}

// app creates a container, with flags of kiosc container update.
func (s storeSite) app(title, repository string, flags ...string) string {
	id := s.Create(title, map[string]any{"repository": s.registry.Addr + "/" + repository})
	if len(flags) > 0 {
		s.CLI(append([]string{"container", "update", id}, flags...)...)
	}
	return id
}

func (s storeSite) do(action, id string) {
	s.Helper()
	s.CLI("container", action, id, "--wait=2m")
}

func (s storeSite) requireMissingBuild(action, id string) {
	s.Helper()
	require.Contains(s, s.FailingCLI("container", action, id, "--wait=2m"), "is not on this Docker host; build or load")
}

// requireRuns waits until an app's only Docker container runs a build on a host, and checks the recorded digest.
func (s storeSite) requireRuns(id, host, build, digest string) {
	s.Helper()
	s.WaitWhile(moment, func() string {
		var all []client.Instance
		s.Get("/containers/api/instances/"+id, &all)
		if len(all) == 0 { // only pools are listed
			all = make([]client.Instance, 1)
			s.Get("/containers/api/detail/"+id, &all[0])
		}
		if len(all) != 1 || all[0].State != "running" {
			return "not running:\n" + strings.Join(s.Log(id), "\n")
		}
		got := s.Machines.Docker(host, "ps", "--filter", "label=kiosc.container="+all[0].UUID, "--format",
			`{{.Label "build"}}`)
		if got != build {
			return host + " runs " + got + " instead of " + build
		}
		return ""
	})
	s.Wait(moment, "the app responds", func() bool {
		status, _ := s.Request(http.MethodGet, "/containers/proxy/"+id+"/program", nil)
		return status == http.StatusOK
	})
	require.Equal(s, digest, s.digest(id))
}

func (s storeSite) digest(id string) string {
	var c struct {
		Digest string `json:"image_digest"`
	}
	s.Get("/containers/api/detail/"+id, &c)
	return c.Digest
}

func (s storeSite) waitLog(id, text string) {
	s.Helper()
	s.Wait(settling, "the log to contain "+text, func() bool { return s.LogHas(id, text) })
}

func TestImageStore_LifeCycle(t *testing.T) {
	t.Parallel()
	testbed.EachEngine(t, func(t *testing.T, kind testbed.Engine) {
		s := startStoreSite(t, testbed.Options{Engines: []testbed.Engine{kind}, Disks: map[string]string{"d1": "400m"}})
		s.localBuildStaysLocal("single")
		s.localBuildStaysLocal("pool", "--replicas=1")
		s.pruneKeepsPinnedBuilds()
		s.registryImageStaysRemote("remote")
		s.registryImageStaysRemote("remote-pool", "--replicas=1")
		s.digestSurvivesMovedTag()
		s.manualPullCounts()
		s.removedBuildIsNotPulled("removed")
		s.removedBuildIsNotPulled("removed-pool", "--replicas=1")
		s.discardedLimitIsReported()

		require.NotContains(t, s.CLI("cluster", "status"), "Docker's data is nearly full")
		fill(t, s.Machines.ImageDir("d1"), 8<<20)
		s.Wait(moment, "a warning about the disk with the images", func() bool {
			return strings.Contains(s.CLI("cluster", "status"), "of 400 MiB are free")
		})
	})
}

func (s storeSite) localBuildStaysLocal(name string, flags ...string) {
	s.push(name, "stranger")
	s.build("d1", name, "first")
	id := s.app(name, name, flags...)
	s.do("start", id)
	s.requireRuns(id, "d1", "first", "")
	s.build("d1", name, "second")
	s.do("restart", id)
	s.requireRuns(id, "d1", "first", "")
	s.do("update-image", id)
	s.requireRuns(id, "d1", "second", "")
	s.do("rollback", id)
	s.requireRuns(id, "d1", "first", "")
	s.do("stop", id)
}

func (s storeSite) removedBuildIsNotPulled(name string, flags ...string) {
	s.push(name, "stranger")
	s.build("d1", name, name)
	id := s.app(name, name, append(flags, "--max-retries=0")...)
	s.do("start", id)
	s.Machines.Docker("d1", "tag", s.registry.Addr+"/"+name+":1", name)
	s.Machines.Docker("d1", "rmi", s.registry.Addr+"/"+name+":1")
	s.requireMissingBuild("update-image", id)
	if len(flags) > 0 { // a single instance still has its exact image
		s.requireMissingBuild("restart", id)
	}
	require.Empty(s, s.Machines.Docker("d1", "images", "--quiet", "--filter", "label=build=stranger"))
	s.do("stop", id)
}

// pruneKeepsPinnedBuilds expects the stopped apps of localBuildStaysLocal.
func (s storeSite) pruneKeepsPinnedBuilds() {
	s.build("d1", "single", "third")
	s.build("d1", "pool", "third")
	s.CLI("docker", "prune", "d1", "--remove")
	for build, count := range map[string]int{"first": 2, "second": 0} {
		ids := s.Machines.Docker("d1", "images", "--quiet", "--filter", "label=build="+build)
		require.Len(s, strings.Fields(ids), count, build)
	}
}

// registryImageStaysRemote has an outdated image of the same name on the host.
func (s storeSite) registryImageStaysRemote(name string, flags ...string) {
	first, id := s.push(name, "first"), s.app(name, name, flags...)
	s.do("start", id)
	s.requireRuns(id, "d1", "first", first)
	s.build("d1", name, "outdated")
	second := s.push(name, "newer")
	s.do("update-image", id)
	s.requireRuns(id, "d1", "newer", second)
	s.do("stop", id)
}

func (s storeSite) digestSurvivesMovedTag() {
	first, id := s.push("moving", "first"), s.app("moving", "moving")
	s.do("start", id)
	s.requireRuns(id, "d1", "first", first)
	second, other := s.push("moving", "second"), s.app("other", "moving", "--pull-policy=always")
	s.do("start", other)
	s.registry.Delete("moving", first) // the host must have kept it
	s.do("restart", id)
	s.requireRuns(id, "d1", "first", first)

	// Only the agent's own record now shows that the host's images are from the registry.
	third := s.push("moving", "third")
	s.registry.Delete("moving", second)
	s.Agent(1).Restart()
	s.WaitReady()
	s.do("update-image", id)
	s.requireRuns(id, "d1", "third", third)
	s.do("rollback", id)
	s.requireRuns(id, "d1", "first", first)

	for _, step := range [][2]string{{"pause", "paused"}, {"unpause", "running"}, {"stop", "exited"}} {
		s.do(step[0], id)
		require.Equal(s, step[1], s.State(id))
	}
	s.CLI("container", "rm", id)
	s.Wait(moment, "the Docker container is removed", func() bool { return len(s.Containers(id)) == 0 })
}

func (s storeSite) manualPullCounts() {
	digest, id := s.push("manual", "pulled"), s.app("manual", "manual")
	s.Machines.Docker("d1", "pull", s.registry.Addr+"/manual:1")
	s.push("manual", "newer")
	s.do("start", id)
	s.requireRuns(id, "d1", "pulled", digest)
}

// discardedLimitIsReported hides the memory controller in the Docker host's private mount namespace.
func (s storeSite) discardedLimitIsReported() {
	require.NotContains(s, s.CLI("cluster", "status"), "cgroup")
	out, err := s.Machines.Enter("d1", "sh", "-ec", `cd /sys/fs/cgroup
		if [ -e cgroup.controllers ]; then
			sed s/memory// cgroup.controllers >/run/docker/controllers
			mount --bind /run/docker/controllers cgroup.controllers
		else umount --lazy memory; fi`).CombinedOutput()
	require.NoError(s, err, "%s", out)
	s.Machines.Kill("d1", testbed.DockerdOnly)
	s.Machines.Restart("d1")
	s.Wait(moment, "a warning about the node", func() bool {
		return strings.Contains(s.CLI("cluster", "status"), "cgroup controllers are unavailable: memory.")
	})
	id := s.app("limited", "manual", "--memory-limit=64MiB")
	s.Act("start", id)
	s.waitLog(id, "Limitation discarded")
}

// Each host builds the demo image, so its ID differs and no registry has it.
func TestImageStore_DemoIsALocalBuild(t *testing.T) {
	t.Parallel()
	s := startStoreSite(t, testbed.Options{Engines: []testbed.Engine{testbed.Containerd, testbed.Containerd}})
	id := s.Create("demo", nil)
	for _, host := range []string{"d1", "d2"} {
		s.CLI("container", "update", id, "--constraints", "node.name == "+host)
		for _, action := range []string{"start", "update-image", "stop"} {
			s.do(action, id)
		}
		require.Len(t, s.Containers(id)[host], 1)
		require.Empty(t, s.digest(id))
	}
}

func TestImageStore_FailoverToTheOtherKind(t *testing.T) {
	t.Parallel()
	testbed.EachEngine(t, func(t *testing.T, from testbed.Engine) {
		to := testbed.Classic
		if from == to {
			to = testbed.Containerd
		}
		s := startStoreSite(t, testbed.Options{Engines: []testbed.Engine{from, to}, Grace: grace})
		s.CLI("node", "drain", "d2")
		first := s.push("pulled", "first")
		for _, name := range []string{"built", "lost"} {
			s.push(name, "stranger")
			s.build("d1", name, "on-d1")
		}
		s.build("d2", "built", "on-d2")
		pulled, built, lost := s.app("pulled", "pulled"), s.app("built", "built"), s.app("lost", "lost")
		for _, id := range []string{pulled, built, lost} {
			s.do("start", id)
		}
		second := s.push("pulled", "second")
		s.do("update-image", pulled)
		s.push("pulled", "third")

		s.CLI("node", "activate", "d2")
		s.Machines.Kill("d1", testbed.PowerOff)
		s.requireRuns(pulled, "d2", "second", second)
		s.requireRuns(built, "d2", "on-d2", "")
		s.waitLog(lost, "lost:1 is not on this Docker host; build or load it there")
		require.Empty(t, s.Machines.Docker("d2", "images", "--quiet", s.registry.Addr+"/lost:1"))
		s.requireMissingBuild("update-image", lost)
		require.Empty(t, s.Containers(lost))
		s.CLI("container", "update", lost, "--pull-policy=always") // the remedy that the error names
		s.do("start", lost)
		s.requireRuns(lost, "d2", "stranger", s.push("lost", "stranger"))
		s.do("rollback", pulled) // the failover has not added a revision
		s.requireRuns(pulled, "d2", "first", first)
	})
}

// The release recorded digests for local builds, and lost those of images whose tag had moved.
func TestImageStore_DigestsFromTheRelease(t *testing.T) {
	t.Parallel()
	s := startStoreSite(t, testbed.Options{
		Engines: []testbed.Engine{testbed.Containerd},
		Program: testbed.Earlier(t, "71249c1"),
	})
	s.push("built", "stranger")
	s.build("d1", "built", "first")
	s.push("pulled", "first")
	updated, restarted, pulled := s.app("updated", "built"), s.app("restarted", "built"), s.app("pulled", "pulled")
	for _, id := range []string{updated, restarted, pulled} {
		s.do("start", id)
	}
	s.keepUntagged("pulled")
	s.push("pulled", "second")
	s.Machines.Docker("d1", "pull", s.registry.Addr+"/pulled:1")
	s.do("restart", pulled)
	require.NotEmpty(t, s.digest(updated))
	require.Empty(t, s.digest(pulled))

	for _, n := range []*testbed.Node{s.Manager(1).Node, s.Agent(1).Node} {
		n.Install("")
		n.Restart()
	}
	s.WaitReady()
	s.registry.SetFault("built", testbed.RegistryError(http.StatusServiceUnavailable, "UNAVAILABLE"))
	s.Act("update-image", updated)
	s.waitLog(updated, "Action failed")                                                 // the digest may be genuine
	s.registry.SetFault("built", testbed.RegistryError(http.StatusForbidden, "DENIED")) // like Docker Hub
	s.build("d1", "built", "second")
	s.do("update-image", updated)
	s.requireRuns(updated, "d1", "second", "")

	s.registry.SetFault("built", nil)
	s.do("restart", restarted) // Docker has deleted the first build
	s.requireRuns(restarted, "d1", "second", "")

	third := s.push("pulled", "third")
	s.do("update-image", pulled)
	s.requireRuns(pulled, "d1", "third", third)
}
