//go:build e2e

package e2e_test

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestDisasterRecovery_RebuildsTheSite runs the commands of docs/backups.md. The new Docker host has another
// kind of engine and has never had an image, and there is no registry.
func TestDisasterRecovery_RebuildsTheSite(t *testing.T) {
	t.Parallel()
	c := testbed.StartCluster(t, testbed.Options{Managers: 1, Agents: 2,
		Engines: []testbed.Engine{testbed.Classic, testbed.Containerd}})
	manager, old, fresh := c.Manager(1), c.Agent(1), c.Agent(2)
	fresh.Stop()
	c.CLI("node", "rm", fresh.Name, "--force")
	require.NoError(t, os.RemoveAll(fresh.Dir))

	vault := t.TempDir()
	store, passphrase, recovered := vault+"/store", vault+"/passphrase", vault+"/recovered"
	require.NoError(t, os.WriteFile(passphrase, []byte("a long passphrase of the test\n"), 0o600))
	steps := func(heading string) (list [][]string) {
		for _, command := range documented(t, "backups.md", heading) {
			list = append(list, words(command, "kiosc.backup", vault+"/kiosc.backup", "/root/passphrase", passphrase,
				"/var/lib/kiosc", manager.Dir, "/srv/kiosc-store", store, "m1.example.org:7443", manager.ClusterAddr(),
				"/tmp/recovered", recovered)[1:])
		}
		return list
	}
	online := func(heading string) (out []string) {
		for _, args := range steps(heading) {
			out = append(out, c.CLI(args...))
		}
		return out
	}
	offline := func(program string, env []string, args ...string) string {
		cmd := exec.Command(program, args...)
		cmd.Env = append(os.Environ(), env...)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%v: %s", args, out)
		return string(out)
	}
	request := func(method, app, path string, body any) (text string) {
		c.WaitWhile(settling, func() string {
			status, response, err := c.Try(moment, method, "/containers/proxy/"+app+path, body)
			if text = string(response); err != nil || status != http.StatusOK {
				return fmt.Sprintf("%d %v\n%s", status, err, strings.Join(c.Log(app), "\n"))
			}
			return ""
		})
		return text
	}

	t.Log("one app has an image that only its host has, the other a pushed image")
	const local, pushed = "kiosc-e2e/local", "kiosc-e2e/pushed"
	c.Machines.Image(local+":1", "kiosc/deploy/testbed/apps/appender")
	c.Machines.Docker(fresh.Name, "rmi", local+":1")
	c.Machines.Docker(old.Name, "save", "--output", vault+"/image.tar", local+":1")
	c.CLI("image", "push", "Demo", vault+"/image.tar", "--name", pushed+":1")
	create := func(image, volume string) string {
		return c.Create(volume, map[string]any{"repository": image, "tag": "1", "container_path": "",
			"volumes": map[string]string{volume: "/data"}})
	}
	running, late := create(local, "early"), create(pushed, "late")
	c.CLI("container", "start", running, "--wait")
	request(http.MethodPost, running, "/append", "before the backup")
	c.CLI("volume", "snapshot", "Demo", "early")
	require.NotContains(t, online("## Preparation")[1], "Warning")

	t.Log("a snapshot and a whole volume are newer than the backup")
	request(http.MethodPost, running, "/append", "after the backup")
	c.CLI("container", "start", late, "--wait")
	request(http.MethodPost, late, "/append", "in a new volume")
	want := map[string]string{}
	for volume, app := range map[string]string{"early": running, "late": late} {
		c.CLI("volume", "snapshot", "Demo", volume)
		want[volume] = request(http.MethodGet, app, "/lines", nil)
	}
	require.Contains(t, want["early"], "after the backup")

	t.Log("everything is lost, except the backup, its passphrase and a copy of the store")
	manager.Kill()
	c.Machines.Kill(old.Name, testbed.PowerOff)
	old.Kill()
	require.NoError(t, os.CopyFS(store, os.DirFS(filepath.Join(manager.Dir, "store"))))
	require.NoError(t, os.RemoveAll(manager.Dir))

	t.Log("plain restic recovers the files")
	rows := strings.Split(strings.TrimSpace(offline(c.Binary(), nil, steps("### List the repositories")[0]...)), "\n")
	require.Len(t, rows, 1+len(want))
	for _, row := range rows[1:] {
		fields := strings.Fields(row)
		restic := steps("### Restore the files")
		env := words(strings.Join(restic[0], " "), "REPOSITORY_FROM_THE_LIST", fields[3], "PASSWORD_FROM_THE_LIST",
			fields[4])
		for _, args := range restic[1:] {
			offline("restic", append(env, "RESTIC_CACHE_DIR="+t.TempDir()), args...)
		}
		lines, err := fs.ReadFile(os.DirFS(recovered), "volume/lines")
		require.NoError(t, err)
		require.Equal(t, want[fields[1]], string(lines))
		require.NoError(t, os.RemoveAll(recovered))
	}

	t.Log("the site is rebuilt")
	offline(c.Binary(), nil, append(steps("### 1. Restore the first manager")[0], "--name", manager.Name)...)
	manager.StartWith(steps("### 2. Start the manager")[0][1:]...)
	manager.WaitReady()
	require.Contains(t, online("### 3. Check the store")[1], "No problems found")
	require.Empty(t, c.Machines.Docker(fresh.Name, "images", "--quiet"))
	fresh.StartWith("--token", strings.TrimSpace(online("### 4. Replace the Docker hosts")[1]))
	require.Equal(t, want["early"], request(http.MethodGet, running, "/lines", nil))
	c.CLI("container", "start", late, "--wait")
	require.Equal(t, want["late"], request(http.MethodGet, late, "/lines", nil))
	require.Contains(t, online("### 5. Check the apps")[1], fresh.Name)
	c.CLI("volume", "snapshot", "Demo", "early")
}
