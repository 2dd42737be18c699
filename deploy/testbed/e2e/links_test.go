//go:build e2e

package e2e_test

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"kiosc/deploy/testbed"
)

// TestAReviewersVisit has the admin share an app, and somebody without an account use it in a browser of their own.
func TestAReviewersVisit(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t, "KIOSC_SHARE_LINKS=true")
	id := k.List()[0].UUID
	k.CLI("container", "update", id, "--instances", "per user")

	admin := open(t, "http://"+k.Addr)
	logIn(admin)
	admin.visit("/containers/detail/" + id)
	admin.do(chromedp.Click("a[data-share]"), chromedp.Click("dialog .share-create summary"))
	admin.until("there are none", `document.querySelector("dialog").innerText.includes("no active links")`)
	admin.shot("link-form")
	admin.do(chromedp.SendKeys("#f-label", "Reviewer 2"), chromedp.SendKeys("#f-password", "correct horse"),
		submit("#f-label"))
	admin.until("the link is shown", `document.getElementById("secret")?.value.includes("/link/")`)
	admin.shot("link-shown")

	guest := open(t, "http://"+k.Addr)
	guest.to(eval[string](admin, `document.getElementById("secret").value`))
	guest.shot("link")
	guest.do(chromedp.SendKeys("#password", "correct horse"), submit("#password"))
	guest.until("the lobby shows the app alone", `document.getElementById("lobby") !== null &&
		document.querySelectorAll("header a").length === 1`)
	guest.shot("link-lobby")
	guest.until("the app is open", `Number(document.getElementById("value")?.textContent) > 0 &&
		document.body.innerText.includes("link:Reviewer 2")`)

	admin.visit("/containers/instances/" + id)
	admin.until("the instance is listed", `document.querySelector("[data-row]").innerText.includes("link:Reviewer 2")`)
	admin.visit("/containers/detail/" + id)
	admin.do(chromedp.Click("a[data-share]"), chromedp.Click(".share-links summary"),
		chromedp.Click(`form[action*="/extend/"] button`))
	admin.until("the link is extended", `document.querySelector("dialog").innerText.includes("was extended")`)
	admin.shot("links")
	guest.until("the WebSocket is open", `document.getElementById("ws").textContent === "open"`)
	admin.do(chromedp.Click(`form[action*="/revoke/"] button`), chromedp.Click("dialog.ask .btn-danger"))
	admin.until("the dialog stays open", `document.querySelector(".share-box")?.innerText.includes("was revoked")`)
	guest.until("it ends with the link", `document.getElementById("ws").textContent.startsWith("closed")`)
	guest.visit("/containers/proxy/" + id + "/")
	guest.until("who comes back is told", `document.body.innerText.includes("Your session has ended")`)
	guest.shot("link-ended")
}

// TestAnAnonymousReview has somebody accept the terms of a link for a review, and meet Kiosc's name nowhere.
func TestAnAnonymousReview(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t, "KIOSC_SHARE_LINKS=true")
	id := k.List()[0].UUID
	k.CLI("container", "start", id)
	link := strings.TrimSpace(k.CLI("link", "create", id, "Journal", "--review", "--terms", "Tell nobody.\nThanks."))

	guest := open(t, "http://"+k.Addr)
	guest.to(link)
	guest.shot("review")
	nameless := `!(document.title + document.body.innerText).includes("Kiosc")`
	guest.until("the link's page is neutral", nameless)
	guest.do(chromedp.Click("#accepted"), submit("#accepted"))
	guest.until("the app is open", `document.body.innerText.includes("link:reviewer")`)
	guest.visit("/")
	guest.until("the start page is neutral", nameless+` && document.body.innerText.includes("log in")`)
	guest.shot("review-elsewhere")

	admin := open(t, "http://"+k.Addr)
	logIn(admin)
	admin.visit("/containers/links/create/" + id)
	admin.shot("review-form")
	admin.visit("/containers/links/" + id)
	admin.until("no visit is told", `/before today\s+0/.test(document.querySelector("[data-row]").innerText)`)
	admin.shot("review-links")
}
