package testbed

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The commits of releases from which clusters can be upgraded.
const (
	Release090    = "4cb3af3"
	ReleaseLevel4 = "71249c1" // the last without revisions, a content store or egress policies
	LatestRelease = "a3110a68"
)

// Earlier is the file of the program as it was at a commit. It is built from the source in git once for each user of
// this machine, without the web pages' scripts.
func Earlier(t testing.TB, commit string) string {
	t.Helper()
	return earlier(t, commit, commit)
}

// EarlierOnHardware is Earlier for a cluster with Options.Hardware.
func EarlierOnHardware(t testing.TB, commit string) string {
	t.Helper()
	overlay, err := hardwareOverlay(t.TempDir())
	require.NoError(t, err)
	return earlier(t, commit, commit+"-hardware", overlay)
}

func earlier(t testing.TB, commit, name string, flags ...string) string {
	t.Helper()
	cache, err := kept()
	require.NoError(t, err)
	program := filepath.Join(cache, "kiosc-"+name)
	if _, err := os.Stat(program); err == nil {
		return program
	}
	source := t.TempDir()
	hosts, err := findHosts()
	require.NoError(t, err)
	root := filepath.Join(filepath.Dir(hosts), "../..")
	out, err := exec.Command("sh", "-c", `git -C "$1" archive --format=tar "$2" | tar -x -C "$3"`, "sh", root, commit,
		source).CombinedOutput()
	require.NoError(t, err, "the source of commit %s; this test needs the whole history of the repository: %s", commit,
		out)
	made := filepath.Join(t.TempDir(), "kiosc")
	cmd := compile(made, ".", flags...)
	cmd.Dir = source
	out, err = cmd.CombinedOutput()
	require.NoError(t, err, "building commit %s: %s", commit, out)
	require.NoError(t, os.MkdirAll(filepath.Dir(program), 0o755))
	out, err = exec.Command("install", made, program).CombinedOutput()
	require.NoError(t, err, "keeping the program: %s", out)
	return program
}

// FetchModules downloads the dependencies of a commit, so that Earlier can build it without a network.
func FetchModules(commit string) error {
	const script = `dir=$(mktemp -d) && trap 'rm -rf "$dir"' EXIT &&
		git show "$1:go.mod" >"$dir/go.mod" && git show "$1:go.sum" >"$dir/go.sum" && go -C "$dir" mod download`
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", script, "sh", commit)
	cmd.WaitDelay = time.Second
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("downloading the modules of commit %s: %w: %s", commit, err, out)
	}
	return nil
}
