//go:build e2e

package e2e_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

const (
	witnessImage = "kiosc-e2e/witness"
	// undeclared must reach the app byte for byte.
	undeclared = "gene=TP53&p.adj=0.05&to=a%2Fb;c"
)

// witnessed is the response of the witness app.
type witnessed struct{ URL, User, Owner, Arguments, Dataset, Table, Notes string }

// arrival is one visit of an app.
type arrival struct {
	*scriptedUser
	k         *testbed.Kiosc
	id, title string
	values    map[string]string
	query     string // undeclared, then values
}

func (a *arrival) app() string { return "/containers/proxy/" + a.id }

type entryPoint struct {
	name, user, path string
	arrive           func(a *arrival) witnessed
}

// Each entry point asks for a new dataset, so the user always arrives with an instance that has the wrong one.
var entryPoints = []entryPoint{
	{"token", "admin", "/data", func(a *arrival) witnessed { return a.script(a.app() + "/data?" + a.query) }},
	{"login", "admin", "/genes/7", func(a *arrival) witnessed { return a.browse(a.app() + "/genes/7?" + a.query) }},
	{"deep link", "admin", "/a%2Fb/", func(a *arrival) witnessed { return a.browse(a.app() + "/a%2Fb/?" + a.query) }},
	{"app URL", "admin", "/", func(a *arrival) witnessed { return a.browse(a.app() + "?" + a.query) }},
	{"lobby", "admin", "/", func(a *arrival) witnessed {
		return a.browse("/containers/proxy/lobby/" + a.id + "?" + a.query)
	}},
	{"short URL", "admin", "/", func(a *arrival) witnessed { return a.browse("/apps/" + a.title + "?" + a.query) }},
	{"bar", "admin", "/x", func(a *arrival) witnessed {
		values := strings.TrimPrefix(a.query, undeclared) // appended to a copied URL
		return a.browse(a.app() + "/.kiosc/bar?to=" + url.QueryEscape("/x?"+undeclared) + values)
	}},
	{"share link", "link:Ana", "/", func(a *arrival) witnessed { return a.byLink("Ana") }},
	{"review link", "link:reviewer", "/", func(a *arrival) witnessed { return a.byLink("Journal", "--review") }},
	{"REST", "admin", "/", (*arrival).byREST},
	{"CLI", "admin", "/", (*arrival).byCLI},
}

// subdomainEntryPoints include the site's own URLs that redirect to the subdomain.
var subdomainEntryPoints = slices.Concat([]entryPoint{
	{"subdomain token", "admin", "/genes", func(a *arrival) witnessed { return a.script(a.onSubdomain()) }},
	{"subdomain login", "admin", "/genes", func(a *arrival) witnessed { return a.browse(a.onSubdomain()) }},
	{"subdomain", "admin", "/genes", func(a *arrival) witnessed { return a.browse(a.onSubdomain()) }},
}, slices.DeleteFunc(slices.Clone(entryPoints), func(e entryPoint) bool {
	return !slices.Contains([]string{"deep link", "short URL", "bar", "share link", "review link"}, e.name)
}))

func (a *arrival) onSubdomain() string {
	host := strings.ReplaceAll(a.id, "-", "") + "." + testbed.AppNames
	return strings.Replace(a.site, testbed.SiteName, host, 1) + "/genes?" + a.query
}

func (a *arrival) byLink(args ...string) witnessed {
	_, secret, _ := strings.Cut(a.cli(append([]string{"link", "create", a.id}, args...)...), "/link/")
	visitor := newScriptedUser(a.Client, a.site)
	visitor.note = a.note
	return visitor.browse("/link/" + strings.TrimSpace(secret) + "?" + a.query)
}

func (a *arrival) byREST() witnessed {
	route := "/containers/api/open/" + a.id
	if len(a.values) > 0 {
		status, _ := a.Request(http.MethodGet, a.app()+"/?"+a.query, nil)
		require.Equal(a, http.StatusConflict, status, "a token never gets the previous dataset")
		status, _ = a.Request(http.MethodPost, route, client.OpenInput{Parameters: a.values})
		require.Equal(a, http.StatusConflict, status, "the switch needs a confirmation")
	}
	status, body := a.Request(http.MethodPost, route, client.OpenInput{Parameters: a.values, Replace: true})
	require.Equal(a, http.StatusOK, status, string(body))
	return a.script(a.app() + "/?" + a.query)
}

