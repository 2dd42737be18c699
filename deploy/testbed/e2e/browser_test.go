//go:build e2e

package e2e_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/quiet"
)

// visitTimeout bounds the whole visit, stepTimeout each step of it.
const (
	visitTimeout = 30 * time.Minute
	stepTimeout  = time.Minute
)

// artifacts is where pictures of pages go on which a test was stuck.
const artifacts = "../../../e2e-artifacts"

// headless is Chromium without what shows windows to people, which takes a third of its work.
const headless = "/usr/bin/chromium-headless-shell"

// unusedFeatures are what chromedp leaves out as well, and how Chromium keeps the page before for a way back. No test
// goes that, and it took a sixth of each visit.
const unusedFeatures = "Translate,BlinkGenPropertyTrees,ProactivelySwapBrowsingInstance,RenderDocument"

// browser is one tab of a real Chromium.
type browser struct {
	testing.TB
	ctx  context.Context
	base string
}

var (
	// chromium is the one that all tests share. To start one takes as long as many pages.
	chromium = sync.OnceValues(startChromium)
	// closeChromium is there once it is started.
	closeChromium = func() {}
)

func TestMain(m *testing.M) {
	code := m.Run()
	closeChromium()
	os.Exit(code)
}

func startChromium() (context.Context, error) {
	network, err := quiet.Network()
	if err != nil {
		return nil, err
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(headless), chromedp.NoSandbox,
		chromedp.WindowSize(1280, 800), chromedp.Flag("disable-background-networking", true),
		chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-sync", true),
		chromedp.Flag("ignore-certificate-errors", true), chromedp.Flag("disable-features", unusedFeatures))
	ctx, endProgram := chromedp.NewExecAllocator(context.Background(), append(options, network...)...)
	ctx, endFirstTab := chromedp.NewContext(ctx)
	closeChromium = func() {
		endFirstTab()
		endProgram()
	}
	return ctx, chromedp.Do(ctx)
}

// open opens a tab for a person who was never there: it shares no cookies and nothing else with those of other tests.
func open(t testing.TB, base string) *browser {
	ctx, err := chromium()
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(ctx, visitTimeout)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx, chromedp.WithNewBrowserContext(), reportDialogs(t))
	t.Cleanup(cancel)
	b := &browser{t, ctx, base}
	b.do(chromedp.Navigate("about:blank"))
	return b
}

// reportDialogs names the browser's last dialog if the test fails. A dialog blocks the page, so later steps time out.
func reportDialogs(t testing.TB) chromedp.ContextOption {
	var last atomic.Pointer[page.EventJavascriptDialogOpening]
	t.Cleanup(func() {
		if dialog := last.Load(); dialog != nil && t.Failed() {
			t.Logf("%s opened a dialog of type %s: %q", dialog.URL, dialog.Type, dialog.Message)
		}
	})
	return chromedp.WithListener(func(event any) {
		if dialog, ok := event.(*page.EventJavascriptDialogOpening); ok {
			last.Store(dialog)
		}
	})
}

// inStep runs an action within stepTimeout. The tab must be open.
func inStep[T any](b *browser, action chromedp.Action[T]) (T, error) {
	ctx, cancel := context.WithTimeout(b.ctx, stepTimeout)
	defer cancel()
	return chromedp.Run(ctx, action)
}

// submit sends the form that a field is in as its visitor does; chromedp's own Submit goes past the page's scripts.
func submit(field string) chromedp.Action[chromedp.Void] {
	send := chromedp.Evaluate[bool](`document.querySelector(` + strconv.Quote(field) +
		`).form.requestSubmit() === undefined`)
	return func(ctx context.Context, t *chromedp.Target) (done chromedp.Void, err error) {
		_, err = send(ctx, t)
		return done, err
	}
}

// do makes some steps, each in its time.
func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.Helper()
	for _, step := range steps {
		// The first step opens the tab, which must outlive the step's own time.
		done := make(chan error, 1)
		go func() { done <- chromedp.Do(b.ctx, step) }()
		select {
		case err := <-done:
			require.NoError(b, err)
		case <-time.After(stepTimeout):
			b.tell()
			require.FailNow(b, "a step took too long")
		}
	}
}

func eval[T any](b *browser, script string) T {
	b.Helper()
	v, err := chromedp.Run(b.ctx, chromedp.Evaluate[T](script))
	require.NoError(b, err, script)
	return v
}

// pageReady is true once a page is parsed and its scripts have run. A form that is submitted earlier lacks fields.
const pageReady = `(document.readyState === "complete" ||
	performance.getEntriesByType("navigation")[0]?.domContentLoadedEventEnd > 0)`

// until waits for a script to be true in a page that is ready.
func (b *browser) until(what, script string) { b.Helper(); b.untilFor(stepTimeout, what, script) }

