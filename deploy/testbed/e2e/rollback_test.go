//go:build e2e

package e2e_test

import (
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// movingApp is an app whose tag moves from the build "old" to the build "new".
type movingApp struct {
	*testbed.Kiosc
	id, oldImage string
	// open requests a per-user instance.
	open func()
}

// startMovingApp runs both builds, as revisions 1 and 2. If r is nil, they exist only on the Docker host.
func startMovingApp(k *testbed.Kiosc, r *testbed.Registry, fields map[string]any) *movingApp {
	local := "kiosc-" + strings.ToLower(k.Name()) + ":1"
	build := func(name string) (image, id string) {
		testbed.ImageWith(k.TB, local, "kiosc/deploy/testbed/apps/bytesapp", name, `ENTRYPOINT ["/`+name+`"]`)
		image, id = local, k.Docker("inspect", "--format", "{{.Id}}", local)[0]
		k.Cleanup(func() { exec.Command("docker", "rmi", "-f", id).Run() })
		if r != nil {
			image = r.Push(local)
		}
		return image, id
	}
	if r != nil {
		status, body := k.Request(http.MethodPost, "/containers/api/registries/"+k.Project(),
			map[string]any{"host": r.Addr, "user": testbed.RegistryUser, "password": testbed.RegistryPassword})
		require.Equal(k, http.StatusOK, status, string(body))
	}
	image, old := build("old")
	fields["repository"] = strings.TrimSuffix(image, ":1")
	a := &movingApp{Kiosc: k, id: k.Create("Moving", fields), oldImage: old, open: func() {}}
	if fields["instances"] != nil {
		b := open(k.TB.(*testing.T), "http://"+k.Addr)
		logIn(b)
		a.open = func() {
			b.visit("/containers/proxy/lobby/" + a.id)
			b.until("the app opens", `!location.pathname.includes("/lobby/")`)
		}
	}
	a.run("start")
	a.requireServes("old")
	build("new")
	if r != nil {
		k.Docker("tag", old, image) // as if the push had come from another machine
	}
	a.run("update-image")
	a.requireServes("new")
	return a
}

func (a *movingApp) try(command string, args ...string) (string, error) {
	args = append([]string{"container", command, a.id, "--wait=2m", "--data-dir", a.Dir}, args...)
	out, err := exec.CommandContext(a.Context(), a.Binary, args...).CombinedOutput()
	return string(out), err
}

func (a *movingApp) run(command string, args ...string) {
	a.Helper()
	out, err := a.try(command, args...)
	require.NoError(a, err, out)
}

// requireServes checks the response through the proxy, once all instances have the current revision and its image.
func (a *movingApp) requireServes(build string) {
	a.Helper()
	a.open()
	a.Wait(2*time.Minute, "all instances to run the current revision", func() bool {
		var history []client.ContainerVersion
		var instances []client.Instance
		a.Get("/containers/api/history/"+a.id, &history)
		a.Get("/containers/api/instances/"+a.id, &instances)
		for _, in := range instances {
			if in.Status != "running" || *in.Revision != history[0].Version || history[0].ImageID == nil ||
				*in.ImageID != *history[0].ImageID {
				return false
			}
		}
		return true
	})
	var body []byte
	a.Wait(time.Minute, "the app to respond", func() bool {
		var status int
		status, body = a.Request(http.MethodGet, "/containers/proxy/"+a.id+"/program", nil)
		return status == http.StatusOK
	})
	require.Equal(a, "/"+build, string(body))
}

func TestRollback_RunsTheOldImage(t *testing.T) {
	t.Parallel()
	for name, fields := range map[string]map[string]any{
		"shared":          {},
		"replicas":        {"replicas": 2},
		"per-user":        {"instances": "per user"},
		"always":          {"pull_policy": "always"},
		"replicas-always": {"replicas": 1, "pull_policy": "always"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := startMovingApp(testbed.Start(t), testbed.StartRegistry(t), fields)
			a.run("rollback")
			a.requireServes("old")
			a.run("stop")
			a.run("start")
			a.requireServes("old")
			a.run("update-image")
			a.requireServes("new")
		})
	}
}

