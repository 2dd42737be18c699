package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
)

func TestImport(t *testing.T) {
	f := newFake(t)
	report := client.ImportReport{
		Counts: []*client.ImportCount{{Kind: "user", New: 2, LeftOut: 1}},
		Notes: []client.ImportNote{{Kind: "user", Name: "old hash", Text: "No name.", LeftOut: true},
			{Kind: "user", Name: "weak", Text: "No\x1bpassword."}},
		Containers: []*client.ImportedContainer{
			{UUID: "c1", Name: "Mice / App", Was: "running", DockerID: "4f1d", Start: true},
			{UUID: "c2", Name: "Mice / Busy", Was: "paused", Start: true},
			{UUID: "c3", Name: "Mice / Path", Was: "running", DockerID: "ffe4", Notes: []string{"Mend it."}},
		},
		Checked: client.ImportCheck{Things: 4, Files: 1, Bytes: 2048, Events: 9},
	}
	f.answer("POST /kioscadmin/api/import", &report)
	f.answer("POST /kioscadmin/api/import/start",
		[]client.ImportStart{{Container: "c1"}, {Container: "c2", Refused: "The quota is used up."}})
	f.answer("GET /containers/api/detail/c1", `{"sodar_uuid": "c1", "state": "running"}`)
	export := filepath.Join(t.TempDir(), "kiosc.jsonl")
	require.NoError(t, os.WriteFile(export, []byte("the export"), 0o600))

	out, errs, status := f.run("import", export, "--start", "--without-logs")
	require.Equal(t, 1, status, "one could not be started")
	require.Contains(t, errs, "Mice / App is running.")
	require.Contains(t, errs, "Mice / Busy: The quota is used up.")
	for _, text := range []string{"user  2    0            1", "Skipped:\n  user old hash: No name.\n",
		"Changed:\n  user weak: No password.\n", "  Mice / App was running, starts with --start\n",
		"  Mice / Path was running\n    Mend it.\n", "  docker rm -f 4f1d\n  docker rm -f ffe4\n",
		"1 files (2 KiB)"} {
		require.Contains(t, out, text)
	}
	sent := f.requests()[0].body
	require.Contains(t, sent, "the export")
	for field, value := range map[string]string{"dry_run": "false", "without_logs": "true", "drop_ip_limits": "false"} {
		require.Contains(t, sent, "name=\""+field+"\"\r\n\r\n"+value)
		require.Less(t, strings.Index(sent, field), strings.Index(sent, "the export"), "before the file")
	}
	require.JSONEq(t, `{"containers": ["c1", "c2"]}`, f.requests()[1].body)

	report.DryRun = true
	asked := len(f.requests())
	out, _, status = f.run("import", export, "--start", "--dry-run")
	require.Equal(t, 0, status)
	require.Contains(t, out, "nothing was changed")
	require.Len(t, f.requests(), asked+1, "and nothing started")
	_, errs, status = f.run("import", export+"x")
	require.Equal(t, 1, status)
	require.Contains(t, errs, "no such file")
	out, _ = f.ok("import", "--script")
	require.Contains(t, out, "from users_user u")
	_, _, status = f.run("import")
	require.Equal(t, 2, status)
	t.Setenv("KIOSC_ADDR", "https://kiosc.example.org")
	_, errs, status = f.run("import", export)
	require.Equal(t, 2, status)
	require.Contains(t, errs, "without KIOSC_ADDR")
}

func TestImport_ExitCodeAndTitles(t *testing.T) {
	const title = "👩\u200d🔬 می\u200cخواهم"
	f := newFake(t)
	for expired, want := range []int{4, 0} {
		f.answer("POST /kioscadmin/api/import", client.ImportReport{
			Counts:        []*client.ImportCount{{Kind: "token", LeftOut: 1}},
			Containers:    []*client.ImportedContainer{{Name: title}},
			ExpiredTokens: expired,
		})
		for _, flag := range []string{"--json=false", "--json", "--start"} {
			out, _, code := f.run("import", "-", flag)
			require.Equal(t, want, code, flag)
			require.Contains(t, out, title)
		}
	}
}
