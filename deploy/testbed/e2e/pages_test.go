//go:build e2e

package e2e_test

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestPagesHelpTheirReaders has what pages do beyond showing what the server sent.
func TestPagesHelpTheirReaders(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t, "KIOSC_BROWSER=/usr/bin/chromium")
	b := open(t, "http://"+k.Addr)
	logIn(b)
	t.Run("messages cover nothing", func(t *testing.T) { messagesCoverNothing(t, k, b) })
	t.Run("questions in one dialog", func(t *testing.T) { asksInADialog(t, k, b) })
	t.Run("readmes while they are written", func(t *testing.T) { previewsReadmes(k, b) })
	t.Run("forms that help", func(t *testing.T) { formsThatHelp(k, b) })
	t.Run("the log as its reader wants it", func(t *testing.T) { logAsWanted(t, k, b) })
	t.Run("a form that leads on", func(t *testing.T) { formLeadsOn(k, b) })
	t.Run("ten windows at once", func(t *testing.T) { tenWindows(t, k, b) })
	t.Run("apps are found", func(t *testing.T) { appsAreFound(k, b) })
	t.Run("an app below a bar", func(t *testing.T) { belowABar(k, b) })
	t.Run("a picture of an app", func(t *testing.T) { takesPicture(k, b) })
	t.Run("lists in order", func(t *testing.T) { listsInOrder(t, k, b) })
}

// formLeadsOn sends a form from the page of a container that is deleted before the answer comes: the browser follows the
// answer, not the page that it leaves.
func formLeadsOn(k *testbed.Kiosc, b *browser) {
	app := k.Create("Slow to answer", nil)
	k.Act("start", app)
	k.WaitState(stepTimeout, app, "running")
	gone := k.Create("Short-lived", nil)
	b.visit("/containers/detail/" + gone)
	k.Act("start", gone)
	b.until("the page follows the container",
		`document.querySelector("[data-live=badge]").innerText.includes("running")`)
	eval[bool](b, `{
		const form = document.createElement("form");
		form.action = "/containers/proxy/`+app+`/request";
		form.innerHTML = '<input name="wait" value="8s">';
		document.body.append(form);
		form.requestSubmit();
		true;
	}`)
	status, raw := k.Request("DELETE", "/containers/api/delete/"+gone, nil)
	require.Less(k, status, 300, string(raw))
	b.until("the answer is there", `location.pathname.endsWith("/request")`)
}

// tenWindows are more than a browser has connections to a site without TLS.
func tenWindows(t *testing.T, k *testbed.Kiosc, b *browser) {
	app := k.List()[0].UUID
	pages := map[string]string{
		"/containers/detail/" + app:  `document.querySelector("[data-live=badge]").innerText`,
		"/containers/" + k.Project(): `document.querySelector("[data-row='` + app + `']").innerText`,
	}
	var windows []*browser
	var shows []string
	for range 5 {
		for page, shown := range pages {
			ctx, closeWindow := chromedp.NewContext(b.ctx)
			t.Cleanup(closeWindow)
			window := &browser{t, ctx, b.base}
			window.do(chromedp.Navigate(b.base + page))
			windows, shows = append(windows, window), append(shows, shown+`.includes("stopped")`)
		}
	}
	k.Act("stop", app)
	for i, window := range windows {
		require.False(t, eval[bool](window, "document.hidden"))
		window.until(fmt.Sprint("window ", i, " shows that it has stopped"), shows[i])
	}
}