func (a *arrival) byCLI() witnessed {
	args := []string{"container", "open", a.id, "--replace", "--wait", "--json"}
	for name, value := range a.values {
		args = append(args, name+"="+value)
	}
	var seat client.Seat
	require.NoError(a, json.Unmarshal([]byte(a.cli(args...)), &seat))
	require.Equal(a, client.SeatReady, seat.Status)
	require.Equal(a, a.values, seat.Parameters)
	return a.script(a.app() + "/?" + a.query)
}

func (a *arrival) cli(args ...string) string {
	var stderr strings.Builder
	cmd := exec.Command(a.k.Binary, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "KIOSC_ADDR=http://"+a.Addr, "KIOSC_TOKEN="+a.Token), &stderr
	out, err := cmd.Output()
	require.NoError(a, err, stderr.String())
	return string(out)
}

type instanceMode struct {
	name     string
	fields   map[string]any
	onDemand bool // it supports parameters, but no review links
	volumes  int  // how many of arrivalVolumes it supports
}

var (
	instanceModes = []instanceMode{
		{"shared", nil, false, 2},
		{"replicas", map[string]any{"replicas": 2}, false, 1},
		{"per-user", map[string]any{"instances": "per user", "max_instances": 2}, true, 3},
		{"seats", map[string]any{"instances": "seats", "seats": 5, "max_instances": 2}, true, 1},
	}
	arrivalVolumes = []string{"none", "common", "personal"}
)

// arrivalCase is one definition of an app.
type arrivalCase struct {
	instanceMode
	parameters bool
	volume     int
}

func (c arrivalCase) String() string {
	return fmt.Sprintf("%s-parameters-%t-volume-%s", c.name, c.parameters, arrivalVolumes[c.volume])
}

func (c arrivalCase) definition() map[string]any {
	fields := map[string]any{"title": c.String(), "repository": witnessImage, "tag": "1", "container_port": 8080,
		"pull_policy": "never"}
	maps.Copy(fields, c.fields)
	if c.parameters {
		fields["parameters"], fields["command"] = map[string]string{"d": "text", "table": "file"}, "--set {p.d}"
	}
	if c.volume > 0 {
		name := fmt.Sprintf("%s-%t-%s", c.name, c.parameters, []string{1: "all", 2: "of-{user}"}[c.volume])
		fields["volumes"] = map[string]string{name: "/data"}
	}
	return fields
}

// TestArrivals_AppReceivesWhatWasRequested covers instance mode × entry point × parameters × volumes.
func TestArrivals_AppReceivesWhatWasRequested(t *testing.T) {
	t.Parallel()
	testbed.Image(t, witnessImage+":1", "kiosc/deploy/testbed/apps/witness")
	t.Run("second port", func(t *testing.T) {
		k := testbed.Start(t, "KIOSC_SHARE_LINKS=true")
		t.Run("second tab", func(t *testing.T) { secondTab(t, k) })
		t.Run("deleted file", func(t *testing.T) { deletedFile(t, k) })
		runArrivals(t, k, "http://"+k.Addr, entryPoints)
	})
	t.Run("subdomain", func(t *testing.T) {
		site := "http://" + net.JoinHostPort(testbed.SiteName, "8000") // a scriptedUser always dials the manager
		k := testbed.Start(t, "KIOSC_SHARE_LINKS=true", "KIOSC_URL="+site, "KIOSC_APP_DOMAIN="+testbed.AppNames)
		runArrivals(t, k, site, subdomainEntryPoints)
	})
}

func runArrivals(t *testing.T, k *testbed.Kiosc, site string, entries []entryPoint) {
	table := uploadTable(k, "table.csv")
	for _, mode := range instanceModes {
		for _, parameters := range []bool{false, true} {
			for volume := range arrivalVolumes {
				c := arrivalCase{mode, parameters, volume}
				t.Run(c.String(), func(t *testing.T) {
					t.Parallel()
					admin := &testbed.Client{TB: t, Addr: k.Addr, Token: k.Token}
					if parameters && !mode.onDemand || volume >= mode.volumes {
						status, _ := admin.Request(http.MethodPost, "/containers/api/create/"+admin.Project(),
							c.definition())
						require.Equal(t, http.StatusBadRequest, status, "the combination is not supported")
						return
					}
					a := &arrival{scriptedUser: newScriptedUser(admin, site), k: k, title: c.String()}
					a.id = admin.Create(a.title, c.definition())
					c.run(a, entries, table)
				})
			}
		}
	}
}

