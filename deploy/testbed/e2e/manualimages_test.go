//go:build e2e && screenshots

package e2e_test

import (
	"bytes"
	"context"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/mirror"
)

// TestManualImages writes the manual's screenshots to docs/images. "make manual-images" runs it.
func TestManualImages(t *testing.T) {
	// With a mirror, the deployment plan lists packages. Nothing is installed.
	k := testbed.Start(t, append(mirror.Start(t).Settings(),
		"KIOSC_NAME=docker-1", "KIOSC_SHARE_LINKS=true", "KIOSC_FIGURES_EVERY=2s")...)
	const title = "Kidney atlas"
	owner, contributor, guest := newUser(k, "owner"), newUser(k, "contributor"), newUser(k, "guest")
	k.CLI("project", "create", title, "--owner", "owner")
	k.CLI("member", "add", title, "contributor", "contributor")
	k.CLI("member", "add", title, "guest", "guest")
	api := k.Client
	api.Token = strings.TrimSpace(k.CLI("token", "create", "--user", "owner"))
	project := api.Project()

	create := func(title, description string, fields map[string]any) string {
		fields["description"], fields["memory_limit"] = description, 2<<30
		return api.Create(title, fields)
	}
	start := func(app string) {
		api.Act("start", app)
		api.WaitState(stepTimeout, app, "running")
	}
	start(create("Marker gene explorer", "Compare marker genes across clusters.", map[string]any{}))
	create("Survival curves", "Kaplan-Meier curves by treatment.", map[string]any{})
	notebook := create("Analysis notebook", "A workspace for each member.", map[string]any{"instances": "per user"})
	counts := tarFile(t, "counts.tsv", strings.Repeat("NPHS2\tpodocyte\t42\n", 200_000))
	k.CLI("volume", "import", title, "counts", counts) // needs the agent, which has connected once an app runs
	atlas := create("Cell type browser", "Browse the cell types and gene expression of the adult kidney.",
		map[string]any{"volumes": map[string]string{"counts": "/data"}})
	start(atlas)
	k.CLI("volume", "snapshot", title, "counts")
	for _, user := range []*browser{owner, contributor, guest} {
		for _, app := range []string{atlas, notebook} {
			user.visit("/containers/proxy/" + app + "/")
			user.until("the app is open", `Number(document.getElementById("value")?.textContent) > 0`)
		}
	}

	owner.visit("/apps/?view=tiles")
	owner.manualImage("apps")

	owner.visit("/containers/create/" + project)
	eval[bool](owner, `scrollBy({behavior: "instant",
		top: document.querySelector(".choices").getBoundingClientRect().top - 64}); true`)
	owner.manualImage("create")

	owner.drop(folderWith(t, "Differential expression", "results.csv", "gene,log2fc\nNPHS2,3.1\n",
		"app.R", "library(shiny)\nlibrary(ggplot2)\nlibrary(DT)\nshinyApp(fluidPage(), function(...) {})\n"))
	owner.until("the plan is shown", `document.getElementById("plan")`)
	owner.manualImage("deploy")

	owner.visit("/containers/detail/" + atlas)
	owner.until("memory usage is shown",
		`document.querySelector("[data-plot=memory] [data-plot-value]").innerText.includes("iB")`)
	owner.manualImage("app")

	guest.visit("/containers/detail/" + atlas)
	guest.manualImage("guest")

	owner.visit("/containers/instances/" + notebook)
	owner.until("each user has an instance", `document.querySelectorAll("[data-row]").length === 3`)
	owner.manualImage("instances")

	owner.visit("/volumes/detail/" + project + "/counts")
	owner.until("the snapshot is listed", `document.querySelector('[formaction*="/restore/"]')`)
	owner.manualImage("volume")

	owner.visit("/containers/publish/" + atlas)
	owner.do(chromedp.SetValue("#f-name", "preprint"))
	owner.manualImage("publish")

	owner.visit("/containers/links/create/" + atlas)
	owner.do(chromedp.SendKeys("#f-label", "Consortium meeting"), submit("#f-label"))
	owner.until("the link is created", `document.getElementById("secret")`)
	owner.visit("/containers/detail/" + atlas)
	owner.press("a[data-share]")
	owner.until("the dialog lists the link", `document.querySelector("dialog[open] .share-links")`)
	owner.manualImage("share")

	require.Eventually(t, func() bool {
		return strings.Contains(k.CLI("app", "statistics", atlas, "--json"), `"peak_users": 3`)
	}, stepTimeout, time.Second, "the visits are counted")
	owner.visit("/containers/statistics/" + atlas + "?from=" + time.Now().AddDate(0, 0, -6).Format(time.DateOnly))
	owner.manualImage("usage")
}

