package deploy_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/deploy"
	"kiosc/manager/service/timeline"
)

const streamlit = "import streamlit as st\n"

type site struct{ *managertest.Site }

func newSite(t *testing.T) site {
	t.Parallel()
	s := managertest.New(t, service.Config{})
	s.Fill()
	return site{s}
}

// input uploads files, given as alternating paths and contents.
func (s site) input(config string, files ...string) deploy.Input {
	return deploy.Input{DefaultTitle: "App", Config: config, Bundle: s.UploadCode(s.Project, files...)}
}

func (s site) try(in deploy.Input) (deploy.Result, error) {
	return s.Service.Deploy.Deploy(s.T.Context(), auth.Operator(), s.Project, in)
}

// deploy also checks that a dry run predicts the result and writes nothing, and lets the app respond.
func (s site) deploy(in deploy.Input) (deploy.Result, state.Container) {
	s.T.Helper()
	dry, events := in, s.lastEvent()
	dry.DryRun = true
	predicted, err := s.try(dry)
	require.NoError(s.T, err, problems(err))
	require.Equal(s.T, events, s.lastEvent())
	r, err := s.try(in)
	require.NoError(s.T, err, problems(err))
	require.Equal(s.T, []any{predicted.Spec, predicted.Changed, predicted.Starts}, []any{r.Spec, r.Changed, r.Starts})
	s.FinishActions()
	c, _ := s.Read(r.Container)
	require.Equal(s.T, state.Running, c.Status().State)
	require.Equal(s.T, state.OutcomeSucceeded, c.Container.Deployment.Outcome)
	require.Empty(s.T, c.Spec().Changed(&r.Spec))
	return r, c.Container
}

func (s site) lastEvent() uint64 {
	events, err := s.Service.Timeline.List(auth.Operator(), s.Project, timeline.Filter{Limit: 1})
	require.NoError(s.T, err)
	return events[0].Number
}

// refused returns the problems of a deployment that must fail and change nothing.
func (s site) refused(in deploy.Input) string {
	s.T.Helper()
	before := s.lastEvent()
	_, err := s.try(in)
	require.Error(s.T, err)
	require.NotEqual(s.T, fault.Internal, fault.CodeOf(err), err)
	require.Equal(s.T, before, s.lastEvent())
	return problems(err)
}

func problems(err error) string {
	if invalid, ok := errors.AsType[*fault.Error](err); ok && len(invalid.Fields) > 0 {
		text, _ := json.Marshal(invalid.Fields)
		return strings.ReplaceAll(string(text), `\"`, `"`)
	}
	return fmt.Sprint(err)
}

func (s site) edit(id string, change func(*spec.Spec)) {
	s.T.Helper()
	c, _ := s.Read(id)
	change(c.Spec())
	_, _, err := s.Service.Apps.UpdateContainer(s.T.Context(), auth.Operator(), id,
		apps.ContainerInput{Spec: *c.Spec(), Template: c.Container.Template}, c.Container.ModifiedAt)
	require.NoError(s.T, err, problems(err))
	s.FinishActions()
}

func environment(c state.Container) (variables map[string]any) {
	_ = json.Unmarshal(c.Spec.Environment, &variables)
	return variables
}

func TestDeploy_CreatesThenUpdates(t *testing.T) {
	s := newSite(t)
	r, c := s.deploy(s.input("", "dashboard.py", streamlit))
	require.True(t, r.Created && r.Starts)
	require.Equal(t, []any{"App", "streamlit", "dashboard.py", 1, ""},
		[]any{c.Spec.Title, r.Runtime, c.Spec.MainFile, c.Spec.Replicas, c.Spec.Detect})

	s.edit(c.ID, func(to *spec.Spec) { to.Tag, to.LimitMemory, to.Replicas = "3.13", 1<<30, 2 })
	r, after := s.deploy(s.input("environment: {LEVEL: debug}", "main.py", streamlit, "app.R", "not the app"))
	require.False(t, r.Created)
	require.Equal(t, []any{c.ID, c.Spec.Bundle, "streamlit", "main.py", "3.13", int64(1 << 30), 2},
		[]any{after.ID, r.Base, r.Runtime, after.Spec.MainFile, after.Spec.Tag, after.Spec.LimitMemory,
			after.Spec.Replicas})
	require.Equal(t, "debug", environment(after)["LEVEL"])
	require.Equal(t, "true", environment(after)["STREAMLIT_SERVER_HEADLESS"])
}

