//go:build e2e && soak

package e2e_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestSoak_BundlesFollowTheirApps moves a replica and an app with a volume between both kinds of engines.
func TestSoak_BundlesFollowTheirApps(t *testing.T) {
	const limit = 3 * time.Minute
	const runtime = "repository: folder\ntag: '1'\npull_policy: never\ncontainer_port: 8080\nbundle_path: /srv/app\n"
	c := testbed.StartCluster(t, testbed.Options{Managers: 3, Agents: 2, Grace: 15 * time.Second,
		Engines:    []testbed.Engine{testbed.Classic, testbed.Containerd},
		ManagerEnv: []string{"KIOSC_STORE=" + t.TempDir()}})
	c.Machines.Image("folder:1", "kiosc/deploy/testbed/apps/folder")
	deploy := func(title, settings string) string {
		dir := t.TempDir()
		require.NoError(t, os.Mkdir(filepath.Join(dir, "data"), 0o755))
		for name, content := range map[string]string{
			"line.txt":   title,
			"large":      strings.Repeat(title, 2<<20),
			"data/note":  "from the bundle",
			"kiosc.yaml": runtime + settings,
		} {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
		}
		c.CLI("deploy", dir, "--project", c.Project(), "--title", title)
		for _, one := range c.List() {
			if one.Title == title {
				return one.UUID
			}
		}
		panic("the container is missing")
	}
	serves := func(id, path, want string) {
		t.Helper()
		c.Wait(limit, path+" is "+want, func() bool {
			status, body, err := c.Try(5*time.Second, http.MethodGet, "/containers/proxy/"+id+"/"+path, nil)
			return err == nil && status == http.StatusOK && strings.Contains(string(body), want)
		})
	}
	write := func(id, path, content string) {
		t.Helper()
		status, body := c.Request(http.MethodPut, "/containers/proxy/"+id+"/"+path, content)
		require.Equal(t, http.StatusOK, status, string(body))
	}

	c.CLI("node", "drain", "d2", "--now")
	plain := deploy("plain", "")
	stateful := deploy("stateful", "read_only_root: true\nvolumes: {notes: /srv/app/data}\n")
	write(plain, "line.txt", "changed")
	serves(plain, "line.txt", "changed")
	write(stateful, "scratch", "writable")
	write(stateful, "data/note", "from the user")

	c.CLI("node", "activate", "d2")
	c.CLI("node", "drain", "d1", "--now")
	c.Wait(limit, "d1 is empty", func() bool {
		return strings.TrimSpace(c.Machines.Docker("d1", "ps", "-q", "--filter", "label=kiosc.container")) == ""
	})
	serves(plain, "line.txt", "plain")
	serves(stateful, "line.txt", "stateful")
	serves(stateful, "data/note", "from the user")

	// A new leader, and an agent that has lost its cache.
	leader := c.Leader()
	leader.Kill()
	c.Agent(2).Kill()
	caches, err := filepath.Glob(filepath.Join(c.Agent(2).Dir, "bundles", "*"))
	require.NoError(t, err)
	require.Len(t, caches, 1)
	require.NoError(t, os.RemoveAll(caches[0]))
	c.Agent(2).Start()
	c.LeaderOtherThan(leader)
	serves(stateful, "line.txt", "stateful")
	write(stateful, "line.txt", "changed")
	c.Act("restart", stateful)
	serves(stateful, "line.txt", "stateful")
	serves(stateful, "data/note", "from the user")

	c.CLI("node", "activate", "d1")
	c.Machines.Cut("d2")
	c.Wait(limit, "the replica fails over", func() bool {
		return strings.TrimSpace(c.Machines.Docker("d1", "ps", "-q", "--filter", "label=kiosc.container")) != ""
	})
	serves(plain, "line.txt", "plain")
}
