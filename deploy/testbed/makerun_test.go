package testbed_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

// TestMakeRun_SaysWhatIsNeededBeforeItBuilds runs make in a copy without sources, with only the listed programs.
func TestMakeRun_SaysWhatIsNeededBeforeItBuilds(t *testing.T) {
	t.Parallel()
	const needsLinux = `WSL 2 on Windows. To use an existing site from this computer, build the CLI with "make cli"`
	const linux, builds = "echo Linux", `[ "$1" = list ] || echo BUILDING`
	for name, c := range map[string]struct {
		programs  map[string]string
		env, goal string
		want      string
	}{
		"macOS":        {map[string]string{"uname": "echo Darwin", "go": builds, "npm": builds}, "", "run", needsLinux},
		"default goal": {map[string]string{"uname": "echo Darwin"}, "", "-k", needsLinux},
		"Cygwin":       {map[string]string{"uname": "echo CYGWIN_NT-10.0"}, "", "run", needsLinux},
		"cmd.exe":      {nil, "OS=Windows_NT", "run", needsLinux},
		"no Go":        {map[string]string{"uname": linux, "npm": builds}, "", "run", "go is missing"},
		"no npm":       {map[string]string{"uname": linux, "go": builds}, "", "run", "npm is missing"},
		"no Docker": {map[string]string{"uname": linux, "go": builds, "npm": builds},
			"KIOSC_DOCKER_HOST=unix:///nowhere", "run", "cannot connect to Docker at unix:///nowhere"},
		"make cli": {map[string]string{"uname": "echo Darwin", "go": builds}, "", "cli", "BUILDING"},
	} {
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, fstest.MapFS{"deploy": {Mode: os.ModeDir},
			"webui/frontend/package-lock.json": {}, "manager/locale/de/browser.json": {}}))
		for link, target := range map[string]string{"Makefile": "../../Makefile", "deploy/need": "../need",
			"bash": "/bin/bash"} {
			target, err := filepath.Abs(target)
			require.NoError(t, err)
			require.NoError(t, os.Symlink(target, filepath.Join(dir, link)))
		}
		for program, script := range c.programs {
			require.NoError(t, os.WriteFile(filepath.Join(dir, program), []byte("#!/bin/sh\n"+script+"\n"), 0o755))
		}
		program, err := exec.LookPath("make")
		require.NoError(t, err)
		cmd := exec.Command(program, "-j4", c.goal)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + dir, "KIOSC_NO_INSTALL=1", c.env}
		out, err := cmd.CombinedOutput()
		require.Contains(t, string(out), c.want, name)
		if c.goal != "cli" {
			require.Error(t, err, name)
			require.NotContains(t, string(out), "BUILDING", name)
		}
	}
}
