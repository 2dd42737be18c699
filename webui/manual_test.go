package webui_test

import (
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/docs"
	"kiosc/manager/service"
	"kiosc/manager/service/site"
)

// manualPages returns the HTML of every page by its file name.
func manualPages(s *testSite) map[string]string {
	files, err := fs.Glob(docs.Pages, "*.md")
	require.NoError(s.T, err)
	pages := make(map[string]string)
	for _, file := range files {
		got := s.get("guest", "/manual/"+strings.TrimSuffix(strings.TrimPrefix(file, "README"), ".md"))
		require.Equal(s.T, http.StatusOK, got.status, file)
		pages[file] = got.body
	}
	return pages
}

func TestManual_SidebarHasEveryPage(t *testing.T) {
	s := newSite(t)
	pages := manualPages(s)
	for file, body := range pages {
		href := "/manual/" + strings.TrimSuffix(strings.TrimPrefix(file, "README"), ".md")
		assert.True(t, strings.Contains(body, `<a href="`+href+`" aria-current="page">`),
			"docs/README.md lacks %s", file)
		_, text, found := strings.Cut(body, `<div class="readme manual"`)
		require.True(t, found, file)
		assert.Empty(t, regexp.MustCompile(`href="[^"/#][^":]*"`).FindString(text), "%s links to a file", file)
	}
	require.Contains(t, pages["apps.md"], `<div class="sidebar-group">User guide</div>`)
	require.Contains(t, pages["apps.md"], `<li><a href="/manual/apps#health-checks">Health checks</a></li>`)
	require.Equal(t, http.StatusNotFound, s.get("guest", "/manual/nothing").status)
	require.Equal(t, http.StatusNotFound, s.get("guest", "/manual/..%2Fgo").status)
}

// TestManual_LinksResolve checks the links in the Markdown files, and each mention of a page in code and templates.
func TestManual_LinksResolve(t *testing.T) {
	pages := manualPages(newSite(t))
	code := regexp.MustCompile("(?s)```.*?```")
	link := regexp.MustCompile(`\]\(([^):#\s]*)(?:#([^)\s]*))?\)`)
	mention := regexp.MustCompile(`[" ]/manual/([\w-]+)(?:#([\w-]+))?|\bdocs/([\w-]+)\.md(?:#([\w-]+))?`)
	checked := 0
	check := func(from, target, anchor string) {
		checked++
		_, err := os.Stat(target)
		if assert.NoError(t, err, "link in %s", from) && anchor != "" && filepath.Dir(target) == "../docs" {
			assert.True(t, strings.Contains(pages[filepath.Base(target)], ` id="`+anchor+`"`),
				"%s links to %s#%s", from, target, anchor)
		}
	}
	require.NoError(t, filepath.WalkDir("..", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == ".." {
			return err
		}
		name, kind := entry.Name(), filepath.Ext(path)
		if entry.IsDir() && (name[0] == '.' || name == "node_modules" || name == "testdata") {
			return fs.SkipDir
		}
		if kind != ".md" && kind != ".html" && kind != ".go" || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		text, err := os.ReadFile(path)
		if kind == ".md" {
			for _, to := range link.FindAllStringSubmatch(code.ReplaceAllString(string(text), ""), -1) {
				if to[1] == "" {
					to[1] = name
				}
				check(path, filepath.Join(filepath.Dir(path), to[1]), to[2])
			}
		} else if strings.Contains(string(text), "/manual/") || strings.Contains(string(text), ".md") {
			for _, to := range mention.FindAllStringSubmatch(string(text), -1) {
				check(path, "../docs/"+to[1]+to[3]+".md", to[2]+to[4])
			}
		}
		return err
	}))
	require.Greater(t, checked, 400)
}

func TestManual_OldURLsRedirect(t *testing.T) {
	s := newSite(t)
	for old, to := range map[string]string{"manual": "", "access": "permissions", "operations": "troubleshooting",
		"web": "https", "moving-in": "migration", "visitors": "instances"} {
		got := s.get("guest", "/manual/"+old)
		require.Equal(t, http.StatusMovedPermanently, got.status, old)
		require.Equal(t, "/manual/"+to, got.header.Get("Location"))
		require.Equal(t, http.StatusOK, s.get("guest", "/manual/"+to).status, to)
	}
	// The other pages of release 71249c1.
	for _, kept := range strings.Fields("CHANGELOG CONTRIBUTING architecture cli cluster cookbook monitoring " +
		"performance reliability security settings statements") {
		require.Equal(t, http.StatusOK, s.get("guest", "/manual/"+kept).status, kept)
	}
}

func searchManual(s *testSite, query string) (got answer, hits []string) {
	got = s.get("guest", "/manual/?q="+url.QueryEscape(query))
	for _, hit := range regexp.MustCompile(`<a class="fw-semibold" href="/manual/(.*?)"`).FindAllStringSubmatch(
		got.body, -1) {
		hits = append(hits, hit[1])
	}
	return got, hits
}

func TestManual_SearchAnswersCommonQuestions(t *testing.T) {
	s := newSite(t)
	for question, section := range map[string]string{
		"Install as a service":  "install#install-as-a-service-on-debian-or-ubuntu",
		"Back up":               "backups",
		"HTTPS":                 "https",
		"Single sign-on":        "authentication#single-sign-on-sso-with-openid-connect",
		"SSO":                   "authentication#single-sign-on-sso-with-openid-connect",
		"Private registry":      "registries",
		"How do I keep my data": "volumes#keep-your-data",
		"persistent":            "volumes",
		"Reset admin password":  "users#reset-the-administrators-password",
		"Share with a reviewer": "sharing#share-with-a-reviewer",
		"App won’t open":        "troubleshooting#app-wont-open",
		"Publish my app.R":      "getting-started#publish-your-own-app",
		"rolling update":        "replicas#rolling-updates",
		"high availability":     "cluster",
		"KIOSC_SESSION_IDLE":    "users#sessions",
	} {
		_, hits := searchManual(s, question)
		assert.Contains(t, hits[:min(3, len(hits))], section, question)
	}
	got, _ := searchManual(s, "poster")
	require.Contains(t, got.body, "for a talk or a <mark>poster.</mark>")
}

func TestManual_SearchIsBounded(t *testing.T) {
	s := newSite(t)
	got, hits := searchManual(s, "app")
	require.Len(t, hits, 20)
	require.Contains(t, got.body, "There are more results.")

	for _, query := range []string{"zzzz", "the", "(.*", `"><zzzz>`, "İİ", strings.Repeat("ü", 200)} {
		got, hits = searchManual(s, query)
		require.Equal(t, http.StatusOK, got.status, query)
		require.Empty(t, hits, query)
		require.Contains(t, got.body, "No results.")
		require.NotContains(t, got.body, "<zzzz>")
	}
	got, _ = searchManual(s, strings.Repeat("a", 201))
	require.Equal(t, http.StatusBadRequest, got.status)
	require.Contains(t, got.body, "The search text is too long.")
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
