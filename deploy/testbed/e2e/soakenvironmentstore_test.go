//go:build e2e && soak

package e2e_test

import (
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/environment"
	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/mirror"
)

// treeApp responds with a digest of its environment's files and their metadata, and with what must hold for them.
func treeApp(name string) string {
	return `import hashlib, http.server, importlib.util, os, stat, sys
tree, shared = hashlib.sha256(), 0
for path in sorted(os.path.join(top, n) for top, dirs, files in os.walk("/kiosc-deps") for n in dirs + files):
    s = os.lstat(path)
    tree.update(repr((path, s.st_mode, s.st_uid, s.st_gid, s.st_mtime)).encode())
    if stat.S_ISREG(s.st_mode):
        tree.update(open(path, "rb").read())
source = sys.modules["http.server"].__file__
compiled = open(importlib.util.cache_from_source(source), "rb").read(12)
valid = compiled[4] != 0 or int.from_bytes(compiled[8:], "little") == os.stat(source).st_mtime
text = f"` + name + ` {tree.hexdigest()} compiled={valid} writable={os.access('/kiosc-deps', os.W_OK)} " \
    f"cache={os.path.exists('/kiosc-cache')}"
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(text.encode())
http.server.HTTPServer(("", 8000), Handler).serve_forever()
`
}

// stagingVolumes returns the names of a project's volumes of a kind, such as "packages".
func stagingVolumes(t *testing.T, kind, project string) []string {
	out, err := exec.Command("docker", "volume", "ls", "-q", "--filter", "name=staging-"+kind+"-"+project).Output()
	require.NoError(t, err)
	return strings.Fields(string(out))
}

// TestSoakEnvironment_HostKeepsWhatIsStored compares the volume that a build has left with the stored copy.
func TestSoakEnvironment_HostKeepsWhatIsStored(t *testing.T) {
	k := testbed.Start(t, mirror.Start(t).Settings()...)
	f := newLockedFolder(t, &k.Client, k.Binary, "Built", map[string]any{
		"repository":      environment.BaseRepository,
		"tag":             environment.BaseTag,
		"bundle_path":     "/srv/app",
		"container_port":  8000,
		"timeout":         300,
		"entrypoint":      "/kiosc-deps/" + environment.RunFile,
		"command":         "python app.py",
		"install_command": environment.Command + " conda:python",
	})
	response := func(name string) string {
		f.awaitResponse(f.id(), name+" ")
		_, body := k.Request(http.MethodGet, "/containers/proxy/"+f.id()+"/", nil)
		return strings.TrimPrefix(string(body), name)
	}
	t.Log(f.deploy("app.py", treeApp("first")))
	built := response("first")
	require.Contains(t, built, "compiled=True writable=False cache=False")
	volumes := stagingVolumes(t, "dependencies", k.Project())
	require.Len(t, volumes, 1)
	require.Contains(t, volumes[0], "-built-", "the host has not downloaded it again")
	require.Len(t, stagingVolumes(t, "packages", k.Project()), 1)

	f.fields["install_command"] = environment.Command + " conda:python conda:kiosc-no-such-package"
	require.Contains(t, f.fail(), "No repository has the package kiosc-no-such-package")
	f.fields["install_command"], f.fields["layer_limit"] = environment.Command+" conda:python conda:six", "128 MiB"
	require.Regexp(t, "limit of 128 MiB", f.fail())
	require.Equal(t, volumes, stagingVolumes(t, "dependencies", k.Project()), "failed builds leave no volume")

	k.Act("stop", f.id())
	k.WaitState(appPatience, f.id(), "exited")
	out, err := exec.Command("sh", "-c", `docker rm -f $(docker ps -aq --filter volume=$0) && docker volume rm $0`,
		volumes[0]).CombinedOutput()
	require.NoError(t, err, "%s", out)
	f.fields["install_command"], f.fields["layer_limit"] = environment.Command+" conda:python", 0
	f.deploy("app.py", treeApp("second"))
	require.Equal(t, built, response("second"))
	require.Equal(t, 3, f.installations())
}
