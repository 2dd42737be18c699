package manager_test

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager"
	"kiosc/manager/service/sharing"
)

var linkOnPage = regexp.MustCompile(`<a href="([^"]*)"[^>]*>([^<]*)</a>`)

// linksOn maps the labels of a page's links to their paths.
func linksOn(t *testing.T, page string) map[string]string {
	t.Helper()
	links := make(map[string]string)
	for _, match := range linkOnPage.FindAllStringSubmatch(page, -1) {
		to, err := url.Parse(match[1])
		require.NoError(t, err)
		links[match[2]] = to.Path
	}
	return links
}

func TestProxyErrorPage_UsesOneLanguageAndLinksBackExceptForReviewers(t *testing.T) {
	t.Parallel()
	for name, hosts := range appLayouts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := bootstrapped(t, hosts, func(cfg *manager.Config) { cfg.Site.ShareLinks = true })
			n.host(&simhost.Host{Name: "d1", Ordered: func(*wire.Order) {}, Accept: echo})
			token := n.token()
			app := n.begun(token, "Atlas")
			n.running(token, app)
			n.api(token, "PUT", "/account/api/language", map[string]any{"language": "de"}, &struct{}{})

			// broken returns the error page of the app, and the path that it is at.
			broken := func(b *browser, language string, fields ...string) (page, path string) {
				to, err := url.Parse(b.follow("/containers/proxy/" + app + "/broken"))
				require.NoError(t, err)
				_, page = b.send("GET", to.String(), nil, append(fields, "Accept-Language", language)...)
				return page, to.Path
			}
			byLink := func(review bool) *browser {
				var link shared
				n.api(token, "POST", "/containers/api/links/"+app,
					map[string]any{"label": fmt.Sprint("Link ", review), "days": 7, "review": review}, &link)
				b := newBrowser(t, n)
				got, body := b.send("POST", siteURL+link.Link[strings.Index(link.Link, sharing.LinkPath):],
					url.Values{"accepted": {"true"}})
				require.Equal(t, 302, got.StatusCode, body)
				return b
			}

			owner := newBrowser(t, n)
			owner.logIn("/")
			page, path := broken(owner, "en")
			require.Contains(t, page, `<html lang="de">`, "the user's setting overrides the browser's language")
			require.Regexp(t, `(?s)<main>\s*<h1>App nicht verfügbar</h1>.*Atlas antwortet.*Anfrage-ID.*</main>`, page)
			require.NotRegexp(t, `\b(It|is|not|the)\b`, page[strings.Index(page, "<main>"):])
			require.Equal(t, map[string]string{
				"Noch einmal versuchen":    path,
				"Details der App anzeigen": "/containers/detail/" + app,
			}, linksOn(t, page))
			probed, _ := broken(owner, "en", "Kiosc-Probe", "1")
			require.Contains(t, probed, `{"detail":"Atlas antwortet`, "the loading page shows this message")

			page, path = broken(byLink(false), "en")
			require.Equal(t, map[string]string{"Retry": path, "Go to the home page": "/"}, linksOn(t, page))

			reviewer := byLink(true)
			page, path = broken(reviewer, "de")
			require.Contains(t, page, "Die App antwortet")
			require.Equal(t, map[string]string{"Noch einmal versuchen": path}, linksOn(t, page))
			reviewer.logIn("/")
			page, path = broken(reviewer, "en")
			require.Equal(t, map[string]string{"Retry": path}, linksOn(t, page), "a login does not end the review")
		})
	}
}