// newUser creates an account, and returns a browser in which it is logged in.
func newUser(k *testbed.Kiosc, name string) *browser {
	password := strings.TrimSpace(k.CLI("user", "add", name, "--email", name+"@example.org"))
	b := open(k.TB, "http://"+k.Addr)
	b.do(chromedp.EmulateViewport(1200, 750))
	b.visit("/login/")
	b.do(chromedp.SendKeys("#username", name), chromedp.SendKeys("#password", password), submit("#password"))
	b.until(name+" is logged in", `location.pathname !== "/login/"`)
	return b
}

// forManual selects the light theme, removes the focus ring, and replaces the test site's URL with an example.
const forManual = `(() => {
	document.documentElement.dataset.bsTheme = "light";
	document.activeElement.blur();
	const example = (text) => text.replaceAll(location.origin, "https://kiosc.example.org")
		.replaceAll(location.host, "kiosc.example.org");
	const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
	while (texts.nextNode()) texts.currentNode.data = example(texts.currentNode.data);
	document.querySelectorAll("input[readonly]").forEach((input) => input.value = example(input.value));
	return true;
})()`

// manualImage writes the visible part of the page to docs/images.
func (b *browser) manualImage(name string) {
	b.Helper()
	b.until("the images are loaded", `[...document.images].every((i) => i.complete || i.loading === "lazy")`)
	require.Equal(b, 200, eval[int](b, `performance.getEntriesByType("navigation")[0].responseStatus`), name)
	require.Equal(b, "en", eval[string](b, `document.documentElement.lang`), name)
	eval[bool](b, forManual)
	eval[bool](b, finishTransitions)
	b.keep("../../../docs/images", name, smallScreenshot)
}

// smallScreenshot captures a PNG with a palette, because the manual's images are embedded in the binary.
func smallScreenshot(ctx context.Context, target *chromedp.Target) ([]byte, error) {
	shot, err := chromedp.CaptureScreenshot()(ctx, target)
	if err != nil {
		return nil, err
	}
	full, err := png.Decode(bytes.NewReader(shot))
	if err != nil {
		return nil, err
	}
	small := image.NewPaletted(full.Bounds(), paletteOf(full))
	draw.Draw(small, small.Rect, full, small.Rect.Min, draw.Src)
	var out bytes.Buffer
	err = (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&out, small)
	return out.Bytes(), err
}

// paletteOf repeatedly adds the color whose pixels have the largest total error. So large areas stay exact, and a small
// icon still gets its color.
func paletteOf(picture image.Image) (palette color.Palette) {
	pixels, errs := make(map[color.RGBA]int), make(map[color.RGBA]int)
	for y := range picture.Bounds().Dy() {
		for x := range picture.Bounds().Dx() {
			pixels[color.RGBAModel.Convert(picture.At(x, y)).(color.RGBA)]++
		}
	}
	for c, n := range pixels {
		errs[c] = n * 3 * 255 * 255
	}
	for len(palette) < min(256, len(pixels)) {
		var worst color.RGBA // transparent, so no pixel has it
		for c, e := range errs {
			if e > errs[worst] {
				worst = c
			}
		}
		palette = append(palette, worst)
		for c, n := range pixels {
			r, g, b := int(c.R)-int(worst.R), int(c.G)-int(worst.G), int(c.B)-int(worst.B)
			errs[c] = min(errs[c], n*(r*r+g*g+b*b))
		}
	}
	return palette
}
