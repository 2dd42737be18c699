//go:build e2e

package e2e_test

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/service/apps"
)

// greetWheel is a Python package whose variable text has its version.
func greetWheel(t *testing.T, version string) (name string, content []byte) {
	var buffer bytes.Buffer
	wheel, info := zip.NewWriter(&buffer), "greet-"+version+".dist-info/"
	for file, text := range map[string]string{
		"greet.py":        "text = 'greet " + version + "'\n",
		info + "METADATA": "Metadata-Version: 2.1\nName: greet\nVersion: " + version + "\n",
		info + "WHEEL":    "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
		info + "RECORD":   "",
	} {
		w, err := wheel.Create(file)
		require.NoError(t, err)
		_, err = w.Write([]byte(text))
		require.NoError(t, err)
	}
	require.NoError(t, wheel.Close())
	return "greet-" + version + "-py3-none-any.whl", buffer.Bytes()
}

// greetApp responds with its name, the version of its package, and whether it can change its dependencies.
func greetApp(name string) string {
	return `import greet, http.server, os
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"` + name + ` {greet.text} {os.access('/kiosc-deps', os.W_OK)}".encode())
http.server.HTTPServer(("", 8000), Handler).serve_forever()
`
}

// lockedFolder is an app with a lock file, which a test deploys.
type lockedFolder struct {
	*testing.T
	site       *testbed.Client
	binary     string
	title, dir string
	fields     map[string]any
}

func newLockedFolder(t *testing.T, site *testbed.Client, binary, title string, fields map[string]any) *lockedFolder {
	return &lockedFolder{t, site, binary, title, t.TempDir(), fields}
}

func pythonFields(repository string, more map[string]any) map[string]any {
	fields := map[string]any{
		"runtime":         "streamlit",
		"repository":      repository,
		"tag":             "1",
		"container_port":  8000,
		"command":         "python app.py",
		"install_command": apps.PipInstallCommand,
	}
	maps.Copy(fields, more)
	return fields
}

// command writes pairs of a file's name and content, and prepares their deployment.
func (f *lockedFolder) command(files ...string) *exec.Cmd {
	config, err := json.Marshal(f.fields)
	require.NoError(f, err)
	for pair := range slices.Chunk(append(files, "kiosc.yaml", string(config)), 2) {
		require.NoError(f, os.MkdirAll(filepath.Dir(filepath.Join(f.dir, pair[0])), 0o755))
		require.NoError(f, os.WriteFile(filepath.Join(f.dir, pair[0]), []byte(pair[1]), 0o644))
	}
	cmd := exec.CommandContext(f.Context(), f.binary, "deploy", f.dir, "--project", f.site.Project(), "--title", f.title,
		"--wait=15m")
	cmd.Env = append(os.Environ(), "KIOSC_ADDR=http://"+f.site.Addr, "KIOSC_TOKEN="+f.site.Token)
	return cmd
}

func (f *lockedFolder) deploy(files ...string) string {
	f.Helper()
	out, err := f.command(files...).CombinedOutput()
	require.NoError(f, err, "%s", out)
	return string(out)
}

func (f *lockedFolder) fail(files ...string) string {
	f.Helper()
	cmd := f.command(files...)
	out, _ := cmd.CombinedOutput()
	require.Equal(f, 1, cmd.ProcessState.ExitCode(), "%s", out)
	return string(out)
}

// id is empty until the container exists.
func (f *lockedFolder) id() string {
	for _, c := range f.site.List() {
		if c.Title == f.title {
			return c.UUID
		}
	}
	return ""
}

func (f *lockedFolder) installations() int {
	return strings.Count(strings.Join(f.site.Log(f.id()), "\n"), "Installing dependencies ...")
}

func (f *lockedFolder) awaitResponse(id, want string) {
	f.Helper()
	f.site.WaitWhile(2*appPatience, func() string {
		status, body, err := f.site.Try(appPatience, http.MethodGet, "/containers/proxy/"+id+"/", nil)
		if err == nil && status == http.StatusOK && strings.Contains(string(body), want) {
			return ""
		}
		return fmt.Sprintf("want %q, got %d %.300s %v", want, status, body, err)
	})
}

// TestDependencies_Pip needs no network, because the image has the package directory.
func TestDependencies_Pip(t *testing.T) {
	t.Parallel()
	name, wheel := greetWheel(t, "1.0")
	file := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(file, wheel, 0o644))
	testbed.ImageFrom(t, "kiosc-e2e/wheels:1", "kiosc-e2e/apps:1", file, "USER 1000", `ENTRYPOINT ["env"]`)
	k := testbed.Start(t)
	f := newLockedFolder(t, &k.Client, k.Binary, "Pip", pythonFields("kiosc-e2e/wheels", map[string]any{
		"install_command":         "env; ls /srv/app; " + apps.PipInstallCommand + " --no-index --find-links /apps",
		"environment":             map[string]string{"TOKEN": "swordfish", "PLAIN": "herring"},
		"environment_secret_keys": "TOKEN",
	}))

	out := f.deploy("app.py", greetApp("first"), "requirements.txt", "\ufeffgreet==1.0\r\n")
	require.Contains(t, out, "Successfully installed greet-1.0")
	require.Contains(t, out, "KIOSC_LOCK_FILE=/kiosc-install/requirements.txt")
	require.Contains(t, out, "'/srv/app': No such file")
	require.NotRegexp(t, "TOKEN=|swordfish|herring", strings.Join(k.Log(f.id()), "\n"))
	f.awaitResponse(f.id(), "first greet 1.0 False")

	f.deploy("app.py", greetApp("second"))
	f.awaitResponse(f.id(), "second greet 1.0")
	require.Equal(t, 1, f.installations())

	require.Contains(t, f.fail("requirements.txt", "greet==9\n"), "No matching distribution found for greet==9")
	f.awaitResponse(f.id(), "second greet 1.0")
}
