package cli_test

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/manager/node/backup"
)

const passphrase = "several words of which one is rare"

// backupKeys are the cluster keys of all backups here.
var backupKeys = pki.Keys{bytes.Repeat([]byte{7}, 32)}

// backupOf is a real backup of a state with nothing but a cluster, and what else is given.
func backupOf(t *testing.T, more ...state.Command) []byte {
	store, err := state.Open(filepath.Join(t.TempDir(), "state.db"))
	require.NoError(t, err)
	defer store.Close()
	sealed, err := backupKeys.Seal([]byte("secret"), state.CAContext)
	require.NoError(t, err)
	for i, c := range append([]state.Command{&state.ClusterInitialized{
		Cluster: state.Cluster{ID: "c1", SealedCAKey: sealed},
	}}, more...) {
		results, err := store.Apply([]state.Entry{{Index: uint64(i + 1), Command: c}})
		require.NoError(t, err)
		require.NoError(t, results[0].Err)
	}
	var out bytes.Buffer
	require.NoError(t, backup.Write(&out, store, backup.Header{
		ClusterID: "c1",
		CreatedAt: time.Now(),
	}, backupKeys, passphrase))
	return out.Bytes()
}

// holds says which files are in a directory.
func holds(t *testing.T, dir string, names ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	var got []string
	for _, e := range entries {
		got = append(got, e.Name())
	}
	require.Equal(t, names, got)
}

func TestBackup(t *testing.T) {
	f := newFake(t)
	raw := backupOf(t)
	f.serve("POST /kioscadmin/api/backup", func(w http.ResponseWriter, _ *http.Request) { w.Write(raw) })
	dir := t.TempDir()
	file := filepath.Join(dir, "kiosc.backup")
	t.Setenv("KIOSC_BACKUP_PASSPHRASE", passphrase)
	stdout, stderr := f.ok("backup", file)
	require.Empty(t, stdout)
	require.Contains(t, stderr, "Wrote "+file)
	written, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, raw, written)
	info, err := os.Stat(file)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())
	holds(t, dir, "kiosc.backup")
	require.JSONEq(t, `{"passphrase":"`+passphrase+`"}`, f.requests()[0].body)

	// Again, over the former, with a passphrase from a file.
	secret := filepath.Join(t.TempDir(), "passphrase")
	require.NoError(t, os.WriteFile(secret, []byte(passphrase+"\r\n"), 0o600))
	t.Setenv("KIOSC_BACKUP_PASSPHRASE", "")
	f.ok("backup", file, "--passphrase-file", secret)
	require.JSONEq(t, `{"passphrase":"`+passphrase+`"}`, f.requests()[1].body)
	holds(t, dir, "kiosc.backup")

	_, stderr = f.ok("backup", "--verify", file, "--passphrase-file", secret)
	require.Contains(t, stderr, "can be restored: cluster c1")
	_, stderr = f.ok("backup", "--verify", file)
	require.Contains(t, stderr, "To also verify its secrets, provide the passphrase.")
	t.Setenv("KIOSC_BACKUP_PASSPHRASE", "another passphrase")
	_, stderr, code := f.run("backup", "--verify", file)
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "passphrase is wrong")
	require.NoError(t, os.WriteFile(file, raw[:len(raw)-1], 0o600))
	_, stderr, code = f.run("backup", "--verify", file)
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "verification of")
	require.Len(t, f.requests(), 2, "no manager is asked")
	holds(t, dir, "kiosc.backup")
}

// TestBackup_WithASecretThatNothingOpens has a value in the state that was sealed with another key.
func TestBackup_ToStandardOutput(t *testing.T) {
	f := newFake(t)
	raw := backupOf(t)
	f.serve("POST /kioscadmin/api/backup", func(w http.ResponseWriter, _ *http.Request) { w.Write(raw) })
	t.Setenv("KIOSC_BACKUP_PASSPHRASE", passphrase)
	t.Setenv("TMPDIR", t.TempDir())
	stdout, stderr := f.ok("backup", "-")
	require.True(t, string(raw) == stdout)
	require.Empty(t, stderr)
	f.serve("POST /kioscadmin/api/backup", func(w http.ResponseWriter, _ *http.Request) { w.Write(raw[:len(raw)-1]) })
	stdout, stderr, code := f.run("backup", "-")
	require.Equal(t, 1, code)
	require.Empty(t, stdout)
	require.Contains(t, stderr, "no backup was written")
	holds(t, os.TempDir())
	require.NoFileExists(t, "-")
}

func TestBackup_WithASecretThatNothingOpens(t *testing.T) {
	f := newFake(t)
	raw := backupOf(t, &state.JoinTokenSet{Role: "agent", Hash: []byte("h"), Sealed: []byte("nonsense")})
	f.serve("POST /kioscadmin/api/backup", func(w http.ResponseWriter, _ *http.Request) { w.Write(raw) })
	t.Setenv("KIOSC_BACKUP_PASSPHRASE", passphrase)
	dir := t.TempDir()
	file := filepath.Join(dir, "kiosc.backup")
	require.NoError(t, os.WriteFile(file, []byte("former"), 0o600))
	for range 2 {
		_, stderr, code := f.run("backup", file)
		require.Equal(t, 1, code)
		require.Contains(t, stderr, "saved as "+file+".unverified, but failed verification: its key cannot decrypt 1 "+
			"of its secrets: join-token agent")
		holds(t, dir, "kiosc.backup", "kiosc.backup.unverified")
	}
	kept, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, "former", string(kept))
	_, stderr, code := f.run("backup", "--verify", file+".unverified")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "join-token agent")
}

