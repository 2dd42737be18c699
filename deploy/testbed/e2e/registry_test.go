//go:build e2e

package e2e_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestLoginsForRegistries pulls an image from a real registry that asks for a login: without one, with a wrong one,
// with the right one, and when the registry is down.
func TestLoginsForRegistries(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	r := testbed.StartRegistry(t)
	testbed.Image(t, "kiosc-registry-test:1", "kiosc/deploy/testbed/apps/bytesapp")
	image := strings.TrimSuffix(r.Push("kiosc-registry-test:1"), ":1")
	registries := "/containers/api/registries/" + k.Project()
	id := k.Create("Private", map[string]any{"repository": image, "tag": "1", "pull_policy": "always"})
	fails := func(text string) {
		t.Helper()
		k.Act("start", id)
		k.Wait(time.Minute, "the start to fail: "+text, func() bool {
			return k.State(id) == "failed" && k.LogHas(id, text)
		})
	}
	login := func(password string) {
		t.Helper()
		status, body := k.Request(http.MethodPost, registries,
			map[string]any{"host": r.Addr, "user": testbed.RegistryUser, "password": password})
		require.Equal(t, http.StatusOK, status, string(body))
		require.NotContains(t, string(body), password)
	}
	fails("anonymous users have no access to the image " + image + ":1, or it does not exist")
	login("wrong-password")
	fails("the registry " + r.Addr + " grants the user " + testbed.RegistryUser + " no access")
	own := k.Create("Own login", map[string]any{"repository": image, "tag": "1", "pull_policy": "always",
		"registry_user": testbed.RegistryUser, "registry_password": "mistyped"})
	shown := k.CLI("container", "update", own, "--registry-password", testbed.RegistryPassword)
	require.Regexp(t, `Registry password +<masked>`, shown)
	k.CLI("cluster", "rotate-key")
	k.Act("start", own) // while the project's login is wrong
	k.WaitState(time.Minute, own, "running")
	require.True(t, k.LogHas(own, "Pulling image succeeded"))
	require.NotContains(t, k.Docker("inspect", "--format", "{{json .}}", k.Containers(own)[0])[0],
		testbed.RegistryPassword)
	login(testbed.RegistryPassword)
	k.Act("start", id)
	k.WaitState(time.Minute, id, "running")
	require.True(t, k.LogHas(id, "Pulling image succeeded"))

	missing := k.Create("Missing", map[string]any{"repository": image, "tag": "2"})
	k.Act("start", missing)
	k.Wait(time.Minute, "a tag that isn't there to fail", func() bool { return k.State(missing) == "failed" })
	require.True(t, k.LogHas(missing, "the image "+image+":2 was not found in its registry"))

	k.Act("stop", id)
	k.WaitState(time.Minute, id, "exited")
	r.Stop()
	fails("the registry of the image " + image + ":1 is unreachable")

	// The password is in no log and, in plain, in no file of Kiosc's.
	for _, line := range append(k.Log(id), k.Log(own)...) {
		require.NotContains(t, line, testbed.RegistryPassword)
	}
	k.Stop()
	require.NoError(t, filepath.WalkDir(k.Dir, func(path string, entry os.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		raw, err := os.ReadFile(path)
		require.NotContains(t, string(raw), testbed.RegistryPassword, path)
		return err
	}))
}

// TestAnImageMovesOnlyWhenPeopleWantIt has another image pushed under the tag of an app that runs.
func TestAnImageMovesOnlyWhenPeopleWantIt(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	r := testbed.StartRegistry(t)
	status, body := k.Request(http.MethodPost, "/containers/api/registries/"+k.Project(),
		map[string]any{"host": r.Addr, "user": testbed.RegistryUser, "password": testbed.RegistryPassword})
	require.Equal(t, http.StatusOK, status, string(body))
	const local = "kiosc-moving-test:1"
	push := func(path string) string {
		testbed.ImageWith(t, local, "kiosc/deploy/testbed/apps/bytesapp", path, `ENTRYPOINT ["/`+path+`"]`)
		return r.Push(local)
	}
	image := push("first")
	id := k.Create("Moving", map[string]any{"repository": strings.TrimSuffix(image, ":1"), "tag": "1"})
	runs := func(action string) (path, imageID string) {
		t.Helper()
		before := k.Containers(id)
		k.Act(action, id)
		k.Wait(time.Minute, "the app to run after "+action, func() bool {
			now := k.Containers(id)
			return len(now) == 1 && (len(before) == 0 || now[0] != before[0]) && k.State(id) == "running"
		})
		path, imageID, _ = strings.Cut(k.Docker("inspect", "--format", "{{index .Config.Entrypoint 0}} {{.Image}}",
			k.Containers(id)[0])[0], " ")
		return path, imageID
	}
	path, first := runs("start")
	require.Equal(t, "/first", path)
	push("second")
	path, _ = runs("restart")
	require.Equal(t, "/first", path)

	k.Docker("rm", "-f", k.Containers(id)[0])
	k.Docker("rmi", "-f", first)
	k.WaitState(time.Minute, id, "failed")
	path, _ = runs("start")
	require.Equal(t, "/first", path, "it is pulled by its digest")
	require.False(t, k.LogHas(id, "The image has changed"))

	path, _ = runs("update-image")
	require.Equal(t, "/second", path)
	require.True(t, k.LogHas(id, "The image has changed from "+image+" (sha256:"))
}
