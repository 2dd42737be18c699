package manager_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/deploy/testbed"
	"kiosc/manager"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/node/backup"
	"kiosc/manager/node/contentstore"
	"kiosc/manager/service/site"
)

// The commands of these releases send the same request for a backup. The first reads only format 1.
const format1Release, format2Release = testbed.ReleaseLevel4, "a3110a68"

const unencryptedWarning, oldCommandWarning = "Unencrypted backups are being taken", "use an old kiosc command"

// forBackups configures metrics, the retention of content, and a policy that can change at run time.
func forBackups(cfg *manager.Config) {
	withMetrics(cfg)
	cfg.Store.BackupLife = contentstore.DefaultBackupLife
	cfg.With = func(values map[string]string) (manager.Config, map[string]msg.Text) {
		now := *cfg
		now.Site.UnencryptedBackups = site.BackupPolicy(values["KIOSC_UNENCRYPTED_BACKUPS"])
		return now, nil
	}
}

func (n *node) setUnencryptedBackups(policy site.BackupPolicy) {
	require.NoError(n, n.m.Propose(n.Context(),
		&state.SettingsSet{Settings: []state.Setting{{Name: "KIOSC_UNENCRYPTED_BACKUPS", Value: string(policy)}}}))
}

func (n *node) awaitKnownLevel() {
	n.wait("it is upgraded", func(s site.ClusterStatus) bool { return s.FeatureLevel == uint16(state.KnownLevel) })
}

func (n *node) overview() string {
	b := newBrowser(n.TB, n)
	b.send("POST", siteURL+"/login/", url.Values{"username": {"admin"}, "password": {password}})
	_, body := b.send("GET", siteURL+"/kioscadmin/overview", nil)
	return body
}

// released runs a release's command with the passphrase and further variables.
func released(t *testing.T, release string, env []string, args ...string) (output string, err error) {
	cmd := exec.CommandContext(t.Context(), testbed.Earlier(t, release), args...)
	cmd.Env = append([]string{"KIOSC_BACKUP_PASSPHRASE=" + passphrase, "HOME=" + t.TempDir()}, env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (n *node) viaSocket() []string { return []string{"KIOSC_DATA_DIR=" + n.cfg.DataDir} }

func (n *node) viaNetwork(token string) []string {
	return []string{"KIOSC_ADDR=http://" + n.m.Addr(), "KIOSC_TOKEN=" + token}
}

func isEncrypted(t *testing.T, file string) bool {
	h, err := backup.Verify(file, passphrase)
	require.NoError(t, err)
	return h.Encrypted
}

func requireKnownLevel(t *testing.T, dataDir string) {
	s, err := state.Open(filepath.Join(dataDir, "state.db"))
	require.NoError(t, err)
	defer s.Close()
	level, err := s.FeatureLevel()
	require.NoError(t, err)
	require.Equal(t, state.KnownLevel, level)
}

// unpacked returns the state file in a backup of format 1.
func unpacked(t *testing.T, file string) []byte {
	raw, err := os.ReadFile(file)
	require.NoError(t, err)
	r, err := zstd.NewReader(bytes.NewReader(raw[14+binary.BigEndian.Uint32(raw[10:]) : len(raw)-32]))
	require.NoError(t, err)
	defer r.Close()
	content, err := io.ReadAll(r)
	require.NoError(t, err)
	return content
}

func TestOldBackupCommand_WritesLiveRecordsThatRestore(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t, forBackups)
	n.awaitKnownLevel()
	token := n.token()
	kept, deleted := bytes.Repeat([]byte("kept result "), 5000), bytes.Repeat([]byte("deleted result "), 5000)
	keptID, err := n.upload(token, n.demo(), "kept", kept, func() {})
	require.NoError(t, err)
	deletedID, err := n.upload(token, n.demo(), "deleted", deleted, func() {})
	require.NoError(t, err)
	require.NoError(t, n.ask("DELETE /files/api/file/retrieve-update-destroy/"+deletedID, nil, nil))
	require.NoError(t, putNote(n.content(), "kept"))
	key, err := n.m.ContentStore().Key("test")
	require.NoError(t, err)

	file := filepath.Join(t.TempDir(), "backup")
	for _, env := range [][]string{n.viaSocket(), n.viaNetwork(token)} {
		out, err := released(t, format1Release, env, "backup", file)
		require.NoError(t, err, out)
		n.requireBackupOutcome(state.EventOK)
		require.False(t, isEncrypted(t, file))
		content := unpacked(t, file)
		require.True(t, bytes.Contains(content, kept[:100]))
		require.False(t, bytes.Contains(content, deleted[:100]))
	}
	n.requireBackupCounted(true)
	for _, release := range []string{format1Release, format2Release} {
		out, err := released(t, release, []string{"KIOSC_BACKUP_PASSPHRASE="}, "backup", "verify", file)
		require.NoError(t, err, out)
		out, err = released(t, release, nil, "restore", file, "--data-dir", t.TempDir(),
			"--advertise", "127.0.0.1:7443")
		require.Error(t, err, "%s would misread the state", release)
		require.Contains(t, out, "upgrade Kiosc to restore this backup")
	}

	require.Contains(t, n.overview(), unencryptedWarning+" by admin (127.0.0.1), [console].")
	require.NoError(t, n.ask("POST /kioscadmin/api/backup", client.BackupInput{Passphrase: passphrase}, new([]byte)))
	require.Contains(t, n.overview(), unencryptedWarning+" by admin (127.0.0.1).")
	n.send(token, "POST", "/kioscadmin/api/backup", client.BackupInput{Passphrase: passphrase})
	require.NotContains(t, n.overview(), unencryptedWarning)
	require.NoError(t, n.end())

	cfg := config(t, "restored")
	cfg.Store.Location = filepath.Join(n.cfg.DataDir, "store")
	_, err = backup.Restore(t.Context(), backup.RestoreOptions{File: file, DataDir: cfg.DataDir, Passphrase: passphrase,
		Name: cfg.Name, ClusterAddress: cfg.ClusterListen})
	require.NoError(t, err)
	requireKnownLevel(t, cfg.DataDir)
	restored := start(t, cfg)
	restored.awaitKnownLevel()
	restored.requireNote("kept")
	again, err := restored.m.ContentStore().Key("test")
	require.NoError(t, err)
	require.Equal(t, key, again)
	content, err := restored.serve(token, keptID)
	require.NoError(t, err)
	require.Equal(t, kept, content)
	check, err := restored.m.Service().Timeline.Verify(auth.Operator())
	require.NoError(t, err)
	require.Empty(t, check.Fault)
}

func TestOldBackupCommand_Forbidden(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t, forBackups)
	n.awaitKnownLevel()
	n.setUnencryptedBackups(site.UnencryptedForbid)
	file := filepath.Join(t.TempDir(), "backup")
	out, err := released(t, format1Release, n.viaNetwork(n.token()), "backup", file)
	require.Error(t, err)
	require.Contains(t, out, "This site forbids unencrypted backups")
	require.NoFileExists(t, file)
	in := client.BackupInput{Passphrase: passphrase}
	require.ErrorContains(t, n.ask("POST /kioscadmin/api/backup?format=1", in, new([]byte)), "403")
	n.requireBackupOutcome(state.EventFailed)
	n.requireBackupCounted(false)
	require.Contains(t, n.overview(), oldCommandWarning)
	require.NotContains(t, n.overview(), unencryptedWarning)
	require.ErrorContains(t, n.ask("POST /kioscadmin/api/backup?format=3", in, new([]byte)), "must be 1 or 2")
	require.NoError(t, n.ask("POST /kioscadmin/api/backup", in, new([]byte)))
	n.requireBackupCounted(true)
}

