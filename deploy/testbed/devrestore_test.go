package testbed_test

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

func TestDev_RestoredAgentKeepsItsPlace(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t, "KIOSC_NAME=box")
	app := k.Create("With a volume", map[string]any{"volumes": map[string]string{"work": "/work"}})
	k.Act("start", app)
	k.WaitState(soon, app, "running")
	before := k.Containers(app)
	backup, passphrase := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "passphrase")
	require.NoError(t, os.WriteFile(passphrase, []byte("a long passphrase"), 0o600))
	k.CLI("backup", backup, "--passphrase-file", passphrase)
	k.Stop()
	require.NoError(t, os.RemoveAll(k.Dir))
	k.CLI("restore", backup, "--passphrase-file", passphrase, "--name", "box", "--advertise", testbed.FreeAddr(t))
	k.Run()
	k.Wait(soon, "the app responds", func() bool {
		status, _ := k.Request(http.MethodGet, "/containers/proxy/"+app+"/", nil)
		return status == http.StatusOK
	})
	require.Equal(t, before, k.Containers(app))

	// The manager and the agent have the same name.
	require.Contains(t, k.CLI("manager-set", "promote", "box", "--json"), `"role": "manager"`)
	k.CLI("node", "label", "box", "a=b")
	k.CLI("node", "drain", "box", "--detach")
	require.Regexp(t, `(?s)Role +agent.*Availability +drain.*a=b`, k.CLI("node", "inspect", "box"))
	k.CLI("node", "activate", "box")
	k.CLI("node", "rm", "box", "--force")
	require.Regexp(t, `Role +manager`, k.CLI("node", "inspect", "box"))
}
