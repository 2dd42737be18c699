package matrix_test

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// noRight are the routes that need no right of the matrix: they are for everybody, for who has the secret in the
// address, or are about oneself.
var noRight = []string{
	"GET /api/openapi.json", "GET /api/docs/", "GET /healthz", "GET /readyz", "GET /static/:name", "GET /login/",
	"POST /login/", "POST /login/kept", "GET /logout/", "POST /logout/",
	"GET /account/", "POST /account/password", "POST /account/logout-everywhere", "POST /account/language",
	"GET /project/api/users/current", "GET /account/api/language", "GET /notices/api/announcements",
	"POST /api/auth/device/start", "POST /api/auth/device/poll",
	// would change the credentials and roles that the matrix uses; see manager/api/selfservice_test.go
	"POST /account/api/password", "POST /account/api/logout-everywhere", "POST /project/api/invites/accept",
	"DELETE /account/api/sessions/:session<guid>", "DELETE /tokens/api/delete/:token<guid>",
	// one's own; another's is not there
	"POST /tokens/delete/:token",
	// delete the caller's own tokens; see manager/api TestScriptsLogIn
	"POST /tokens/api/login", "POST /api/auth/logout/", "POST /api/auth/logoutall/",
	"POST /project/preview",      // gives back what it was sent
	"POST /containers/command",   // too
	"POST /containers/variables", // too
	"GET /", "GET /follow/", "GET /project/", "GET /follow/project/",
	"GET /events",                       // asks the addresses that it is given, as whoever asks
	"GET /manual/", "GET /manual/:page", // for everybody
	"GET /manual/login", "GET /manual/images/:name", "GET /manual/internals/:page",
	"GET /manual/internals/decisions/:page",
	"GET /containers/create/", // leads to the forms that one may use
	"GET /apps/:name",         // leads to apps that one may open
	"GET /search/", "GET /search/ajax", "GET /project/api/search",
	"GET /project/search/results/", "GET /project/search/advanced",
	"GET /project/api/list",                                        // shows what one may find, see TestLists
	"GET /containers/api/list", "GET /containertemplates/api/list", // show what one may see, see TestListsOfAllProjects
	"GET /containers/api/apps", // shows what one may open, see there, too
	"POST /containers/bulk",    // as by REST, and says in the answer what became of it
	"GET /project/invites/accept/:secret", "POST /project/invites/accept/:secret", "POST /project/invites/new/:secret",
	"POST /access/request", "GET /access/request", // for users without a role; see TestNoAccess_HidesWhatExists
	"GET /link/:secret", "POST /link/:secret",
	// as without the path; see TestAlias
	"GET /apps/:name/*", "GET /link/:secret/*", "POST /link/:secret/*", "GET /v/:container/*", "POST /v/:container/*",
	"GET /v/:container/", "POST /v/:container/", // lead to the loading page, or are public; see TestPublicVersion
	"GET /project/api/remote/get/:secret", // for sites that show their secret
}

// elsewhere are addresses that lead to another page, whoever asks: to one with the button for what they stand for, or
// from the original's address to the one here.
var elsewhere = regexp.MustCompile(`^GET /(account/:action|containers/bulk|tokens/delete/:token|` +
	`kioscadmin/remote/\*|tokens/list|project/list|project/invites/:project|project/members/create/:project|` +
	`project/remote/sites|timeline/site/all|user/profile|siteinfo/info)$`)

// TestEveryRoute finds routes of pages and API that nobody walks, and rights of the manual that no operation needs.
func TestEveryRoute(t *testing.T) {
	w := newWorld(t)
	w.everyRight(t)
	walked := make(map[string][]string) // by method, with * for each object
	for _, op := range all() {
		for _, request := range append(slices.Clone(op.rest), op.pages...) {
			method, rest, _ := strings.Cut(request, " ")
			path := placeholder.ReplaceAllString(rest, "*")
			path, _, _ = strings.Cut(path, " ")
			path, _, _ = strings.Cut(path, "?")
			walked[method] = append(walked[method], path)
		}
	}
	counts := make(map[string]int)
	routes := w.app.GetRoutes(true)
	for _, r := range routes {
		counts[r.Method+" "+r.Path]++
	}
	param := regexp.MustCompile(`:[a-z]+(<[a-z]+>)?`)
	for _, r := range routes {
		route := r.Method + " " + r.Path
		if r.Method == http.MethodHead || slices.Contains(noRight, route) || elsewhere.MatchString(route) ||
			strings.HasSuffix(r.Path, "/api/*") {
			continue
		}
		if isAPI(r.Path) && counts[route] == 1 {
			continue // what answers that an address hasn't this method
		}
		like := regexp.MustCompile("^" + param.ReplaceAllString(regexp.QuoteMeta(param.ReplaceAllString(r.Path, ":x")),
			`[^/]+`) + "$")
		covered := slices.ContainsFunc(walked[r.Method], like.MatchString)
		if !covered && r.Method == http.MethodGet && slices.ContainsFunc(walked[http.MethodPost], like.MatchString) {
			path := param.ReplaceAllString(r.Path, "00000000-0000-0000-0000-000000000000")
			status, _ := w.get("root", path)
			covered = status == http.StatusFound
		}
		if !covered {
			t.Errorf("%s is in no line of the table of operations", route)
		}
	}
	for _, route := range noRight {
		require.Positive(t, counts[route], "%s is no route any more", route)
	}
}

// unwalked are rights of the matrix that no operation has yet.
var unwalked = []string{"projectroles.view_project"}

// everyRight finds rights of the manual that no operation needs.
func (w *world) everyRight(t *testing.T) {
	for right := range w.manual {
		used := slices.ContainsFunc(all(), func(op operation) bool { return op.right == right })
		require.True(t, used || slices.Contains(unwalked, string(right)), "no operation needs the right %s", right)
	}
}
