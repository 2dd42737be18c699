package deploy_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/bundle"
	"kiosc/cluster/fault"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
	"kiosc/manager/auth"
	"kiosc/manager/service/deploy"
	"kiosc/manager/service/templates"
)

// The content of files in a folder, which is a list of "path" or "path=content".
const (
	asStreamlit = "=import streamlit as st\nst.title('Hi')\n"
	asHelper    = "=import streamlit as st\ndef show():\n    st.write(1)\n"
	asFlask     = "=from flask import Flask\nsite = Flask(__name__)\n"
	asFastAPI   = "=import fastapi\napi = fastapi.FastAPI()\n"
	asDash      = "=import dash\napp = dash.Dash(__name__)\n"
	asDashPart  = "=import dash\nplots = dash.Dash(__name__, server=site,\n  url_base_pathname='/plots/')\n"
	asRendered  = `=<meta name="generator" content="quarto-1.5">`
)

// folder returns a dry run of uploaded files, and the same as the current and the released CLI describe it.
func (s site) folder(files ...string) (stored, local, released deploy.Input) {
	var pairs []string
	var list []bundle.File
	content := make(map[string][]byte)
	for _, file := range append(files, "LICENSE") { // an upload loses a single top folder
		name, text, _ := strings.Cut(file, "=")
		pairs, content[name] = append(pairs, name, text), []byte(text)
		list = append(list, bundle.File{Path: name, Size: int64(len(text)), Digest: oci.BlobOf([]byte(text)).Digest})
	}
	index, err := bundle.NewIndex(list)
	require.NoError(s.T, err)
	all, err := s.Service.Templates.Runtimes(auth.Operator(), s.Project)
	require.NoError(s.T, err)
	rules, head := templates.Rules(all...), func(f bundle.File) ([]byte, error) { return content[f.Path], nil }
	hits, err := bundle.Search(rules, index, head)
	require.NoError(s.T, err)
	old := &deploy.LocalFolder{Index: index}
	old.Best, _ = bundle.Detect(rules, index, head)
	for _, rule := range rules {
		matches, _ := bundle.Detect([]bundle.Runtime{rule}, index, head)
		old.Each = append(old.Each, matches...)
	}
	stored = s.input("", pairs...)
	stored.DryRun = true
	local = deploy.Input{DefaultTitle: "App", DryRun: true, Local: &deploy.LocalFolder{Index: index, Hits: &hits}}
	return stored, local, deploy.Input{DefaultTitle: "App", DryRun: true, Local: old}
}

// outcome is "runtime:main file", or "ask" and the candidates.
func (s site) outcome(in deploy.Input, mainFile string) string {
	if mainFile != "" {
		in.Settings = map[string]json.RawMessage{"main_file": fmt.Appendf(nil, "%q", mainFile)}
	}
	r, err := s.try(in)
	if err == nil {
		return r.Runtime + ":" + r.Spec.MainFile
	}
	require.Equal(s.T, fault.Invalid, fault.CodeOf(err), err)
	text := "ask"
	if choice, ok := errors.AsType[*deploy.ChoiceError](err); ok {
		for _, c := range choice.Candidates {
			text += " " + c.Runtime + ":" + c.MainFile
		}
	}
	return text
}

