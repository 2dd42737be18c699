//go:build e2e

package e2e_test

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestPort_PrefilledAndDiagnosed uses an image that exposes port 3838, but listens on 8080.
func TestPort_PrefilledAndDiagnosed(t *testing.T) {
	t.Parallel()
	testbed.ImageWith(t, "kiosc-test/exposed:1", "kiosc/deploy/testbed/apps/bytesapp", "app",
		"ENTRYPOINT [\"/app\"]\nEXPOSE 22 3838 2000/udp")
	k := testbed.Start(t)
	b := open(t, "http://"+k.Addr)
	b.visit("/containers/create/" + k.Project() + "?blank=true")
	b.do(chromedp.SendKeys("#username", "admin"), chromedp.SendKeys("#password", testbed.Password), submit("#username"))
	b.until("the form opens", `document.querySelector("#try-command:not([hidden])")`)
	b.do(chromedp.SendKeys("#f-title", "App"), chromedp.SendKeys("#f-tag", "1"),
		chromedp.SendKeys("#f-repository", "kiosc-test/exposed"))
	b.until("the ports are listed", `document.body.innerText.includes("Exposed ports: 22, 3838")`)
	require.Equal(t, "3838", eval[string](b, `document.getElementById("f-container_port").value`))
	require.Equal(t, "3838", eval[string](b, `document.querySelector("[data-summary=port] > :last-child").textContent`))
	b.glance("port-form")
	submitDuringImageLookup(b)
	b.until("the container is shown", `location.pathname.startsWith("/containers/detail/")`)
	id := strings.TrimPrefix(eval[string](b, `location.pathname`), "/containers/detail/")

	k.Act("start", id)
	b.until("the wrong port is named", `document.body.innerText.includes("it listens on port 8080, not 3838")`)
	require.Equal(t, "starting", eval[string](b, `document.querySelector("[data-live=badge]").textContent`))
	require.Contains(t, b.href("[data-open]"), "/lobby/")
	b.glance("port-detail")
	for name, page := range map[string]string{"tiles": "/apps/", "list": "/containers/" + k.Project()} {
		b.visit(page)
		b.until("the port is named", `document.body.innerText.includes("Listens on port 8080, not 3838")`)
		b.glance("port-" + name)
	}
	b.visit("/kioscadmin/overview")
	b.until("missing backups are shown", `document.body.innerText.includes("No backups")`)
	b.glance("port-overview")

	b.visit("/containers/proxy/lobby/" + id)
	b.until("the lobby waits", `document.body.innerText.includes("Waiting for the app")`)
	k.CLI("container", "update", id, "--container-port", "8080")
	b.until("the app opens", `location.pathname === "/containers/proxy/`+id+`/"`)
}

// submitDuringImageLookup delivers the response to an image lookup after the form's submit event and before its
// navigation. The prefilled port must not count as unsaved input, or the browser asks whether to leave the page.
func submitDuringImageLookup(b *browser) {
	eval[bool](b, `{
		const send = fetch;
		window.fetch = async (...request) => {
			const body = await (await send(...request)).json();
			await new Promise((resolve) => window.deliver = resolve);
			return {ok: true, status: 200, json: async () => body};
		};
		document.getElementById("f-tag").dispatchEvent(new Event("input", {bubbles: true}));
	}`)
	b.until("the lookup has a response", `window.deliver`)
	eval[bool](b, `document.querySelector("form.spec").requestSubmit(), deliver(), true`)
}
