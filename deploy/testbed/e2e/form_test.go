//go:build e2e

package e2e_test

import (
	"strconv"
	"strings"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// formShowsWhatApplies uses the summary, the row editors and the conditional fields of the container form.
func formShowsWhatApplies(k *testbed.Kiosc, b *browser) {
	const summary = `document.querySelector(".spec-summary").innerText`
	setting := func(name string) string { return `[data-setting=` + name + `]` }
	shown := func(name string) bool {
		return eval[bool](b, `document.querySelector("`+setting(name)+`").checkVisibility()`)
	}
	choose := func(selector, value string) {
		eval[bool](b, `((one) => { one.value = `+strconv.Quote(value)+`;
			return one.dispatchEvent(new Event("input", {bubbles: true})); })(document.querySelector("`+selector+`"))`)
	}
	b.do(chromedp.EmulateViewport(1366, 768))
	b.visit("/containers/create/" + k.Project() + "?blank=true")
	b.until("the summary warns", summary+`.includes("There is no volume.")`)
	require.True(k, eval[bool](b, `[...document.querySelectorAll(".spec-basics input, .spec-actions .btn")].
		every((one) => one.getBoundingClientRect().bottom <= innerHeight)`), "the first screen fits a laptop")

	b.do(chromedp.SendKeys("#f-title", "Rows"), chromedp.SendKeys("#f-repository", "kiosc/demo:1"),
		chromedp.Click("#no-volume button"), chromedp.KeyEvent("work\t/work"))
	b.until("the summary follows", summary+`.includes("work → /work") && `+summary+`.includes("kiosc/demo:1") && !`+
		summary+`.includes("There is no volume.")`)

	b.unfold()
	require.Equal(k, []bool{true, false, false}, []bool{shown("replicas"), shown("seats"), shown("parameters")})
	require.Contains(k, eval[string](b, summary), "7 days")
	choose("#f-instances", "per user")
	require.Contains(k, eval[string](b, summary), "1 hour", "per-user instances have a shorter idle timeout")
	require.Equal(k, []bool{false, false, true}, []bool{shown("replicas"), shown("seats"), shown("parameters")})
	b.do(chromedp.Click(setting("parameters")+" .entries + div > :first-child"), chromedp.KeyEvent("k"))
	choose(setting("parameters")+" select", "number")
	b.do(chromedp.KeyEvent("\t\t1\t10"))
	choose("#f-instances", "seats")
	b.do(submit("#f-title"))
	b.until("the errors are shown", `document.getElementById("e-seats")?.checkVisibility() &&
		document.getElementById("e-volumes").checkVisibility()`)

	b.do(chromedp.SendKeys("#f-max_instances", "3"))
	choose("#f-instances", "shared")
	require.True(k, shown("parameters") && shown("max_instances") && shown("seats"), "values and errors stay visible")
	choose("#f-instances", "per user")
	b.do(submit("#f-title"))
	b.until("the container is shown", `location.pathname.startsWith("/containers/detail/")`)
	id := strings.TrimPrefix(eval[string](b, `location.pathname`), "/containers/detail/")
	require.Regexp(k, `(?s)work:/work.*Maximum instances +3.*k=number 1 10`, k.CLI("container", "show", id))
	k.CLI("container", "rm", id, "--wait") // later subtests use the newest container
}
