package webui_test

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/service/apps"
)

func builtIn(title string) apps.BuiltIn {
	all := apps.BuiltIns()
	return all[slices.IndexFunc(all, func(b apps.BuiltIn) bool { return b.Title == title })]
}

// card returns the link of the card with a title.
func card(t *testing.T, page, title string) string {
	t.Helper()
	found := regexp.MustCompile(`<li><a href="([^"]+)">(?:<span>)?` + regexp.QuoteMeta(title) + `<`).
		FindStringSubmatch(page)
	require.NotNil(t, found, "no card %s", title)
	return found[1]
}

// createFromCard submits the form of a card with changes, and returns the container's ID.
func (s *testSite) createFromCard(t *testing.T, title string, changes ...string) string {
	t.Helper()
	create := "/containers/create/" + s.Project
	page := s.get("contributor", card(t, s.get("contributor", create).body, title)).body
	made := s.post("contributor", create, form(t, page, changes...)...)
	require.Equal(t, 302, made.status, made.body)
	return strings.TrimPrefix(made.header.Get("Location"), "/containers/detail/")
}

func TestCreate_StartsFromCards(t *testing.T) {
	s := newSite(t)
	site, own := s.template("", "Of the site", `{"K":"<masked>"}`), s.template(s.Project, "Ours", `{"K":"<masked>"}`)
	create := "/containers/create/" + s.Project
	page := s.get("contributor", create).body
	require.Equal(t, create+"?template="+site, card(t, page, "Of the site"))
	require.Equal(t, create+"?template="+own, card(t, page, "Ours"))
	require.Contains(t, s.get("contributor", card(t, page, "Docker image")).body, `name="repository"`)

	fields := []string{"environment", "volumes", "command"}
	jupyter := card(t, page, "JupyterLab")
	require.Empty(t, openSections(s.get("contributor", jupyter).body, fields...))
	require.Contains(t, openSections(s.get("contributor", card(t, page, "Ours")).body, fields...), "environment",
		"a secret value is missing")
	require.Contains(t, openSections(s.get("contributor", jupyter+"&command=other").body, fields...), "command",
		"a link must not hide what it changes")
}

func TestBuiltInTemplates_CreateCompleteContainers(t *testing.T) {
	s := newSite(t)
	var titles []string
	for _, b := range apps.BuiltIns() {
		titles = append(titles, b.Title)
		id := s.createFromCard(t, b.Title)
		c, _ := s.Read(id)
		b.Detect = "" // containers have no rule
		require.Empty(t, c.Container.Spec.Changed(&b.Spec), b.Title)
		require.Equal(t, b.IsRuntime(), len(c.Container.Spec.Volumes) == 0, b.Title)
		require.Contains(t, s.get("contributor", "/containers/detail/"+id).body,
			"/containertemplates/site/detail/"+b.ID)

		entered := b.Spec
		require.NoError(t, entered.Accept((*spec.Spec).Validate, state.KnownLevel), b.Title)
		require.Empty(t, entered.Changed(&b.Spec), "%s is valid as new input, too", b.Title)
		if strings.HasPrefix(b.Title, "Jupyter") || b.Title == "RStudio" {
			require.Equal(t, spec.PerUser, b.Instances)
			require.True(t, b.IsRuntime() || b.Volumes[0].Personal())
		}
	}
	require.Equal(t, []string{"Static site", "Shiny", "Shiny for Python", "Streamlit", "Dash", "Flask", "FastAPI",
		"Gradio", "Panel", "Voila", "marimo", "Plumber", "R Markdown with Shiny", "Quarto with Shiny", "Jupyter",
		"JupyterLab", "RStudio", "CELLxGENE"}, titles)
}

func TestBuiltInTemplates_DoNotShareVolumes(t *testing.T) {
	s := newSite(t)
	volume := func(id string) string {
		c, _ := s.Read(id)
		return c.Container.Spec.Volumes[0].Name
	}
	first, second := s.createFromCard(t, "JupyterLab"), s.createFromCard(t, "JupyterLab", "title", "Second")
	require.Equal(t, []string{"notebooks-{user}", "notebooks-2-{user}"}, []string{volume(first), volume(second)})

	update := "/containers/update/" + second
	page := s.post("owner", update, form(t, s.get("owner", update).body, "fill", "true", "picked",
		builtIn("JupyterLab").ID)...)
	require.Equal(t, 302, s.post("owner", update, form(t, page.body)...).status)
	require.Equal(t, "notebooks-2-{user}", volume(second), "applying the template again keeps the data")
}

