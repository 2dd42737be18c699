package cli_test

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
)

func TestBackup_ReportsItsResult(t *testing.T) {
	whole, err := os.ReadFile(version1 + "bom.backup")
	require.NoError(t, err)
	for _, c := range []struct {
		content []byte
		code    int
		result  string
	}{
		{whole, 0, `{"id":"b1"}`},
		{whole[:len(whole)-1], 1, `{"id":"b1","error":"no backup was written`},
	} {
		f := newFake(t)
		f.serve("POST /kioscadmin/api/backup", func(w http.ResponseWriter, r *http.Request) {
			if r.URL.RawQuery == "confirm=true&format=2" {
				w.Header().Set(client.BackupHeader, "b1")
				w.Write(c.content)
			}
		})
		f.answer("POST /kioscadmin/api/backup/result", map[string]string{})
		_, stderr, code := f.run("backup", filepath.Join(t.TempDir(), "b"),
			"--passphrase-file", version1+"bom.passphrase")
		require.Equal(t, c.code, code, stderr)
		require.Len(t, f.requests(), 2)
		require.Contains(t, f.requests()[1].body, c.result)
	}
}
