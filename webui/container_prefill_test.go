package webui_test

import (
	"html"
	"net/http"
	"net/url"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

func TestALinkFillsInTheForm(t *testing.T) {
	s := newSite(t)
	query := "repository=registry.example.org%2Fgroup%2Fapp&tag=1.4&container_port=8501&instances=per%20user&nonsense=1"
	require.Contains(t, s.get("guest", "/containers/create/?"+query).body, "There is no project")
	choice := s.get("contributor", "/containers/create/?"+query).body
	form := "/containers/create/" + s.Project + "?" + query
	require.Contains(t, choice, `href="`+html.EscapeString(form)+`">Mice</a>`)
	body := s.get("contributor", form).body
	for _, field := range []string{`name="repository" type="text" value="registry.example.org/group/app"`,
		`name="tag" type="text" value="1.4"`, `value="8501"`, `<option value="per user" selected>`,
		"Review the settings before you save."} {
		require.Contains(t, body, field)
	}
	require.Contains(t, s.get("contributor", "/containers/create/"+s.Project+"?container_port=many").body,
		`name="container_port"`, "what can't be read is left out")
}

func TestDuplicates(t *testing.T) {
	s := newSite(t)
	id := s.Container("Atlas")
	detail := s.get("contributor", "/containers/detail/"+id).body
	copied := "/containers/create/" + s.Project + "?from=" + id
	template := "/containertemplates/project/create/" + s.Project + "?from=" + id
	require.Contains(t, detail, copied)
	require.Contains(t, detail, template)
	require.NotContains(t, s.get("guest", "/containers/detail/"+id).body, "Duplicate")
	body := s.get("contributor", copied).body
	require.Contains(t, body, `value="Atlas (copy)"`)
	require.Contains(t, body, "Enter the secret values again: B.")
	require.Contains(t, s.get("contributor", template).body, `value="Atlas"`)
	require.Equal(t, http.StatusNotFound, s.get("outsider", copied).status)

	c, _ := s.Read(id)
	s.Do(&state.ContainerUpdated{Container: id, Spec: *c.Spec(), Secrets: c.Container.Secrets,
		Seen: c.Container.ModifiedAt, Time: c.Container.ModifiedAt.Add(1), Template: uuid.NewString()})
	require.NotContains(t, s.get("contributor", copied).body, `name="template"`, "of which the template is gone")
}

func TestAppsHaveShortNames(t *testing.T) {
	s := newSite(t)
	atlas := s.Container("Kidney: Atlas (2026)")
	umlaut := s.Container("Mäuse")
	leads := func(name string) string { return s.get("guest", "/apps/"+name).header.Get("Location") }
	require.Equal(t, "/containers/proxy/lobby/"+atlas, leads("kidney-atlas-2026"))
	require.Equal(t, "/containers/proxy/lobby/"+umlaut, leads(url.PathEscape("mäuse")))
	require.Contains(t, s.get("guest", "/containers/share/"+atlas).body, "/apps/kidney-atlas-2026-"+atlas[:8]+`"`)
	require.Contains(t, s.get("guest", "/apps/kidney").body, `href="/apps/?find=kidney"`, "no such name")
	require.Equal(t, "/containers/proxy/lobby/"+atlas, leads("any-title-"+atlas[:8]))
	require.Empty(t, leads(atlas[:7]), "too short for an ID")
	require.Equal(t, http.StatusNotFound, s.get("outsider", "/apps/"+atlas[:8]).status)
	dated := s.Container("Run 20260101")
	require.Equal(t, "/containers/proxy/lobby/"+dated, leads("run-20260101"), "a title that ends like an ID")
	s.Container("kidney atlas 2026")
	require.Equal(t, "/apps/?find=kidney+atlas+2026", leads("kidney-atlas-2026"), "two of them")
	require.Equal(t, http.StatusNotFound, s.get("outsider", "/apps/kidney-atlas-2026").status, "tells nothing")
}
