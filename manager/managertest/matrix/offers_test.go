package matrix_test

import (
	"html"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/webui"
)

// shownPages are those whose links and buttons are tried.
var shownPages = []string{"/project/", "/project/{project}", "/project/members/{project}"}

// projectPages are those that categories don't have.
var projectPages = []string{"/containers/{project}", "/containers/detail/{container}", "/containers/detail/{running}",
	"/files/{project}", "/files/folder/{folder}", "/timeline/{project}", "/containers/registries/{project}",
	"/containers/images/{project}", "/containers/share/{container}", "/containers/settings/{container}",
	"/containertemplates/project/{project}", "/containertemplates/project/detail/{template}",
	"/containers/proxy/lobby/{container}", "/project/network/{project}"}

var (
	links = regexp.MustCompile(`<a [^>]*href="(/[^"]*)"`)
	forms = regexp.MustCompile(`<form [^>]*action="(/[^"]*)"[^>]*>`)
	// buttons that send a form to an address of their own
	buttons = regexp.MustCompile(`<button [^>]*formaction="(/[^"]*)"`)
	ids     = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`)
	// forAll are forms that everybody has.
	forAll = []string{"/logout/", "/containers/bulk"}
)

// offers follows each link of the pages that somebody sees, and looks each button up in the table: a page offers
// nothing that its visitor may not do.
func (w *walk) offers() {
	pages := shownPages
	if !w.place.category {
		pages = append(slices.Clone(pages), projectPages...)
	}
	for _, name := range everybody {
		followed := make(map[string]bool)
		for _, page := range pages {
			if !w.turn() {
				continue
			}
			c := w.cell(w.session[name], false)
			path := placeholder.ReplaceAllStringFunc(page, func(word string) string {
				return c.id(strings.Trim(word, "{}"))
			})
			status, text := w.get(name, path)
			if status != http.StatusOK {
				continue
			}
			for _, link := range links.FindAllStringSubmatch(text, -1) {
				to := html.UnescapeString(link[1])
				if !followed[to] && !strings.HasPrefix(to, "/containers/proxy/") { // apps, which aren't here
					followed[to] = true
					status, _ := w.get(name, to)
					w.cells.Add(1)
					if status >= http.StatusBadRequest {
						w.t.Errorf("%s offers %s to %s (%s), who gets %d", page, to, name, w.place.name, status)
					}
				}
			}
			for _, form := range forms.FindAllStringSubmatch(text, -1) {
				if strings.Contains(form[0], `method="post"`) {
					w.offered(page, html.UnescapeString(form[1]), name)
				}
			}
			for _, button := range buttons.FindAllStringSubmatch(text, -1) {
				w.offered(page, html.UnescapeString(button[1]), name)
			}
		}
	}
}

// offered compares a button with the manual. Of several operations behind one address the least is enough.
func (w *walk) offered(page, action, name string) {
	if path, _, _ := strings.Cut(action, "?"); slices.Contains(forAll, path) {
		return
	}
	like := "POST " + ids.ReplaceAllString(action, "*")
	found, may := false, false
	for _, op := range all() {
		for _, request := range op.pages {
			path := placeholder.ReplaceAllString(request, "*")
			method, rest, _ := strings.Cut(path, " ")
			rest, _, _ = strings.Cut(rest, " ")
			if method+" "+rest == like {
				found = true
				may = may || w.manual.expect(w.session[name], w.place, &op) == allowed
			}
		}
	}
	w.cells.Add(1)
	if !found {
		w.t.Errorf("%s has a form to %s, which is in no line of the table of operations", page, action)
	} else if !may {
		w.t.Errorf("%s offers %s to %s (%s)", page, action, name, w.place.name)
	}
}

func (w *world) get(name, path string) (status int, text string) {
	answer, text, err := w.Send(http.MethodGet, path, nil,
		http.Header{"Cookie": {webui.SessionCookie + "=" + w.session[name].secret}})
	require.NoError(w.T, err)
	return answer.StatusCode, text
}

// TestListsOfAllProjects compares what lists of all projects show with what one may see in each, also with a token for
// one project.
func TestListsOfAllProjects(t *testing.T) {
	w := newWorld(t)
	containers, templates := make(map[*scope]string), make(map[*scope]string)
	for _, p := range w.places {
		if p.category {
			continue
		}
		w.Project = p.id
		containers[p], templates[p] = w.Container("Listed"), uuid.NewString()
		w.Do(&state.TemplateCreated{Template: state.Template{ID: templates[p], Project: p.id, Spec: validSpec()}})
	}
	for _, name := range everybody {
		callers := []who{w.newToken(name, state.ScopeRead, ""), w.newToken(name, state.ScopeOperate, "")}
		for p := range containers {
			callers = append(callers, w.newToken(name, state.ScopeRead, p.id),
				w.newToken(name, state.ScopeOperate, p.id))
		}
		for _, caller := range callers {
			apps, models := w.read(caller, "/containers/api/list"), w.read(caller, "/containertemplates/api/list")
			opens := w.read(caller, "/containers/api/apps")
			for p := range containers {
				may := w.manual.expect(caller, p, &operation{right: auth.ProxyContainer}) == allowed
				require.Equal(t, may, strings.Contains(opens, containers[p]), "%s is offered the app of the %s", name,
					p.name)
				sees := w.manual.expect(caller, p, &operation{right: auth.ViewContainer}) == allowed
				require.Equal(t, sees, strings.Contains(apps, containers[p]), "%s sees the container of the %s", name,
					p.name)
				sees = w.manual.expect(caller, p, &operation{right: auth.ViewTemplate}) == allowed
				require.Equal(t, sees, strings.Contains(models, templates[p]), "%s sees the template of the %s", name,
					p.name)
			}
		}
	}
}

// read gets what is at an address with a token.
func (w *world) read(caller who, path string) string {
	answer, text, err := w.Send(http.MethodGet, path, nil, http.Header{"Authorization": {"token " + caller.secret}})
	require.NoError(w.T, err)
	require.Equal(w.T, http.StatusOK, answer.StatusCode, text)
	return text
}

// TestLists compares what lists show with who may find what.
func TestLists(t *testing.T) {
	w := newWorld(t)
	for _, name := range everybody {
		_, home := w.get(name, "/project/")
		_, listed := w.get(name, "/project/api/list")
		for _, p := range w.places {
			finds := w.manual.expect(w.session[name], p, &operation{right: auth.FindProject}) == allowed
			require.Equal(t, finds, strings.Contains(home, p.id), "%s finds the %s on the page", name, p.name)
			require.Equal(t, finds, strings.Contains(listed, p.id), "%s finds the %s by REST", name, p.name)
			_, found := w.get(name, "/project/api/search?q="+p.id)
			require.Equal(t, finds, strings.Contains(found, p.id), "%s finds the %s by a search", name, p.name)
		}
	}
}
