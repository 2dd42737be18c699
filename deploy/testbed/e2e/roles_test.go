//go:build e2e

package e2e_test

import (
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// people are the admin, somebody for each role in a project, and a stranger without an account, with a browser each.
type people struct {
	of map[string]*somebody
	// made are ids by the names that stand for them in paths, such as {project}.
	made map[string]string
}

// somebody goes by the words on the pages.
type somebody struct {
	*browser
	*people
	name, password string
}

// workflow is a part of the manual: who does it, one after the other, and on which page it begins.
type workflow struct {
	does, by, at string
	// closed are those who have no way to do it: the page doesn't have the offer, and the address is refused, or what a
	// button sends there after POST.
	closed, offer, address string
	how                    func(p *somebody)
}

// TestWorkflowsOfTheManual leads people in all roles through what the manual has them do. They come by a load balancer
// that sends each request to another of three managers: what somebody does at one is seen, sent or used at the next.
func TestWorkflowsOfTheManual(t *testing.T) {
	t.Parallel()
	c := testbed.StartCluster(t, testbed.Options{
		Managers:   3,
		Agents:     1,
		Shared:     true,
		ManagerEnv: []string{"KIOSC_SHARE_LINKS=true", "PROJECTROLES_ALLOW_LOCAL_USERS=true"},
	})
	all := &people{of: make(map[string]*somebody), made: make(map[string]string)}
	first := open(t, balance(t, c.Managers()))
	for _, name := range []string{"admin", "owner", "delegate", "contributor", "guest", "stranger"} {
		ctx, closeWindow := chromedp.NewContext(first.ctx, chromedp.WithNewBrowserContext())
		t.Cleanup(closeWindow)
		all.of[name] = &somebody{browser: &browser{t, ctx, first.base}, people: all, name: name}
	}
	all.of["admin"].logIn(testbed.Password)
	for _, w := range workflows {
		began := time.Now()
		for _, name := range strings.Fields(w.closed) {
			all.of[name].findsClosed(w)
		}
		for _, name := range strings.Fields(w.by) {
			p := all.of[name]
			p.visit(p.path(w.at))
			w.how(p)
		}
		t.Logf("%.1f s: %s: %s", time.Since(began).Seconds(), w.by, w.does)
	}
}

// balance is the address of a load balancer that sends each request to the next manager.
func balance(t testing.TB, managers []*testbed.Manager) string {
	var requests atomic.Uint64
	balancer := httptest.NewServer(&httputil.ReverseProxy{FlushInterval: -1, Rewrite: func(r *httputil.ProxyRequest) {
		next := managers[requests.Add(1)%uint64(len(managers))]
		r.SetURL(&url.URL{Scheme: "http", Host: next.Addr})
		r.Out.Host = r.In.Host
	}})
	t.Cleanup(balancer.Close)
	return balancer.URL
}

var (
	madeBefore = regexp.MustCompile(`\{\w+\}`)
	anID       = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
)

// path puts the ids of what was made before into a path.
func (p *somebody) path(path string) string {
	return madeBefore.ReplaceAllStringFunc(path, func(name string) string {
		require.Contains(p, p.made, name)
		return p.made[name]
	})
}

// keep remembers what the page is about.
func (p *somebody) keep(name string) {
	p.Helper()
	p.made[name] = anID.FindString(eval[string](p.browser, `location.pathname`))
	require.NotEmpty(p, p.made[name])
}

func (p *somebody) logIn(password string) {
	p.Helper()
	p.password = password
	p.visit("/login/")
	p.fill("Username", p.name, "Password", password)
	p.press("Log in")
	p.until(p.name+" is logged in", `document.querySelector("header summary")?.innerText.trim() === `+
		strconv.Quote(p.name))
}

// findsClosed has somebody look for what isn't for them, and then try it by its address.
func (p *somebody) findsClosed(w workflow) {
	p.Helper()
	p.visit(p.path(w.at))
	require.False(p, eval[bool](p.browser, `[...document.querySelectorAll("main :is(a, button, summary)")].
		some((one) => `+called+`(one) === `+strconv.Quote(w.offer)+`)`), "%s is offered %q", p.name, w.offer)
	if button, is := strings.CutPrefix(p.path(w.address), "POST "); is {
		sent, err := chromedp.Run(p.ctx, chromedp.Evaluate[int](`fetch(`+strconv.Quote(button)+`, {method: "POST",
			headers: {Accept: "application/json", "X-CSRF-Token": document.querySelector("[name=csrf_token]").value}}).
			then((answer) => answer.status)`, chromedp.EvalAwaitPromise))
		require.NoError(p, err)
		require.Contains(p, []int{401, 403, 404}, sent, "%s sends %s", p.name, button)
		return
	}
	p.visit(p.path(w.address))
	require.Contains(p, []string{"Access denied", "Not found", "Log in"},
		eval[string](p.browser, `document.querySelector("h1").textContent`), "%s opens %s", p.name, w.address)
}

// called is how a page calls a link or button.
const called = `((one) => (one.ariaLabel || one.textContent).trim())`

// press clicks on links and buttons, each once it is there and nothing lies above it. A question comes before the page.
func (p *somebody) press(names ...string) {
	p.Helper()
	for _, name := range names {
		p.until("there is "+name, `(() => {
			const one = ["dialog[open]", "main", "body"].
				flatMap((part) => [...document.querySelectorAll(part + " :is(a, button, summary):not([aria-hidden])")]).
				find((one) => `+called+`(one) === `+strconv.Quote(name)+` && one.checkVisibility());
			one?.scrollIntoView({block: "center", behavior: "instant"});
			const box = one?.getBoundingClientRect();
			if (!one?.contains(document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2))) return false;
			setTimeout(() => one.click());
			return true;
		})()`)
	}
}

// follow goes where a link leads, also one that opens another window.
func (p *somebody) follow(name string) {
	p.Helper()
	const link = `[...document.querySelectorAll("main a")].find((one) => one.checkVisibility() && `
	found := link + called + `(one) === ` + strconv.Quote(name) + `)`
	p.until("there is a link "+name, found)
	p.to(eval[string](p.browser, found+`.href`))
}

// fill fills in fields by their labels, and opens the section of the form that they are in. Of a choice a part is
// enough.
func (p *somebody) fill(pairs ...string) {
	p.Helper()
	for i := 0; i < len(pairs); i += 2 {
		p.until("there is a field "+pairs[i], `((name, value) => {
			const field = [...document.querySelectorAll("label")].find((one) =>
				one.textContent.replace("*", "").trim() === name)?.control;
			if (!field) return false;
			field.closest("details")?.setAttribute("open", "");
			if (field.type === "checkbox") field.checked = value !== "";
			else if (field.localName !== "select") field.value = value;
			else {
				const choice = [...field.options].find((one) => one.text.includes(value));
				if (!choice) return false;
				field.value = choice.value;
			}
			for (const event of ["input", "change"]) field.dispatchEvent(new Event(event, {bubbles: true}));
			return field.checkVisibility();
		})(`+strconv.Quote(pairs[i])+`, `+strconv.Quote(pairs[i+1])+`)`)
	}
}

// sees waits until the page has some texts.
func (p *somebody) sees(texts ...string) {
	p.Helper()
	for _, text := range texts {
		p.until(p.name+" sees "+text, `document.body.innerText.includes(`+strconv.Quote(text)+`)`)
	}
}
