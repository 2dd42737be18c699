//go:build e2e

package e2e_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

const deployedProgram = "kiosc/deploy/testbed/apps/deployed"

// deployedApp deploys code for deployedProgram, and sends it requests through some managers.
type deployedApp struct {
	*testing.T
	site        testbed.Client
	project, id string
	managers    []string
	// replicas is part of each deployment, because the default is 1.
	replicas int
	// senders have an API token and a session.
	senders []http.Header
	http    *http.Client
}

// newDeployedApp creates the container. password is that of the member "visitor".
func newDeployedApp(t *testing.T, site *testbed.Client, managers []string, password string,
	fields map[string]any) *deployedApp {
	fields["bundle_path"] = "/srv/app"
	a := &deployedApp{T: t, site: *site, managers: managers}
	a.site.TB = t
	a.replicas, _ = fields["replicas"].(int)
	a.project, a.id = a.site.Project(), a.site.Create(t.Name(), fields)
	a.http = &http.Client{
		Transport:     &http.Transport{MaxIdleConnsPerHost: 100},
		Timeout:       settling,
		CheckRedirect: followToApps,
	}
	t.Cleanup(a.http.CloseIdleConnections)
	login, err := a.http.PostForm("http://"+managers[0]+"/login/",
		url.Values{"username": {"visitor"}, "password": {password}})
	require.NoError(t, err)
	login.Body.Close()
	require.Equal(t, http.StatusFound, login.StatusCode)
	session := &http.Request{Header: make(http.Header)}
	for _, cookie := range login.Cookies() {
		session.AddCookie(cookie)
	}
	a.senders = []http.Header{{"Authorization": {"token " + site.Token}}, session.Header}
	return a
}

func addVisitor(cli func(...string) string) (password string) {
	password = strings.TrimSpace(cli("user", "add", "visitor"))
	cli("member", "add", "Demo", "visitor", "guest")
	return password
}

func (a *deployedApp) api(manager string) *client.Client {
	api, err := client.New(client.Config{URL: "http://" + manager, Token: a.site.Token})
	require.NoError(a, err)
	return api
}

func (a *deployedApp) submit(code string) {
	api := a.api(a.managers[0])
	uploaded, err := api.UploadBundleArchive(a.Context(), a.project, "code", strings.NewReader(code))
	require.NoError(a, err)
	_, err = api.Deploy(a.Context(), a.project, client.DeployInput{Container: a.id, Bundle: uploaded.ID,
		Settings: client.SpecInput{Replicas: client.Set(a.replicas)}})
	require.NoError(a, err)
}

// outcome waits until all managers know that of the latest deployment.
func (a *deployedApp) outcome() (d client.DeploymentStatus) {
	for _, manager := range a.managers {
		api := a.api(manager)
		a.site.Wait(settling, "the deployment ends", func() bool {
			c, err := api.Container(a.Context(), a.id)
			if err != nil || c.Deployment == nil || c.Deployment.Number < d.Number {
				return false
			}
			d = *c.Deployment
			return d.Outcome != client.OutcomePending
		})
	}
	return d
}

func (a *deployedApp) deploy(code string) {
	a.submit(code)
	require.Equal(a, client.OutcomeSucceeded, a.outcome().Outcome)
	a.requireServes(code)
}

func (a *deployedApp) deployBroken(code, reason, line, previous string) {
	a.submit(code)
	d := a.outcome()
	require.Equal(a, client.OutcomeFailed, d.Outcome)
	require.Contains(a, *d.Reason, reason)
	require.Contains(a, d.Log[0], "loading "+code)
	require.Contains(a, d.Log[len(d.Log)-1], line)
	a.requireServes(previous)
}

func (a *deployedApp) rollBack(code string) {
	_, err := a.api(a.managers[0]).RollbackContainer(a.Context(), a.id, client.RollbackInput{})
	require.NoError(a, err)
	require.Equal(a, client.OutcomeSucceeded, a.outcome().Outcome)
	a.requireServes(code)
}

func (a *deployedApp) send(manager, method, path, body string, header http.Header) (string, error) {
	request, err := http.NewRequest(method, "http://"+manager+"/containers/proxy/"+a.id+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header = header
	response, err := a.http.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && (response.StatusCode != http.StatusOK || !strings.HasSuffix(string(text), body)) {
		err = fmt.Errorf("%s: %.200s", response.Status, text)
	}
	return string(text), err
}

// requireServes does not wait.
func (a *deployedApp) requireServes(code string) {
	a.Helper()
	for _, manager := range a.managers {
		for _, header := range a.senders {
			text, err := a.send(manager, http.MethodGet, "/", "", header)
			require.NoError(a, err)
			require.Equal(a, code, text)
		}
	}
}

// underLoad sends overlapping GETs and POSTs while f runs. All must succeed, and come from code that starts with "v".
func (a *deployedApp) underLoad(interval time.Duration, f func()) {
	ctx, cancel := context.WithCancel(a.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	managers := a.managers
	running.Go(func() {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		n := 0
		for ; ctx.Err() == nil; n++ {
			method, body := http.MethodGet, ""
			if n%2 == 1 {
				method, body = http.MethodPost, " posted"
			}
			manager, header := managers[n/4%len(managers)], a.senders[n/2%2]
			running.Go(func() {
				if text, err := a.send(manager, method, "/?wait=200ms", body, header); err != nil || text[0] != 'v' {
					a.Errorf("%s through %s: %.20q, %v", method, manager, text, err)
				}
			})
			<-tick.C
		}
		a.Logf("%d requests", n)
	})
	f()
}

// openSocket returns a function that asks the session's WebSocket for its code, and one that closes it.
func (a *deployedApp) openSocket() (ask func() string, close func() error) {
	conn, _, err := websocket.Dial(a.Context(), "http://"+a.managers[0]+"/containers/proxy/"+a.id+"/ws",
		&websocket.DialOptions{HTTPHeader: a.senders[1]})
	require.NoError(a, err)
	a.Cleanup(func() { conn.CloseNow() })
	return func() string {
		ctx, cancel := context.WithTimeout(a.Context(), settling)
		defer cancel()
		require.NoError(a, conn.Write(ctx, websocket.MessageText, nil))
		_, text, err := conn.Read(ctx)
		require.NoError(a, err)
		return string(text)
	}, conn.CloseNow
}

func TestSafeUpdates(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	const image = "kiosc-safe-updates"
	testbed.Image(t, image+":1", deployedProgram)
	password := addVisitor(k.CLI)
	t.Run("replica", func(t *testing.T) {
		a := newDeployedApp(t, &k.Client, []string{k.Addr}, password,
			map[string]any{"repository": image, "replicas": 1})
		a.deploy("v1")
		ask, _ := a.openSocket()
		a.underLoad(20*time.Millisecond, func() {
			a.deploy("v2")
			a.deployBroken("crash", "exit code 1", "syntax error", "v2")
			require.Equal(t, "v1", ask())
			a.rollBack("v1")
		})
	})
	t.Run("volume", func(t *testing.T) {
		a := newDeployedApp(t, &k.Client, []string{k.Addr}, password,
			map[string]any{"repository": image, "volumes": map[string]string{"data": "/data"}})
		a.deploy("v1")
		a.deployBroken("once", "exit code 1", "lost the database", "v1")
		starts, err := a.send(k.Addr, http.MethodGet, "/starts", "", a.senders[0])
		require.NoError(t, err)
		require.Equal(t, "v1\nonce\nv1\n", starts)
	})
}