// formsThatHelp fills in the command and the variables of a container.
func formsThatHelp(k *testbed.Kiosc, b *browser) {
	const json, rows = `document.getElementById("f-environment")`, `.variables input`
	const add, toggle = `.variables + div > :first-child`, variablesAsJSON
	b.visit("/containers/create/" + k.Project() + "?blank=true")
	b.unfold()
	b.do(chromedp.Click("#try-command"), chromedp.SendKeys("#f-command", `--name "a b"`))
	b.until("the command is a list", `[...document.querySelectorAll("#arguments code")].map((one) => one.textContent).
		join("|") === "--name|a b"`)
	b.do(chromedp.Click(add), chromedp.SendKeys(rows+`[aria-label="Name"]`, "PASSWORD"),
		chromedp.SendKeys(rows+`[aria-label="Value"]`, `a "b"`), chromedp.Click(`.variables [aria-pressed]`))
	b.until("a row is a secret variable", `JSON.parse(`+json+`.value).PASSWORD === 'a "b"' &&
		document.querySelector("[name=environment_secret_keys]").value === "PASSWORD"`)
	b.shot("variables")
	b.do(chromedp.Click(toggle))
	b.until("it is there as JSON", json+`.checkVisibility()`)
	b.do(chromedp.SetValue("#f-environment", `{"N": 12345678901234567890, "B": [1]}`), chromedp.Click(toggle),
		chromedp.SendKeys(`.variables > :last-child [aria-label="Name"]`, "2"))
	b.until("what nobody has changed stays as it was written",
		json+`.value.replace(/\s/g, "") === '{"N":12345678901234567890,"B2":[1]}'`)
	formShowsWhatApplies(k, b)
}

// appsAreFound makes an app a favourite, sees it start, and finds its page by the keyboard alone.
func appsAreFound(k *testbed.Kiosc, b *browser) {
	app := k.Create("Kidney atlas", map[string]any{"repository": "kiosc-demo"})
	b.visit("/apps/")
	eval[bool](b, `window.same = true`)
	b.do(chromedp.Click(`[formaction$="` + app + `"]`))
	b.until("it is the first, on the same page", `window.same && document.querySelector(".tiles > :first-child")?.
		matches('[data-row="`+app+`"]:has([aria-pressed="true"])')`)
	b.shot("apps")
	eval[bool](b, `document.body.dispatchEvent(new KeyboardEvent("keydown", {key: "/", bubbles: true}))`)
	b.until("the search is open", `document.activeElement.matches("dialog.search input")`)
	b.do(chromedp.KeyEvent("atlas kidney"))
	b.until("it is found", `document.querySelector("dialog [aria-selected=true]")?.innerText.includes("Kidney atlas")`)
	b.glance("search")
	b.do(chromedp.KeyEvent("\r"))
	b.until("its page is open", `location.pathname === "/containers/detail/`+app+`"`)
}

// belowABar opens an app that runs and doesn't listen yet. The bar follows where the app goes, steps aside, and restarts
// it.
func belowABar(k *testbed.Kiosc, b *browser) {
	app := k.Create("Barred", map[string]any{"bar": true, "command": "--late 5s"})
	k.Act("start", app)
	k.WaitState(stepTimeout, app, "running")
	b.visit("/containers/proxy/lobby/" + app + "#part")
	const inside = `document.querySelector("iframe")?.contentDocument`
	b.until("the app is below its bar", inside+`?.getElementById("ws")?.textContent === "open"`)
	require.Equal(k, "Barred", eval[string](b, `document.querySelector("h1").textContent`))
	b.glance("bar")
	eval[bool](b, `{
		const frame = document.querySelector("iframe");
		frame.contentWindow.location.assign(frame.dataset.base + "request?q=1") === undefined;
	}`)
	b.until("the address follows", `location.search === "?to=" + encodeURIComponent("/request?q=1")`)
	eval[bool](b, `(window.before = true) && location.reload() === undefined`)
	b.until("a link leads there", `!window.before && `+inside+`?.location.pathname.endsWith("/request")`)

	// Kiosc's own pages refuse to be framed, as some apps do.
	eval[bool](b, `!!(document.querySelector("iframe").src = "/account/")`)
	b.until("it is said", `document.querySelector("[role=status]").checkVisibility()`)
	require.True(k, eval[bool](b, inside+` === null`))
	b.glance("bar-refused")

	b.do(chromedp.Click(`nav a[href*="/restart/"]`), chromedp.WaitVisible("main form .btn-danger"),
		chromedp.Click("main form .btn-danger"))
	b.until("it is there again", inside+`?.getElementById("ws")?.textContent === "open"`)
	b.do(chromedp.Click(`nav [data-alone]`))
	b.until("it is alone", `location.pathname === "/containers/proxy/`+app+`/"`)
}

