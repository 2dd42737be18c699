package testbed_test

import (
	"context"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/agent/engine"
	"kiosc/deploy/testbed"
)

// dockerContext runs "docker context" with a configuration directory.
func dockerContext(t *testing.T, config string, args ...string) {
	t.Helper()
	cmd := exec.Command("docker", append([]string{"--config", config, "context"}, args...)...)
	cmd.Env = append(cmd.Environ(), "DOCKER_HOST=", "DOCKER_CONTEXT=")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestDev_FollowsTheDockerContext(t *testing.T) {
	t.Parallel()
	config := t.TempDir()
	socket := filepath.Join(config, "d.sock")
	require.NoError(t, os.Symlink("/var/run/docker.sock", socket))
	for name, host := range map[string]string{"desktop": "unix://" + socket, "down": "unix://" + config + "/down.sock",
		"ssh": "ssh://localhost", "production": "tcp://production.invalid:2376"} {
		dockerContext(t, config, "create", name, "--docker", "host="+host)
	}
	dockerContext(t, config, "use", "desktop")
	env := []string{"DOCKER_CONFIG=" + config, "DOCKER_HOST=", "DOCKER_CONTEXT="}
	k := testbed.Start(t, env...)
	demo := k.List()[0].UUID
	k.Act("start", demo)
	k.WaitState(soon, demo, "running")
	greeting := "Docker:   unix://" + socket + ` (Docker context "desktop")`
	require.Contains(t, k.Stop(), greeting)

	dockerContext(t, config, "use", "production")
	k.Run()
	require.Regexp(t, `"desktop"\)\n +This site's apps are there. To use the context "production"`, k.Stop())

	refused := func(dir string, more ...string) string {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), soon)
		defer cancel()
		cmd := exec.CommandContext(ctx, k.Binary, "dev", "--data-dir", dir, "--listen", "127.0.0.1:0")
		cmd.Env = append(append(cmd.Environ(), env...), more...)
		out, err := cmd.CombinedOutput()
		require.Error(t, err)
		return string(out)
	}
	fresh := filepath.Join(t.TempDir(), "data")
	require.Contains(t, refused(fresh), `(Docker context "production") is on another machine`)
	require.Contains(t, refused(fresh, "DOCKER_CONTEXT=down"), `down.sock (Docker context "down"); start Docker`)
	require.Contains(t, refused(fresh, "DOCKER_CONTEXT=ssh"), "supports only unix:// and tcp://")
	require.Contains(t, refused(fresh, "DOCKER_CONTEXT=typo"), `the Docker context "typo" does not exist`)
	host := "DOCKER_HOST=unix://" + config + "/host.sock"
	require.Contains(t, refused(fresh, "DOCKER_CONTEXT=desktop", host), "host.sock; start Docker")
	require.Contains(t, refused(fresh, host, "KIOSC_DOCKER_HOST=unix://"+config+"/own.sock"), "own.sock; start Docker")
	require.NoDirExists(t, fresh)

	require.NoError(t, os.Remove(socket))
	require.Contains(t, refused(k.Dir), "specify a new --data-dir")
	// Earlier releases recorded no context.
	require.NoError(t, os.Remove(filepath.Join(k.Dir, "agent", "docker-context")))
	k.Run()
	k.WaitState(soon, demo, "running")
	require.Contains(t, k.Stop(), `unix:///var/run/docker.sock (Docker context "default")`)
}

func TestDockerContext_WithTLS(t *testing.T) {
	t.Parallel()
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	config := t.TempDir()
	ca := filepath.Join(config, "ca.pem")
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	require.NoError(t, os.WriteFile(ca, certificate, 0o600))
	for name, options := range map[string]string{"ca": ",ca=" + ca, "skip": ",skip-tls-verify=true", "plain": ""} {
		dockerContext(t, config, "create", name, "--docker", "host=tcp://"+server.Listener.Addr().String()+options)
		c, err := engine.LoadContext(config, name)
		require.NoError(t, err)
		require.False(t, c.Remote)
		err = c.Check(t.Context())
		require.Equal(t, name != "plain", err == nil, "%s: %v", name, err)
	}
}