func (b *browser) untilFor(limit time.Duration, what, script string) {
	b.Helper()
	ok := false
	for end := time.Now().Add(limit); !ok && time.Now().Before(end); {
		v, err := inStep(b, chromedp.Evaluate[bool](pageReady+" && !!("+script+")"))
		ok = err == nil && v
		if !ok {
			<-time.After(100 * time.Millisecond)
		}
	}
	if !ok {
		b.tell()
	}
	require.True(b, ok, what)
}

// tell leaves what the page shows, for whoever looks for what went wrong.
func (b *browser) tell() {
	b.Helper()
	text, err := inStep(b, chromedp.Evaluate[string](`location.pathname + "\n" + document.body.innerText.slice(0, 2000)`))
	b.Logf("the page: %s %v", text, err)
	if !errors.Is(err, context.DeadlineExceeded) { // a blocked page takes no screenshot either
		b.keep(artifacts, "stuck-"+strings.ReplaceAll(b.Name(), "/", "-"), chromedp.FullScreenshot(100))
	}
}

func (b *browser) visit(path string) { b.Helper(); b.to(b.base + path) }

// to opens an address, of whichever site. The page's forms take what was typed for sent, so that nothing is asked.
func (b *browser) to(address string) {
	b.Helper()
	eval[bool](b, `[...document.querySelectorAll("form.spec, .narrow form[method=post]:not(:has([name=ask]))")]
		.every((form) => form.dispatchEvent(new Event("submit", {bubbles: true})) || true)`)
	b.do(chromedp.Navigate(address))
}

// shot leaves a picture of the page, where pictures are wanted.
func (b *browser) shot(name string) {
	b.Helper()
	if *pictures != "" {
		b.keep(*pictures, name, chromedp.FullScreenshot(100))
	}
}

// glance leaves one of the part of a long page that is to be seen.
func (b *browser) glance(name string) {
	b.Helper()
	if *pictures != "" {
		b.keep(*pictures, name, chromedp.CaptureScreenshot())
	}
}

func (b *browser) keep(dir, name string, shot chromedp.Action[[]byte]) {
	b.Helper()
	picture, err := chromedp.Run(b.ctx, shot)
	for end := time.Now().Add(stepTimeout); err != nil && time.Now().Before(end); {
		<-time.After(100 * time.Millisecond) // a page that was just opened has no width yet
		picture, err = chromedp.Run(b.ctx, shot)
	}
	require.NoError(b, err)
	require.NoError(b, os.MkdirAll(dir, 0o755))
	require.NoError(b, os.WriteFile(filepath.Join(dir, name+".png"), picture, 0o644))
}

// href is where the first link that fits leads, once there is one.
func (b *browser) href(selector string) string {
	b.Helper()
	b.until("there is a link "+selector, `document.querySelector('`+selector+`') !== null`)
	return eval[string](b, `document.querySelector('`+selector+`').getAttribute("href")`)
}

// unfold opens the sections of a form.
func (b *browser) unfold() {
	b.Helper()
	eval[bool](b, `[...document.querySelectorAll("details.more")].every((section) => section.open = true)`)
	// chromedp would click on the sticky buttons if they covered its target.
	eval[bool](b, `!document.querySelector(".spec-actions")?.style.setProperty("position", "static")`)
}

func TestANewcomersVisit(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	b := open(t, "http://"+k.Addr)

	b.visit("/")
	b.do(chromedp.WaitVisible("#username"), chromedp.SendKeys("#username", "admin"),
		chromedp.SendKeys("#password", "wrong password"),
		chromedp.Click("form button"))
	b.until("a wrong password is refused", `document.querySelector('.alert-danger')`)
	b.do(chromedp.SendKeys("#password", testbed.Password))
	b.shot("1-login")
	b.do(chromedp.Click("form button"))
	b.until("the projects are listed", `document.body.innerText.includes("Demo")`)
	b.shot("2-projects")
	require.Equal(t, "", eval[string](b, `document.cookie`), "scripts can't read the session")

	b.visit("/containers/" + k.Project())
	b.until("the containers are listed", `document.body.innerText.includes("Demo app")`)
	b.shot("3-containers")

	lobby := b.href(`a[href^="/containers/proxy/lobby/"]`)
	b.visit(lobby)
	b.shot("4-lobby")
	b.until("the lobby leads to the app", `location.pathname.match(/^\/containers\/proxy\/[0-9a-f-]{36}\/$/)`)
	require.Equal(t, testbed.AppAddr(b.base), eval[string](b, `location.origin`))
	b.until("server-sent events come", `Number(document.getElementById("value")?.textContent) > 0`)
	b.until("the WebSocket is open", `document.getElementById("ws")?.textContent === "open"`)
	b.do(chromedp.SetValue("#text", "Hello, Kiosc"), chromedp.Click("#form button"))
	b.until("the WebSocket echoes", `document.querySelector("#answers li")?.textContent === "Hello, Kiosc"`)
	b.until("the page says for whom it is", `document.body.innerText.includes("for admin")`)
	b.shot("5-app")
	restartUnderAPage(t, k, b)

	createAndDelete(t, k, b)

	b.visit("/tokens/create")
	b.do(chromedp.SendKeys("#f-label", "Nightly"), chromedp.SetValue("#f-scope", "read"),
		chromedp.SetValue("#f-project", k.Project()))
	b.shot("10-token")
	b.do(submit("#f-label"))
	b.until("the token is shown", `document.querySelector("main input")?.value.startsWith("kiosc_")`)
	b.visit("/tokens/")
	b.until("its limits are listed",
		`[...document.querySelectorAll('td[data-label="Scope"]')].some((cell) => cell.textContent === "read, in Demo")`)

	b.visit("/account/")
	b.do(chromedp.SendKeys("#f-old_password", "wrong"), chromedp.SendKeys("#f-new_password", "a new password"),
		chromedp.SendKeys("#f-repeat_password", "a new password"), submit("#f-old_password"))
	b.until("a wrong password is marked",
		`document.getElementById("e-old_password")?.textContent.includes("Your current password is incorrect.")`)
	b.shot("9-account")
	b.do(chromedp.SendKeys("#f-old_password", testbed.Password), chromedp.SendKeys("#f-new_password", "a new password"),
		chromedp.SendKeys("#f-repeat_password", "a new password"), submit("#f-old_password"))
	b.until("the password is changed", `document.body.innerText.includes("Your password was changed")`)
}

