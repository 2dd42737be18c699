package cli_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"kiosc/cluster/state"
	"kiosc/manager/cli"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
)

// builtEnvironment selects the built variant on a site that would not choose it.
const builtEnvironment = "--install-command=kiosc-environment"

// intercept passes each request through a function, which can change the body.
func (s *testSite) intercept(request func(body string) string) {
	target, err := url.Parse(s.addr)
	require.NoError(s.T, err)
	manager := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent, _ := io.ReadAll(r.Body)
		body := request(string(sent))
		r.Body, r.ContentLength = io.NopCloser(strings.NewReader(body)), int64(len(body))
		manager.ServeHTTP(w, r)
	}))
	s.T.Cleanup(server.Close)
	s.environment[0] = "KIOSC_ADDR=" + server.URL
}

func (s *testSite) deployJSON(host func(state.Instance), args ...string) (d client.Deployment) {
	s.T.Helper()
	stdout, stderr, code := s.deploy(host, append(args, "--json")...)
	require.Zero(s.T, code, stderr)
	require.NoError(s.T, json.Unmarshal([]byte(stdout), &d))
	return d
}

func TestDeployPlan_DryRunEqualsTheDeployment(t *testing.T) {
	s := newSite(t)
	dir := fillFolder(t, t.TempDir(), "app.py", "import streamlit", "requirements.txt", "privatelib==1.2\npandas>=2\n",
		".python-version", "3.11")
	direct := s.environment[0]
	s.intercept(func(body string) string {
		if strings.Contains(body, "privatelib") {
			t.Error("a dry run has sent file content")
		}
		return body
	})
	stdout, stderr, code := s.deploy(nil, dir, builtEnvironment, "--dry-run")
	require.Zero(t, code, stderr)
	require.Contains(t, stdout, "  Template:    streamlit (detected)\n  Main file:   app.py (detected)\n"+
		"  Interpreter: Python 3.11 (from .python-version)\n"+
		"  Packages from requirements.txt:\n    pandas >=2, privatelib 1.2\n"+
		"  Packages needed by the template:\n    streamlit\n")
	require.NotContains(t, stdout, "sh -c")
	dry := s.deployJSON(nil, dir, builtEnvironment, "--dry-run")
	require.Equal(t, "app.py", *dry.MainFile)
	require.Contains(t, dry.Dependencies.Packages,
		client.Requirement{Name: "privatelib", Version: "1.2", Ecosystem: "python", Source: "requirements.txt"})

	s.environment[0] = direct
	installs := func(state.Instance) { s.FinishWithPackages(managertest.PackageList("six\x1b[2J", "1.17")) }
	done := s.deployJSON(installs, dir, builtEnvironment)
	require.Equal(t, dry.Dependencies, done.Dependencies)
	require.Contains(t, strings.Join(done.Warnings, "\n"), "absent")
	require.Regexp(t, `NAME +VERSION.*\nsix \[2J +1.17 +conda +forge`, s.ok("container", "packages", *done.Container))
	require.Regexp(t, `(?m)^six`, s.ok("container", "packages", *done.Container, "--quiet"))
	require.NotContains(t, s.ok("container", "packages", *done.Container, "--quiet"), "\x1b")
	require.Contains(t, s.refused(1, "container", "packages", *done.Container, "9"), "revision")

	_, stderr, code = s.deploy(installs, dir, "--update-packages")
	require.Zero(t, code, stderr)
	require.Regexp(t, `(?s)Interpreter: Python 3.11.*Packages: 2 from requirements.txt, 1 needed.*Deployed revision 2.*`+
		`Python 3.12.8 with 1 package.*Warning: .*absent`, stderr)

	fillFolder(t, dir, "pyproject.toml", "[project")
	require.NoError(t, os.Remove(filepath.Join(dir, "requirements.txt")))
	events := s.lastEventNumber()
	require.Contains(t, s.refused(1, "deploy", "-p", "Mice", dir), "pyproject.toml")
	require.Equal(t, events, s.lastEventNumber())
}

func TestDeployPlan_NamesWhatAnImageIgnores(t *testing.T) {
	s := newSite(t)
	dir := fillFolder(t, t.TempDir(), "app.py", "import streamlit", "environment.yml", "dependencies: [python=3.9]")
	stdout, stderr, code := s.deploy(nil, dir, "--dry-run")
	require.Zero(t, code, stderr)
	require.Regexp(t, `(?s)ignored.*environment.yml.*needs Python 3.9.*has version 3.12.*KIOSC_CONDA_URL`, stderr)
	require.NotContains(t, stdout, "lock_file")

	// An earlier CLI does not derive the plan, and an earlier manager does not ask for that.
	s.intercept(func(body string) string { return strings.Replace(body, `"summarizes":true`, `"summarizes":false`, 1) })
	_, stderr, code = s.deploy(nil, dir, "--dry-run")
	require.Zero(t, code, stderr)
	require.Regexp(t, `(?s)ignored.*environment.yml.*KIOSC_CONDA_URL`, stderr)
}

func TestDeployPlan_DependencyFileAboveTheFolder(t *testing.T) {
	s := newSite(t)
	outer := fillFolder(t, t.TempDir(), "repo/requirements.txt", "six", "repo/src/web/app.py", "import streamlit")
	warnings := func() string {
		return strings.Join(s.deployJSON(nil, filepath.Join(outer, "repo/src/web"), "--dry-run").Warnings, "\n")
	}
	require.Empty(t, warnings(), "it is no Git repository")
	fillFolder(t, outer, "repo/.git/HEAD", "")
	require.Contains(t, warnings(), "has requirements.txt. To use that, deploy that folder with --main-file src/web/app.py")
	fillFolder(t, outer, "repo/src/.git", "gitdir: elsewhere")
	require.Empty(t, warnings(), "it belongs to another repository")
}

// inTerminal runs a command with a pseudoterminal, in which the user has typed ahead.
func (s *testSite) inTerminal(typed string, args ...string) (screen string, code int) {
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(s.T, err)
	defer master.Close()
	require.NoError(s.T, unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	require.NoError(s.T, err)
	tty, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(s.T, err)
	_, err = master.WriteString(typed)
	require.NoError(s.T, err)
	shown := make(chan []byte)
	go func() { all, _ := io.ReadAll(master); shown <- all }() // it ends with an error when the terminal closes
	code = cli.Run(args, s.environment, tty, tty, tty)
	tty.Close()
	return string(<-shown), code
}

func TestDeployChoice_AsksOnlyInATerminal(t *testing.T) {
	s := newSite(t)
	args := []string{"deploy", "-p", "Mice", "--dry-run",
		fillFolder(t, t.TempDir(), "app.R", "", "app.py", "import dash")}
	const question = "Enter the number"
	screen, code := s.inTerminal("7\ndash\n2\n", args...)
	require.Zero(t, code, screen)
	require.Regexp(t, `(?s)1\) app.R \(shiny\).*2\) app.py \(dash\).*Template: +dash \(your choice\)`, screen)
	require.Equal(t, 3, strings.Count(screen, question))

	for _, declined := range []string{"\n", "\x04"} {
		screen, code = s.inTerminal(declined, args...)
		require.Equal(t, 1, code)
		require.Contains(t, screen, "no app was chosen")
	}
	screen, code = s.inTerminal("2\n", append(args, "--json")...)
	require.Equal(t, 1, code)
	require.NotContains(t, screen, question)

	s.stdin = "2\n"
	require.Contains(t, s.refused(1, args...), "--runtime shiny --main-file app.R\n    --runtime dash --main-file app.py")
}
