package testbed_test

import (
	"context"
	"flag"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

const soon = time.Minute

// atOnce is how many tests run at the same time. They wait for Docker and for processes rather than for a CPU.
const atOnce = "4"

func TestMain(m *testing.M) {
	flag.Set("test.parallel", atOnce) // a flag -parallel still counts
	os.Exit(m.Run())
}

func TestTheWholeLifeOfAnApp(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	demo := k.List()[0]
	require.Equal(t, "Demo app", demo.Title)
	k.Act("start", demo.UUID)
	k.WaitState(soon, demo.UUID, "running")
	base := "/containers/proxy/" + demo.UUID + "/"
	k.Wait(soon, "the app answers", func() bool {
		status, _ := k.Request(http.MethodGet, base, nil)
		return status == http.StatusOK
	})

	ctx, cancel := context.WithTimeout(context.Background(), soon)
	defer cancel()
	conn, _, err := websocket.Dial(ctx, "ws://"+k.Addr+base+"ws", &websocket.DialOptions{
		HTTPHeader: http.Header{"Authorization": {"token " + k.Token}}})
	require.NoError(t, err)
	require.NoError(t, conn.Write(ctx, websocket.MessageText, []byte("hello")))
	_, answer, err := conn.Read(ctx)
	require.NoError(t, err)
	require.Equal(t, "hello", string(answer))
	require.NoError(t, conn.Close(websocket.StatusNormalClosure, ""))

	anonymous, err := http.Get("http://" + k.Addr + base)
	require.NoError(t, err)
	anonymous.Body.Close()
	require.Equal(t, http.StatusUnauthorized, anonymous.StatusCode)

	const visit = "admin] (Proxy) Accessing the app"
	k.Wait(soon, "the log has the visit", func() bool { return k.LogHas(demo.UUID, visit) })

	docker := k.Containers(demo.UUID)
	require.Contains(t, k.Stop(), "Kiosc is running at")
	require.Equal(t, []string{"true"}, k.Docker("inspect", "-f", "{{.State.Running}}", docker[0]),
		"Ctrl-C leaves apps alone")
	k.Run()
	require.Equal(t, "running", k.State(demo.UUID))
	require.Equal(t, docker, k.Containers(demo.UUID))

	k.Act("stop", demo.UUID)
	k.WaitState(soon, demo.UUID, "exited")
	status, _ := k.Request(http.MethodGet, base, nil)
	require.Equal(t, http.StatusServiceUnavailable, status)
	visits := slices.DeleteFunc(k.Log(demo.UUID), func(line string) bool { return !strings.Contains(line, visit) })
	require.Len(t, visits, 1, "all requests are one visit")
	status, _ = k.Request(http.MethodDelete, "/containers/api/delete/"+demo.UUID, nil)
	require.Equal(t, http.StatusNoContent, status)
	require.Empty(t, k.Containers(demo.UUID))
	require.Empty(t, k.List())
}

func TestWhatCannotStartFailsWithTheReason(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	k := testbed.Start(t, "KIOSC_DATA_SOURCES="+data)
	k.CLI("data-mount", "set", "genomes", data+"/genomes")
	k.CLI("data-mount", "give", "genomes", "--all")
	for title, c := range map[string]struct {
		fields map[string]any
		reason string
	}{
		"no such image": {map[string]any{"repository": "127.0.0.1:1/nothing", "tag": "1"},
			"is unreachable from this Docker host"},
		"ends at once": {map[string]any{"command": "--fail"}, "immediately after it started"},
		"no such file": {map[string]any{"command": "--no-such-flag"}, "unknown flag"},
		"no such data": {map[string]any{"data_mounts": map[string]string{"genomes": "/data"}, "max_retries": 0},
			"the data mount genomes is unavailable on this Docker host: the directory " + data + "/genomes"},
	} {
		id := k.Create(title, c.fields)
		k.Act("start", id)
		k.WaitState(soon, id, "failed")
		k.Wait(soon, "the log of \""+title+"\" gives the reason", func() bool { return k.LogHas(id, c.reason) })
		if c.fields["data_mounts"] != nil {
			require.Contains(t, k.CLI("container", "show", id), c.reason)
			k.Wait(soon, "the notification gives the reason", func() bool {
				_, body := k.Request(http.MethodGet, "/notices/api/list", nil)
				return strings.Contains(string(body), c.reason)
			})
		}
	}
}

func TestMistakesInOneSentence(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	for name, c := range map[string]struct {
		env, args []string
		want      string
	}{
		"data directory in use": {nil, []string{"--data-dir", k.Dir, "--listen", "127.0.0.1:0"},
			"in use by another kiosc process"},
		"port taken": {nil, []string{"--data-dir", t.TempDir(), "--listen", k.Addr}, "cannot listen on " +
			k.Addr},
		"no Docker": {[]string{"DOCKER_HOST=unix:///nowhere.sock"}, []string{"--data-dir", t.TempDir()},
			"does not respond at unix:///nowhere.sock"},
		"short password": {[]string{"KIOSC_ADMIN_PASSWORD=x"},
			[]string{"--data-dir", t.TempDir(), "--listen", "127.0.0.1:0"}, "at least 8 characters"},
	} {
		cmd := exec.Command(k.Binary, append([]string{"dev"}, c.args...)...)
		cmd.Env = append(cmd.Environ(), c.env...)
		out, err := cmd.CombinedOutput()
		require.Error(t, err, name)
		require.Contains(t, string(out), c.want, name)
	}
}

// TestSecrets_NeedTheClusterKey has a container with a secret value, and then another cluster's key.
func TestSecrets_NeedTheClusterKey(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	id := k.Create("secret", map[string]any{"environment": map[string]any{"KEY": "s3cret"},
		"environment_secret_keys": "KEY"})
	k.Act("start", id)
	k.WaitState(soon, id, "running")
	require.Contains(t, k.Docker("inspect", "-f", "{{.Config.Env}}", k.Containers(id)[0]), "KEY=s3cret")
	k.Stop()
	file := filepath.Join(k.Dir, "cluster.key")
	key, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, make([]byte, 32), 0o600))
	out, err := exec.Command(k.Binary, "dev", "--data-dir", k.Dir, "--listen", k.Addr).CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "is not this cluster's key")
	require.NoError(t, os.WriteFile(file, key, 0o600))
	k.Run()
	k.WaitState(soon, id, "running")
}
