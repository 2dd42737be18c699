//go:build e2e

package e2e_test

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/versionarchive/archivetest"
	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

var writeRelease = flag.String("write-release", "", "create testdata/releases/COMMIT.tar.zst with that commit's binary")

// releasedStores have an archive in testdata/releases, written by the release's own binary on amd64. It holds a content
// store, a backup that refers to it, and a version archive.
var releasedStores = []string{"a3110a68"}

// The stored app responds with its code, its dependencies, a file of its volume and a secret. It uses no small file,
// which would add Kiosc's binary to the version archive.
const (
	storedVersion = "first code\ninstalled\nfirst cells\nsecret\n"
	storedApp     = "second code\ninstalled\nsecond cells\nsecret\n"
	storedReport  = "<h1>Mäuse</h1>\n"
)

// TestReleasedStore_OpensWhole rebuilds each release's site on a Docker host that has no image and no volume.
func TestReleasedStore_OpensWhole(t *testing.T) {
	t.Parallel()
	if *writeRelease != "" {
		writeReleasedStore(t, *writeRelease)
	}
	for _, release := range releasedStores {
		t.Run(release, func(t *testing.T) {
			dir := unpackRelease(t, release)
			c := testbed.StartCluster(t, testbed.Options{Managers: 1, Agents: 1})
			imported := importReleasedVersion(c, dir)
			requireServes(c, imported, storedVersion)

			restoreRelease(c, dir)
			require.Contains(t, c.CLI("store", "verify", "--full"), "No problems found")
			requireReleasedDownloads(c)
			requireServes(c, "Atlas", storedApp)
			requireServes(c, "Report", storedReport)
			requireServes(c, string(readFile(t, dir, "version-id")), storedVersion)

			t.Log("the store accepts new data, and an earlier revision still runs")
			c.CLI("volume", "snapshot", "Demo", "data")
			c.CLI("container", "rollback", "Atlas", string(readFile(t, dir, "first-revision")), "--wait=2m")
			requireServes(c, "Atlas", strings.Replace(storedApp, "second code", "first code", 1))
			require.Contains(t, c.CLI("store", "verify", "--full"), "No problems found")
		})
	}
}

func readFile(t testing.TB, path ...string) []byte {
	content, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return content
}

func writeFiles(t testing.TB, dir string, files map[string]string) string {
	for name, content := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	return dir
}

func unpackRelease(t *testing.T, release string) (dir string) {
	content, err := zstd.NewReader(bytes.NewReader(readFile(t, "testdata/releases", release+".tar.zst")))
	require.NoError(t, err)
	defer content.Close()
	dir = t.TempDir()
	unpack := exec.CommandContext(t.Context(), "tar", "-x", "-C", dir)
	unpack.Stdin = content
	out, err := unpack.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return dir
}

func importReleasedVersion(c *testbed.Cluster, dir string) (id string) {
	secrets := filepath.Join(writeFiles(c.TB, c.TempDir(), map[string]string{"env": "TOKEN=secret\n"}), "env")
	url := c.CLI("container", "import", filepath.Join(dir, "version.tar"), "--project", c.Project(),
		"--secrets-from", secrets)
	return filepath.Base(strings.TrimSpace(url))
}

// restoreRelease replaces the cluster with the release's, and empties its Docker host.
func restoreRelease(c *testbed.Cluster, dir string) {
	manager, agent := c.Manager(1), c.Agent(1)
	agent.Stop()
	manager.Stop()
	for _, id := range strings.Fields(c.Machines.Docker(agent.Name, "ps", "--all", "--quiet")) {
		c.Machines.Docker(agent.Name, "rm", "--force", "--volumes", id)
	}
	c.Machines.Docker(agent.Name, "system", "prune", "--all", "--force", "--volumes")
	require.Empty(c, c.Machines.Docker(agent.Name, "images", "--quiet"))
	require.NoError(c, errors.Join(os.RemoveAll(manager.Dir), os.RemoveAll(agent.Dir)))

	out, err := exec.CommandContext(c.Context(), c.Binary(), "restore", filepath.Join(dir, "backup"),
		"--passphrase-file", filepath.Join(dir, "passphrase"), "--data-dir", manager.Dir, "--name", manager.Name,
		"--advertise", manager.ClusterAddr()).CombinedOutput()
	require.NoError(c, err, "%s", out)
	manager.StartWith("--store", filepath.Join(dir, "store"))
	manager.WaitReady()
	c.Token = strings.TrimSpace(c.CLI("token", "create", "--user", "admin"))
	manager.Token = c.Token
	c.CLI("node", "rm", agent.Name, "--force")
	agent.StartWith("--token", strings.TrimSpace(c.CLI("join-token", "agent")))
	c.WaitReady()
}

