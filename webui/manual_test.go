package webui_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/docs"
	"kiosc/manager/service"
	"kiosc/manager/service/site"
)

// TestTheManualsLinksLeadSomewhere follows each link between the manual's pages, to the heading that it names.
func TestTheManualsLinksLeadSomewhere(t *testing.T) {
	s := newSite(t)
	files, err := docs.Pages.ReadDir(".")
	require.NoError(t, err)
	pages := map[string]string{"/manual/": s.get("guest", "/manual/").body}
	for _, file := range files {
		path := "/manual/" + strings.TrimSuffix(file.Name(), ".md")
		got := s.get("guest", path)
		require.Equal(t, http.StatusOK, got.status, path)
		pages[path] = got.body
	}
	link := regexp.MustCompile(`<a href="(/manual/[^"#]*)?(?:#([^"]*))?"`)
	followed := 0
	for from, body := range pages {
		_, text, _ := strings.Cut(body, `<div class="readme manual">`)
		require.NotContains(t, text, `href=".`, from)
		require.NotContains(t, text, ".md</a>", from)
		for _, to := range link.FindAllStringSubmatch(text, -1) {
			target := pages[from]
			if to[1] != "" {
				target = pages[to[1]]
			}
			require.NotEmpty(t, target, "%s leads to %s", from, to[0])
			if to[2] != "" {
				require.Contains(t, target, `id="`+to[2]+`"`, "%s leads to %s", from, to[0])
			}
			followed++
		}
	}
	require.Greater(t, followed, 50)
	require.Equal(t, http.StatusNotFound, s.get("guest", "/manual/nothing").status)
	require.Equal(t, http.StatusNotFound, s.get("guest", "/manual/..%2Fgo").status)
}

func TestTheSiteHasALookOfItsOwn(t *testing.T) {
	s := newSiteWith(t, service.Config{Site: service.Settings{Branding: site.Branding{
		Name:      "Apps of <Institute>",
		LoginText: "Log in with your hospital account.",
		Support:   "mailto:help@example.org",
		Privacy:   "https://example.org/privacy",
	}}})
	login, home := s.get("", "/login/").body, s.get("owner", "/").body
	for _, body := range []string{login, home} {
		for _, text := range []string{"– Apps of &lt;Institute&gt;</title>",
			`href="mailto:help@example.org">Support`, `href="https://example.org/privacy">Privacy`} {
			require.Contains(t, body, text)
		}
		require.NotContains(t, body, "Legal notice")
	}
	require.Contains(t, login, "Log in with your hospital account.")
	require.NotContains(t, home, "Log in with your hospital account.")
}