func TestDeploy_UnchangedWritesNothing(t *testing.T) {
	s := newSite(t)
	const config = "memory_limit: 2 GiB\ncommand: [python, app.py]\nvolumes: {data: /data/}\nheartbeat_url: health\n" +
		"environment: {KEY: 'a<b', N: [1, 2.50]}\nenvironment_secret_keys: [KEY]\n" +
		"registry_user: robot\nregistry_password: hunter2\nrepository: docker.io/library/python:3.13\n"
	in := s.input(config, "app.py", streamlit)
	first, before := s.deploy(in)
	require.NotContains(t, fmt.Sprint(first, string(first.Spec.Environment)), "a<b")
	require.NotContains(t, fmt.Sprint(first), "hunter2")
	events := s.lastEvent()
	r, after := s.deploy(in)
	require.False(t, r.Changed || r.Starts)
	require.Zero(t, r.Number)
	require.Equal(t, before, after)
	require.Equal(t, events, s.lastEvent())

	in.Config = strings.Replace(config, "a<b", "rotated", 1)
	r, _ = s.deploy(in)
	require.True(t, r.Starts)
	require.Len(t, r.Differences, 1)
	require.Equal(t, [2]string{spec.Masked, spec.Masked}, [2]string{r.Differences[0].Before, r.Differences[0].After})

	in.Config += "description: Only words\n"
	r, _ = s.deploy(in)
	require.True(t, r.Changed && !r.Starts)
}

func TestDeploy_VariablesAreMerged(t *testing.T) {
	s := newSite(t)
	in := s.input("environment: {A: one, B: two, C: three}\nenvironment_secret_keys: A, B", "index.html", "")
	s.deploy(in)
	in.Config = "environment: {B: null, D: from the file}\nenvironment_secret_keys: C"
	in.Settings = map[string]json.RawMessage{"environment": []byte(`{"D":"from a flag"}`)}
	r, c := s.deploy(in)
	require.Equal(t, []string{"A", "C"}, c.Spec.SecretKeys)
	require.Equal(t, map[string]any{"A": spec.Masked, "C": spec.Masked, "D": "from a flag",
		"MAIN_FILE": spec.MainFilePlaceholder}, environment(c))
	require.NotContains(t, fmt.Sprint(r.Differences), "three", "it is secret now")
}

func TestDeploy_StartsAStoppedOrFailedApp(t *testing.T) {
	s := newSite(t)
	in := s.input("", "index.html", "")
	first, err := s.try(in)
	require.NoError(t, err)
	events := s.lastEvent()
	again, err := s.try(in)
	require.NoError(t, err)
	require.Equal(t, first.Number, again.Number, "a repeated request joins the first one")
	require.Equal(t, events, s.lastEvent())
	s.FailDeployment(first.Container, "no")

	r, c := s.deploy(in)
	require.True(t, r.Starts && !r.Changed)
	_, err = s.Service.Apps.Act(t.Context(), auth.Operator(), c.ID, state.Stop)
	require.NoError(t, err)
	s.FinishActions()
	r, after := s.deploy(in)
	require.True(t, r.Starts && !r.Changed)
	require.Equal(t, c.Revision, after.Revision)
}

func TestDeploy_FitsTheInstanceMode(t *testing.T) {
	s := newSite(t)
	in := s.input("", "app.R", "")
	s.deploy(in)
	for _, step := range []struct {
		config   string
		mode     spec.Mode
		replicas int
	}{
		{"volumes: [data:/data]", "", 0},
		{"volumes: {}", spec.Shared, 1},
		{"instances: seats\nseats: 4\nmin_instances: 1", spec.Seats, 0},
		{"instances: Per user", spec.PerUser, 0},
		{"instances: shared", spec.Shared, 1},
		{"replicas: 0", "", 0},
	} {
		in.Config = step.config
		r, c := s.deploy(in)
		require.Equal(t, []any{step.mode, step.replicas}, []any{c.Spec.Mode(), c.Spec.Replicas}, step.config)
		require.Len(t, r.Warnings, 1, step.config)
	}
	in.Config = ""
	r, _ := s.deploy(in)
	require.False(t, r.Changed, "the user has removed the replica")
	in.Config = "replicas: 2\nvolumes: [data:/data]"
	require.Contains(t, s.refused(in), "line 2: volumes: Volumes cannot be used with replicas")
}

