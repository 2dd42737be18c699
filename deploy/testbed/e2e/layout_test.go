//go:build e2e

package e2e_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// widths are those of phones, tablets in both directions, and a narrow window.
var widths = []int64{320, 360, 768, 820, 900, 940, 1024, 1280}

var themes = []string{"light", "dark"}

// outside lists what a visitor of the page has to scroll sideways for, but where a part of the page scrolls by itself.
const outside = `(() => {
	const width = document.documentElement.clientWidth;
	const scrolls = (e) => e && (["auto", "scroll", "hidden"].includes(getComputedStyle(e).overflowX) ||
		scrolls(e.parentElement));
	return [...document.querySelectorAll("body *")].filter((e) => e.checkVisibility() && !scrolls(e.parentElement) &&
		!e.closest(".visually-hidden, .visually-hidden-focusable, svg")).
		filter((e) => e.getBoundingClientRect().right > width + 1 || e.getBoundingClientRect().left < -1).
		map((e) => e.tagName + "." + e.className + " " + (e.textContent || "").trim().slice(0, 40)).slice(0, 3);
})()`

// barriers lists what of a page keeps people from using it, by the rules of WCAG 2.2 AA and by axe's good practices;
// rules are axe's options that choose among these. It needs axe-core in the page. Parts that are folded away and menus
// are opened.
const barriers = `(async (rules) => {
	document.querySelectorAll("details").forEach((part) => part.open = true);
	document.getAnimations().filter((change) => change instanceof CSSTransition).forEach((change) => change.finish());
	const found = await axe.run(document, {resultTypes: ["violations"], ...rules});
	return found.violations.map((rule) => rule.help + " (" + rule.id + "): " +
		rule.nodes.slice(0, 3).map((node) => node.html.slice(0, 160)).join(" | "));
})`

// ofColours are the rules that each theme can break by itself, and no language; axe-core takes as long for them as for
// all others together. The enhanced one is of level AAA. ofWords are those that each language can.
const (
	ofColours  = `{runOnly: ["cat.color"], rules: {"color-contrast-enhanced": {enabled: false}}}`
	butColours = `{rules: Object.fromEntries(axe.getRules(["cat.color"]).map((one) => [one.ruleId, {enabled: false}]))}`
	ofWords    = `{runOnly: ["document-title", "html-has-lang", "html-lang-valid", "valid-lang", "landmark-unique",
		"button-name", "link-name", "label", "select-name", "summary-name", "empty-heading", "image-alt", "svg-img-alt",
		"image-redundant-alt", "aria-command-name", "aria-dialog-name", "aria-input-field-name", "aria-meter-name",
		"aria-progressbar-name", "aria-toggle-field-name", "aria-valid-attr-value"]}`
)

// thinOut leaves three of the elements that must have the same colours: they and all that they are in differ in nothing
// that styles ask for. The longest page has 11,000 elements, of 100 kinds.
const thinOut = `(() => {
	const asked = ["class", "style", "type", "size", "disabled", "role", "aria-pressed", "aria-sort", "aria-selected",
		"aria-expanded"];
	const kinds = new Map(), seen = {}, more = [];
	for (const e of document.body.querySelectorAll("*")) {
		const kind = [kinds.get(e.parentElement), e.localName, ...asked.map((name) => e.getAttribute(name))].join();
		kinds.set(e, kind);
		seen[kind] = (seen[kind] ?? 0) + 1;
		if (seen[kind] > 3) more.unshift(e);
	}
	more.forEach((e) => e.childElementCount || e.remove());
	return true;
})()`

