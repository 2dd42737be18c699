package matrix_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/sharing"
	"kiosc/webui"
)

// forLinks are the requests that somebody may send who has come by a link to the container.
var forLinks = []string{
	"GET /containers/proxy/lobby/{container}", "POST /containers/proxy/lobby/{container}",
	"GET /containers/proxy/open/{running}?browser=" + strings.Repeat("A", 43),
}

// TestLinks_LeadToOneAppAndNothingElse has somebody do everything who has come by a link, also in a project that is
// open to everybody who can log in.
func TestLinks_LeadToOneAppAndNothingElse(t *testing.T) {
	w := newWorld(t)
	for _, p := range w.places {
		if p.name != "project" && p.name != "public project" {
			continue
		}
		walk := &walk{world: w, t: t, place: p, shared: make(map[string]string)}
		container := walk.cell(who{}, false).containerAs(state.Running)
		by := who{name: "nobody", secret: walk.comeByLink(container), link: container}
		actor, err := w.Service.People.Visitor(by.secret)
		require.NoError(t, err)
		for _, kind := range []string{"container", "running", "paused", "doomed"} {
			walk.shared[kind] = container
		}
		visit := func(by who) *cell { return walk.cell(by, false) }
		for _, op := range all() {
			if !op.in.has(p) {
				continue
			}
			if op.call != nil && op.right != auth.ProxyContainer {
				got := outcome(op.call(visit(by), actor))
				require.Contains(t, []verdict{notThere, refused}, got, "%s in a %s", op.name, p.name)
			}
			for _, request := range append(slices.Clone(op.rest), op.pages...) {
				got := visit(by).request(request, &op)
				if slices.Contains(forLinks, request) {
					require.Equal(t, allowed, got, request)
				} else {
					require.Contains(t, []verdict{login, notThere}, got, request)
				}
				for _, other := range []who{{name: "nobody", secret: by.secret},
					{name: "nobody", token: true, secret: by.secret}} {
					if isAPI(request) || !other.token {
						require.Equal(t, login, visit(other).request(request, &op), "%s with the secret elsewhere", request)
					}
				}
			}
		}
		walk.shared = make(map[string]string)
		elsewhere := walk.cell(by, false)
		require.Equal(t, login, elsewhere.request(forLinks[0], nil), "the app of another container")
	}
}

// comeByLink opens a link to a container and returns the secret in the visitor's cookie.
func (w *walk) comeByLink(container string) string {
	_, secret, err := w.Service.Sharing.CreateLink(w.ctx, auth.Operator(), container,
		sharing.LinkInput{Label: "reviewers", Days: 1, MaxVisitors: 1})
	require.NoError(w.t, err)
	answer, _, err := w.Send("POST", sharing.LinkPath+secret, nil, nil)
	require.NoError(w.t, err)
	for _, c := range answer.Cookies() {
		if c.Name == webui.LinkCookie+container {
			return c.Value
		}
	}
	require.Fail(w.t, "no cookie", "%d", answer.StatusCode)
	return ""
}