var detectedFolders = map[string][][]string{
	"shiny:app.R": {{"app.R", "README.html", "a.ipynb", "old/app.R"},
		{"app.R=rhino::app()", "rhino.yml", "app/main.R"}, {"app.R", "DESCRIPTION", "R/run_app.R=shinyApp(ui)"}},
	"shiny:R/run_app.R":   {{"DESCRIPTION", "R/run_app.R=shinyApp(ui)", "README.Rmd", "docs/index.html"}},
	"shiny:app/app.R":     {{"app/app.R", "README.html", "run.R=runApp('app')", "tests/demo/app.R", "renv/x/app.R"}},
	"shiny-python:web.py": {{"web.py=from shiny import App\napp = App(ui, server)", "plots.py=from shiny import ui"}},
	"streamlit:src/app.py": {{"src/app.py" + asStreamlit, "notebooks/eda.ipynb", "utils/show.py" + asHelper,
		"src/pages/one.py" + asStreamlit, ".cache/app.py" + asFlask, "vendor/lib/examples/app.py" + asDash}},
	"streamlit:viewer.py": {{"viewer.py" + asStreamlit, "show.py" + asHelper, "old/app.py" + asStreamlit},
		{"viewer.py" + asHelper, "pages/one.py" + asStreamlit}},
	"dash:app.py": {{"app.py=import dash, flask\nserver = flask.Flask(__name__)\napp = dash.Dash(server=server)"},
		{"app.py" + asDashPart}},
	"dash:index.py":    {{"app.py" + asDash, "index.py=import dash_html_components as html\nfrom app import app"}},
	"streamlit:app.py": {{"app.py=import os, numpy as np, streamlit as st"}},
	"dash:plots.py":    {{"plots.py=import dash\napp = dash.Dash(server=site)", "site.py" + asFlask}},
	"flask:app.py": {{"app.py" + asFlask, "index.html", "a.ipynb"},
		{"app.py" + asFlask, "plots.py" + asDashPart}},
	"flask:wsgi.py": {{"wsgi.py=from lab import create_app", "lab/__init__.py" + asFlask}},
	"flask:lab/main.py": {{"lab/main.py=from .app import app", "lab/app.py=class Site(Flask):",
		"lab/d.py" + asDashPart}},
	"fastapi:api/main.py": {{"api/main.py" + asFastAPI, "api/routers/a.py=import fastapi", "tests/t.py" + asFastAPI}},
	"fastapi:app.py":      {{"app.py" + asFastAPI + "import gradio as gr\ngr.Blocks()"}},
	"gradio:demo.py":      {{"demo.py=import gradio as gr\ngr.Interface(f).launch()"}},
	"panel:view.py":       {{"view.py=import panel as pn\npn.Row().servable()"}},
	"marimo:nb.py":        {{"nb.py=import marimo\napp = marimo.App()"}},
	"voila:index.ipynb":   {{"index.ipynb", "b.ipynb", "requirements.txt=voila>=0.5"}, {"index.ipynb", "voila.json"}},
	"plumber:api.R":       {{"api.R=#* @get /sum\nfunction() 1"}},
	"plumber:plumber.R":   {{"plumber.R", "run.R=pr_run(pr('plumber.R'))"}},
	"rmarkdown:report.Rmd": {{"report.Rmd=---\ntitle: A\n\nruntime: shiny_prerendered\n---",
		"report.html" + asRendered}},
	"quarto:a.qmd": {{"a.qmd=---\r\nserver: shiny\r\n---"},
		{"a.qmd=---\nserver:\n  type: shiny\n---", "a.html"}},
	"jupyter:": {{"a.ipynb", "utils.py=import pandas", "requirements.txt=# voila", "docs/index.html"}},
	"static:r.html": {{"r.Rmd", "r.html", "draft.Rmd"}, {"r.ipynb", "r.html" + asRendered},
		{"r.html", "404.html"}, {"r.html", "404.html" + asRendered}},
	"static:docs/index.html": {{"_quarto.yml", "index.qmd", "a.ipynb", "header.html", "docs/index.html",
		"docs/posts/index.html"}},
	"static:out/index.html": {{"_quarto.yml", "index.qmd", "out/index.html"}},

	"ask shiny:a/app.R streamlit:b/c/app.py":         {{"a/app.R", "b/c/app.py" + asStreamlit}},
	"ask shiny:a/app.R shiny:b/viewer.R":             {{"a/app.R", "b/viewer.R=shinyApp(ui, server)"}},
	"ask streamlit:view.py flask:app.py":             {{"view.py" + asStreamlit, "app.py" + asFlask}},
	"ask streamlit:show.py streamlit:web/app.py":     {{"show.py" + asHelper, "web/app.py" + asStreamlit}},
	"ask streamlit:tools/app.py streamlit:manage.py": {{"manage.py", "tools/app.py" + asStreamlit}},
	"ask streamlit:ui.py streamlit:app.py":           {{"app.py=from ui import show\nshow()", "ui.py" + asHelper}},
	"ask shiny:demo/app.R static:index.html":         {{"index.html", "demo/app.R"}},
	"ask dash:examples/a/app.py jupyter:":            {{"a.ipynb", "examples/a/app.py" + asDash}},
	"ask shiny:Demo/app.R static:r.html":             {{"r.html", "Demo/app.R"}},
	"ask voila:a.ipynb voila:b.ipynb":                {{"a.ipynb", "b.ipynb", "environment.yml=- voila"}},
	"ask static:index.html": {{"index.html", "manage.py"}, {"index.html", "web/views.py=from django.http import A"},
		{"index.html", "index.php"}},
	"ask static:site/index.html": {{"site/index.html", "notes.txt"}},
	"ask jupyter:": {{"a.ipynb", "main.py=curdoc().add_root(p)"},
		{"_quarto.yml", "index.qmd", "a.ipynb"}},
	"ask": {{"a.csv"}, {"tests/app.R"}, {"a.qmd=---\ntitle: A\n---\n```\nserver: shiny\n```"}},
}

func TestDetection_ChoosesOrAsks(t *testing.T) {
	s := newSite(t)
	for want, folders := range detectedFolders {
		for _, files := range folders {
			stored, local, _ := s.folder(files...)
			require.Equal(t, want, s.outcome(stored, ""), "%q", files)
			require.Equal(t, want, s.outcome(local, ""), "dry run of %q", files)
		}
	}
}