// purged are the classes that Bootstrap has rules for and Kiosc's own style sheet hasn't, because no page should have
// them: see webui/frontend/build.mjs.
var purged = sync.OnceValues(func() (string, error) {
	classes := regexp.MustCompile(`\.[a-z][\w-]*`)
	var in [2]map[string]bool
	for i, pattern := range []string{"frontend/node_modules/bootstrap/dist/css/bootstrap.css", "assets/dist/app-*.css"} {
		files, err := filepath.Glob("../../../webui/" + pattern)
		if err != nil || len(files) != 1 {
			return "", fmt.Errorf("style sheets %s: %v %w", pattern, files, err)
		}
		sheet, err := os.ReadFile(files[0])
		if err != nil {
			return "", err
		}
		in[i] = make(map[string]bool)
		for _, class := range classes.FindAllString(string(sheet), -1) {
			in[i][class[1:]] = true
		}
	}
	maps.DeleteFunc(in[0], func(class string, _ bool) bool { return in[1][class] })
	if len(in[0]) == 0 {
		return "", errors.New("the style sheet has all of Bootstrap's rules")
	}
	list, err := json.Marshal(slices.Sorted(maps.Keys(in[0])))
	return string(list), err
})

// pictures is where pages are kept as people see them, for whoever looks after the design.
var pictures = flag.String("pictures", "",
	"a directory for pictures of all pages: light and dark, wide and on a phone, in each language; and of other tests")

// TestPagesFitAndCanBeRead goes over the pages of a site with long names, in windows from a phone's width on, and both
// light and dark, and in German.
func TestPagesFitAndCanBeRead(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t, "KIOSC_FIGURES_EVERY=2s")
	b := open(t, "http://"+k.Addr)
	b.inspect("login-help", "/manual/login")
	logIn(b)
	axe, err := os.ReadFile("../../../webui/frontend/node_modules/axe-core/axe.min.js")
	require.NoError(t, err)
	pages := fillForLayout(k, b)
	_, err = chromedp.Call(b.ctx, cdppage.AddScriptToEvaluateOnNewDocument,
		cdppage.AddScriptToEvaluateOnNewDocumentParams{Source: `window.uncaught = [];
			addEventListener("error", (e) => e.error && window.uncaught.push(e.message))`})
	require.NoError(t, err)
	for _, page := range pages {
		b.fits(page, widths)
		require.Empty(t, eval[[]string](b, "window.uncaught"), "script errors on %s", page)
		b.readable(page, string(axe))
	}
	b.do(chromedp.EmulateViewport(360, 800))
	b.visit("/")
	require.True(t, eval[bool](b, `document.querySelectorAll(".count").length >= 2 &&
		[...document.querySelectorAll(".count")].every((count) => count.getClientRects().length === 1)`),
		"a number stands beside its word")

	b.visit("/account/")
	eval[string](b, `document.querySelector("[name=language]").value = "de"`)
	b.do(submit("[name=language]"))
	b.until("pages are in German", `document.documentElement.lang === "de"`)
	for _, page := range pages { // whose words are longer
		b.fits(page, widths[:2])
		eval[string](b, string(axe)+"; axe.version")
		b.hasNoBarriers(page, "German", ofWords)
	}
}

// fits looks at a page in windows of some widths.
func (b *browser) fits(page string, widths []int64) {
	b.Helper()
	b.visit(page)
	language := eval[string](b, "document.documentElement.lang")
	name := strings.Trim(regexp.MustCompile(`/[0-9a-f-]{36}|[^a-z]+`).ReplaceAllString(page, "-"), "-")
	for _, width := range widths {
		b.do(chromedp.EmulateViewport(width, 800))
		if out := eval[[]string](b, outside); len(out) > 0 {
			b.Errorf("%s in %s at %d px: %s", page, language, width, strings.Join(out, "; "))
			b.keep(artifacts, fmt.Sprintf("wide-%d-%s-%s", width, name, language), chromedp.FullScreenshot(100))
		}
	}
	b.pictures(cmp.Or(name, "home") + "-" + language)
}

