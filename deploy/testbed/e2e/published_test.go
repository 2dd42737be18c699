//go:build e2e

package e2e_test

import (
	"encoding/json"
	"io"
	"net/http"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// citedApp is a witness app that responds with its arguments, a small file and a file in its volume.
type citedApp struct {
	storeSite
	id, file, digest string
}

func startCitedApp(t *testing.T, o testbed.Options) citedApp {
	o.Agents, o.ManagerEnv = len(o.Engines), append(o.ManagerEnv, "KIOSC_IMAGE_ARCHIVE=false")
	c := testbed.StartCluster(t, o)
	a := citedApp{storeSite: storeSite{c, c.Machines.MockRegistry()}}
	a.registry.UseProgram("kiosc/deploy/testbed/apps/witness")
	a.digest, a.file = a.push("cited", "first"), a.Upload(a.Project(), "table.csv", []byte("first table"))
	a.id = a.Create("Cited", map[string]any{
		"repository": a.registry.Addr + "/cited",
		"command":    "first",
		"environment": map[string]string{
			"KIOSC_P_TABLE": "http://kiosc-web:8080/containers/file/serve/" + a.file + "/table.csv",
			"KIOSC_P_D":     "first secret",
		},
		"environment_secret_keys": "KIOSC_P_D",
		"volumes":                 map[string]string{"data": "/data"},
		"constraints":             []string{"node.name == d1"},
		"pull_policy":             "always",
		"snapshot_pause":          true,
	})
	a.do("start", a.id)
	return a
}

// ask opens an app on demand, appends an optional note to its volume, and returns its response.
func (a citedApp) ask(id, note string) (seen string) {
	a.Helper()
	a.CLI("container", "open", id)
	a.WaitWhile(settling, func() string {
		request, err := http.NewRequest(http.MethodGet, "http://"+a.Leader().Addr+"/containers/proxy/"+id+"/", nil)
		require.NoError(a, err)
		request.Header = http.Header{"Authorization": {"token " + a.Token}, "X-Note": {note}}
		response, err := (&http.Client{Timeout: moment}).Do(request)
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		var got map[string]string
		if response.StatusCode != http.StatusOK || json.Unmarshal(body, &got) != nil {
			return response.Status + "\n" + strings.Join(a.Log(id), "\n")
		}
		seen = strings.Join([]string{got["Arguments"], got["Dataset"], got["Table"], got["Notes"]}, ", ")
		return ""
	})
	return seen
}

const firstResponse = "first, first secret, first table, first note"

// publishAndChange returns the ID of v1, after it has changed everything about the app and removed the registry.
func (a citedApp) publishAndChange() string {
	require.Equal(a, firstResponse, a.ask(a.id, "first note"))
	out := a.CLI("container", "publish", a.id, "v1")
	require.Contains(a, out, "Volume data at /data, ")
	require.NotContains(a, out, "could write", "the app was paused")
	lines := strings.Split(strings.TrimSpace(out), "\n")

	a.push("cited", "second")
	a.Replace(a.file, "table.csv", []byte("second table"))
	a.CLI("container", "update", a.id, "--command", "second", "--env", "KIOSC_P_D=second secret", "--wait=2m")
	require.Equal(a, "second, second secret, second table, first note+more", a.ask(a.id, "+more"))
	a.registry.Delete("cited", a.digest)
	a.registry.SetFault("cited", testbed.RegistryError(http.StatusServiceUnavailable, ""))
	return path.Base(lines[len(lines)-1])
}

func (a citedApp) requireFirstBuild(version, host string) {
	a.Helper()
	require.Equal(a, firstResponse, a.ask(version, ""))
	running := a.Machines.Docker(host, "ps", "--quiet", "--filter", "label=kiosc.container="+version)
	got := a.Machines.Docker(host, "inspect", "--format", "{{.Config.Labels.build}} {{.Config.Env}}", running)
	require.Regexp(a, `^first .*TITLE=Cited( [A-Z]|\])`, got)
}

func TestPublishedVersion_OutlivesItsSources(t *testing.T) {
	t.Parallel()
	a := startCitedApp(t, testbed.Options{Managers: 1, Engines: []testbed.Engine{testbed.Classic}})
	version := a.publishAndChange()
	a.Machines.Docker("d1", "image", "prune", "--all", "--force")
	a.requireFirstBuild(version, "d1")
}
