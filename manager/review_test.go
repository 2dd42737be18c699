package manager_test

import (
	"bufio"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager"
	"kiosc/manager/client"
	"kiosc/manager/service/sharing"
)

// echo is an app that shows the request that it has got, and answers nothing at /broken.
func echo(stream *wire.Stream) {
	defer stream.Close()
	if wire.Write(stream, &wire.ProxyAnswer{}) != nil {
		return
	}
	from := bufio.NewReader(stream)
	for {
		r, err := http.ReadRequest(from)
		if err != nil || r.URL.Path == "/broken" {
			return
		}
		text := fmt.Sprint(r.URL, r.Header)
		fmt.Fprintf(stream, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(text), text)
	}
}

// reviewer is a browser that keeps all that it gets, but for names of cookies and of Kiosc's own fields.
type reviewer struct {
	*browser
	seen strings.Builder
}

const reviewerAddress = "203.0.113.7"

func (r *reviewer) get(method, to string, form url.Values) (int, string) {
	r.Helper()
	if strings.HasPrefix(to, "/") {
		to = siteURL + to
	}
	got, body := r.send(method, to, form, "X-Forwarded-For", reviewerAddress, "User-Agent", "Telltale/1.0",
		"Sec-Ch-Ua-Platform", "Telltale", "Accept-Language", "en-Telltale", "Referer", "https://journal.test/Telltale",
		"Via", "1.1 Telltale", "Cf-Ipcountry", "Telltale", "X-Xsrftoken", "needed")
	fmt.Fprintln(&r.seen, method, to, got.StatusCode)
	for _, name := range slices.Sorted(maps.Keys(got.Header)) {
		for _, value := range got.Header[name] {
			fmt.Fprintln(&r.seen, name+":", strings.ReplaceAll(value, "kiosc.test", ""))
		}
	}
	fmt.Fprintln(&r.seen, body)
	if location, err := got.Location(); err == nil && !strings.Contains(location.Path, "/containers/proxy/open") {
		return got.StatusCode, location.String()
	} else if err == nil {
		return r.get("GET", location.String(), nil)
	}
	return got.StatusCode, body
}

// until follows redirects to what is none.
func (r *reviewer) until(to string) (int, string) {
	r.Helper()
	for range 10 {
		status, next := r.get("GET", to, nil)
		if status != 302 && status != 307 {
			return status, next
		}
		to = next
	}
	require.Fail(r, "it leads in a circle", to)
	return 0, ""
}