// readable has axe-core look for barriers in a page that is open, and for those of colours in each theme.
func (b *browser) readable(page, axe string) {
	b.Helper()
	classes, err := purged()
	require.NoError(b, err)
	require.Empty(b, eval[[]string](b, `[...new Set([...document.querySelectorAll("[class]")].flatMap((e) =>
		[...e.classList]))].filter((name) => `+classes+`.includes(name))`), "%s has classes without their rules", page)
	eval[string](b, axe+"; axe.version")
	b.hasNoBarriers(page, "English", butColours)
	eval[bool](b, thinOut)
	for _, theme := range themes {
		eval[string](b, `document.documentElement.dataset.bsTheme = "`+theme+`"`)
		b.hasNoBarriers(page, theme, ofColours)
	}
}

// hasNoBarriers has axe-core look for barriers in the page, by some of its rules.
func (b *browser) hasNoBarriers(page, how, rules string) {
	b.Helper()
	found, err := chromedp.Run(b.ctx, chromedp.Evaluate[[]string](barriers+"("+rules+")", chromedp.EvalAwaitPromise))
	require.NoError(b, err, page)
	for _, barrier := range found {
		b.Errorf("%s in %s: %s", page, how, barrier)
	}
}

// finishTransitions skips the fade between the themes' colors.
const finishTransitions = `document.getAnimations().forEach((a) => a instanceof CSSTransition && a.finish()); true`

// pictures keeps the page in both themes, wide and on a phone, where that is wanted.
func (b *browser) pictures(name string) {
	b.Helper()
	if *pictures == "" {
		return
	}
	require.NoError(b, os.MkdirAll(*pictures, 0o755))
	for window, width := range map[string]int64{"phone": 390, "wide": 1280} {
		b.do(chromedp.EmulateViewport(width, 800))
		for _, theme := range themes {
			eval[string](b, `document.documentElement.dataset.bsTheme = "`+theme+`"`)
			eval[bool](b, finishTransitions)
			shot, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
			if err != nil { // there are pages too long for a picture
				shot, err = chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
			}
			require.NoError(b, err, name)
			file := fmt.Sprintf("%s-%s-%s.png", name, theme, window)
			require.NoError(b, os.WriteFile(filepath.Join(*pictures, file), shot, 0o644))
		}
	}
}