func TestOldBackupCommand_StaysEncryptedAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	cfg := config(t, "m1")
	forBackups(&cfg)
	old := exec.CommandContext(t.Context(), testbed.Earlier(t, format2Release), "manager", "--bootstrap", "--name",
		cfg.Name, "--data-dir", cfg.DataDir, "--listen", "127.0.0.1:0", "--cluster-listen", cfg.ClusterListen)
	old.Env = []string{"KIOSC_ADMIN_PASSWORD=" + password, "KIOSC_SHUTDOWN_DELAY=0s"}
	require.NoError(t, old.Start())
	n := &node{TB: t, cfg: cfg}
	require.Eventually(t, func() bool {
		out, _ := released(t, format2Release, n.viaSocket(), "cluster", "status", "--json")
		return strings.Contains(out, `"feature_level": 6`)
	}, soon, 100*time.Millisecond)
	file := filepath.Join(t.TempDir(), "backup")
	out, err := released(t, format2Release, n.viaSocket(), "backup", file)
	require.NoError(t, err, out)
	require.NoError(t, old.Process.Signal(os.Interrupt))
	require.NoError(t, old.Wait())

	n = start(t, cfg)
	n.awaitKnownLevel()
	token := n.token()
	for _, policy := range []site.BackupPolicy{site.UnencryptedAuto, site.UnencryptedForbid} {
		n.setUnencryptedBackups(policy)
		out, err = released(t, format2Release, n.viaNetwork(token), "backup", file)
		require.NoError(t, err, out)
		require.True(t, isEncrypted(t, file))
	}
	out, err = released(t, format2Release, nil, "restore", file, "--data-dir", t.TempDir(),
		"--advertise", "127.0.0.1:7443")
	require.Error(t, err)
	require.Contains(t, out, "upgrade Kiosc to restore this backup")
	dir := t.TempDir()
	_, err = backup.Restore(t.Context(), backup.RestoreOptions{File: file, DataDir: dir, Passphrase: passphrase,
		Name: "restored", ClusterAddress: "127.0.0.1:7443"})
	require.NoError(t, err)
	requireKnownLevel(t, dir)

	out, err = released(t, format1Release, n.viaSocket(), "backup", file)
	require.Error(t, err)
	require.Contains(t, out, "use a newer kiosc")
	n.requireBackupOutcome(state.EventInfo)
	require.Contains(t, n.overview(), oldCommandWarning)

	n.setUnencryptedBackups(site.UnencryptedAllow)
	out, err = released(t, format1Release, n.viaSocket(), "backup", file)
	require.NoError(t, err, out)
	require.False(t, isEncrypted(t, file))
}
