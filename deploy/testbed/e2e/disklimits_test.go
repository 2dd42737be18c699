//go:build e2e

package e2e_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// smallDisk is a host with a small disk and a per-user app, which has a personal volume at /work and an anonymous one
// at /cache.
type smallDisk struct {
	*notebooks
}

// diskUser is a guest of that app.
type diskUser struct {
	*guest
	site smallDisk
	api  testbed.Client
}

func startSmallDisk(t *testing.T, kind testbed.Engine, unprivileged bool) smallDisk {
	c := testbed.StartCluster(t, testbed.Options{
		Managers: 1,
		Agents:   1,
		Engines:  []testbed.Engine{kind},
		Disks:    map[string]string{"d1": "500m"},
		// Snapshots and the image archive start on timers, and briefly take all the space left on so small a disk.
		ManagerEnv: []string{"KIOSC_METRICS_LISTEN=0.0.0.0:" + metricsPort, "KIOSC_SCHEDULED_SNAPSHOTS=false",
			"KIOSC_IMAGE_ARCHIVE=false"},
	})
	if unprivileged { // as in the packaged systemd unit, so that it needs a helper container
		wrapper := filepath.Join(t.TempDir(), "agent")
		script := "#!/bin/sh\nexec setpriv --bounding-set=-dac_override,-dac_read_search " + c.Binary() + ` "$@"`
		require.NoError(t, os.WriteFile(wrapper, []byte(script), 0o700))
		c.Agent(1).Install(wrapper)
		c.Agent(1).Restart()
	}
	c.Machines.Image("filler:1", "kiosc/deploy/testbed/apps/filler")
	base := c.Machines.Docker("d1", "create", "filler:1")
	c.Machines.Docker("d1", "commit", "--change", "VOLUME /cache", base, "filler:2")
	c.Machines.Docker("d1", "rm", base)
	return smallDisk{&notebooks{&cluster{Cluster: c}, c.Create("Notebook", map[string]any{
		"repository": "filler",
		"tag":        "2",
		"instances":  "per user",
		"volumes":    map[string]string{"w-{user}": "/work"},
	})}}
}

func (s smallDisk) arrive(name string) *diskUser {
	u := &diskUser{guest: s.user(name), site: s}
	token := strings.TrimSpace(s.CLI("token", "create", "--user", name))
	u.api = testbed.Client{TB: s.TB, Addr: s.Manager(1).Addr, Token: token}
	u.open()
	return u
}

func (s smallDisk) node() (n client.NodeStatus) {
	s.Get("/kioscadmin/api/nodes/retrieve/d1", &n)
	return n
}

// open returns the Docker container that serves the user.
func (u *diskUser) open() (docker string) {
	u.site.Helper()
	u.site.WaitWhile(settling, func() (problem string) {
		var err error
		u.manager = 0
		if docker, err = u.ask(); err != nil {
			return fmt.Sprintf("%s cannot open the app: %v\n%s", u.name, err, strings.Join(u.site.Log(u.app), "\n"))
		}
		return ""
	})
	return docker
}

func (u *diskUser) try(action, file string, mib int) (int, string) {
	path := fmt.Sprintf("/containers/proxy/%s/%s?file=%s&mib=%d", u.app, action, file, mib)
	status, body := u.api.Request(http.MethodGet, path, nil)
	return status, string(body)
}

func (u *diskUser) do(action, file string, mib int) {
	u.site.Helper()
	status, body := u.try(action, file, mib)
	require.Equal(u.site, http.StatusOK, status, body)
}

func (u *diskUser) own() instance {
	var all []instance
	u.site.Get("/containers/api/instances/"+u.app, &all)
	for _, one := range all {
		if one.User == u.name {
			return one
		}
	}
	return instance{}
}

func (u *diskUser) end() {
	u.site.CLI("container", "rm", u.own().UUID, "--wait")
}

func (u *diskUser) awaitNotice(text string) {
	u.site.Helper()
	u.site.Wait(settling, u.name+" is notified: "+text, func() bool {
		_, body := u.api.Request(http.MethodGet, "/notices/api/list", nil)
		return strings.Contains(string(body), text)
	})
}

