package testbed_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestNeedInstallsOnlyWhereItMay runs deploy/need with programs of its own in place of Docker's and Debian's: what it
// does for real is to install packages and to start an engine, which no test may do to this machine.
func TestNeedInstallsOnlyWhereItMay(t *testing.T) {
	t.Parallel()
	bin, done := t.TempDir(), filepath.Join(t.TempDir(), "done")
	for name, script := range map[string]string{
		"docker":    "exit 1", // no engine answers
		"apt-cache": `[ "$DEBIAN" = 13 ] && echo "Package: $2"`,
		"apt-get":   `echo "apt-get $*" >>"$DONE"`,
		"id":        `echo "${USER_ID:-0}"`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755))
	}
	run := func(cmd *exec.Cmd, env string) (out, did string, err error) {
		t.Helper()
		os.Remove(done)
		cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "DONE="+done, "DOCKER_HOST=",
			"DOCKER_CONTEXT=", "DOCKER_CONFIG="+bin, env)
		raw, err := cmd.CombinedOutput()
		all, _ := os.ReadFile(done)
		return string(raw), string(all), err
	}
	need := func(env string, args ...string) (out, did string, err error) {
		t.Helper()
		return run(exec.Command("../need", args...), env)
	}

	out, did, err := need("", "sh=dash")
	require.NoError(t, err)
	require.Empty(t, out+did, "nothing is missing")

	out, did, err = need("", "no-such-program=one", "/no/such/file=two")
	require.NoError(t, err, out)
	require.Equal(t, "need: going to install one two\n", out)
	require.Contains(t, did, "install -y -qq --no-install-recommends one two")

	for env, want := range map[string]string{"DEBIAN=12": "docker.io", "DEBIAN=13": "docker-cli"} {
		out, did, err = need(env, "no-such-program=docker-cli")
		require.NoError(t, err, out)
		require.Equal(t, "need: going to install "+want+"\n", out)
		require.Contains(t, did, "--no-install-recommends "+want+"\n")
	}

	for answer, installs := range map[string]bool{"n": false, "": true} {
		terminal := exec.Command("script", "--quiet", "--return", "--command", "../need no-such-program=one",
			"/dev/null")
		terminal.Stdin = strings.NewReader(answer + "\n")
		out, did, err = run(terminal, "")
		require.Contains(t, out, "Kiosc needs to install one. Continue? [Y/n]")
		require.Equal(t, installs, err == nil, out)
		require.Equal(t, installs, did != "")
	}

	config := t.TempDir()
	require.NoError(t, os.WriteFile(config+"/config.json", []byte("{\n\t\"currentContext\": \"desktop\"\n}"), 0o600))
	for env, want := range map[string]string{
		"KIOSC_NO_INSTALL=1":          "KIOSC_NO_INSTALL is set; install one and start the Docker Engine manually",
		"USER_ID=1000":                `run "sudo `,
		"DOCKER_HOST=unix:///nowhere": "cannot connect to Docker at unix:///nowhere",
		"DOCKER_CONTEXT=rootless":     `cannot connect to the Docker context "rootless"`,
		"DOCKER_CONFIG=" + config:     `cannot connect to the Docker context "desktop"`,
	} {
		out, did, err = need(env, "docker", "no-such-program=one")
		require.Error(t, err, env)
		require.Contains(t, out, want)
		require.Equal(t, 1, strings.Count(out, "\n"), "one clear line: %s", out)
		require.Empty(t, did)
	}
}