// TestReview_NeitherSideLearnsWhoTheOtherIs compares what somebody gets who reviews an app with the names of those who
// made it, and what these see before and after the visit.
func TestReview_NeitherSideLearnsWhoTheOtherIs(t *testing.T) {
	t.Parallel()
	for name, hosts := range appLayouts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := bootstrapped(t, hosts, func(cfg *manager.Config) {
				cfg.Site.ShareLinks = true
				cfg.Web.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
			})
			n.host(&simhost.Host{Name: "d1", Ordered: func(*wire.Order) {}, Accept: echo})
			token := n.token()
			n.api(token, "PATCH", "/project/api/update/"+n.demo(), map[string]any{"title": "Curie Lab"}, &struct{}{})
			app := n.begun(token, "Radium of Curie")
			n.running(token, app)
			var link shared
			n.api(token, "POST", "/containers/api/links/"+app, map[string]any{"label": "Journal of Physics", "days": 7,
				"review": true, "terms": "Tell nobody."}, &link)
			owner := newBrowser(t, n)
			owner.logIn("/")
			before := owner.viewsOf(app)

			r := &reviewer{browser: newBrowser(t, n)}
			at := link.Link[strings.Index(link.Link, sharing.LinkPath):]
			status, body := r.get("GET", at, nil)
			require.Equal(t, 200, status)
			require.Contains(t, body, "Tell nobody.")
			status, body = r.get("POST", at, url.Values{})
			require.Equal(t, 400, status)
			require.Contains(t, body, "Accept the terms")
			status, lobby := r.get("POST", at, url.Values{"accepted": {"true"}})
			require.Equal(t, 302, status)
			status, body = r.until(lobby)
			require.Equal(t, 200, status)
			require.Contains(t, body, "X-Forwarded-User:[link:reviewer]")
			require.NotContains(t, body, reviewerAddress)
			require.NotContains(t, body, "Telltale")
			require.Contains(t, body, "User-Agent:[Mozilla/5.0 (compatible)]")
			require.Contains(t, body, "X-Xsrftoken:[needed]", "the app's own headers pass")
			bookmark := func() {
				fresh := &reviewer{browser: newBrowser(t, n)}
				status, body := fresh.until("/containers/proxy/" + app + "/")
				require.Equal(t, 401, status)
				require.Contains(t, body, "Link required")
				r.seen.WriteString(fresh.seen.String())
			}
			bookmark()
			status, body = r.until("/containers/proxy/" + app + "/broken")
			require.Equal(t, 502, status)
			require.Contains(t, body, "The app is not responding.")
			require.Equal(t, 1, strings.Count(body, "<a "), "the only link reloads the page")
			for path, want := range map[string]int{"/": 401, "/nowhere": 404, "/static/style.css": 404,
				"/containers/detail/" + app: 401, "/containers/proxy/lobby/" + n.demo(): 401, "/link/review.wrong": 404} {
				status, _ = r.until(path)
				require.Equal(t, want, status, path)
			}

			got, body := owner.send("GET", siteURL+at, nil)
			require.Equal(t, 409, got.StatusCode)
			require.Contains(t, body, "private browser window")
			member := &reviewer{browser: newBrowser(t, n)}
			_, _ = member.get("POST", at, url.Values{"accepted": {"true"}})
			member.logIn("/")
			_, body = member.until(lobby)
			require.Contains(t, body, "X-Forwarded-User:[link:reviewer]", "who logs in later stays unknown")

			// What is noted of the owner's visit comes after all that is noted of the reviewer's.
			owner.follow("/containers/proxy/" + app + "/")
			require.Eventually(t, func() bool {
				return strings.Contains(owner.viewsOf(app)["/containers/api/logs/"+app], "Accessing the app")
			}, soon, 100*time.Millisecond)
			var counted client.Statistics
			n.api(token, "GET", "/containers/api/statistics/"+app, nil, &counted)
			require.Equal(t, 1, counted.Series[0].Visits, "only the owner's visit counts")
			require.Zero(t, counted.Series[0].AnonymousVisits)
			for path, now := range owner.viewsOf(app) {
				for _, trace := range []string{reviewerAddress, "link:reviewer"} {
					require.NotContains(t, now, trace, path)
				}
				if strings.Contains(path, "/links/") {
					require.Equal(t, before[path], now, path)
				}
				require.LessOrEqual(t, strings.Count(now, "Accessing the app"), 1, path)
			}

			n.api(token, "POST", "/containers/api/stop/"+app, nil, &struct{}{})
			require.Eventually(t, func() bool {
				var now described
				n.api(token, "GET", "/containers/api/detail/"+app, nil, &now)
				return now.State == "exited"
			}, soon, 20*time.Millisecond)
			status, body = r.until(lobby)
			require.Equal(t, 200, status)
			_, csrf, _ := strings.Cut(body, `data-csrf="`)
			csrf, _, _ = strings.Cut(csrf, `"`)
			status, body = r.get("POST", lobby, url.Values{"csrf_token": {csrf}})
			require.Equal(t, 409, status, "a start would tell when")
			require.Contains(t, body, "Try again later")
			require.NoError(t, n.ask("DELETE /containers/api/links/"+app+"/"+link.UUID, nil, nil))
			status, body = r.until(lobby)
			require.Equal(t, 401, status)
			require.Contains(t, body, "Link required")
			bookmark()
			status, _ = r.get("GET", at, nil)
			require.Equal(t, 404, status)
			for _, name := range []string{"Curie", "admin", "Journal", "Kiosc ", "Kiosc<"} {
				require.NotContains(t, r.seen.String(), name)
			}
		})
	}
}

// viewsOf is what somebody who manages an app sees of it, by address.
func (b *browser) viewsOf(app string) map[string]string {
	b.Helper()
	views := make(map[string]string)
	for _, path := range []string{"/containers/detail/" + app, "/containers/links/" + app,
		"/containers/instances/" + app, "/containers/api/detail/" + app, "/containers/api/links/" + app,
		"/containers/api/logs/" + app, "/timeline/" + b.via.demo()} {
		got, body := b.send("GET", siteURL+path, nil)
		require.Equal(b, 200, got.StatusCode, path)
		views[path] = body
	}
	return views
}
