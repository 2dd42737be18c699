//go:build e2e

package e2e_test

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/agent/engine"
	"kiosc/deploy/testbed"
)

// TestEngine_PackageTests runs the tests of agent/engine with the containerd image store. make test runs them on this
// machine's Docker.
func TestEngine_PackageTests(t *testing.T) {
	t.Parallel()
	const dir = "../../../agent/engine"
	binary := filepath.Join(t.TempDir(), "engine.test")
	out, err := exec.Command("go", "test", "-vet=off", "-c", "-o", binary, dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
	m := testbed.Up(t, 1, 0, testbed.Containerd)
	info := m.Docker("d1", "info", "--format", "{{.ServerVersion}} {{.DriverStatus}}")
	require.Contains(t, info, "io.containerd.snapshotter")
	cmd := m.Enter("d1", binary, "-test.timeout=10m", "-test.v")
	cmd.Dir = dir
	if out, err = cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", info, err, out)
	}
	require.Contains(t, string(out), "--- PASS: TestContainers/LifeOfAContainer")
	t.Logf("Docker %s: %d passed, %d skipped", info, strings.Count(string(out), "--- PASS"),
		strings.Count(string(out), "--- SKIP"))
}

// stallLayer sends half of a layer and then nothing.
func stallLayer(w http.ResponseWriter, r *http.Request, registry http.Handler) {
	whole := httptest.NewRecorder()
	registry.ServeHTTP(whole, r)
	if whole.Body.Len() < 1<<20 {
		registry.ServeHTTP(w, r)
		return
	}
	w.Header().Set("Content-Length", strconv.Itoa(whole.Body.Len()))
	w.Write(whole.Body.Next(whole.Body.Len() / 2))
	<-r.Context().Done()
}

func TestEngine_FailingRegistry(t *testing.T) {
	t.Parallel()
	testbed.EachEngine(t, func(t *testing.T, kind testbed.Engine) {
		m := testbed.Up(t, 1, 0, kind)
		r := m.MockRegistry()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		e, err := engine.Open(ctx, engine.Config{Host: "unix://" + m.Socket("d1")})
		require.NoError(t, err)
		defer e.Close()
		pull := func(ctx context.Context, repository string, progress func(engine.PullProgress)) error {
			_, _, err := e.EnsureImage(ctx, engine.Wanted{Image: r.Addr + "/" + repository + ":1"}, progress)
			return err
		}

		r.Push("foreign", "1", "s390x")
		r.SetFault("private", testbed.RegistryError(http.StatusForbidden, "DENIED"))
		r.SetFault("bare", testbed.RegistryError(http.StatusForbidden, ""))
		for repository, advice := range map[string]string{
			"foreign":   "is not built for the CPU architecture",
			"private":   "if it is private, add credentials to the project's registries",
			"bare":      "if it is private, add credentials to the project's registries",
			"forbidden": "check the image name and tag",
		} {
			assert.ErrorContains(t, pull(ctx, repository, nil), advice, repository)
		}

		r.Push("app", "1", runtime.GOARCH)
		r.SetFault("app", stallLayer)
		require.ErrorIs(t, pull(engine.Limited(ctx, 3*time.Second), "app", nil), engine.ErrTooLong)

		r.SetFault("app", testbed.RegistryError(http.StatusTooManyRequests, "TOOMANYREQUESTS"))
		require.NoError(t, pull(ctx, "app", func(p engine.PullProgress) {
			if strings.Contains(p.Line, "rate limit") {
				r.SetFault("app", nil)
			}
		}))
	})
}

// TestEngine_DocumentedRulesBlockANetwork runs the firewall commands of docs/hosts.md on a Docker host.
func TestEngine_DocumentedRulesBlockANetwork(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("../../../docs/hosts.md")
	require.NoError(t, err)
	m := testbed.Up(t, 1, 0, testbed.Containerd)
	m.Image("probe", "kiosc/deploy/testbed/apps/hostile")
	m.Docker("d1", "network", "create", "--subnet", "10.171.1.0/24", "project")
	listener, err := net.Listen("tcp", m.IP(testbed.Root)+":0")
	require.NoError(t, err)
	defer listener.Close()
	connects := func() bool {
		return m.Command("d1", "docker", "run", "--rm", "--network", "project", "probe", "try", "connect",
			listener.Addr().String()).Run() == nil
	}
	run := func(script string) {
		out, err := m.Command("d1", "sh", "-ec", script).CombinedOutput()
		require.NoError(t, err, "%s: %s", script, out)
	}
	for _, undo := range []string{"iptables -D DOCKER-USER 1", "nft delete table ip site"} {
		tool := strings.Fields(undo)[0]
		commands := regexp.MustCompile("(?s)```sh\n(" + tool + " .*?)```").FindSubmatch(guide)
		require.NotNil(t, commands, tool)
		require.True(t, connects(), tool)
		run(strings.ReplaceAll(string(commands[1]), "192.0.2.0/24", m.IP(testbed.Root)))
		require.False(t, connects(), tool)
		run(undo)
	}
}
