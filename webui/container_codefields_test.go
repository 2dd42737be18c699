package webui_test

import (
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

// withCode creates a container from the Shiny runtime, and returns its ID and its bundle.
func (s *testSite) withCode(t *testing.T) (id, code string) {
	code = s.UploadCode(s.Project, "atlas.R", "x")
	return s.createFromCard(t, "Shiny", "bundle", code, "main_file", "atlas.R"), code
}

func TestForm_KeepsTheCode(t *testing.T) {
	s := newSite(t)
	require.NotContains(t, s.get("owner", "/containers/update/"+s.Container("Plain")).body, `id="f-bundle_path"`)
	id, code := s.withCode(t)
	update := "/containers/update/" + id
	page := s.get("owner", update).body
	require.Contains(t, page, `id="f-main_file"`)
	require.NotRegexp(t, `id="f-bundle"|name="detect"`, page)
	save := func(pairs []string) state.Workload {
		got := s.post("owner", update, pairs...)
		require.Equal(t, 302, got.status, got.body)
		c, _ := s.Read(id)
		require.Equal(t, []string{code, "/srv/app", "atlas.R", ""},
			[]string{c.Spec().Bundle, c.Spec().BundlePath, c.Spec().MainFile, c.Spec().Detect})
		return c
	}
	c := save(form(t, page, "tag", "2"))
	save([]string{"title", "Old script", "repository", "r", "date_modified",
		c.Container.ModifiedAt.Format("2006-01-02T15:04:05.999999999Z07:00")})
	for _, title := range []string{"Streamlit", "CELLxGENE"} {
		applied := s.post("owner", update, form(t, s.get("owner", update).body, "fill", "true", "picked", builtIn(title).ID)...)
		require.Equal(t, "requirements.txt", save(form(t, applied.body)).Container.Spec.LockFile)
	}
}

func TestForm_CopiesCodeOnlyWithinItsProject(t *testing.T) {
	s := newSite(t)
	id, code := s.withCode(t)
	other := state.Project{ID: uuid.NewString(), Title: "Other", Type: state.TypeProject}
	s.Do(&state.ProjectCreated{Owner: s.Users["owner"], Project: other})
	submit := func(at, note string) string {
		page := s.get("owner", at+"?from="+id).body
		require.Contains(t, page, note)
		made := s.post("owner", at, form(t, page)...)
		require.Equal(t, 302, made.status, made.body)
		return made.header.Get("Location")
	}
	bundleAt := func(detail string) string {
		c, _ := s.Read(strings.TrimPrefix(detail, "/containers/detail/"))
		return c.Spec().Bundle
	}
	require.Equal(t, code, bundleAt(submit("/containers/create/"+s.Project, "Filled in")))
	require.Empty(t, bundleAt(submit("/containers/create/"+other.ID, "The code is not copied")))
	template := submit("/containertemplates/project/create/"+s.Project, "does not include the deployed code")
	require.NotContains(t, s.get("owner", template).body, code)
}

func TestTemplatePages_ExplainRuntimes(t *testing.T) {
	s := newSite(t)
	at := func(action string) string { return "/containertemplates/site/" + action + "/" + builtIn("Shiny").ID }
	require.Contains(t, s.get("guest", at("detail")).body, "The copy replaces it")
	copied := s.post("root", at("duplicate")).header.Get("Location")
	require.Regexp(t, `(?s)Replaced by.*Shiny \(Copy\)`, s.get("guest", at("detail")).body)
	require.Regexp(t, `(?s)For deployed code: shiny<.*Replaced by Shiny \(Copy\)`,
		s.get("guest", "/containertemplates/site").body)

	update := strings.Replace(copied, "/detail/", "/update/", 1)
	require.Equal(t, 302, s.post("root", update, form(t, s.get("root", update).body, "detect", "")...).status)
	require.Regexp(t, `(?s)Off; users must choose.*Replaces`, s.get("guest", copied).body)
}
