//go:build e2e

package routes_test

import (
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/http/httpguts"

	"kiosc/cluster/human"
	"kiosc/cluster/spec"
	"kiosc/deploy/testbed/routes"
)

var (
	soak = flag.Duration("soak", 0, "send random values for this long, instead of the essential ones once")
	seed = flag.Uint64("seed", 1, "seed of the random values; each further round uses the next one")
	only = flag.String("routes", "", "regular expression for the routes to test, such as 'POST /tokens/'")
)

// routesPerManager keeps the state, and with it the lists on pages, small.
const routesPerManager = 25

// TestRoutes_AwkwardValues changes one field at a time in a valid request for each route.
func TestRoutes_AwkwardValues(t *testing.T) {
	all, selected := routes.All(t), regexp.MustCompile(*only)
	var groups [][]routes.Route
	for _, target := range []bool{false, true} {
		groups = slices.AppendSeq(groups, slices.Chunk(slices.DeleteFunc(slices.Clone(all), func(r routes.Route) bool {
			return r.Target != target || !selected.MatchString(r.String())
		}), routesPerManager))
	}
	require.NotEmpty(t, groups)
	total := tally{swept: make(map[string]int)}
	for i, end := 0, time.Now().Add(*soak); *soak == 0 && i < len(groups) || time.Now().Before(end); i++ {
		seed, group := *seed+uint64(i/len(groups)), i%len(groups)
		t.Run(fmt.Sprintf("seed%d-%d", seed, group), func(t *testing.T) {
			s := sweep{t: t, tally: &total, all: all}
			s.Site = routes.Start(t, 1, "", groups[group][0].Target)
			for _, route := range groups[group] {
				// A route gets the same values when it is selected with -routes.
				s.random = rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(route.String())))))
				s.route(route)
			}
			s.restart()
			total.requests += s.Requests
			total.groups++
		})
	}
	t.Logf("%d routes, %d requests, %d with an awkward value, %d of those accepted", len(all), total.requests,
		total.awkward, total.accepted)
	if *only == "" && total.groups >= len(groups) {
		requireAllFields(t, total.swept)
	}
}

type tally struct {
	groups, requests, awkward, accepted int
	swept                               map[string]int // by field name
}

// sweep tests routes against one manager.
type sweep struct {
	*routes.Site
	*tally
	t      *testing.T
	all    []routes.Route
	random *rand.Rand
}

func (s *sweep) route(route routes.Route) {
	if !s.valid(route) {
		return
	}
	valid := s.Valid(route)
	try := func(field routes.Field, value string, socket bool) {
		if !sendable(field, value) {
			return
		}
		request := valid.With(field, value)
		if socket && route.REST() && request.As == routes.Admin {
			request.As = routes.Operator
		}
		got := s.Send(request)
		what := fmt.Sprintf("%s %s with %s = %.60q (%d bytes)", request.As, route, field, value, len(value))
		s.check(what, field, value, got)
		// An empty path parameter selects another route.
		if route.Writes() && got.OK() && (field.In != routes.InPath || value != "") {
			s.read(what)
			s.Reset(route, got.OK())
			valid = s.Valid(route)
		}
	}
	for _, field := range valid.Fields {
		s.swept[field.Name]++
		if route.REST() {
			try(field, essential[0], true)
		}
		for _, value := range s.values(route, field) {
			try(field, value, *soak > 0 && s.random.IntN(5) == 0)
		}
	}
	s.valid(route) // otherwise the later values may have been rejected for another reason
}

func (s *sweep) values(route routes.Route, field routes.Field) []string {
	if *soak == 0 && repeated(route, field) {
		return []string{essential[0], pick(s.random, essential[1:])}
	}
	values := []string{multibyte(s.random), randomValue(s.random)}
	if *soak == 0 {
		return append(values, essential...)
	}
	for range 10 {
		values = append(values, randomValue(s.random))
	}
	return values
}

// repeated reports whether many routes share the code for a field, so that the quick mode can spread the values over
// them. The routes that create a container still get all values.
func repeated(route routes.Route, field routes.Field) bool {
	ofSpec := slices.ContainsFunc(spec.Fields, func(f spec.Field) bool { return f.Name == field.Name })
	return field.In == routes.InHeader || field.Name == "csrf_token" ||
		ofSpec && otherSpecRoutes.MatchString(route.Path)
}

var otherSpecRoutes = regexp.MustCompile(`^/containertemplates/|^/containers/(api/)?update/`)

// sendable reports whether HTTP can carry the value.
func sendable(field routes.Field, value string) bool {
	if field.In == routes.InHeader {
		return len(value) < 5000 && httpguts.ValidHeaderFieldValue(value)
	}
	return field.In == routes.InBody || len(value) < 40_000
}

// valid checks that the unchanged request succeeds.
func (s *sweep) valid(route routes.Route) bool {
	got := s.Send(s.Valid(route))
	// The image lookup is rate-limited, and its form retries as well.
	if got.Status == http.StatusTooManyRequests {
		assert.Eventually(s.t, func() bool {
			got = s.Send(s.Valid(route))
			return got.Status != http.StatusTooManyRequests
		}, 30*time.Second, 200*time.Millisecond)
	}
	s.Reset(route, got.OK())
	ok := route.Accepts(got) || route.Cluster && got.Status < http.StatusInternalServerError
	if !ok {
		s.t.Errorf("%s: the valid request failed, see samples.go: %s", route, got)
	}
	return ok
}

func (s *sweep) check(what string, field routes.Field, value string, got routes.Response) {
	s.awkward++
	if got.OK() {
		s.accepted++
	}
	switch invalid := strings.Contains(got.Body, "valid text"); {
	case got.Status >= http.StatusInternalServerError:
		s.t.Errorf("%s: %s", what, got)
	case human.ValidText(value) || field.In == routes.InHeader:
		// Unless the value has escapes, only Kiosc can have made it invalid, for example by truncating it.
		damaged := invalid || !utf8.ValidString(got.Body) || strings.Contains(got.Body, `\ufffd`)
		if got.Status == http.StatusBadRequest && damaged && !strings.ContainsAny(value, `%\`) {
			s.t.Errorf("%s became invalid text: %s", what, got)
		}
	case field.In == routes.InPath && got.Status == http.StatusNotFound: // the router only matches UUIDs here
	case got.Status != http.StatusBadRequest || !invalid || !strings.Contains(got.Body, field.Name):
		s.t.Errorf("%s: expected 400 with the field's name: %s", what, got)
	}
}

// read requests a random page or resource that may show what was just stored.
func (s *sweep) read(after string) {
	if *soak == 0 && s.accepted%4 != 0 {
		return
	}
	for {
		if route := pick(s.random, s.all); s.Shows(route) {
			if got := s.Send(s.Valid(route)); got.Status >= http.StatusInternalServerError {
				s.t.Errorf("%s after %s: %s", route, after, got)
			}
			return
		}
	}
}

// restart compares the whole state with a replay of the log. After the real restart it compares only what the manager
// does not change on its own.
func (s *sweep) restart() {
	m := s.Cluster.Manager(1)
	m.RequireReplay()
	lists := func() (all [3]any) {
		for i, path := range []string{"/project/api/list", "/kioscadmin/api/users/list",
			"/containertemplates/api/list"} {
			m.Get(path, &all[i])
		}
		return all
	}
	before := lists()
	m.Restart()
	m.WaitReady()
	assert.Equal(s.t, before, lists())
	assert.Empty(s.t, regexp.MustCompile(`.*(panic|level=ERROR).*`).FindAllString(m.Output(), 5))
}
