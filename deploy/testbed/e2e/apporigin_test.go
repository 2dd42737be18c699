//go:build e2e

package e2e_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// deployReport deploys a report with a service worker that serves its own page, and returns the app's path.
func deployReport(k *testbed.Kiosc) string {
	dir := k.TempDir()
	for name, content := range map[string]string{
		"index.html": `<!doctype html><title>Report</title><h1>Quality report</h1>`,
		"worker.js": `addEventListener("fetch", (event) => event.respondWith(
			new Response("<h1>From the worker</h1>", {headers: {"Content-Type": "text/html"}})))`,
	} {
		require.NoError(k, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	k.CLI("deploy", dir, "--project", k.Project(), "--title", "Report", "--wait=2m")
	id := regexp.MustCompile(`UUID +(\S+)`).FindStringSubmatch(k.CLI("container", "show", "Report"))[1]
	return "/containers/proxy/" + id + "/"
}

func (b *browser) showsAt(origin, text string) {
	b.Helper()
	b.until(text+" at "+origin, `location.origin === "`+origin+`" && document.body.innerText.includes("`+text+`")`)
}

// reachesApps reports what the overview has found out about the apps' origin.
func (b *browser) reachesApps() bool {
	b.Helper()
	b.visit("/kioscadmin/overview")
	b.until("the apps' origin is checked", `document.querySelector("[data-app-origin][data-checked]")`)
	return !eval[bool](b, `document.body.innerText.includes("so apps do not open")`)
}

func TestAppOrigin_SwitchEvictsServiceWorkers(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	app := deployReport(k)
	b := open(t, "http://"+k.Addr)
	apps := testbed.AppAddr(b.base)
	logIn(b)
	b.visit(app)
	b.showsAt(apps, "Quality report")
	b.shot("origin-report")

	t.Log("a planted session cookie is not used")
	eval[string](b, `document.cookie = "kiosc_session=planted; Path=/account"`)
	b.visit("/account/")
	b.showsAt(b.base, "An app stored a login cookie")
	b.visit("/account/")
	b.showsAt(b.base, "Administrator")
	require.True(t, b.reachesApps())

	plantWorker := func() {
		k.CLI("settings", "set", "KIOSC_SEPARATE_APP_ORIGIN=false")
		b.visit("/kioscadmin/overview")
		b.showsAt(b.base, "every contributor is trusted with every visitor's account")
		b.shot("origin-shared-warning")
		b.visit(app)
		b.showsAt(b.base, "Quality report")
		b.fetches("the worker is active", `navigator.serviceWorker.register("worker.js").
			then(() => navigator.serviceWorker.ready).then(() => true)`)
		b.visit(app)
		b.showsAt(b.base, "From the worker")
		k.CLI("settings", "set", "KIOSC_SEPARATE_APP_ORIGIN=true")
	}
	t.Log("an update of the worker evicts it")
	plantWorker()
	b.visit(app)
	b.showsAt(apps, "Quality report")

	t.Log("a page of Kiosc's evicts it before it runs again")
	plantWorker()
	b.visit("/")
	b.until("no worker is left", `navigator.serviceWorker.getRegistrations().
		then((all) => { window.left = all.length }) && window.left === 0`)
	b.visit(app)
	require.Equal(t, apps, eval[string](b, "location.origin"))
}

func TestAppOrigin_OverviewWarnsIfTheProxyLacksThePort(t *testing.T) {
	t.Parallel()
	addr := testbed.FreeAddr(t)
	site := "https://" + strings.Replace(addr, "127.0.0.1", testbed.SiteName, 1)
	closed := "https://" + strings.Replace(testbed.FreeAddr(t), "127.0.0.1", testbed.SiteName, 1)
	k := testbed.StartManager(t, "KIOSC_TRUSTED_PROXIES=127.0.0.1", "KIOSC_URL="+site, "KIOSC_APP_ORIGIN_URL="+closed)
	testbed.StartFront(t, "nginx", addr, k.Addr)
	b := open(t, site)
	logIn(b)
	require.False(t, b.reachesApps())
	b.shot("origin-unreachable")
}

func TestAppOrigin_SecondHostName(t *testing.T) {
	t.Parallel()
	addr := testbed.FreeAddr(t)
	site := "https://" + strings.Replace(addr, "127.0.0.1", testbed.SiteName, 1)
	apps := strings.Replace(site, testbed.SiteName, testbed.AppNames, 1)
	k := testbed.Start(t, "KIOSC_TRUSTED_PROXIES=127.0.0.1", "KIOSC_URL="+site, "KIOSC_APP_ORIGIN_URL="+apps)
	testbed.StartFront(t, "haproxy", addr, k.Addr)
	app := "/containers/proxy/" + k.List()[0].UUID + "/"
	b := open(t, site)
	link := app + "?chosen=" + strings.Repeat("x", 3000) + "#/route/7"
	b.visit(link)
	b.do(chromedp.WaitVisible("#username"), chromedp.SendKeys("#username", "admin"),
		chromedp.SendKeys("#password", testbed.Password), chromedp.Click("form button"))
	b.until("the app opens where the link leads", `location.href === "`+apps+link+`"`)
	b.until("the WebSocket is open", `document.getElementById("ws")?.textContent === "open"`)
	b.fetches("the app gets its prefix and no cookie", `fetch("request").then((r) => r.json()).
		then((r) => !r.Header.Cookie && r.Header["X-Forwarded-Prefix"][0] + "/" === "`+app+`")`)
	b.visit(app + ".kiosc/bar?to=/request")
	b.until("the app is below a bar", `location.origin === "`+apps+`" &&
		document.querySelector("iframe")?.contentDocument?.location.pathname.endsWith("/request") &&
		getComputedStyle(document.body).display === "flex"`)
	require.True(t, b.reachesApps())
}