func TestDeploy_ChoosesTheRuntime(t *testing.T) {
	s := newSite(t)
	var choice *deploy.RuntimeError
	_, err := s.try(s.input("", "notes.txt", ""))
	require.ErrorAs(t, err, &choice)
	require.False(t, choice.Ambiguous)
	require.GreaterOrEqual(t, len(choice.Choices), 6)
	require.Equal(t, fault.Invalid, fault.CodeOf(err))

	in := s.input("", "app.R", "", "app.py", streamlit)
	require.Contains(t, s.refused(in), "Several templates match these files. Choose one of: shiny, streamlit.")
	in.Config = "\nruntime: shinny"
	require.Contains(t, s.refused(in), `line 2: There is no template "shinny" for deployed code`)
	in.Runtime = "Streamlit"
	_, c := s.deploy(in)

	s.edit(c.ID, func(to *spec.Spec) {
		to.Tag, to.MaxRetries = "3.13", 1
		to.Environment = []byte(strings.Replace(string(to.Environment), "{", `{"OWN":"kept",`, 1))
	})
	in.Runtime, in.Config = "", "runtime: streamlit"
	r, _ := s.deploy(in)
	require.False(t, r.Changed, "naming the same runtime keeps the edits")
	in.Config = "runtime: shiny"
	_, c = s.deploy(in)
	require.Equal(t, []any{"rocker/shiny", "app.R", 1, "kept"},
		[]any{c.Spec.Repository, c.Spec.MainFile, c.Spec.MaxRetries, environment(c)["OWN"]})
	require.NotEqual(t, "3.13", c.Spec.Tag)
	require.NotContains(t, environment(c), "STREAMLIT_SERVER_HEADLESS")

	r, c = s.deploy(s.input("title: Own image\nrepository: nginx\nbundle_path: /usr/share/nginx/html", "notes.txt", ""))
	require.Equal(t, []any{true, "", "Own image"}, []any{r.Created, r.Runtime, c.Spec.Title})
}

func TestDeploy_ChoosesTheMainFile(t *testing.T) {
	s := newSite(t)
	in := s.input("", "a.py", streamlit, "b.py", streamlit)
	require.Contains(t, s.refused(in), "Several files could start the app: a.py, b.py.")
	in.Config = "main_file: c.py"
	require.Contains(t, s.refused(in), `line 1: main_file: The folder has no file "c.py"`)
	in.Config = "main_file: ./b.py"
	s.deploy(in)
	_, c := s.deploy(s.input("", "app.py", streamlit, "b.py", streamlit))
	require.Equal(t, "b.py", c.Spec.MainFile, "the user's choice stays")
	require.Contains(t, s.refused(s.input("", "index.html", "")), `The folder has no file "b.py"`)

	_, c = s.deploy(s.input("title: Report", "qc.html", ""))
	require.Equal(t, "qc.html", c.Spec.MainFile)
	_, c = s.deploy(s.input("title: Report", "qc.html", "", "index.html", ""))
	require.Equal(t, "index.html", c.Spec.MainFile, "a detected file follows the rule")
	require.Contains(t, s.refused(s.input("title: Report", "app.R", "")), `The folder has no file "index.html"`)
}

func TestDeploy_LeavesOtherContainersAlone(t *testing.T) {
	s := newSite(t)
	id := s.Running("App")
	in := s.input("runtime: static", "index.html", "")
	require.Contains(t, s.refused(in), "runs an image without deployed code")
	in.Container = id
	require.Contains(t, s.refused(in), "To replace the image, choose a template")
	in.Runtime, in.Config = "static", "title: Not renamed"
	_, c := s.deploy(in)
	require.Equal(t, []any{id, "App", spec.StaticRepository}, []any{c.ID, c.Spec.Title, c.Spec.Repository})

	in = s.input("", "index.html", "")
	in.Title = "Gr\u00f6\u00dfe"
	first, _ := s.deploy(in)
	in.Title = "Gro\u0308\u00dfe"
	second, _ := s.deploy(in)
	require.Equal(t, first.Container, second.Container)

	in.Bundle = "sha256:" + strings.Repeat("0", 64)
	require.Contains(t, s.refused(in), "no such code")
	in.Local = new(deploy.LocalFolder)
	require.Contains(t, s.refused(in), "Only a dry run")
}
