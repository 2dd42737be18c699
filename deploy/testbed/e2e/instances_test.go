//go:build e2e

package e2e_test

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestVisitorsHaveInstancesOfTheirOwn has three people open an app that two can have at a time, each in a browser.
func TestVisitorsHaveInstancesOfTheirOwn(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	id := k.List()[0].UUID
	k.CLI("container", "update", id, "--instances", "per user", "--max-instances", "2",
		"--env", "WHO={user} of $KIOSC_USER", "--volumes", "work-{user}:/work")
	visit := func(user string) *browser {
		password := strings.TrimSpace(k.CLI("user", "add", user))
		k.CLI("member", "add", "Demo", user, "guest")
		b := open(t, "http://"+k.Addr)
		b.visit("/containers/proxy/" + id + "/")
		b.do(chromedp.WaitVisible("#username"), chromedp.SendKeys("#username", user),
			chromedp.SendKeys("#password", password), chromedp.Click("form button"))
		return b
	}
	const host = `document.body.innerText.match(/container (\w+)/)[1]`
	where := func(b *browser) string {
		b.until("the app is open", `Number(document.getElementById("value")?.textContent) > 0`)
		return eval[string](b, host)
	}

	ana, ben := visit("ana"), visit("ben")
	atAna, atBen := where(ana), where(ben)
	require.NotEqual(t, atAna, atBen)
	environment := strings.Join(k.Docker("inspect", "--format", "{{range .Config.Env}}{{println .}}{{end}}", atAna), " ")
	require.Contains(t, environment, "KIOSC_USER=ana KIOSC_USER_EMAIL= KIOSC_USER_ROLE=project guest")
	require.Contains(t, environment, "WHO=ana of $KIOSC_USER")
	ana.visit("/containers/proxy/" + id + "/")
	require.Equal(t, atAna, where(ana), "a visitor stays with the own instance")

	eve := visit("eve")
	eve.until("eve is told that the app is full", `document.body.innerText.includes("You are next in the queue.")`)
	eve.shot("instances-full")

	admin := open(t, "http://"+k.Addr)
	logIn(admin)
	admin.visit("/containers/instances/" + id)
	admin.until("both are listed", `document.querySelectorAll("[data-row]").length === 2`)
	admin.shot("instances")
	admin.visit(eval[string](admin, `[...document.querySelectorAll("[data-row] a")].
		find((a) => a.textContent === "ben").pathname`))
	admin.until("ben's instance is shown", `document.querySelector("h1").textContent === "Instance of ben"`)
	admin.until("its log, too", `document.getElementById("log").textContent.includes("Accessing") === false`)
	admin.shot("instance")
	const log = `document.getElementById("log").textContent`
	admin.visit("/containers/logs/" + id)
	admin.until("the container's log names both", log+`.includes("(Docker) of ana | ") && `+
		log+`.includes("(Docker) of ben | ")`)
	admin.shot("instances-log")

	ben.visit("/containers/own/" + id)
	ben.shot("own-instance")
	ben.do(chromedp.Click(`form[action$="/delete"] button`), chromedp.Click("dialog.ask .btn-danger"))
	ben.until("ben has none", `document.querySelector("main").innerText.includes("You have no instance")`)
	k.Wait(moment, "ben's place is free", func() bool { return len(k.Docker("ps", "-q", "--filter", "id="+atBen)) == 0 })
	require.NotEqual(t, atAna, where(eve), "who waits gets in without doing anything")
	admin.until("the log goes on with an instance that is new", log+`.includes("(Docker) of eve | ")`)

	k.CLI("container", "rm", id)
	k.Wait(moment, "it is gone with all its instances", func() bool {
		return len(k.List()) == 0 && len(k.Docker("ps", "-aq", "--filter", "id="+atAna)) == 0
	})
}
