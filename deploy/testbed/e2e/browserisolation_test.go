//go:build e2e

package e2e_test

import (
	"crypto/rand"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestBrowserIsolation_AppsCannotReadKioscPages deploys testdata/probes, which an administrator opens in each of the
// setups of docs/install.md. Firefox is slow to start, so a soak test has it for the setups other than the default.
func TestBrowserIsolation_AppsCannotReadKioscPages(t *testing.T) {
	t.Parallel()
	probeSetups(t, func(browser, setting string) bool { return browser == "Chromium" || setting == "" })
}

func probeSetups(t *testing.T, selected func(browser, setting string) bool) {
	image := probesImage(t)
	for _, setup := range []struct {
		name, setting           string
		readsAPI, readsOtherApp bool
	}{
		{name: "one origin", setting: testbed.SingleOrigin, readsAPI: true, readsOtherApp: true},
		{name: "second port", readsOtherApp: true},
		{name: "second host name", setting: "KIOSC_APP_ORIGIN_URL=http://apps.localhost:PORT", readsOtherApp: true},
		{name: "subdomains", setting: "KIOSC_APP_DOMAIN=apps.localhost"},
	} {
		t.Run(setup.name, func(t *testing.T) {
			site := startProbedSite(t, image, "", setup.setting)
			for name, visit := range map[string]func(*testing.T, string){
				"Chromium": func(t *testing.T, url string) { eval[string](open(t, url), `location = "`+url+`"`) },
				"Firefox":  openInFirefox,
			} {
				if !selected(name, setup.setting) {
					continue
				}
				t.Run(name, func(t *testing.T) {
					results := site.probe(t, visit, "").await("done")
					want := map[string]bool{
						"done":                      true,
						"read the API":              setup.readsAPI,
						"read another app":          setup.readsOtherApp,
						"register a service worker": name == "Chromium" || setup.setting != testbed.SingleOrigin,
					}
					for probe, result := range results {
						assert.Equal(t, fmt.Sprint(want[probe] || strings.HasPrefix(probe, "control: ")), result, probe)
					}
					assert.NotContains(t, site.CLI("token", "ls", "--user", "admin"), "probe")
				})
			}
		})
	}
}

// Firefox has no opener policy that holds against a service worker, so one from before the upgrade must go.
func TestBrowserIsolation_UpgradeRemovesServiceWorkersFromFirefox(t *testing.T) {
	t.Parallel()
	site := startProbedSite(t, probesImage(t), testbed.Earlier(t, "a3110a68"), "")
	results := site.probe(t, openInFirefox, "&outlast")
	require.Equal(t, map[string]string{"register a service worker": "true"}, results.await("register a service worker"))
	site.Manager(1).Install("")
	site.Manager(1).Restart()
	require.Equal(t, "true", results.await("done")["done"])
}

func probesImage(t *testing.T) (repository string) {
	repository = "kiosc-e2e/probes-" + strings.ToLower(rand.Text())
	testbed.Image(t, repository+":1", "kiosc/deploy/testbed/apps/probes")
	return repository
}

// otherApp is visited first, so that the browser is logged in to it. It passes its URL on to the probes.
const otherApp = `<title>Other app</title><script>
if (location.hash) location = decodeURIComponent(location.hash.slice(1)) + "&other=" + location.origin + location.pathname
</script>`

// probedSite has the probes and another app.
type probedSite struct {
	*testbed.Cluster
	url, probes, other string
}

// startProbedSite replaces PORT in the optional setting with the manager's port.
func startProbedSite(t *testing.T, image, program, setting string) *probedSite {
	addr := testbed.FreeAddr(t)
	_, port, err := net.SplitHostPort(addr)
	require.NoError(t, err)
	s := &probedSite{url: "http://" + net.JoinHostPort(testbed.SiteName, port)}
	s.Cluster = testbed.StartCluster(t, testbed.Options{Managers: 1, Agents: 1, Shared: true, Program: program, Addr: addr,
		ManagerEnv: strings.Fields("KIOSC_URL=" + s.url + " " + strings.ReplaceAll(setting, "PORT", port))})
	deploy := func(title, folder string) (url string) {
		id := s.Create(title, map[string]any{"repository": image, "bundle_path": "/srv/app", "container_path": ""})
		s.CLI("deploy", folder, "--project", s.Project(), "--title", title, "--wait=2m")
		return s.url + "/containers/proxy/" + id + "/"
	}
	s.probes = deploy("Probes", "testdata/probes")
	s.other = deploy("Other", writeFiles(t, t.TempDir(), map[string]string{"index.html": otherApp}))
	return s
}

// probeResults collects what the probes report, by name.
type probeResults struct {
	t   *testing.T
	mu  sync.Mutex
	all map[string]string
}

// await returns all results once one of them has arrived.
func (r *probeResults) await(name string) (all map[string]string) {
	(&testbed.Client{TB: r.t}).WaitWhile(settling, func() string {
		r.mu.Lock()
		defer r.mu.Unlock()
		if all = maps.Clone(r.all); all[name] == "" {
			return fmt.Sprintf("the probes have not reported %q: %v", name, all)
		}
		return ""
	})
	return all
}

// probe has a browser open the probes with an administrator's session.
func (s *probedSite) probe(t *testing.T, visit func(*testing.T, string), moreQuery string) *probeResults {
	jar, err := cookiejar.New(nil)
	require.NoError(t, err)
	login, err := (&http.Client{Jar: jar, Timeout: moment}).PostForm("http://"+s.Manager(1).Addr+"/login/",
		url.Values{"username": {"admin"}, "password": {testbed.Password}})
	require.NoError(t, err)
	require.NoError(t, login.Body.Close())

	results := &probeResults{t: t, all: map[string]string{}}
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cross-Origin-Resource-Policy", "cross-origin")
		switch r.URL.Path {
		case "/result":
			results.mu.Lock()
			defer results.mu.Unlock()
			results.all[r.FormValue("name")] = r.FormValue("result")
		case "/": // cookies ignore ports, so this logs the browser in
			for _, cookie := range jar.Cookies(login.Request.URL) {
				http.SetCookie(w, &http.Cookie{Name: cookie.Name, Value: cookie.Value, HttpOnly: true,
					SameSite: http.SameSiteLaxMode})
			}
			query := url.Values{"collector": {"http://" + r.Host}, "site": {s.url}}
			http.Redirect(w, r, s.other+"#"+url.QueryEscape(s.probes+"?"+query.Encode()+moreQuery), http.StatusFound)
		}
	}))
	t.Cleanup(collector.Close)
	visit(t, strings.Replace(collector.URL, "127.0.0.1", testbed.SiteName, 1))
	return results
}
