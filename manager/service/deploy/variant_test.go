package deploy_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/install"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/apps"
)

const (
	baseImage = "debian:13-slim"
	activate  = "/kiosc-deps/kiosc/run"
)

// newBuildingSite returns a site that can build environments, until the test changes the settings.
func newBuildingSite(t *testing.T) (site, *install.Settings) {
	t.Parallel()
	settings := &install.Settings{Conda: install.CondaAuto}
	s := managertest.New(t, service.Config{CannotBuild: settings.CannotBuild})
	s.Fill()
	return site{s}, settings
}

func joined(texts []msg.Text) string { return strings.Join(msg.Strings(texts), "\n") }

// variant returns the settings that differ between the variants.
func variant(c state.Container) []any {
	s := &c.Spec
	return []any{s.Image(), s.InstallCommand, s.LockFile, s.Entrypoint, s.Command, environment(c)}
}

func TestVariant_NewAppIsBuilt(t *testing.T) {
	s, _ := newBuildingSite(t)
	in := s.input("", "app.py", streamlit)
	r, c := s.deploy(in)
	require.Equal(t, []any{baseImage, "kiosc-environment python:streamlit", "", activate}, variant(c)[:4])
	require.True(t, r.Dependencies.Built)
	require.Empty(t, joined(r.Warnings)+joined(r.Notes))
	r, _ = s.deploy(in)
	require.False(t, r.Changed)

	r, c = s.deploy(s.input("title: Report", "index.html", "", "requirements.txt", "six"))
	require.Equal(t, spec.StaticRepository, c.Spec.Repository)
	require.Nil(t, r.Dependencies)
	require.Empty(t, r.Warnings)
}

// A built app that gets an image setting is the same as one that had it from the beginning.
func TestVariant_ImageSettingsSelectTheImage(t *testing.T) {
	s, _ := newBuildingSite(t)
	const own = "entrypoint: nice\ncommand: python3 app.py\nenvironment: {LANG: de_DE.UTF-8, OWN: kept}\n"
	for _, setting := range []string{"tag: 3.13-slim", "repository: example.org/python", "lock_file: deps.txt",
		"install_command: pip install six"} {
		in := s.input(own+setting, "app.py", streamlit, "deps.txt", "")
		in.Title = "First " + setting
		_, direct := s.deploy(in)
		require.NotEqual(t, baseImage, direct.Spec.Image(), setting)
		require.Equal(t, []any{"nice", "/kiosc-deps", nil},
			[]any{direct.Spec.Entrypoint, environment(direct)["PYTHONUSERBASE"], environment(direct)["PATH"]})

		in.Title, in.Config = "Later "+setting, own
		_, built := s.deploy(in)
		require.Equal(t, []any{baseImage, activate + " nice", "python3 app.py", "de_DE.UTF-8", nil},
			[]any{built.Spec.Image(), built.Spec.Entrypoint, built.Spec.Command, environment(built)["LANG"],
				environment(built)["PYTHONUSERBASE"]})
		r, _ := s.deploy(in)
		require.False(t, r.Changed, "the entrypoint is activated only once")

		in.Config = setting
		_, later := s.deploy(in)
		require.Equal(t, variant(direct), variant(later), setting)

		in.Config = "install_command: kiosc-environment"
		_, again := s.deploy(in)
		require.Equal(t, variant(built), variant(again), setting)
		r, _ = s.deploy(in)
		require.False(t, r.Changed)
	}
}

func TestVariant_OwnBaseImageAndFramework(t *testing.T) {
	s, _ := newBuildingSite(t)
	const command = "kiosc-environment python:streamlit conda:ffmpeg"
	in := s.input("repository: ubuntu\ntag: '24.04'\ninstall_command: "+command, "app.py", streamlit)
	_, c := s.deploy(in)
	require.Equal(t, []any{"ubuntu:24.04", command, "", activate}, variant(c)[:4])
	in.Config = "tag: '26.04'"
	_, c = s.deploy(in)
	require.Equal(t, []any{"ubuntu:26.04", command, "", activate}, variant(c)[:4])
}

func TestVariant_ChangeOfRuntimeAndRollback(t *testing.T) {
	s, _ := newBuildingSite(t)
	in := s.input("runtime: streamlit\nenvironment: {OWN: kept}", "app.py", streamlit, "app.R", "", "index.html", "")
	_, first := s.deploy(in)
	in.Config = "runtime: shiny"
	_, c := s.deploy(in)
	require.Equal(t, []any{baseImage, "kiosc-environment r:shiny", "", activate}, variant(c)[:4])
	require.NotContains(t, environment(c), "STREAMLIT_SERVER_HEADLESS")
	in.Config = "runtime: static"
	_, c = s.deploy(in)
	require.Equal(t, []any{"", "", map[string]any{"MAIN_FILE": spec.MainFilePlaceholder, "OWN": "kept"}},
		[]any{c.Spec.Entrypoint, c.Spec.InstallCommand, environment(c)})

	in.Config = "runtime: streamlit\ntag: 3.13-slim"
	s.deploy(in)
	_, err := s.Service.Apps.Rollback(t.Context(), auth.Operator(), c.ID, apps.RollbackInput{Revision: first.Revision})
	require.NoError(t, err)
	s.FinishActions()
	in.Config = ""
	r, c := s.deploy(in)
	require.False(t, r.Changed)
	require.Equal(t, variant(first), variant(c))
}

func TestVariant_SiteThatCannotBuild(t *testing.T) {
	s, settings := newBuildingSite(t)
	settings.PythonIndex = "https://mirror.example.org/simple"
	in := s.input("", "app.py", streamlit)
	r, c := s.deploy(in)
	require.Equal(t, "python:3.12-slim", c.Spec.Image())
	require.Empty(t, r.Warnings, "the folder needs nothing more")
	require.Contains(t, joined(r.Notes), "KIOSC_CONDA_URL")

	in = s.input("", "app.py", streamlit, "pyproject.toml", "[project]\ndependencies = ['six']")
	r, _ = s.deploy(in)
	require.Regexp(t, `(?s)ignored.*pyproject.toml.*KIOSC_CONDA_URL`, joined(r.Warnings))
	require.Empty(t, r.Notes)

	_, c = s.deploy(s.input("title: R", "app.R", ""))
	require.Equal(t, baseImage, c.Spec.Image(), "R has no mirror")

	settings.PythonIndex = ""
	r, _ = s.deploy(in)
	require.False(t, r.Changed, "an existing app keeps its variant")
	require.Contains(t, joined(r.Warnings), "--update-packages")

	in.Settings = map[string]json.RawMessage{"lock_file": []byte(`"typo.txt"`)}
	r, _ = s.deploy(in)
	require.Contains(t, joined(r.Warnings), `no lock file "typo.txt"`)
}
