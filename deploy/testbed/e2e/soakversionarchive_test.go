//go:build e2e && soak

package e2e_test

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/versionarchive/archivetest"
	"kiosc/deploy/testbed"
)

// archiveSite is a site with one Docker host, which shares nothing with other sites.
type archiveSite struct{ *testbed.Cluster }

func startArchiveSite(t *testing.T, engine testbed.Engine) archiveSite {
	o := testbed.Options{Managers: 1, Agents: 1, Engines: []testbed.Engine{engine}}
	return archiveSite{testbed.StartCluster(t, o)}
}

func tempFolder(t *testing.T, files map[string]string) string {
	return writeFiles(t, t.TempDir(), files)
}

// export deploys a folder, publishes it and returns its archive.
func (s archiveSite) export(title, folder string) (file string) {
	s.CLI("deploy", folder, "--project", s.Project(), "--title", title)
	s.CLI("container", "publish", title, "v1")
	file = filepath.Join(s.TempDir(), strings.ToLower(title)+"-v1.tar")
	s.CLI("container", "export", title, "v1", "-o", file)
	return file
}

// requireImported imports an archive and opens its version.
func (s archiveSite) requireImported(want, file string, flags ...string) {
	url := s.CLI(append([]string{"container", "import", file, "--project", s.Project()}, flags...)...)
	id := filepath.Base(strings.TrimSpace(url))
	s.CLI("container", "start", id, "--wait=2m")
	status, body := s.Request(http.MethodGet, "/containers/proxy/"+id+"/", nil)
	require.Equal(s, http.StatusOK, status)
	require.Equal(s, want, string(body))
}

func TestSoak_VersionArchiveImportsAndRuns(t *testing.T) {
	t.Parallel()
	from, to := startArchiveSite(t, testbed.Classic), startArchiveSite(t, testbed.Containerd)
	layer := tempFolder(t, map[string]string{"layer.tar": string(readerLayer(t))})
	from.Machines.Docker("d1", "import", "--change", "USER app", filepath.Join(layer, "layer.tar"), "reader:1")
	cells := archivetest.Tar(t, archivetest.File("cells", "frozen"))
	volume := tempFolder(t, map[string]string{"v.tar": string(cells)})
	from.CLI("volume", "import", from.Project(), "data", filepath.Join(volume, "v.tar"))
	table := "http://kiosc-web:8080/containers/file/serve/" + from.Upload(from.Project(), "a b.csv", []byte("table"))
	from.Create("Atlas", map[string]any{
		"repository":              "reader",
		"entrypoint":              "/bin/sh",
		"command":                 "__KIOSC_MAIN_FILE__ hidden /kiosc-deps/package /data/cells $TITLE $TOKEN " + table + "/t",
		"environment":             map[string]string{"TOKEN": "secret"},
		"environment_secret_keys": "TOKEN",
		"volumes":                 map[string]string{"data": "/data"},
		"bundle_path":             "/home/app/code",
		"main_file":               "app.txt",
		"lock_file":               "app.txt",
		"install_command":         "install",
	})
	const app = "code\nopen hidden: no such file or directory\ninstalled\nfrozen\nAtlas\nsecret\ntable\n"
	const report = "<h1>Report</h1>\n"
	appFile := from.export("Atlas", tempFolder(t, map[string]string{"app.txt": "code"}))
	reportFile := from.export("Report", tempFolder(t, map[string]string{"index.html": report}))

	require.Contains(t, to.FailingCLI("container", "import", appFile, "--project", to.Project()), "for: TOKEN")
	secrets := filepath.Join(tempFolder(t, map[string]string{"env": "TOKEN=secret\n"}), "env")
	to.requireImported(app, appFile, "--secrets-from", secrets)
	to.requireImported(report, reportFile)
	require.Contains(t, to.FailingCLI("container", "import", appFile, "--project", to.Project()), "already has")
	for _, s := range []archiveSite{from, to} {
		requireReadmeWorks(t, s.Machines, "d1", app, appFile)
		requireReadmeWorks(t, s.Machines, "d1", report, reportFile)
	}
}