// takesPicture has the site's own browser look at an app that runs. The picture shows more than an empty page.
func takesPicture(k *testbed.Kiosc, b *browser) {
	app := k.Create("Photographed", nil)
	k.Act("start", app)
	k.WaitState(stepTimeout, app, "running")
	b.visit("/containers/picture/" + app)
	b.do(chromedp.Click(`form[action^="/containers/picture/take/"] button`))
	b.until("the picture is there", `document.querySelector(".app-thumbnail")?.naturalWidth === 640 ||
		document.querySelector(".alert-danger")`)
	b.shot("picture")
	require.Empty(k, eval[string](b, `document.querySelector(".alert-danger")?.innerText ?? ""`))
	require.Greater(k, eval[int](b, `(() => {
		const canvas = Object.assign(document.createElement("canvas"), {width: 192, height: 192});
		const drawing = canvas.getContext("2d");
		drawing.drawImage(document.querySelector(".app-thumbnail"), 0, 0);
		return new Set(new Uint32Array(drawing.getImageData(0, 0, 192, 192).data.buffer)).size;
	})()`), 20, "the picture has colours")
}

// listsInOrder folds up a category and sorts the users.
func listsInOrder(t *testing.T, k *testbed.Kiosc, b *browser) {
	k.CLI("project", "create", "Lab", "--category", "--owner", "admin")
	k.CLI("project", "create", "Mice", "--in", "Lab", "--owner", "admin")
	const shown = `[...document.querySelectorAll("main td a")].find((a) => a.textContent === "Mice")?.checkVisibility()`
	b.visit("/")
	b.until("the category is open", shown)
	b.do(chromedp.Click(`[aria-label="Contents of Lab"]`))
	b.until("it is folded up", `!(`+shown+`)`)
	b.visit("/")
	b.until("the browser remembers it",
		`document.querySelector('[aria-label="Contents of Lab"]').ariaExpanded === "false" && !(`+shown+`)`)

	var names []string
	for n := range 8 {
		names = append(names, "user"+strconv.Itoa(3+n)) // up to user10
		k.CLI("user", "add", names[n])
	}
	names = append([]string{"admin"}, names...)
	const listed = `[...document.querySelectorAll("tbody tr .fw-semibold")].map((name) => name.textContent)`
	b.visit("/kioscadmin/overview/users")
	for _, order := range []string{"ascending", "descending"} {
		b.do(chromedp.Click("th button.sort"))
		require.Equal(t, order, eval[string](b, `document.querySelector("th").ariaSort`))
		require.Equal(t, names, eval[[]string](b, listed))
		slices.Reverse(names)
	}
}

// asksInADialog begins to delete a container of a list, and thinks better of it.
func asksInADialog(t *testing.T, k *testbed.Kiosc, b *browser) {
	b.visit("/containers/" + k.Project())
	b.do(chromedp.Click("[data-row] .menu summary"), chromedp.Click(`[formaction^="/containers/delete/"]`))
	b.until("it names the container", `document.querySelector("dialog.ask")?.innerText.includes("Delete Demo app")`)
	require.Equal(t, "Cancel", eval[string](b, `document.activeElement.textContent`))
	b.shot("question")
	b.do(chromedp.Click("dialog.ask button"))
	b.until("the focus is back", `!document.querySelector("dialog") && document.activeElement.matches(".menu summary")`)
	require.Len(t, k.List(), 1)

	b.visit("/project/" + k.Project())
	archive := `form[action^="/project/archive/"] button`
	b.do(chromedp.Click("main .menu summary"), chromedp.Click(archive), chromedp.Click("dialog.ask .btn-danger"))
	b.until("it is archived", `document.querySelector('`+archive+`')?.textContent === "Unarchive"`)
	b.do(chromedp.Click("main .menu summary"), chromedp.Click(archive))
	b.until("nothing is asked to undo it", `document.querySelector('`+archive+`')?.textContent === "Archive"`)
}

func previewsReadmes(k *testbed.Kiosc, b *browser) {
	b.visit("/project/update/" + k.Project())
	b.do(chromedp.SetValue("#f-readme", "| a | **b** |\n|---|---|\n"), chromedp.Click("[data-preview]"))
	b.until("the table is shown", `document.querySelector(".preview th strong")?.textContent === "b"`)
	b.do(chromedp.SendKeys("#f-readme", "| 1 | 2 |"))
	b.until("it follows", `document.querySelector(".preview td")?.textContent === "1"`)
	b.shot("preview")
}

