package manager_test

import (
	"net/netip"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager"
	"kiosc/manager/client"
	"kiosc/manager/node/backup"
)

// checks returns the codes of the results that have a status.
func (n *node) checks(status string) (codes []string) {
	var list client.Checks
	require.NoError(n, n.ask("GET /kioscadmin/api/checks", nil, &list))
	for _, c := range list.Checks {
		if c.Status == status {
			codes = append(codes, c.Code)
		}
	}
	return codes
}

func TestOverview_MissingBackupsAndTLS(t *testing.T) {
	t.Parallel()
	overview := func(n *node) string {
		b := newBrowser(t, n)
		b.send("POST", siteURL+"/login/", url.Values{"username": {"admin"}, "password": {password}})
		_, body := b.send("GET", siteURL+"/kioscadmin/overview", nil)
		require.Contains(t, body, "This site does not use TLS")
		require.Contains(t, body, "This site has no mail server")
		require.NotContains(t, body, "No problems found")
		return body
	}
	const missing, passphrase = "No backups are scheduled", "a long passphrase"
	n := bootstrapped(t)
	require.Contains(t, overview(n), missing)
	require.NoError(t, n.ask("POST /kioscadmin/api/backup", map[string]string{"passphrase": passphrase}, new([]byte)))
	require.NotContains(t, overview(n), missing)

	require.NotContains(t, overview(bootstrapped(t, func(cfg *manager.Config) {
		cfg.Backups = backup.Config{Dir: t.TempDir(), Passphrase: passphrase, Keep: 1}
	})), missing)
}

func TestOverview_NewSiteBehindATLSProxy(t *testing.T) {
	t.Parallel()
	b := newBrowser(t, bootstrapped(t, func(cfg *manager.Config) {
		cfg.Web.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	}))
	b.send("POST", siteURL+"/login/", url.Values{"username": {"admin"}, "password": {password}})
	_, body := b.send("GET", siteURL+"/kioscadmin/overview", nil, "X-Forwarded-Proto", "https")
	require.NotContains(t, body, "does not use TLS")
	require.Contains(t, body, `href="/kioscadmin/overview/backups">No backups are scheduled`)
	_, body = b.send("GET", siteURL+"/kioscadmin/overview/backups", nil)
	require.Contains(t, body, "KIOSC_BACKUPS_DIR=")
	require.NotContains(t, body, "Back up now")

	_, body = b.send("GET", siteURL+"/", nil)
	require.Contains(t, body, `">Create a project</a>`, "the demo project does not count")
	require.Contains(t, body, `">Create an app</a>`, "the demo app does not count")
}
