package webui_test

import (
	"html"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

func TestAdministratorsGiveProjectsData(t *testing.T) {
	s := newSite(t)
	const list, at = "/kioscadmin/overview/data-mounts", "/kioscadmin/data-mounts/"
	require.Equal(t, http.StatusForbidden, s.get("owner", list).status)
	require.Contains(t, s.get("root", list).body, "No data mounts.")
	wrong := s.post("root", at+"create", "name", "genomes", "source", "/etc", "hosts", "docker-1")
	require.Equal(t, http.StatusBadRequest, wrong.status)
	require.Contains(t, wrong.body, "/etc cannot be mounted")
	require.Contains(t, wrong.body, "docker-1</textarea>", "what was entered stays")
	made := s.post("root", at+"create", "name", "genomes", "source", "/srv/genomes", "description", "hg38 & <hg19>")
	require.Equal(t, at+"update/genomes", made.header.Get("Location"))
	require.Contains(t, s.get("root", list).body, "hg38 &amp; &lt;hg19&gt;")

	form := "/containers/create/" + s.Project
	require.Contains(t, s.get("contributor", form+"?blank=true").body, "No data mounts are available.")
	s.post("root", at+"give/genomes", "project", s.Project)
	require.Contains(t, s.get("contributor", form+"?blank=true").body, `data-mount="genomes"`)
	made = s.post("contributor", form, "title", "Atlas", "repository", "nginx", "tag", "1", "container_port", "80",
		"timeout", "60", "data_mounts", "genomes:/data\r\n")
	require.Equal(t, http.StatusFound, made.status, made.body)
	require.Contains(t, s.get("owner", settingsAfter(made)).body, ">genomes:/data</pre>")

	page := html.UnescapeString(s.get("root", at+"update/genomes").body)
	require.Contains(t, page, "Revoke access to genomes for Mice? These apps use it")
	require.Contains(t, page, "Mice / Atlas.")
	require.Contains(t, page, "Atlas</a> (not started)")
	s.post("root", at+"take/genomes", "project", s.Project)
	require.Contains(t, html.UnescapeString(s.get("contributor", made.header.Get("Location")).body),
		"The data mount \"genomes\" is not available to this project. Remove it, or ask an administrator for access. "+
			"The app cannot be started")
	require.Equal(t, list, s.post("root", at+"remove/genomes").header.Get("Location"))
	require.NotContains(t, s.get("root", list).body, "genomes")
}

// TestATemplateWithDataThatTheProjectLacks says so as soon as the form is filled in.
func TestATemplateWithDataThatTheProjectLacks(t *testing.T) {
	s := newSite(t)
	template := state.Template{ID: "0b4cb5d2-6f0e-4d4f-9d6e-0f0a3c1b7a55", Spec: spec.Spec{Title: "Viewer",
		Repository: "nginx", Port: 80, Timeout: 60, InactivityDays: 7}}
	template.DataMounts = []spec.MountedData{{Mount: "genomes", Path: "/data"}}
	s.Do(&state.TemplateCreated{Template: template})
	require.Contains(t, html.UnescapeString(s.get("contributor",
		"/containers/create/"+s.Project+"?template="+template.ID).body), "The data mount \"genomes\" is not "+
		"available to this project.")
}
