package webui_test

import (
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/docs"
	"kiosc/manager/service"
	"kiosc/manager/service/site"
	"kiosc/webui"
)

func manualHref(file string) string {
	return "/manual/" + strings.TrimSuffix(strings.TrimPrefix(file, "README"), ".md")
}

// manualPages returns the HTML of every page, including the internals, by its path in docs.
func manualPages(s *testSite) map[string]string {
	pages := make(map[string]string)
	require.NoError(s.T, fs.WalkDir(os.DirFS("../docs"), ".", func(file string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(file, ".md") {
			got := s.get("guest", manualHref(file))
			require.Equal(s.T, http.StatusOK, got.status, file)
			pages[file] = got.body
		}
		return err
	}))
	return pages
}

func TestManual_StaysShort(t *testing.T) {
	files, err := fs.Glob(docs.Pages, "*.md")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	words := 0
	for _, file := range files {
		text, err := docs.Pages.ReadFile(file)
		require.NoError(t, err)
		for token := range strings.FieldsSeq(string(text)) {
			if strings.ContainsFunc(token, func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }) {
				words++
			}
		}
	}
	assert.LessOrEqual(t, len(files), 30, "pages: extend an existing one")
	assert.LessOrEqual(t, words, 45_000, "words: shorten a page, or move details to docs/internals")
}

func TestManual_SidebarHasEveryPage(t *testing.T) {
	s := newSite(t)
	pages := manualPages(s)
	for file, body := range pages {
		entry := file
		if strings.HasPrefix(file, "internals/") {
			entry = "internals/README.md"
		}
		assert.True(t, strings.Contains(body, `<a href="`+manualHref(entry)+`" aria-current="page">`),
			"docs/README.md lacks %s", entry)
		navigation, _, _ := strings.Cut(body, "<main")
		assert.Equal(t, 1, strings.Count(navigation, `href="/manual/internals/`), file)
		_, text, found := strings.Cut(body, `<div class="readme manual"`)
		require.True(t, found, file)
		assert.Empty(t, regexp.MustCompile(`href="[^"/#][^":]*"`).FindString(text), "%s links to a file", file)
	}
	require.Contains(t, pages["apps.md"], `<div class="sidebar-group">User guide</div>`)
	require.Contains(t, pages["apps.md"], `<li><a href="/manual/apps#health-checks">Health checks</a></li>`)
	for _, name := range []string{"nothing", "..%2Fgo", "internals/apps", "internals/decisions/architecture",
		"images/nothing.png", "images/..%2Fapps.md"} {
		require.Equal(t, http.StatusNotFound, s.get("guest", "/manual/"+name).status, name)
	}
}

func TestManual_InternalsAreLinkedButNotSearched(t *testing.T) {
	s := newSite(t)
	for from, to := range map[string]string{
		"cli":                        "internals/limits#cli-credentials",
		"internals/CONTRIBUTING":     "CHANGELOG",
		"internals/decisions/README": "internals/decisions/0001-raft-and-boltdb",
	} {
		assert.True(t, strings.Contains(s.get("guest", "/manual/"+from).body, `href="/manual/`+to+`"`), from)
	}
	require.Contains(t, s.get("guest", "/manual/internals/CONTRIBUTING").body, "staticcheck")
	_, hits := searchManual(s, "staticcheck")
	require.Empty(t, hits)
}

func TestManual_Images(t *testing.T) {
	s := newSite(t)
	image := regexp.MustCompile(`<img src="(/manual/[^"]+)" alt="[^"]+" loading="lazy" width="\d+" height="\d+">`)
	shown := make(map[string]bool)
	for file, body := range manualPages(s) {
		found := image.FindAllStringSubmatch(body, -1)
		assert.Len(t, found, strings.Count(body, "<img "), "%s needs alt texts, and PNG files in docs/images", file)
		for _, one := range found {
			shown[one[1]] = true
		}
	}
	files, err := fs.Glob(docs.Pages, "images/*")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		assert.True(t, shown["/manual/"+file], "no page shows %s", file)
		got := s.get("guest", "/manual/"+file, "Sec-Fetch-Dest", "image")
		require.Equal(t, http.StatusOK, got.status, file)
		assert.Equal(t, "image/png", got.header.Get("Content-Type"))
		assert.Equal(t, "private, max-age=86400", got.header.Get("Cache-Control"))
		assert.Less(t, len(got.body), 100<<10, "%s is embedded in the binary", file)
		assert.Equal(t, http.StatusUnauthorized, s.get("", "/manual/"+file).status, file)
	}
}

func TestManual_OnlyLoginHelpIsPublic(t *testing.T) {
	s := newSite(t)
	for file := range manualPages(s) {
		if file != "login.md" {
			assert.Equal(t, http.StatusFound, s.get("", manualHref(file)).status, file)
		}
	}
	require.Equal(t, http.StatusFound, s.get("", "/manual/?q=backup").status)

	help := s.get("", "/manual/login")
	require.Equal(t, http.StatusOK, help.status)
	require.Contains(t, help.body, `<div class="readme manual"`)
	require.NotContains(t, help.body, `role="search"`)
	require.NotContains(t, strings.ReplaceAll(help.body, `"/manual/login`, ""), `"/manual/`, "other pages need a login")
	require.Equal(t, help.body, s.get("", "/manual/login?q=backup").body)
	require.Equal(t, help.body, s.get("", "/manual/login", "Cookie", webui.SessionCookie+"=expired").body)
	require.Contains(t, s.get("guest", "/manual/login").body, `role="search"`)
}