// awaitStop also checks that the user can read the reason, and that the lobby does not start the app again.
func (u *diskUser) awaitStop(reason string) {
	u.site.Helper()
	u.site.WaitWhile(settling, func() string {
		if u.own().Status == "failed" {
			return ""
		}
		return u.name + "'s instance is not stopped:\n" + strings.Join(u.site.Log(u.app), "\n")
	})
	request, err := http.NewRequest(http.MethodGet, "http://"+u.api.Addr+"/containers/proxy/lobby/"+u.app, nil)
	require.NoError(u.site, err)
	request.AddCookie(u.session)
	response, err := http.DefaultClient.Do(request)
	require.NoError(u.site, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	require.NoError(u.site, err)
	require.Contains(u.site, string(page), reason)
	require.Contains(u.site, string(page), " data-held")
	u.awaitNotice(reason)
}

func (u *diskUser) volumeSize() int64 {
	for _, v := range u.site.node().Volumes {
		if v.Owner == u.name && v.Size != nil {
			return *v.Size
		}
	}
	return -1
}

// TestDiskLimits_FullDisk has a guest fill a host that has no limits.
func TestDiskLimits_FullDisk(t *testing.T) {
	t.Parallel()
	testbed.EachEngine(t, func(t *testing.T, kind testbed.Engine) {
		s := startSmallDisk(t, kind, kind == testbed.Classic)
		ana, bob := s.arrive("ana"), s.arrive("bob")
		neighbor := bob.open()
		// After a measurement of a nearly complete file, the small remainder would not be recorded for ten minutes.
		bob.do("create", "/work/results", 60)
		bob.do("append", "/scratch", 8)
		bob.do("create", "/cache/data", 8)
		bob.do("sparse", "/work/sparse", 10_000)
		bob.do("sparse", "/sparse", 10_000)
		s.Wait(settling, "the sizes of bob's files", func() bool {
			layers := s.node().Layers
			return bob.volumeSize()>>20 == 60 && len(layers) > 0 && layers[0].Size>>20 == 16
		})
		require.Regexp(t, `layer .* 16(\.\d+)? MiB +bob`, s.CLI("docker", "ls"))
		require.Regexp(t, `bob +Notebook +60(\.\d+)? MiB`, s.CLI("node", "inspect", "d1"))
		require.Regexp(t, `(?s)Writable layers.*>bob<`, pageAt(s.Manager(1), "/kioscadmin/overview/docker"))
		metrics := &testbed.Client{TB: t, Addr: net.JoinHostPort(s.Machines.IP("p1"), metricsPort)}
		_, text, err := metrics.Fetch("/metrics")
		require.NoError(t, err)
		require.Contains(t, text, `kiosc_disk_usage_bytes{kind="volume",node="d1",project="`+s.Project()+`"} 6.2`)

		t.Log("a writable layer that fills the disk is discarded")
		ana.do("grow", "/big", 30)
		ana.awaitStop("nearly filled the disk")
		require.Equal(t, neighbor, bob.open())
		bob.do("append", "/scratch", 100)
		bob.do("delete", "/scratch", 0)
		if kind == testbed.Containerd { // its volumes are on another disk
			return
		}

		t.Log("a personal volume that fills the disk locks out neither its user nor a neighbor")
		ana.open()
		ana.do("grow", "/work/big", 30)
		ana.awaitStop("The volume")
		require.Equal(t, neighbor, bob.open())
		require.Contains(t, s.CLI("docker", "ls"), "Personal volume of ana")
		s.Wait(settling, "the host is low on space", func() bool {
			return strings.Contains(s.CLI("node", "inspect", "d1"), "nearly full")
		})
		ana.end()
		bob.end()
		bob.open()
		bob.do("append", "/work/results", 1)
		ana.open()
		status, body := ana.try("append", "/work/more", 5)
		require.Equal(t, http.StatusInsufficientStorage, status)
		require.Contains(t, body, "file too large")
		ana.do("delete", "/work/big", 0)
		s.Wait(settling, "the volume is small again", func() bool { return ana.volumeSize() < 2<<20 })
		ana.end()
		ana.open()
		ana.do("append", "/work/more", 5)
	})
}
