package manager_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/versionarchive/archivetest"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/node/backup"
	"kiosc/manager/service/versions"
)

// An export reads all that a version has: settings, image, code, dependencies, volumes and small files.
func TestRestore_KeepsAVersionWhole(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t)
	n.awaitStore("")
	archive := archivetest.Archive(t)
	v, err := n.m.Service().Versions.Import(t.Context(), auth.Operator(), n.demo(), versions.ImportInput{},
		bytes.NewReader(archive))
	require.NoError(t, err)
	export := func(n *node) []byte {
		e, err := n.m.Service().Versions.Export(t.Context(), auth.Operator(), v.ID)
		require.NoError(t, err)
		defer e.Close()
		content, err := io.ReadAll(e)
		require.NoError(t, err)
		return content
	}
	before := export(n)
	var data []byte
	require.NoError(t, n.ask("POST /kioscadmin/api/backup", client.BackupInput{Passphrase: passphrase}, &data))
	require.NoError(t, n.end())

	cfg, file := config(t, "m9"), filepath.Join(t.TempDir(), "backup")
	cfg.Store.Location = filepath.Join(n.cfg.DataDir, "store")
	require.NoError(t, os.WriteFile(file, data, 0o600))
	_, err = backup.Restore(t.Context(), backup.RestoreOptions{File: file, DataDir: cfg.DataDir, Passphrase: passphrase,
		Name: cfg.Name, ClusterAddress: cfg.ClusterListen})
	require.NoError(t, err)
	restored := start(t, cfg)
	restored.awaitStore("")
	require.True(t, bytes.Equal(before, export(restored)))
}
