//go:build e2e

package e2e_test

import (
	"archive/tar"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/versionarchive"
	"kiosc/cluster/versionarchive/archivetest"
	"kiosc/deploy/testbed"
)

// readerLayer has the test app reader as /bin/sh, and a private home directory for the user app.
func readerLayer(t *testing.T) []byte {
	program, err := os.ReadFile(testbed.Program(t, "kiosc/deploy/testbed/apps/reader"))
	require.NoError(t, err)
	shell, home := archivetest.File("bin/sh", string(program)), archivetest.Dir("home/app/", 1000)
	shell.Mode, home.Mode = 0o755, 0o700
	return archivetest.Tar(t, shell, home, archivetest.File("home/app/code/hidden", "of the image"),
		archivetest.File("etc/passwd", "app:x:1000:1000:::\n"), archivetest.File("mnt/other", ""),
		archivetest.Link(tar.TypeSymlink, "data", "mnt"))
}

// requireReadmeWorks runs the commands in an archive's README on a Docker host, with plain Docker.
func requireReadmeWorks(t *testing.T, m *testbed.Machines, host, want, file string) {
	readme, err := exec.Command("tar", "-xOf", file, "README.md").Output()
	require.NoError(t, err)
	blocks := regexp.MustCompile("(?ms)^```sh\n(.*?)^```$").FindAllSubmatch(readme, -1)
	url := regexp.MustCompile(`http://localhost\S+`).Find(readme)
	require.Len(t, blocks, 2)
	run := func(script string) (string, error) {
		out, err := m.Command(host, "env", "-C", filepath.Dir(file), "TOKEN=secret",
			"DOCKER_HOST=unix://"+m.Socket(host), "sh", "-ec", script).CombinedOutput()
		return string(out), err
	}
	out, err := run(string(blocks[0][1]))
	require.NoError(t, err, out)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		out, _ := run("curl --silent --show-error --noproxy localhost " + string(url))
		assert.Equal(c, want, out)
	}, moment, 100*time.Millisecond)
	out, err = run(string(blocks[1][1]))
	require.NoError(t, err, out)
}

// TestSoak_VersionArchiveImportsAndRuns covers archives that a site has exported.
func TestVersionArchive_ReadmeRunsWithPlainDocker(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "atlas-v1.tar")
	require.NoError(t, os.WriteFile(file, archivetest.Archive(t, func(c *versionarchive.Content, s *spec.Spec) {
		c.Runtime, c.Metadata.Files = archivetest.Base(readerLayer(t)), nil
		c.Process.Command = []string{"/bin/sh", "app.py", "hidden", "/data/atlas/latest.h5", "$TOKEN"}
		s.Port, s.SecretKeys = 8080, []string{"TOKEN"}
	}), 0o644))
	const want = "print('atlas')\n\nopen hidden: no such file or directory\ncells\nsecret\n"
	testbed.EachEngine(t, func(t *testing.T, engine testbed.Engine) {
		requireReadmeWorks(t, testbed.Up(t, 1, 0, engine), "d1", want, file)
	})
}