func requireReleasedDownloads(c *testbed.Cluster) {
	dir := c.TempDir()
	c.CLI("container", "download", "Atlas", "-o", filepath.Join(dir, "code.zip"))
	code, err := zip.OpenReader(filepath.Join(dir, "code.zip"))
	require.NoError(c, err)
	defer code.Close()
	text, err := fs.ReadFile(code, "app.txt")
	require.NoError(c, err)
	require.Equal(c, "second code", string(text))

	var volume client.Volume
	c.Get("/volumes/api/detail/"+c.Project()+"/data", &volume)
	var contents []string
	for _, snapshot := range volume.Snapshots {
		file := filepath.Join(dir, snapshot.ID+".tar")
		c.CLI("volume", "export", "Demo", "data", file, "--snapshot", snapshot.ID)
		cells, err := exec.CommandContext(c.Context(), "tar", "-xOf", file, "./cells").Output()
		require.NoError(c, err)
		contents = append(contents, string(cells))
	}
	require.Subset(c, contents, []string{"first cells", "second cells"})

	c.CLI("container", "export", "Atlas", "v1", "-o", filepath.Join(dir, "version.tar"))
}

// requireServes starts an app, given by its title or ID, and waits for its response.
func requireServes(c *testbed.Cluster, app, want string) {
	c.Helper()
	for _, listed := range c.List() {
		if listed.Title == app {
			app = listed.UUID
		}
	}
	if c.State(app) != "running" {
		c.CLI("container", "start", app, "--wait=2m")
	}
	c.WaitWhile(settling, func() string {
		status, body, err := c.Try(moment, http.MethodGet, "/containers/proxy/"+app+"/", nil)
		if err != nil || status != http.StatusOK || string(body) != want {
			return fmt.Sprintf("want %q, got %d %.300q %v", want, status, body, err)
		}
		return ""
	})
}

func writeReleasedStore(t *testing.T, commit string) {
	c := testbed.StartCluster(t, testbed.Options{Managers: 1, Agents: 1, Program: testbed.Earlier(t, commit)})
	out, scratch := t.TempDir(), t.TempDir()
	writeFiles(t, scratch, map[string]string{"layer.tar": string(readerLayer(t))})
	c.Machines.Docker("d1", "import", "--change", "USER app", filepath.Join(scratch, "layer.tar"), "built:1")
	c.Machines.Docker("d1", "save", "--output", filepath.Join(scratch, "image.tar"), "built:1")
	c.Machines.Docker("d1", "rmi", "built:1")
	c.CLI("image", "push", "Demo", filepath.Join(scratch, "image.tar"), "--name", "pushed/reader:1")

	id := c.Create("Atlas", map[string]any{
		"repository":              "pushed/reader",
		"entrypoint":              "/bin/sh",
		"command":                 "__KIOSC_MAIN_FILE__ /kiosc-deps/package /data/cells $TOKEN",
		"environment":             map[string]string{"TOKEN": "secret"},
		"environment_secret_keys": "TOKEN",
		"volumes":                 map[string]string{"data": "/data"},
		"bundle_path":             "/home/app/code",
		"main_file":               "app.txt",
		"lock_file":               "app.txt",
		"install_command":         "install",
	})
	deploy := func(title string, files map[string]string) {
		c.CLI("deploy", writeFiles(t, t.TempDir(), files), "--project", c.Project(), "--title", title)
	}
	update := func(ordinal string) {
		cells := archivetest.Tar(t, archivetest.File("cells", ordinal+" cells"))
		writeFiles(t, scratch, map[string]string{"volume.tar": string(cells)})
		c.CLI("volume", "import", "Demo", "data", filepath.Join(scratch, "volume.tar"), "--force")
		deploy("Atlas", map[string]string{"app.txt": ordinal + " code"})
		c.CLI("volume", "snapshot", "Demo", "data")
	}

	update("first")
	var first struct{ Revision int }
	c.Get("/containers/api/detail/"+id, &first)
	version := filepath.Base(strings.TrimSpace(c.CLI("container", "publish", "Atlas", "v1")))
	c.CLI("container", "export", "Atlas", "v1", "-o", filepath.Join(out, "version.tar"))
	update("second")
	deploy("Report", map[string]string{"index.html": storedReport})
	requireServes(c, "Atlas", storedApp)
	c.CLI("container", "stop", "Atlas", "--wait")
	c.CLI("volume", "snapshot", "Demo", "data")

	writeFiles(t, out, map[string]string{
		"passphrase":     "a long passphrase of the test\n",
		"version-id":     version,
		"first-revision": fmt.Sprint(first.Revision),
	})
	c.CLI("backup", filepath.Join(out, "backup"), "--passphrase-file", filepath.Join(out, "passphrase"))
	c.Manager(1).Stop()
	require.NoError(t, os.Rename(filepath.Join(c.Manager(1).Dir, "store"), filepath.Join(out, "store")))

	// The window covers both copies of the image, in the store and in the version archive.
	var packed bytes.Buffer
	compressor, err := zstd.NewWriter(&packed, zstd.WithEncoderLevel(zstd.SpeedBestCompression),
		zstd.WithWindowSize(32<<20))
	require.NoError(t, err)
	archive := tar.NewWriter(compressor)
	require.NoError(t, errors.Join(archive.AddFS(os.DirFS(out)), archive.Close(), compressor.Close()))
	require.NoError(t, os.WriteFile("testdata/releases/"+commit+".tar.zst", packed.Bytes(), 0o644))
}
