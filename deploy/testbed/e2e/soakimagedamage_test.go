//go:build e2e && soak

package e2e_test

import (
	"bytes"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/oci/ocitest"
	"kiosc/deploy/testbed"
)

// TestSoakImageDamage_HostsRepairTheStore corrupts every blob of a pushed image, an archived one, code and a frozen
// volume, and lets the host return them.
func TestSoakImageDamage_HostsRepairTheStore(t *testing.T) {
	t.Parallel()
	for name, engine := range map[string]testbed.Engine{"classic": testbed.Classic, "containerd": testbed.Containerd} {
		t.Run(name, func(t *testing.T) { repairFromHost(t, engine) })
	}
}

func repairFromHost(t *testing.T, engine testbed.Engine) {
	store, folder := t.TempDir(), t.TempDir()
	a := startCitedApp(t, testbed.Options{Managers: 1, Engines: []testbed.Engine{engine},
		ManagerEnv: []string{"KIOSC_STORE=" + store}})
	require.Equal(t, firstResponse, a.ask(a.id, "first note"))
	version := path.Base(strings.TrimSpace(a.CLI("container", "publish", a.id, "v1")))
	a.requireFirstBuild(version, "d1")
	require.NoError(t, os.WriteFile(filepath.Join(folder, "index.html"), []byte("report"), 0o644))
	a.CLI("deploy", folder, "--project", a.Project(), "--title", "Report", "--wait=2m")

	image := a.registry.Addr + "/pushed:1"
	a.build("d1", "pushed", "pushed")
	push := exec.Command(a.Binary(), "image", "push", a.Project(), image)
	push.Env = append(os.Environ(), "DOCKER_HOST=unix://"+a.Machines.Socket("d1"),
		"KIOSC_ADDR=http://"+a.Manager(1).Addr, "KIOSC_TOKEN="+a.Token)
	out, err := push.CombinedOutput()
	require.NoError(t, err, string(out))
	a.Machines.Docker("d1", "rmi", image)
	pushed := a.app("Pushed", "pushed")
	a.do("start", pushed)

	a.Agent(1).Kill() // or the task could repair the damage before the test sees it
	corruptBlobs(t, store)
	a.FailingCLI("store", "verify", "--full")
	require.Equal(t, 2, strings.Count(a.CLI("image", "ls", a.Project()), "(unprotected)"))
	require.Contains(t, a.CLI("container", "show", pushed), "push the same image again")
	require.Contains(t, a.CLI("container", "versions", a.id, "v1"), "Unprotected: ")

	a.Agent(1).Start()
	a.WaitWhile(settling, func() string {
		a.CLI("task", "run", "archive-images")
		if list := a.CLI("container", "ls") + a.CLI("container", "versions", a.id); strings.Contains(list, "unprotected") {
			return list
		}
		return ""
	})
	a.CLI("store", "verify", "--full")
}

func corruptBlobs(t *testing.T, store string) {
	blobs, err := filepath.Glob(filepath.Join(store, "images/blobs/sha256/*"))
	require.NoError(t, err)
	for _, file := range blobs {
		info, err := os.Stat(file)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, bytes.Repeat([]byte("?"), int(info.Size())), 0o600))
	}
}

func TestSoakImageDamage_ShowsOnPages(t *testing.T) {
	t.Parallel()
	store, folder, file := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "image.tar")
	c := testbed.StartCluster(t, testbed.Options{Managers: 1, Agents: 1, Shared: true,
		ManagerEnv: []string{"KIOSC_STORE=" + store}})
	require.NoError(t, os.WriteFile(filepath.Join(folder, "index.html"), []byte("report"), 0o644))
	c.CLI("deploy", folder, "--project", c.Project(), "--title", "Report", "--wait=2m")
	version := path.Base(strings.TrimSpace(c.CLI("container", "publish", "Report", "v1")))
	image := ocitest.Classic(ocitest.Image{Name: "my-app:1.0", Layers: []string{"layer"}})
	require.NoError(t, os.WriteFile(file, ocitest.Tar(image), 0o600))
	c.CLI("image", "push", c.Project(), file)
	c.Agent(1).Kill()
	corruptBlobs(t, store)
	c.FailingCLI("store", "verify", "--full")

	b := open(t, "http://"+c.Manager(1).Addr)
	logIn(b)
	for page, text := range map[string]string{
		"/containers/images/" + c.Project():    "push the same image again",
		"/containers/published/" + c.Project(): "deploy the same folder again",
		"/containers/detail/" + version:        "deploy the same folder again",
		"/kioscadmin/overview":                 "Damaged images and code uploads",
	} {
		b.visit(page)
		require.Contains(t, eval[string](b, "document.body.textContent"), text, page)
		b.pictures("damage-" + strings.Split(page, "/")[2])
	}
}