func (c arrivalCase) run(a *arrival, entries []entryPoint, table string) {
	if !c.parameters { // a token starts an app only by naming parameter values
		a.Act("open", a.id)
	}
	notes := make(map[string]string) // by owner of the volume
	for _, entry := range entries {
		if entry.user == "link:reviewer" && c.onDemand {
			status, _ := a.Request(http.MethodPost, "/containers/api/links/"+a.id,
				client.ShareLinkInput{Label: "Journal", Review: true, Days: 1})
			require.Equal(a, http.StatusBadRequest, status, "reviewers get no instances")
			continue
		}
		want := witnessed{User: entry.user}
		a.values, a.query, a.note = map[string]string{}, undeclared, entry.name+","
		if c.parameters {
			want.Dataset, want.Table = "Jörg's 5% & "+entry.name, "counts"
			want.Arguments = "--set|" + want.Dataset
			a.values = map[string]string{"d": want.Dataset, "table": table}
			a.query += "&p.d=" + url.QueryEscape(want.Dataset) + "&p.table=" + table
		}
		if c.name == "per-user" {
			want.Owner = entry.user
		}
		if c.volume > 0 {
			owner := []string{1: "", 2: entry.user}[c.volume]
			notes[owner] += a.note
			want.Notes = notes[owner]
		}
		want.URL = entry.path + "?" + a.query
		require.Equal(a, want, entry.arrive(a), entry.name)
	}
}

func uploadTable(k *testbed.Kiosc, name string) (id string) {
	file := k.TempDir() + "/" + name
	require.NoError(k, os.WriteFile(file, []byte("counts"), 0o600))
	var uploaded []client.File
	require.NoError(k, json.Unmarshal([]byte(k.CLI("file", "put", "Demo", file, "--json")), &uploaded))
	return uploaded[0].UUID
}

// deletedFile restarts an instance whose file no longer exists.
func deletedFile(t *testing.T, k *testbed.Kiosc) {
	admin := &testbed.Client{TB: t, Addr: k.Addr, Token: k.Token}
	id := admin.Create("Viewer", map[string]any{"repository": witnessImage, "pull_policy": "never",
		"instances": "per user", "parameters": map[string]string{"table": "file"}})
	newScriptedUser(admin, "http://"+k.Addr).script("/containers/proxy/" + id + "/?p.table=" + uploadTable(k, "old.csv"))
	k.CLI("file", "rm", "Demo", "old.csv")
	var seat client.Seat
	admin.Get("/containers/api/open/"+id, &seat)
	admin.Act("restart", *seat.Instance)
	admin.WaitLog(arrivalLimit, id, "the file of the parameter table was deleted")
	require.Equal(t, "running", admin.State(*seat.Instance), "the rejected restart leaves the process running")
}

// secondTab runs the lobby's script in Chromium, for an app with room for one dataset.
func secondTab(t *testing.T, k *testbed.Kiosc) {
	id := k.Create("Atlas", map[string]any{"repository": witnessImage, "pull_policy": "never", "instances": "seats",
		"seats": 5, "max_instances": 1, "parameters": map[string]string{"d": "choice a b"}})
	app := "/containers/proxy/" + id + "/"
	first, second := open(t, "http://"+k.Addr), open(t, "http://"+k.Addr)
	shows := func(b *browser, text string) {
		b.until(text, fmt.Sprintf("document.body.innerText.includes(%q)", text))
	}
	logIn(first)
	logIn(second)
	first.visit(app + "?p.d=a")
	shows(first, `"Dataset":"a"`)

	second.visit(app + "?p.d=b")
	shows(second, "started with different values")
	second.shot("parameters-switch")
	second.do(chromedp.Click("main form button"))
	shows(second, `"Dataset":"b"`)

	// The first tab's URLs name no dataset. Its Referer does.
	eval[bool](first, `location.href = "page-2", true`)
	shows(first, "started with different values")
	require.Equal(t, "a", eval[string](first, `document.querySelector("select[name='p.d']").value`))

	// Another user waits in the queue, although the instance with b has free seats.
	password := strings.TrimSpace(k.CLI("user", "add", "ben"))
	k.CLI("member", "add", "Demo", "ben", "guest")
	ben := open(t, "http://"+k.Addr)
	ben.visit(app + "?p.d=a&gene=TP53")
	ben.do(chromedp.WaitVisible("#username"), chromedp.SendKeys("#username", "ben"),
		chromedp.SendKeys("#password", password), chromedp.Click("form button"))
	shows(ben, "You are next in the queue.")
	ben.shot("parameters-queue")
	first.do(chromedp.Click("main form button")) // the only user of b leaves it
	shows(ben, `"URL":"/?gene=TP53\u0026p.d=a"`)
	shows(ben, `"Dataset":"a"`)
	shows(first, `"Dataset":"a"`)
}
