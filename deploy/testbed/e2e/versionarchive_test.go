//go:build e2e

package e2e_test

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/versionarchive/archivetest"
	"kiosc/deploy/testbed"
)

// archiveSite is a site with one Docker host, which shares nothing with other sites.
type archiveSite struct{ *testbed.Cluster }

func startArchiveSite(t *testing.T, engine testbed.Engine) archiveSite {
	return archiveSite{testbed.StartCluster(t, testbed.Options{Managers: 1, Agents: 1, Engines: []testbed.Engine{engine}})}
}

func writeFolder(t *testing.T, files map[string]string) (dir string) {
	dir = t.TempDir()
	for name, content := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	return dir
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

// requireReadmeWorks runs the commands in an archive's README on the Docker host, with plain Docker.
func (s archiveSite) requireReadmeWorks(want, file string) {
	readme, err := exec.Command("tar", "-xOf", file, "README.md").Output()
	require.NoError(s, err)
	blocks := regexp.MustCompile("(?ms)^```sh\n(.*?)^```$").FindAllSubmatch(readme, -1)
	url := regexp.MustCompile(`http://localhost\S+`).Find(readme)
	require.Len(s, blocks, 2)
	run := func(script string) (string, error) {
		out, err := s.Machines.Command("d1", "env", "-C", filepath.Dir(file), "TOKEN=secret",
			"DOCKER_HOST="+s.Machines.Socket("d1"), "sh", "-ec", script).CombinedOutput()
		return string(out), err
	}
	out, err := run(string(blocks[0][1]))
	require.NoError(s, err, out)
	s.WaitWhile(moment, func() string {
		if out, _ := run("curl --silent --show-error --noproxy localhost " + string(url)); out != want {
			return "the response is " + out
		}
		return ""
	})
	out, err = run(string(blocks[1][1]))
	require.NoError(s, err, out)
}

func TestVersionArchive_RunsWithDockerAndImports(t *testing.T) {
	t.Parallel()
	from, to := startArchiveSite(t, testbed.Classic), startArchiveSite(t, testbed.Containerd)
	program, err := os.ReadFile(testbed.Program(t, "kiosc/deploy/testbed/apps/reader"))
	require.NoError(t, err)
	shell, home := archivetest.File("bin/sh", string(program)), archivetest.Dir("home/app/", 1000)
	shell.Mode, home.Mode = 0o755, 0o700
	layer := writeFolder(t, map[string]string{"layer.tar": string(archivetest.Tar(t, shell, home,
		archivetest.File("home/app/code/hidden", "of the image"), archivetest.File("etc/passwd", "app:x:1000:1000:::\n")))})
	from.Machines.Docker("d1", "import", "--change", "USER app", filepath.Join(layer, "layer.tar"), "reader:1")
	volume := writeFolder(t, map[string]string{"v.tar": string(archivetest.Tar(t, archivetest.File("cells", "frozen")))})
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
	appFile := from.export("Atlas", writeFolder(t, map[string]string{"app.txt": "code"}))
	reportFile := from.export("Report", writeFolder(t, map[string]string{"index.html": report}))

	require.Contains(t, to.FailingCLI("container", "import", appFile, "--project", to.Project()), "for: TOKEN")
	secrets := filepath.Join(writeFolder(t, map[string]string{"env": "TOKEN=secret\n"}), "env")
	to.requireImported(app, appFile, "--secrets-from", secrets)
	to.requireImported(report, reportFile)
	require.Contains(t, to.FailingCLI("container", "import", appFile, "--project", to.Project()), "already has")
	for _, s := range []archiveSite{from, to} {
		s.requireReadmeWorks(app, appFile)
		s.requireReadmeWorks(report, reportFile)
	}
}
