package cli_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The backups in testdata/version1 were written by release 71249c1, with the passphrase files beside them.
const version1 = "testdata/version1/"

func TestRestore_Version1WithAByteOrderMarkInThePassphrase(t *testing.T) {
	newFake(t)
	typed := filepath.Join(t.TempDir(), "passphrase")
	require.NoError(t, os.WriteFile(typed, []byte(passphrase), 0o600))
	for secret, file := range map[string]string{
		typed:                         version1 + "bom.backup",
		version1 + "bom.passphrase":   version1 + "bom.backup",
		version1 + "utf16.passphrase": version1 + "utf16.backup",
	} {
		_, stderr, code := run("restore", file, "--passphrase-file", secret, "--data-dir", t.TempDir(),
			"--advertise", "127.0.0.1:7443")
		require.Zero(t, code, stderr)
	}
	t.Setenv("KIOSC_BACKUP_PASSPHRASE", "another passphrase")
	_, stderr, code := run("backup", "verify", version1+"bom.backup")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "passphrase is wrong")
}

func TestBackup_OfAnOlderManagerIsKeptWithAWarning(t *testing.T) {
	f := newFake(t)
	raw, err := os.ReadFile(version1 + "bom.backup")
	require.NoError(t, err)
	f.serve("POST /kioscadmin/api/backup", func(w http.ResponseWriter, _ *http.Request) { w.Write(raw) })
	dir := t.TempDir()
	file := filepath.Join(dir, "kiosc.backup")
	for _, args := range [][]string{
		{"backup", file, "--passphrase-file", version1 + "bom.passphrase"},
		{"backup", "-", "--passphrase-file", version1 + "utf16.passphrase"},
		{"backup", "--verify", file},
	} {
		_, stderr := f.ok(args...)
		require.Contains(t, stderr, "this backup is not encrypted")
	}
	for _, request := range f.requests() {
		require.JSONEq(t, `{"passphrase":"`+passphrase+`"}`, request.body)
	}
	holds(t, dir, "kiosc.backup")
	kept, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, raw, kept, "the older version can still restore it")
}

func TestPasswordOnStandardInput_LosesItsByteOrderMark(t *testing.T) {
	for _, name := range []string{"bom.passphrase", "utf16.passphrase"} {
		f := newFake(t)
		raw, err := os.ReadFile(version1 + name)
		require.NoError(t, err)
		f.answer("POST /kioscadmin/api/users/create", map[string]string{})
		_, stderr, code := (&terminal{stdin: string(raw)}).run("user", "add", "ana", "--password-stdin", "--data-dir", f.dir)
		require.Zero(t, code, stderr)
		require.Contains(t, f.requests()[0].body, `"`+passphrase+`"`)
	}
}

func TestBackup_RejectsAPassphraseThatJSONWouldChange(t *testing.T) {
	f := newFake(t)
	t.Setenv("KIOSC_BACKUP_PASSPHRASE", strings.Repeat("J\xf6rg", 4))
	_, stderr, code := f.run("backup", "-")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "not valid UTF-8")
	require.Empty(t, f.requests())
}