func TestDetection_AcceptsTheMatchesOfTheReleasedCLI(t *testing.T) {
	s := newSite(t)
	for want, files := range map[string][]string{
		"streamlit:view.py":          {"view.py" + asStreamlit, "show.py" + asHelper, "a.ipynb"},
		"flask:app.py":               {"app.py" + asFlask, "show.py" + asHelper, "index.html"},
		"shiny:app/app.R":            {"app/app.R", "a.txt"},
		"static:r.html":              {"r.ipynb", "r.html" + asRendered},
		"ask static:a.html jupyter:": {"a.html", "a.ipynb"},
		"ask jupyter:":               {"src/app.py" + asStreamlit, "a.ipynb"},
	} {
		_, _, released := s.folder(files...)
		require.Equal(t, want, s.outcome(released, ""), "%q", files)
	}
}

func TestDetection_AsksBeyondItsLimits(t *testing.T) {
	s := newSite(t)
	files := []string{"a.ipynb", "z/web.py" + asFlask}
	for i := range 300 {
		files = append(files, fmt.Sprintf("lib/m%d.py=pass", i))
	}
	stored, local, _ := s.folder(files...)
	require.Equal(t, "ask jupyter:", s.outcome(stored, ""))
	require.Equal(t, "ask jupyter:", s.outcome(local, ""))
	stored, _, _ = s.folder(append(files, "app.py"+asDash)...)
	require.Equal(t, "dash:app.py", s.outcome(stored, ""))
}

func TestDetection_ExplainsItself(t *testing.T) {
	s := newSite(t)
	for want, files := range map[string][]string{
		"Run quarto render on your computer, then deploy": {"_quarto.yml", "index.qmd"},
		`Run rmarkdown::render("reports/qc.Rmd")`:         {"reports/qc.Rmd"},
		"manage.py may belong to an app":                  {"manage.py", "README.html"},
	} {
		stored, _, _ := s.folder(files...)
		require.Contains(t, s.refused(stored), want)
	}
	stored, _, _ := s.folder("app.R", "api/plumber.R", "R/run_app.R=shinyApp(ui, server)")
	r, err := s.try(stored)
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(r.Warnings), "other apps: api/plumber.R (plumber).")
}

func TestDetection_FollowsTheMainFile(t *testing.T) {
	s := newSite(t)
	files := []string{"app.R", "a.ipynb", "src/view.py" + asStreamlit, "tests/app.py" + asFlask, "out/qc.html",
		"start.py", "r.qmd"}
	stored, local, _ := s.folder(files...)
	for file, want := range map[string]string{"src/view.py": "streamlit:src/view.py",
		"tests/app.py": "flask:tests/app.py",
		"out/qc.html":  "static:out/qc.html", "start.py": "ask",
		"r.qmd": "ask", "missing.py": "ask"} {
		require.Equal(t, want, s.outcome(stored, file))
		require.Equal(t, want, s.outcome(local, file))
	}

	stored.DryRun = false
	s.deploy(stored)
	stored.Config = "main_file: src/view.py"
	r, _ := s.deploy(stored)
	require.Equal(t, "streamlit", r.Runtime, "the file contradicts the former runtime")
	r, _ = s.deploy(s.input(stored.Config, "LICENSE", "", "src/view.py", asDash[1:]))
	require.Equal(t, "dash", r.Runtime, "the file was rewritten")
	forced := s.input(stored.Config, "LICENSE", "", "src/view.py", asDash[1:])
	forced.Runtime = "flask"
	s.deploy(forced)
	r, _ = s.deploy(s.input(stored.Config, "LICENSE", "", "src/view.py", asDash[1:]+"# edited"))
	require.Equal(t, "flask", r.Runtime, "the user has overruled the rule")
}

func TestDetection_KeepsTheTemplatesOfASite(t *testing.T) {
	s := newSite(t)
	create := func(title, rule string) string {
		own := s.Service.Apps.NewSpec()
		own.Title, own.Repository, own.Tag, own.Port, own.BundlePath = title, "lab/python", "1", 8000, "/srv/app"
		own.Command, own.Detect = "serve "+spec.MainFilePlaceholder, rule
		made, err := s.Service.Templates.CreateTemplate(t.Context(), auth.Operator(), "", own)
		require.NoError(t, err)
		return made.ID
	}
	flask := create("Flask", "app.py import Flask")
	create("Lab API", `90: *.py /^import fastapi\b/`)
	r, c := s.deploy(s.input("", "app.py", asFlask[1:]))
	require.Equal(t, []string{"flask", flask, "lab/python"}, []string{r.Runtime, c.Template, c.Spec.Repository})
	r, _ = s.deploy(s.input("title: API", "main.py", asFastAPI[1:]))
	require.Equal(t, "lab-api", r.Runtime)
}
