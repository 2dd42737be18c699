package templates_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/bundle"
	"kiosc/cluster/oci"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/templates"
)

func newSite(t *testing.T) *managertest.Site {
	s := managertest.New(t, service.Config{})
	s.Fill()
	return s
}

func runtimes(t *testing.T, s *managertest.Site, project string) []templates.Runtime {
	list, err := s.Service.Templates.Runtimes(auth.Operator(), project)
	require.NoError(t, err)
	return list
}

// detect takes files as "path" or "path=content", and returns the matches as "runtime:main file".
func detect(t *testing.T, list []templates.Runtime, folder ...string) string {
	var files []bundle.File
	content := make(map[string][]byte)
	for _, file := range folder {
		name, text, _ := strings.Cut(file, "=")
		content[name] = []byte(text)
		files = append(files, bundle.File{Path: name, Size: int64(len(text)), Digest: oci.BlobOf([]byte(text)).Digest})
	}
	index, err := bundle.NewIndex(files)
	require.NoError(t, err)
	matches, err := bundle.Detect(templates.Rules(list...), index, func(f bundle.File) ([]byte, error) {
		return content[f.Path], nil
	})
	require.NoError(t, err)
	var found []string
	for _, m := range matches {
		found = append(found, m.Runtime+":"+m.MainFile)
	}
	return strings.Join(found, " ")
}

func TestRuntimes_DetectRealFolders(t *testing.T) {
	s := newSite(t)
	list := runtimes(t, s, s.Project)
	const quarto, streamlit = `=<meta name="generator" content="quarto-1.5">`, "=import streamlit as st\r\n"
	for want, folders := range map[string][][]string{
		"shiny:app.R":                {{"app.R", "www/index.html", "README.html"}, {"app.R", "index.html", "a.ipynb"}},
		"shiny:app.r":                {{"app.r"}},
		"shiny:server.R":             {{"ui.R", "server.R", "global.R"}},
		"shiny:atlas.R":              {{"atlas.R=shinyApp(ui, server)", "helpers.R"}},
		"shiny-python:app.py":        {{"app.py=from shiny.express import ui", "plots.py=import shiny"}},
		"streamlit:app.py":           {{"app.py" + streamlit, "util.py" + streamlit, "explore.ipynb"}},
		"streamlit:Home.py":          {{"Home.py" + streamlit, "pages/1.py" + streamlit, "util.py" + streamlit}},
		"dash:app.py":                {{"app.py=from dash import Dash", "assets/index.html"}},
		"dash:plots.py":              {{"plots.py=import dash\napp = dash.Dash()", "layout.py=from dash import html"}},
		"static:multiqc_report.html": {{"multiqc_report.html"}, {"multiqc_report.html", "multiqc_data/a.json"}},
		"static:r.html":              {{"r.Rmd", "r.html", "load.R"}, {"r.ipynb", "r.html" + quarto, "r_files/a.html"}},
		"static:index.html":          {{"index.html", "about.html" + quarto, "index.qmd"}},
		"static:_site/index.html":    {{"_quarto.yml", "index.qmd", "a.ipynb", "_site/index.html"}},
		"static:":                    {{"a.html", "b.html"}},
		"jupyter:a.ipynb":            {{"a.ipynb", "requirements.txt", "docs/index.html"}},
		"shiny:app.R dash:app.py":    {{"app.R", "app.py=import dash"}},
		"static:a.html jupyter:":     {{"a.html", "a.ipynb", "b.ipynb"}},
		"":                           {{"data.csv"}, {"app.py=import dashboard\n# import streamlit", "templates/a.html"}},
	} {
		for _, folder := range folders {
			require.Equal(t, want, detect(t, list, folder...), "%q", folder)
		}
	}
}

func TestRuntimes_CopiesReplaceTheirOriginal(t *testing.T) {
	s := newSite(t)
	ctx, root, svc := t.Context(), auth.Operator(), s.Service.Templates
	find := func(project, name string) templates.Runtime {
		r, ok := templates.FindRuntime(runtimes(t, s, project), name)
		require.True(t, ok, name)
		return r
	}
	must := func(_, made state.Template, err error) state.Template {
		require.NoError(t, err)
		return made
	}
	builtIn := find(s.Project, "shiny")
	site := must(svc.DuplicateTemplate(ctx, root, builtIn.ID))
	site.Title, site.Detect = "Institute R", ""
	_, err := svc.UpdateTemplate(ctx, root, site.ID, site.Spec, site.ModifiedAt)
	require.NoError(t, err)
	require.Equal(t, site.ID, find(s.Project, "shiny").ID)
	require.Equal(t, site.ID, find(s.Project, "institute-r").ID)
	require.Empty(t, detect(t, runtimes(t, s, s.Project), "app.R"), "detection is off")

	own := must(svc.CopyTemplate(ctx, root, site.ID, s.Project))
	require.Equal(t, own.ID, find(s.Project, "Shiny").ID)
	require.Equal(t, site.ID, find("", "shiny").ID)
	require.Len(t, runtimes(t, s, s.Project), 15)
	must(svc.CopyTemplate(ctx, root, builtIn.ID, s.Project))
	require.Equal(t, "shiny-copy:app.R", detect(t, runtimes(t, s, s.Project), "app.R"), "the oldest has the name")

	named := builtIn.Spec
	named.Title = "dash"
	made, err := svc.CreateTemplate(ctx, root, s.Project, named)
	require.NoError(t, err)
	require.Equal(t, made.ID, find(s.Project, "dash").ID)

	_, err = svc.DeleteTemplate(ctx, root, site.ID)
	require.NoError(t, err)
	require.Equal(t, builtIn.ID, find("", "shiny").ID)
}

func TestRuntimes_AreValidAndDocumented(t *testing.T) {
	s := newSite(t)
	manual, err := os.ReadFile("../../../docs/deploying.md")
	require.NoError(t, err)
	for _, r := range runtimes(t, s, "") {
		require.NoError(t, bundle.CheckRule(r.Detect), r.Name)
		require.Contains(t, string(manual), "| `"+r.Name+"` | `"+r.Image()+"` |")
	}
}