func messagesCoverNothing(t *testing.T, k *testbed.Kiosc, b *browser) {
	b.visit("/project/archive/" + k.Project()) // which a link can't do
	b.until("the message is in sight", `document.querySelector("#notices .alert-danger")?.getBoundingClientRect().bottom
		<= innerHeight`)
	require.LessOrEqual(t, eval[float64](b, `document.querySelector("#notices").getBoundingClientRect().bottom`),
		eval[float64](b, `document.querySelector("#notices + *").getBoundingClientRect().top`))
	b.do(chromedp.Click("#notices .btn-close"))
	b.until("it is closed", `!document.querySelector("#notices *")`)
}

// logTimesAreLocal checks lines that come with the page, lines that are streamed, and the time filter.
func logTimesAreLocal(t *testing.T, k *testbed.Kiosc, b *browser, app string) {
	const zone = "Asia/Kathmandu"
	ctx, closeWindow := chromedp.NewContext(b.ctx)
	defer closeWindow()
	w := &browser{t, ctx, b.base}
	w.do(chromedp.Navigate("about:blank"))
	_, err := chromedp.Call(ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: zone})
	require.NoError(t, err)
	w.do(chromedp.Navigate(b.base + "/containers/logs/" + app))
	lines := eval[int](w, `document.getElementById("log").childElementCount`)
	require.NotZero(t, lines)
	k.Act("restart", app)
	w.until("more lines arrive", fmt.Sprint(`document.getElementById("log").childElementCount > `, lines))
	require.True(t, eval[bool](w, `[...document.querySelectorAll(".log-about a")].every((a) => a.textContent ===
		new Date(Number(a.search.slice(4, -6))).toLocaleString("sv", {timeZone: "`+zone+`"}))`))

	link := eval[[]string](w, `[...document.querySelectorAll(".log-about a")].slice(-1).
		flatMap((a) => [a.search, a.textContent])`)
	w.do(chromedp.Navigate(b.base + "/containers/detail/" + app + link[0] + "#line"))
	eval[bool](w, `document.getElementById("lines").requestSubmit() === undefined`)
	w.until("the filter finds the same time", `location.search.includes("zone=Asia") &&
		document.querySelector("#line a")?.textContent === "`+link[1]+`"`)
	k.WaitState(stepTimeout, app, "running")
}

func logAsWanted(t *testing.T, k *testbed.Kiosc, b *browser) {
	demo := k.List()[0].UUID
	k.Act("start", demo)
	k.WaitState(stepTimeout, demo, "running")
	b.visit("/containers/detail/" + demo + "?text=starting")
	b.until("it says how many lines were found", `document.querySelectorAll("#log > span").length > 1 &&
		document.getElementById("hits").textContent ===
			document.querySelectorAll("#log > span").length + " lines found"`)
	const plain = `getComputedStyle(document.getElementById("log")).whiteSpace === "pre" &&
		getComputedStyle(document.querySelector(".log-about")).display === "none"`
	require.False(t, eval[bool](b, plain))
	b.do(chromedp.Click(`[data-view="wrap"]`), chromedp.Click(`[data-view="about"]`))
	b.until("lines are long, and without their times", plain)
	b.do(chromedp.Click(`[data-copy="log"]`))
	b.until("they are copied as they are shown",
		`document.querySelector('[data-copy="log"]').innerText.includes("Copied") &&
		getSelection().toString().startsWith("Starting")`)
	b.visit("/containers/logs/" + demo)
	b.until("the browser remembers it", plain)

	logTimesAreLocal(t, k, b, demo)

	loud := k.Create("Loud", map[string]any{"repository": "kiosc-e2e/apps", "tag": "1",
		"command": `sh -c 'printf "\033[1mLoud\033[0m\n"; sleep 600'`})
	k.Act("start", loud)
	k.WaitState(appPatience, loud, "running")
	b.visit("/containers/detail/" + loud)
	b.until("bold text is bold", `[...document.querySelectorAll("#log span")].some((part) =>
		part.textContent === "Loud" && getComputedStyle(part).fontWeight === "700")`)
}
