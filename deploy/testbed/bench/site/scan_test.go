package site_test

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/api"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/webui"
)

var routeParameter = regexp.MustCompile(`:(\w+)(<\w+>)?\??|[*+]`)

// getPaths returns URLs for every GET route, with the member's objects as parameters.
func (s *site) getPaths() (paths []string) {
	app := fiber.New()
	api.New(s.manager.Service(), api.Options{}).Register(app)
	ui, err := webui.New(s.manager.Service(), webui.Options{})
	require.NoError(s, err)
	ui.Register(app)
	values := map[string]string{
		"project": project, "container": container, "template": idOf("template", 0), "item": idOf("file", 0),
		"user": idOf("user", 0), "event": idOf("event", 0), "node": idOf("host", 0), "name": "data", "volume": "data",
	}
	seen := make(map[string]bool)
	for _, route := range app.GetRoutes(true) {
		// The original API starts and stops containers with GET.
		if route.Method != http.MethodGet || strings.Contains(route.Path, "/api/start/") ||
			strings.Contains(route.Path, "/api/stop/") {
			continue
		}
		path := routeParameter.ReplaceAllStringFunc(route.Path, func(parameter string) string {
			if value, ok := values[routeParameter.FindStringSubmatch(parameter)[1]]; ok {
				return value
			}
			return container
		})
		for _, one := range []string{path, strings.Replace(path, project, category, 1)} {
			if !seen[one] {
				paths, seen[one] = append(paths, one), true
			}
		}
	}
	for _, p := range sharedPages {
		paths = append(paths, p.path)
	}
	return append(paths, "/containers/create/"+project+"?blank=true", "/search/ajax?q=app", "/project/api/search?q=app",
		"/volumes/api/list?deleted=true")
}

// reads returns the number of keys that a request reads. Caches and background work can only add to it, so it returns
// the lowest count of a few attempts, or the first that is good enough.
func (s *site) reads(as login, path string, enough int64) (least int64, status int) {
	least = math.MaxInt64
	for i := 0; i < 4 && least > enough; i++ {
		before := s.manager.StateReads()
		got, _, err := s.request(as, path)
		require.NoError(s, err, path)
		least, status = min(least, s.manager.StateReads()-before), got
	}
	return least, status
}

func TestLargeSite(t *testing.T) {
	const size = 600
	small, large := newSite(t, 10), newSite(t, size)
	small.addFiles(1)
	large.addFiles(1)

	t.Run("no request of a member scans the site", func(t *testing.T) {
		const slack = size / runningEvery / 2 // less than a scan of the volumes, which are the fewest
		succeeded := 0
		for _, path := range small.getPaths() {
			want, wantStatus := small.reads(small.member, path, 0)
			if strings.HasPrefix(path, "/follow/") || strings.Contains(path, "/events/") {
				want *= 3 // a stream continues to read after its headers are sent
			}
			got, status := large.reads(large.member, path, want+slack)
			assert.Equal(t, wantStatus, status, path)
			assert.LessOrEqual(t, got, want+slack, "keys read by GET %s", path)
			if status == http.StatusOK {
				succeeded++
			}
		}
		require.Greater(t, succeeded, 100)
	})

	t.Run("an administrator's pages build only the views that they show", func(t *testing.T) {
		for _, path := range []string{
			"/?find=00007", "/apps/?find=00007", "/containerlist/?find=00007", "/containers/create/?find=00007",
			"/kioscadmin/overview", "/kioscadmin/overview/users?find=00007", "/kioscadmin/overview/quotas?find=00007",
			"/kioscadmin/overview/volumes?find=00010", "/project/update/" + project, "/project/members/" + project,
			"/containertemplates/project/" + project, "/tokens/create", "/project/api/list?page=last",
		} {
			const limit = 9 * size // a few keys for each summary
			got, status := large.reads(large.admin, path, limit)
			assert.Equal(t, http.StatusOK, status, path)
			assert.LessOrEqual(t, got, int64(limit), "keys read by GET %s", path)
		}
	})

	t.Run("a short URL with an ID reads only its app", func(t *testing.T) {
		const limit = 30
		got, status := large.reads(large.admin, "/apps/any-title-"+container[:8], limit)
		assert.Equal(t, http.StatusFound, status)
		assert.LessOrEqual(t, got, int64(limit))
	})

	t.Run("the list of apps needs no lookups for unused apps", func(t *testing.T) {
		const limit = 4 * size // the project, the container and its instance
		got, status := large.reads(large.admin, "/containers/api/apps?page=1", limit)
		assert.Equal(t, http.StatusOK, status)
		assert.LessOrEqual(t, got, int64(limit))
	})

	t.Run("favourites and used apps come first", func(t *testing.T) {
		app := func(i int) string { return idOf("container", i) }
		var want []string
		for i := 1; i < 10; i++ {
			large.do(&state.FavouriteSet{Container: app(i * 50), User: idOf("admin", 0), Favourite: true},
				&state.FavouriteSet{Container: app(i * 51), User: idOf("member", 0), Favourite: true})
			want = append(want, app(i*50))
		}
		for i := 1; i < 10; i++ {
			at := time.Now().UTC().Add(-time.Duration(i) * time.Hour)
			large.do(&state.AppsAccessed{Accesses: []state.Access{
				{Container: app(size - i), User: "root", First: at, Last: at},
				{Container: app(size - i), User: "member", First: at, Last: at},
				{Container: app(i * 7), User: "user00001", First: at, Last: at},
			}})
			want = append(want, app(size-i))
		}
		for i := range size {
			if !slices.Contains(want, app(i)) {
				want = append(want, app(i))
			}
		}
		var list []client.App
		large.decode("/containers/api/apps", &list)
		var got []string
		for _, one := range list {
			if strings.HasPrefix(one.Title, "App ") { // not the demo app
				got = append(got, one.UUID)
			}
		}
		require.Equal(t, want, got)
	})

	t.Run("an administrator finds a file", func(t *testing.T) {
		hits, _, err := large.manager.Service().Search.Find(auth.Operator(), "type:file sample")
		require.NoError(t, err)
		require.Len(t, hits, 1)
		require.Equal(t, idOf("file", 0), hits[0].ID)
	})

	t.Run("REST pages add up to the whole list", func(t *testing.T) {
		for path, count := range map[string]int{
			"/project/api/list":       size + categories,
			"/containers/api/list":    size,
			"/containers/api/apps":    size,
			"/project/api/users/list": size + 3,
			"/volumes/api/list":       size / runningEvery,
		} {
			var whole, joined []json.RawMessage
			large.decode(path, &whole)
			require.GreaterOrEqual(t, len(whole), count, path)
			for number, more := 1, true; more; number++ {
				var page struct {
					Count   int
					Next    *string
					Results []json.RawMessage
				}
				large.decode(fmt.Sprintf("%s?page=%d", path, number), &page)
				require.Equal(t, len(whole), page.Count, path)
				joined, more = append(joined, page.Results...), page.Next != nil
			}
			require.Equal(t, whole, joined, path)
			for _, invalid := range []string{"0", "-1", "99", "x"} {
				status, _, err := large.request(large.admin, path+"?page="+invalid)
				require.NoError(t, err)
				require.Equal(t, http.StatusNotFound, status, "%s?page=%s", path, invalid)
			}
		}
	})
}

// decode reads a REST response for the administrator.
func (s *site) decode(path string, into any) {
	response, err := s.open(s.Context(), s.admin, path)
	require.NoError(s, err)
	defer response.Body.Close()
	require.NoError(s, json.NewDecoder(response.Body).Decode(into), path)
}
