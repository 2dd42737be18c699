package manager_test

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager"
	"kiosc/manager/auth"
	"kiosc/manager/node/backup"
)

func TestOverview_MissingBackupsAndTLS(t *testing.T) {
	t.Parallel()
	overview := func(n *node) string {
		b := newBrowser(t, n)
		b.send("POST", siteURL+"/login/", url.Values{"username": {"admin"}, "password": {password}})
		_, body := b.send("GET", siteURL+"/kioscadmin/overview", nil)
		require.Contains(t, body, "This site does not use TLS")
		require.NotContains(t, body, "All is well")
		return body
	}
	const missing, passphrase = "No backups are scheduled", "a long passphrase"
	n := bootstrapped(t)
	require.Contains(t, overview(n), missing)
	_, err := n.m.Service().Site.Backup(t.Context(), auth.Operator(), passphrase)
	require.NoError(t, err)
	require.NotContains(t, overview(n), missing)

	require.NotContains(t, overview(bootstrapped(t, func(cfg *manager.Config) {
		cfg.Backups = backup.Config{Dir: t.TempDir(), Passphrase: passphrase, Keep: 1}
	})), missing)
}