func TestBackupIsWholeOrNothing(t *testing.T) {
	f := newFake(t)
	raw := backupOf(t)
	half := func(w http.ResponseWriter) {
		w.Write(raw[:len(raw)/2])
		w.(http.Flusher).Flush()
	}
	t.Setenv("KIOSC_BACKUP_PASSPHRASE", passphrase)
	for name, c := range map[string]struct {
		serve http.HandlerFunc
		says  string
	}{
		"cut off": {func(w http.ResponseWriter, _ *http.Request) { half(w); panic(http.ErrAbortHandler) },
			"the manager's response was interrupted"},
		"ends too early": {func(w http.ResponseWriter, _ *http.Request) { w.Write(raw[:len(raw)-1]) }, "is incomplete"},
		"no trailer":     {func(w http.ResponseWriter, _ *http.Request) { w.Write(raw[:len(raw)-32]) }, "is incomplete"},
		"altered": {func(w http.ResponseWriter, _ *http.Request) {
			half(w)
			w.Write(bytes.ToUpper(raw[len(raw)/2:]))
		}, "is incomplete"},
		"nothing": {func(http.ResponseWriter, *http.Request) {}, "is incomplete"},
		"refused": {refuse(http.StatusBadRequest, "Give a passphrase of at least 12 characters."),
			"Give a passphrase of at least 12 characters."},
		"interrupted": {func(w http.ResponseWriter, r *http.Request) {
			half(w)
			interrupt(t)
			<-r.Context().Done()
		}, "interrupted"},
		"ended at once": {func(w http.ResponseWriter, r *http.Request) { interrupt(t); <-r.Context().Done() },
			"interrupted"},
		"another service": {func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "<html>") },
			"not a Kiosc backup"},
	} {
		t.Run(name, func(t *testing.T) {
			f.serve("POST /kioscadmin/api/backup", c.serve)
			dir := t.TempDir()
			for _, former := range []bool{false, true} {
				file := filepath.Join(dir, "kiosc.backup")
				if former {
					require.NoError(t, os.WriteFile(file, []byte("former"), 0o600))
				}
				stdout, stderr, code := f.run("backup", file)
				require.Equal(t, 1, code)
				require.Empty(t, stdout)
				require.Contains(t, stderr, "kiosc: no backup was written: ")
				require.Contains(t, stderr, c.says)
				if !former {
					holds(t, dir)
					continue
				}
				holds(t, dir, "kiosc.backup")
				kept, err := os.ReadFile(file)
				require.NoError(t, err)
				require.Equal(t, "former", string(kept))
			}
		})
	}
}

func TestBackupAsksForNothing(t *testing.T) {
	f := newFake(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "kiosc.backup")
	_, stderr, code := f.run("backup", file)
	require.Equal(t, 2, code)
	require.Contains(t, stderr, "a passphrase is required. Use --passphrase-file or KIOSC_BACKUP_PASSPHRASE. "+
		"It protects the encryption key")
	empty := filepath.Join(t.TempDir(), "passphrase")
	require.NoError(t, os.WriteFile(empty, []byte("\n"), 0o600))
	_, stderr, code = f.run("backup", file, "--passphrase-file", empty)
	require.Equal(t, 2, code)
	require.Contains(t, stderr, "is empty")
	_, _, code = f.run("backup", file, "--passphrase-file", empty+"s")
	require.Equal(t, 2, code)
	t.Setenv("KIOSC_BACKUP_PASSPHRASE", passphrase)
	_, stderr, code = f.run("backup", dir)
	require.Equal(t, 2, code)
	require.Contains(t, stderr, "is not a regular file")
	_, _, code = f.run("backup", filepath.Join(dir, "nowhere", "file"))
	require.Equal(t, 1, code)
	holds(t, dir)
	require.Empty(t, f.requests())
}

func TestRestoreRefuses(t *testing.T) {
	newFake(t)
	file := filepath.Join(t.TempDir(), "kiosc.backup")
	require.NoError(t, os.WriteFile(file, backupOf(t), 0o600))
	dir := t.TempDir()
	used := filepath.Join(dir, "state.db")
	require.NoError(t, os.WriteFile(used, []byte("precious"), 0o600))
	restore := func(want int) string {
		stdout, stderr, code := run("restore", file, "--data-dir", dir, "--advertise", "m1.example.org:7443")
		require.Equal(t, want, code)
		require.Empty(t, stdout)
		return stderr
	}
	require.Contains(t, restore(2), "a passphrase is required")
	t.Setenv("KIOSC_BACKUP_PASSPHRASE", "another passphrase")
	restore(1)
	t.Setenv("KIOSC_BACKUP_PASSPHRASE", passphrase)
	require.Contains(t, restore(1), "is not empty")
	holds(t, dir, "state.db")
	kept, err := os.ReadFile(used)
	require.NoError(t, err)
	require.Equal(t, "precious", string(kept))
}

func TestBackupVerify_UsesScheduledPassphrase(t *testing.T) {
	file, secret := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "passphrase")
	require.NoError(t, os.WriteFile(file, backupOf(t), 0o600))
	require.NoError(t, os.WriteFile(secret, []byte(passphrase), 0o600))
	verify := func(want int, text string, flags ...string) {
		t.Helper()
		_, stderr, code := run(append([]string{"backup", "verify", file}, flags...)...)
		require.Equal(t, want, code, stderr)
		require.Contains(t, stderr, text)
	}
	t.Setenv("KIOSC_BACKUPS_PASSPHRASE", "another passphrase")
	verify(1, "passphrase is wrong")
	verify(0, "can be restored", "--passphrase-file", secret)
	t.Setenv("KIOSC_BACKUPS_PASSPHRASE", "")
	t.Setenv("KIOSC_BACKUPS_PASSPHRASE_FILE", secret)
	verify(0, "can be restored")
}
