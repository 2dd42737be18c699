package manager_test

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/service/sharing"
	"kiosc/manager/service/versions"
)

var aliasPages = []string{"ch2.html", "a/b/", "Gr%C3%B6%C3%9Fe%20%231%3F%25.html", "a%2Fb+c?next=/x&anew=1&q=%22a%22;b"}

func (n *node) linkTo(id string, review bool) string {
	var made shared
	require.NoError(n, n.ask("POST /containers/api/links/"+id,
		map[string]any{"label": uuid.NewString(), "days": 7, "review": review}, &made))
	return siteURL + made.Link[strings.Index(made.Link, sharing.LinkPath):] + "/"
}

// requirePage checks a URL in an app, below its prefix or on its subdomain.
func requirePage(t *testing.T, id, page, at string) {
	t.Helper()
	u, err := url.Parse(at)
	require.NoError(t, err)
	require.Contains(t, strings.ReplaceAll(at, "-", ""), strings.ReplaceAll(id, "-", ""))
	require.Equal(t, "/"+page, strings.TrimPrefix(u.RequestURI(), "/containers/proxy/"+id))
}

var landingAction = regexp.MustCompile(`<form method="post" action="(/(?:v|link)/[^"]*)"`)

func TestAlias_LeadsBrowsersToAPage(t *testing.T) {
	versionSite(t, func(t *testing.T, n *node) {
		id := n.frozen("")
		permanent := siteURL + versions.Path(id)
		member := newBrowser(t, n)
		login, err := url.Parse(member.follow(permanent + aliasPages[3]))
		require.NoError(t, err)
		member.logIn("/")
		require.Equal(t, "initial", n.stateOf(id))
		requirePage(t, id, aliasPages[3], member.enter(login.Query().Get("next")))

		n.allowPublic("true")
		require.NoError(t, n.ask("PUT /containers/api/public/"+id, struct{}{}, &client.PublicAccess{}))
		app := n.started(n.token())
		entries := []string{permanent, n.linkTo(id, false), n.linkTo(id, true)}
		for _, page := range aliasPages {
			requirePage(t, id, page, member.enter(permanent+page))
			requirePage(t, app, page, member.enter("/apps/renamed-"+app[:8]+"/"+page))
			for _, entry := range entries {
				visitor := newBrowser(t, n)
				status, body, _ := visitor.page(entry + page)
				require.Equal(t, http.StatusOK, status, body)
				got, body := visitor.send("POST", siteURL+html.UnescapeString(landingAction.FindStringSubmatch(body)[1]),
					url.Values{})
				require.Equal(t, http.StatusFound, got.StatusCode, body)
				requirePage(t, id, page, visitor.enter(got.Header.Get("Location")))
			}
		}

		for _, page := range []string{"../" + app + "/", "a/%2e%2E/%2e%2e/x", "..%2f..%2flogout/", `..%5C..%5Cx`} {
			got, _ := member.send("GET", permanent+page, nil)
			require.Contains(t, []int{http.StatusBadRequest, http.StatusNotFound}, got.StatusCode, page)
			lobby := "/containers/proxy/lobby/" + id + "?next=" + url.QueryEscape("./"+page)
			requirePage(t, id, "", member.enter(lobby))
		}
		requirePage(t, id, "example.org/x", member.enter(permanent+"//example.org/x"))

		require.NoError(t, n.m.Propose(t.Context(), &state.VersionWithdrawn{ID: id, Reason: "x", At: time.Now().UTC()}))
		for _, entry := range entries {
			status, _, _ := newBrowser(t, n).page(entry + "ch2.html")
			require.Equal(t, http.StatusGone, status, entry)
		}
	})
}

func TestAlias_AcceptsTokens(t *testing.T) {
	versionSite(t, func(t *testing.T, n *node) {
		id, app, project := n.frozen(""), n.started(n.token()), n.demo()
		permanent := siteURL + versions.Path(id)
		token := func(in client.TokenInput) string {
			var made client.Secret
			require.NoError(t, n.ask("POST /kioscadmin/api/tokens/create/admin", in, &made))
			return made.Token
		}
		// get sends the token only to the site's origin, as curl does.
		get := func(token, at string) (status int, body, last string) {
			for {
				require.True(t, strings.HasPrefix(at, siteURL+"/"), at)
				got, body := newBrowser(t, n).send("GET", at, nil, "Authorization", "Bearer "+token, "Accept", "*/*")
				next, err := got.Location()
				if err != nil {
					return got.StatusCode, body, at
				}
				at = next.String()
			}
		}
		var other described
		require.NoError(t, n.ask("POST /project/api/create",
			map[string]any{"title": "Other", "type": "PROJECT", "owner": n.actor("admin").User.ID}, &other))
		short, share := siteURL+"/apps/"+app[:8]+"/", n.linkTo(id, false)
		for refused, statuses := range map[string][]int{
			"kiosc_wrong":                                 {401},
			token(client.TokenInput{Scope: "read"}):       {403, 404},
			token(client.TokenInput{Project: other.UUID}): {403, 404},
		} {
			for _, alias := range []string{permanent, short, share} {
				status, body, _ := get(refused, alias+"ch2.html")
				require.Contains(t, statuses, status, body)
			}
		}
		require.Equal(t, "initial", n.stateOf(id))

		operate := token(client.TokenInput{Scope: "operate", Project: project})
		for alias, target := range map[string]string{permanent: id, short: app, share: id} {
			for _, page := range append([]string{"", "?a=1"}, aliasPages...) {
				require.Eventually(t, func() bool {
					status, body, at := get(operate, alias+page)
					requirePage(t, target, page, at)
					return status == http.StatusOK && strings.HasPrefix(body, "admin,")
				}, soon, 20*time.Millisecond, alias+page)
			}
		}
		status, _, _ := get(operate, siteURL+versions.Path(app))
		require.Equal(t, http.StatusNotFound, status, "an app is not a version")
		status, _, _ = get(operate, n.linkTo(id, true))
		require.Equal(t, http.StatusConflict, status, "a reviewer would be identified")

		require.NoError(t, n.m.Propose(t.Context(),
			&state.VersionWithdrawn{ID: id, Reason: "Retracted", At: time.Now().UTC()}))
		status, body, _ := get(operate, permanent+"ch2.html")
		require.Equal(t, http.StatusGone, status)
		require.Contains(t, body, "Retracted")
	})
}