// fillForLayout makes what pages list, and returns the pages of the site.
func fillForLayout(k *testbed.Kiosc, b *browser) []string {
	project, running := k.Project(), k.List()[0].UUID
	k.Act("start", running)
	k.WaitState(stepTimeout, running, "running")
	b.visit("/containers/detail/" + running)
	b.until("there are figures",
		`document.querySelector("[data-plot=memory] [data-plot-value]").innerText.includes("iB")`)
	b.visit("/containers/proxy/" + running + "/") // for the chart of visits
	var last string
	for i := range 12 {
		last = k.Create(fmt.Sprintf("Marker gene explorer of the single-cell atlas, kidney %d", i), map[string]any{
			"repository":  "registry.example.org/genomics/single-cell/marker-gene-explorer-with-a-long-name",
			"tag":         "2026.12.1-rc1",
			"description": "Shows which genes mark a cluster of cells, and how much each cell expresses them.",
		})
	}
	k.CLI("user", "add", "maximiliane.schmidt-wolkenstein", "--email",
		"maximiliane.schmidt-wolkenstein@genomics.example.org", "--full-name", "Maximiliane Schmidt-Wolkenstein")
	k.CLI("member", "add", "Demo", "maximiliane.schmidt-wolkenstein", "contributor")
	requestAccessForLayout(k, b, last)
	k.CLI("announcement", "add", "Kiosc is updated tonight at 20:00.", "--public", "--mail")
	k.CLI("data-mount", "set", "reference-genomes", "nfs.example.org:/export/genomics/reference-genomes",
		"--description", "Human, mouse and zebrafish, with the annotations of Ensembl")
	k.CLI("data-mount", "give", "reference-genomes", "Demo")
	k.CLI("doctor", "accept", "single-manager", "--reason", "A day of downtime is acceptable for this site.")
	version := path.Base(strings.TrimSpace(k.CLI("container", "publish", running, "v1"))) // the output ends with its URL
	pages := []string{"/", "/containerlist/", "/tokens/", "/tokens/create", "/account/", "/api/docs/",
		"/containertemplates/site", "/containertemplates/site/create", "/project/create",
		"/kioscadmin/users/create", "/logout/", "/nowhere", "/apps/?view=table", "/apps/?view=tiles",
		"/containers/" + project + "?view=tiles", "/containers/" + project + "?view=table",
		"/containers/move/" + last, "/search/?q=atlas", "/manual/apps", "/manual/?q=backup",
		"/notices/", "/notices/mails", "/kioscadmin/announcement/create",
		"/apps/kidney-atlas-3f2a9c1e", // offers to request access
		"/containers/create/", "/containers/detail/" + running, "/containers/detail/" + last,
		"/containers/update/" + last, "/containers/share/" + last, "/containers/logs/" + running,
		"/containers/settings/" + last, "/containers/instances/" + running, "/containers/volumes/" + last,
		"/containers/proxy/" + project + "/", // the proxy's own error page
		"/containers/create/" + project + "?blank=true",
		"/containers/delete/" + last, "/containers/history/" + last, "/containers/picture/" + last,
		"/containers/packages/" + last, "/containers/statistics/" + running,
		"/kioscadmin/overview/statistics?unused=true", "/kioscadmin/checks/accept/store-local",
		"/kioscadmin/data-mounts/update/reference-genomes", "/containers/versions/" + running,
		"/containers/publish/" + running, "/containers/published/" + project, "/containers/detail/" + version,
		"/containers/share/" + version, "/containers/withdraw/" + version, "/operations/detail/" + version,
		"/operations/project/" + project + "?all=true"}
	for _, page := range []string{"/project/", "/project/update/", "/project/delete/", "/project/members/",
		"/project/members/transfer/", "/project/invites/create/", "/containers/", "/containers/create/",
		"/containers/registries/", "/containertemplates/project/", "/files/", "/timeline/",
		"/notices/mails/", "/containers/import/", "/project/network/", "/containers/deploy/"} {
		pages = append(pages, page+project)
	}
	pages = append(pages, revisionPages(k, b)...)
	k.CLI("task", "run", "check")
	b.visit("/kioscadmin/overview/nodes")
	pages = append(pages, b.href(`a[href*="/node/detail/"]`))
	b.visit("/kioscadmin/overview/users")
	pages = append(pages, b.href(`tbody tr:last-child a[href*="/users/detail/"]`))
	return append(pages, eval[[]string](b,
		`[...document.querySelectorAll('[aria-label="Administration"] a')].map((tab) => tab.pathname)`)...)
}

// revisionPages deploys a report twice, and returns the pages that show its changes.
func revisionPages(k *testbed.Kiosc, b *browser) []string {
	var id string
	for i, table := range []string{"marker-genes-of-the-proximal-tubule.csv", "marker-genes-of-all-clusters.csv"} {
		dir := b.TempDir()
		page := fmt.Sprintf("<h1>Quality control</h1>\n\t<p>Run %d</p>\n<a href=%q>%s</a>\n", i, table,
			strings.Repeat("ACGT", 60))
		files := map[string]string{"index.html": page, table: "gene,score\n", "plot.png": "\x00\x00" + page}
		for name, text := range files {
			require.NoError(b, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
		}
		id = strings.TrimSpace(k.CLI("deploy", dir, "--project", k.Project(), "--title", "Quality control", "--quiet",
			"--wait=2m", "--message", "Add the marker genes from the latest sequencing run"))
	}
	return []string{"/containers/history/" + id, "/containers/diff/" + id, "/containers/rollback/" + id}
}
