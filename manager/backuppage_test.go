package manager_test

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/manager"
	"kiosc/manager/auth"
	"kiosc/manager/node/backup"
	"kiosc/manager/service/site"
)

func TestBackupsPage_ListsBackupsAndFailures(t *testing.T) {
	t.Parallel()
	const passphrase = "a long passphrase"
	dir := t.TempDir()
	b := newBrowser(t, bootstrapped(t, func(cfg *manager.Config) {
		cfg.Backups = backup.Config{Dir: dir, Passphrase: passphrase, Keep: 3}
	}))
	b.send("POST", siteURL+"/login/", url.Values{"username": {"admin"}, "password": {password}})
	get := func(path string) string {
		_, body := b.send("GET", siteURL+path, nil)
		return body
	}
	backUp := func(want string) {
		require.Eventually(t, func() bool { // the new leader may not run tasks yet
			b.send("POST", siteURL+"/kioscadmin/backups/create",
				url.Values{"csrf_token": {auth.CSRFToken(b.session())}})
			return strings.Contains(get(site.BackupsPage), want)
		}, soon, 100*time.Millisecond)
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "notes.txt"), nil, 0o600))
	for _, text := range []string{"Daily at 03:47", dir, "<dd>3</dd>", "No backups yet."} {
		require.Contains(t, get(site.BackupsPage), text)
	}

	backUp("The backup was created and verified.")
	files, err := filepath.Glob(filepath.Join(dir, "*.backup"))
	require.NoError(t, err)
	page := get(site.BackupsPage)
	require.Contains(t, page, "kiosc backup verify "+files[len(files)-1])
	require.Regexp(t, `data-label="Size"[^>]*>[\d.]+ Ki?B<`, page)
	require.NotContains(t, page, "notes.txt")
	require.NotContains(t, page, passphrase)
	require.NotContains(t, get("/kioscadmin/overview"), "Scheduled backups need attention")

	require.NoError(t, os.RemoveAll(dir))
	backUp(">failed<")
	require.Contains(t, get(site.BackupsPage), "The backups could not be listed")
	require.Contains(t, get("/kioscadmin/overview"), `href="`+site.BackupsPage+`">Scheduled backups need attention`)
}
