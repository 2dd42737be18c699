//go:build e2e

package e2e_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestBackupsInAnS3Store follows docs/backups.md: two managers, one after the other, keep their backups in a store, and
// the cluster is restored from there. Administrators see what is wrong with a store.
func TestBackupsInAnS3Store(t *testing.T) {
	t.Parallel()
	store := testbed.StartS3(t, "127.0.0.1", "backups")
	dir := t.TempDir()
	file := func(name, content string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		return path
	}
	passphrase := file("passphrase", "a long passphrase of the test\n")
	env := []string{
		"KIOSC_BACKUPS_DIR=s3://backups/kiosc",
		"KIOSC_BACKUPS_PASSPHRASE_FILE=" + passphrase,
		"KIOSC_BACKUPS_KEEP=1",
		"AWS_ENDPOINT_URL=" + store.Endpoint,
		"AWS_ACCESS_KEY_ID=" + store.AccessKey,
		"AWS_SECRET_ACCESS_KEY_FILE=" + file("secret", store.SecretKey),
		"AWS_CA_BUNDLE=" + store.CAFile,
	}
	c := testbed.StartCluster(t, testbed.Options{Shared: true, Managers: 3, ManagerEnv: env})
	c.Create("Kept", nil)
	commands := documented(t, "backups.md", "## Back up to S3")
	require.Len(t, commands, 3)
	name := regexp.MustCompile(`kiosc-\S+\.backup`)
	kept := func() string {
		t.Helper()
		return name.FindString(c.CLI(words(commands[0])[1:]...))
	}

	first := kept()
	require.NotEmpty(t, first)
	leader := c.Leader()
	leader.Kill()
	c.LeaderOtherThan(leader)
	second := kept()
	require.NotEqual(t, first, second)
	entries, err := os.ReadDir(filepath.Join(store.Dir, "backups", "kiosc"))
	require.NoError(t, err)
	require.Len(t, entries, 1, "the next leader removes the backup of the one before")

	program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", c.Leader().PID()))
	require.NoError(t, err)
	restored, nodes, web := filepath.Join(dir, "restored"), testbed.FreeAddr(t), testbed.FreeAddr(t)
	run := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Env = append(os.Environ(), env...)
		return cmd
	}
	for _, command := range commands[1:] {
		out, err := run(words(command, "NAME", second, "/etc/kiosc/passphrase", passphrase, "/var/lib/kiosc", restored,
			"m1.example.org:7443", nodes)[1:]...).CombinedOutput()
		require.NoError(t, err, string(out))
	}
	manager := run("manager", "--data-dir", restored, "--listen", web, "--cluster-listen", nodes)
	require.NoError(t, manager.Start())
	defer manager.Wait()
	defer manager.Process.Kill()
	there := &testbed.Client{TB: t, Addr: web, Token: c.Token}
	there.Wait(moment, "the restored manager serves", there.Ready)
	require.Equal(t, "Kept", there.List()[0].Title)

	store.Kill()
	status, body := c.Request(http.MethodPost, "/kioscadmin/api/tasks/run/backup", nil)
	require.Equal(t, http.StatusOK, status)
	require.Contains(t, string(body), "The S3 store at "+store.Endpoint+" cannot be used: ")
	require.Contains(t, pageAt(c.Leader(), "/kioscadmin/overview"), "The S3 store at ")
}