func TestLogin_LinksToHelp(t *testing.T) {
	s := newSite(t)
	const link = `href="/manual/login"`
	require.Contains(t, s.get("", "/login/").body, link)
	require.Contains(t, s.get("", "/login/", "Accept-Language", "de").body, "Hilfe bei der Anmeldung")
	require.Contains(t, s.post("", "/login/", "username", "owner", "password", "wrong").body, link)
	refused := s.get("", "/login/", "Sec-Fetch-Dest", "iframe")
	require.Equal(t, http.StatusForbidden, refused.status)
	require.Contains(t, refused.body, link)
	require.NotContains(t, s.get("", "/nowhere").body, link)
}

// TestManual_LinksResolve checks the links and images in the Markdown files, and each mention of a page in code,
// templates and sample configurations.
func TestManual_LinksResolve(t *testing.T) {
	pages := manualPages(newSite(t))
	code := regexp.MustCompile("(?s)```.*?```")
	link := regexp.MustCompile(`\]\(([^):#\s]*)(?:#([^)\s]*))?\)`)
	const page = `((?:[\w-]+/)*[\w-]+)`
	mention := regexp.MustCompile(`[" ]/manual/` + page + `(?:#([\w-]+))?|\bdocs/` + page + `\.md(?:#([\w-]+))?`)
	kinds := []string{".md", ".html", ".go", ".yaml", ".env", ".example"}
	checked := 0
	check := func(from, target, anchor string) {
		checked++
		_, err := os.Stat(target)
		file, inDocs := strings.CutPrefix(target, "../docs/")
		if assert.NoError(t, err, "link in %s", from) && anchor != "" && inDocs {
			assert.True(t, strings.Contains(pages[file], ` id="`+anchor+`"`),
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
		if !slices.Contains(kinds, kind) || strings.HasSuffix(name, "_test.go") {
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
	for old, to := range webui.MovedManualPages {
		if old != "README" {
			assert.NoFileExists(t, "../docs/"+old+".md", "the redirect hides the page")
		}
		got := s.get("guest", "/manual/"+old)
		require.Equal(t, http.StatusMovedPermanently, got.status, old)
		require.Equal(t, "/manual/"+to, got.header.Get("Location"))
		name, anchor, _ := strings.Cut(to, "#")
		page := s.get("guest", "/manual/"+name)
		assert.Equal(t, http.StatusOK, page.status, "%s redirects to %s", old, to)
		assert.True(t, anchor == "" || strings.Contains(page.body, ` id="`+anchor+`"`), "%s redirects to %s", old, to)
	}
}

func TestManual_ReleasedURLsWork(t *testing.T) {
	s := newSite(t)
	for release, names := range map[string]string{
		"71249c1": `CHANGELOG CONTRIBUTING access architecture cli cluster cookbook manual monitoring moving-in
			operations performance reliability security settings statements visitors web`,
		"a3110a68": `CHANGELOG CONTRIBUTING README account api apps architecture audit-log authentication backup-format
			backups cli cluster container-fields cookbook dependencies deploying directory-accounts disaster-recovery
			disk-limits docker egress email files getting-started hosts https identity image-archive input install
			instances limits migration monitoring performance permissions projects published-versions registries
			reliability remote-sites replicas runtimes safe-updates security settings sharing site snapshots statements
			store stored-format suspension templates troubleshooting upgrading users version-access version-archives
			volumes`,
	} {
		for name := range strings.FieldsSeq(names) {
			got := s.get("guest", "/manual/"+name)
			if got.status == http.StatusMovedPermanently {
				to, _, _ := strings.Cut(got.header.Get("Location"), "#")
				got = s.get("guest", to)
			}
			assert.Equal(t, http.StatusOK, got.status, "%s of release %s", name, release)
		}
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
		"Back up":               "backups#back-up-your-site",
		"recover file":          "volumes#recover-a-file",
		"deployment failed":     "troubleshooting#deployment-failed",
		"HTTPS":                 "install#https",
		"Single sign-on":        "users#single-sign-on-sso-with-openid-connect",
		"SSO":                   "users#single-sign-on-sso-with-openid-connect",
		"Private registry":      "cookbook#private-registries",
		"How do I keep my data": "volumes#keep-your-data",
		"persistent":            "volumes",
		"Reset admin password":  "users#reset-the-administrators-password",
		"Share with a reviewer": "sharing#share-with-a-reviewer",
		"App won’t open":        "troubleshooting#app-wont-open",
		"Publish my app.R":      "getting-started#publish-your-own-app",
		"rolling update":        "instances#rolling-updates",
		"high availability":     "hosts#high-availability",
		"KIOSC_SESSION_IDLE":    "users#sessions",
	} {
		_, hits := searchManual(s, question)
		assert.Contains(t, hits[:min(3, len(hits))], section, question)
	}
	got, _ := searchManual(s, "poster")
	require.Contains(t, got.body, "for a talk or a <mark>poster.</mark>")
}

func TestManual_SearchSkipsAltText(t *testing.T) {
	text := webui.ManualSearchText("# Apps\n\nBefore ![A *tile* for each app](images/apps.png) [after](apps.md).\n")
	require.Equal(t, "Before after.", text)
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