func TestBuiltInTemplates_DoNotAdoptALeftoverVolume(t *testing.T) {
	s := newSite(t)
	s.Volume("cellxgene-annotations") // as after its container was moved to another project
	page := s.get("owner", "/containers/create/"+s.Project+"?template="+builtIn("CELLxGENE").ID).body
	require.Contains(t, page, "cellxgene-annotations-2:/annotations")
}

func TestBuiltInTemplates_AreCopiedButNotChanged(t *testing.T) {
	s := newSite(t)
	shiny := builtIn("Shiny")
	at := func(action string) string { return "/containertemplates/site/" + action + "/" + shiny.ID }
	require.Equal(t, at("detail"), card(t, s.get("guest", "/containertemplates/site").body, "Shiny"))
	require.NotContains(t, s.get("owner", at("detail")).body, "Copy to site templates")
	require.Contains(t, s.get("root", at("detail")).body, "Copy to site templates")
	require.Equal(t, 403, s.post("owner", at("duplicate")).status)
	require.Equal(t, 403, s.get("root", at("update")).status)
	require.Equal(t, 403, s.post("root", at("delete")).status)

	copyTo := "/containertemplates/project/copy/" + s.Project
	require.Equal(t, 403, s.post("guest", copyTo, "source", shiny.ID).status)
	require.Equal(t, 302, s.post("contributor", copyTo, "source", shiny.ID).status)
	require.Equal(t, 302, s.post("root", at("duplicate")).status)
	require.Equal(t, 302, s.post("root", at("duplicate")).status)
	s.View(func(tx *state.Tx) error {
		copies := map[string][]string{"": {"Shiny (Copy)", "Shiny (Copy 2)"}, s.Project: {"Shiny (Copy)"}}
		for project, want := range copies {
			stored, err := tx.TemplatesOf(project)
			require.NoError(t, err)
			var titles []string
			for _, one := range stored {
				titles = append(titles, one.Title)
				one.Title = shiny.Title
				require.Empty(t, one.Changed(&shiny.Spec))
			}
			require.ElementsMatch(t, want, titles)
		}
		return nil
	})
}

func TestEdit_SaveAndStart(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	update := "/containers/update/" + id
	page := s.get("owner", update).body
	require.Contains(t, page, "Save and start")
	require.Equal(t, 400, s.post("owner", update, form(t, page, "container_port", "0", "start", "true")...).status)
	require.Equal(t, 302, s.post("owner", update, form(t, page, "tag", "2")...).status)
	c, _ := s.Read(id)
	require.False(t, c.Status().Pending(), "neither an error nor Save starts it")

	saved := s.post("owner", update, form(t, s.get("owner", update).body, "tag", "3", "start", "true")...)
	require.Equal(t, 302, saved.status)
	c, _ = s.Read(id)
	require.Equal(t, []any{"3", state.Start}, []any{c.Spec().Tag, c.Status().Action})
	s.Report(id, state.Running)
	require.NotContains(t, s.get("owner", update).body, "Save and start", "saving restarts a running app")
}

func TestBuiltInTemplates_MatchTheCookbook(t *testing.T) {
	cookbook, err := os.ReadFile("../docs/cookbook.md")
	require.NoError(t, err)
	for _, b := range apps.BuiltIns() {
		if b.IsRuntime() {
			continue
		}
		var volumes []string
		for _, v := range b.Volumes {
			volumes = append(volumes, v.String())
		}
		require.Contains(t, string(cookbook), fmt.Sprintf("| [%s](#%s) | `%s` | %d | %s | `%s` |\n", b.Title,
			strings.ToLower(b.Title), b.Image(), b.Port, cmp.Or(b.Instances, spec.Shared),
			strings.Join(volumes, "`, `")))
	}
}