func TestRollback_StoppedOrFailedApp(t *testing.T) {
	t.Parallel()
	a := startMovingApp(testbed.Start(t), testbed.StartRegistry(t), map[string]any{"max_retries": 0})
	a.Docker("rmi", "-f", a.oldImage) // so it has to be pulled by digest
	a.run("stop")
	a.run("rollback", "1")
	require.Equal(t, "exited", a.State(a.id))
	a.run("start")
	a.requireServes("old")

	a.CLI("container", "update", a.id, "--repository", "kiosc/demo", "--command=--no-such-flag")
	a.WaitState(time.Minute, a.id, "failed")
	a.run("rollback")
	a.requireServes("old")
}

func TestRollback_DeletedLocalImage(t *testing.T) {
	t.Parallel()
	a := startMovingApp(testbed.Start(t), nil, map[string]any{})
	a.run("rollback")
	a.requireServes("old")
	a.run("rollback")
	a.requireRollbackFails("the pinned image")
	a.run("rollback")
	a.requireServes("new")
}

func TestRollback_OlderAgentNeverUsesTheTag(t *testing.T) {
	t.Parallel()
	released := testbed.Earlier(t, "71249c1")
	k := testbed.StartManager(t)
	current, token := k.Binary, strings.TrimSpace(k.CLI("join-token", "agent"))
	k.Binary = released
	t.Cleanup(k.Agent(token).Stop)
	k.Binary = current
	startMovingApp(k, nil, map[string]any{}).requireRollbackFails("is not on this Docker host")
}

// requireRollbackFails deletes the old image, and checks that a rollback to it leaves the app alone.
func (a *movingApp) requireRollbackFails(reason string) {
	a.Helper()
	a.Docker("rmi", "-f", a.oldImage)
	before := a.Containers(a.id)
	out, err := a.try("rollback", "1")
	require.EqualError(a, err, "exit status 1", out)
	require.Contains(a, out, reason)
	require.Equal(a, before, a.Containers(a.id))
	a.requireServes("new")
}

func TestRollback_InTheBrowser(t *testing.T) {
	t.Parallel()
	a := startMovingApp(testbed.Start(t), testbed.StartRegistry(t), map[string]any{
		"environment": map[string]string{"API_KEY": "first"}, "environment_secret_keys": "API_KEY"})
	status, body := a.Request(http.MethodPatch, "/containers/api/update/"+a.id, map[string]any{
		"environment": map[string]string{"TOKEN": "second"}, "environment_secret_keys": "TOKEN"})
	require.Equal(t, http.StatusOK, status, string(body))
	b := open(t, "http://"+a.Addr)
	logIn(b)
	b.visit("/containers/history/" + a.id)
	b.visit(b.href(`[aria-label="Roll back to revision 1"]`))
	b.do(chromedp.SendKeys("[type=password]", "third"), submit("[type=password]"))
	const pinned = `document.querySelector("[data-live=failure] .alert-info")`
	b.until("the app runs with a pinned image",
		pinned+` && document.querySelector("[data-live=badge]").innerText === "running"`)
	a.requireServes("old")
	require.Contains(t, a.Docker("inspect", "--format", "{{.Config.Env}}", a.Containers(a.id)[0])[0], "API_KEY=third")

	axe, err := os.ReadFile("../../../webui/frontend/node_modules/axe-core/axe.min.js")
	require.NoError(t, err)
	for _, language := range []string{"de", "en"} {
		status, body := a.Request(http.MethodPut, "/account/api/language", map[string]any{"language": language})
		require.Less(t, status, http.StatusMultipleChoices, string(body))
		for _, page := range []string{"/containers/history/", "/containers/rollback/", "/containers/detail/"} {
			b.fits(page+a.id, widths)
			b.readable(page+a.id, string(axe))
		}
	}
	b.visit("/containers/detail/" + a.id)
	a.run("update-image")
	b.until("the notice disappears", "!"+pinned)
}
