package cli_test

import (
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestMistakesInSettings are of every kind, and end each command with 2 before it has begun.
func TestMistakesInSettings(t *testing.T) {
	f := newFake(t)
	t.Setenv("KIOSC_LISTN", "127.0.0.1:80")
	for _, args := range [][]string{{"manager", "--bootstrap"}, {"agent"}, {"dev"}, {"config", "check"},
		{"config", "check", "agent"}, {"node", "ls"}} {
		_, stderr, code := f.run(args...)
		require.Equal(t, 2, code, args)
		require.Contains(t, stderr, "KIOSC_LISTN is not a setting; did you mean KIOSC_LISTEN?", args)
	}
	_, stderr, code := f.run("manager", "--bootstrap", "--node-grace", "1s", "--listen", "here")
	require.Equal(t, 2, code)
	require.Contains(t, stderr, "kiosc: 3 settings are invalid:\n  KIOSC_LISTN is not a setting")
	require.Contains(t, stderr, "\n  --node-grace is ")
	require.Contains(t, stderr, "\n  --listen is ")
	require.Empty(t, f.requests())
	_, _, code = run("version")
	require.Zero(t, code, "a command without settings doesn't mind")
}

func TestConfigCheck(t *testing.T) {
	newFake(t)
	t.Setenv("KIOSC_NODE_GRACE", "1s") // which doesn't count beside a file
	file := filepath.Join(t.TempDir(), "manager.env")
	require.NoError(t, os.WriteFile(file, []byte("KIOSC_BOOTSTRAP=\"true\"\nKIOSC_TOKEN=x\nAXES_ENABLED=1\n"), 0o600))
	dir := t.TempDir()
	_, stderr, code := run("config", "check", "--env-file", file, "--data-dir", dir)
	require.Zero(t, code, stderr)
	require.Contains(t, stderr, "KIOSC_TOKEN applies only to CLI commands")
	require.Contains(t, stderr, "AXES_ENABLED from Kiosc 0.5 is ignored")
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, entries, "nothing was begun")
	_, stderr, code = run("config", "check", "manager", "--bootstrap", "--data-dir", dir)
	require.Equal(t, 2, code)
	require.Contains(t, stderr, "KIOSC_NODE_GRACE is")
	_, stderr, code = run("config", "check", "--env-file", file+"s")
	require.Equal(t, 2, code)
	require.Contains(t, stderr, "--env-file can't be read")
}

func TestACAOfOnesOwn(t *testing.T) {
	f := newFake(t)
	server := httptest.NewTLSServer(f)
	defer server.Close()
	f.answer("POST /kioscadmin/api/cluster/join-token/agent", map[string]string{"token": "kioscjoin-1-agent-x"})
	t.Setenv("KIOSC_ADDR", server.URL)
	_, stderr, code := run("join-token", "agent")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "certificate")
	ca := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{
		Type:  "CERTIFICATE",
		Bytes: server.Certificate().Raw,
	}), 0o600))
	t.Setenv("KIOSC_CA_FILE", ca)
	stdout, stderr, code := run("join-token", "agent")
	require.Zero(t, code, stderr)
	require.Equal(t, "kioscjoin-1-agent-x\n", stdout)
}

// TestATokenForAnotherService waits for a manager that isn't ready yet.
func TestATokenForAnotherService(t *testing.T) {
	f := newFake(t)
	file := filepath.Join(t.TempDir(), "token")
	f.answer("POST /kioscadmin/api/cluster/join-token/agent", "not yet", "not yet",
		map[string]string{"token": "kioscjoin-1-agent-x"})
	stdout, stderr := f.ok("join-token", "agent", "--file", file)
	require.Empty(t, stdout)
	require.Regexp(t, `^waiting: .+\n$`, stderr, "the reason is given once")
	token, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, "kioscjoin-1-agent-x\n", string(token))
}