// restartUnderAPage stops and starts the app that the page shows. The page goes on by itself.
func restartUnderAPage(t *testing.T, k *testbed.Kiosc, b *browser) {
	demo := k.List()[0].UUID
	eval[bool](b, `window.sameDocument = true`)
	k.Act("stop", demo)
	k.WaitState(stepTimeout, demo, "exited")
	eval[string](b, `document.getElementById("value").textContent = "old"`)
	b.until("the page has tried in vain", `document.getElementById("ws")?.textContent.startsWith("closed") &&
		performance.getEntriesByName(location.href + "events").length >= 2`)
	k.Act("start", demo)
	k.WaitState(stepTimeout, demo, "running")
	b.until("server-sent events come again", `Number(document.getElementById("value")?.textContent) > 0`)
	b.until("the WebSocket is open again", `document.getElementById("ws")?.textContent === "open"`)
	require.True(t, eval[bool](b, `window.sameDocument === true`))
}

// variablesAsJSON is the button that has the form for a container show variables as one text.
const variablesAsJSON = `.variables + div > :last-child`

// createAndDelete is the life of a container of the visitor's own.
func createAndDelete(t *testing.T, k *testbed.Kiosc, b *browser) {
	b.visit("/containers/create/" + k.Project() + "?blank=true")
	b.unfold()
	b.do(chromedp.Click(variablesAsJSON))
	for name, value := range map[string]string{"title": "My <b>app</b>", "description": "Five lines",
		"repository": "kiosc/demo",
		"tag":        "1", "environment": "[1]", "command": "--lines 5"} {
		b.do(chromedp.SendKeys("#f-"+name, value))
	}
	b.do(chromedp.SetValue("#f-container_port", "8080"), submit("#f-title"))
	b.until("a wrong environment is marked",
		`document.getElementById("e-environment")?.textContent.includes("Environment must be a dictionary!")`)
	b.shot("6-form-error")
	b.do(chromedp.SetValue("#f-environment", `{"COLOR": "blue"}`), submit("#f-title"))
	b.until("the container is shown", `location.pathname.startsWith("/containers/detail/")`)
	id := strings.TrimPrefix(eval[string](b, `location.pathname`), "/containers/detail/")

	b.do(chromedp.Click(`form[action="/containers/start/` + id + `"] button`))
	b.until("the log comes by itself", `document.getElementById("log")?.textContent.includes("(Docker) line 5")`)
	k.WaitState(stepTimeout, id, "running")
	b.until("the page can stop it", `document.querySelector("[data-primary]:not([hidden])")?.innerText === "Stop"`)
	b.shot("7-details")

	b.visit("/containers/proxy/" + id + "/")
	b.until("the app opens", `document.querySelector("h1")?.textContent === "My <b>app</b>"`)
	b.visit("/containers/detail/" + id)
	b.do(chromedp.Click("[data-primary=stop] button"), chromedp.Click("dialog.ask .btn-danger"))
	k.WaitState(stepTimeout, id, "exited")
	b.until("the page can start it again", `document.querySelector("[data-primary]:not([hidden])")?.innerText === "Start"`)
	b.do(chromedp.Click(".app-menu summary"))
	// The page still changes what it shows of the container, and may move the button away from under a mouse.
	eval[bool](b, `document.querySelector('form[action="/containers/delete/`+id+`"] button').click() === undefined`)
	b.do(chromedp.WaitVisible("dialog.ask"))
	require.Contains(t, eval[string](b, `document.querySelector("dialog.ask p").textContent`), "Delete My <b>app</b>")
	b.shot("8-question")
	b.do(chromedp.Click("dialog.ask .btn-danger"))
	b.until("it is gone", `document.body.innerText.includes("App deleted.")`)
	require.Empty(t, k.Containers(id))
	b.shot("8-deleted")
}
