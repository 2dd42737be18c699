package cli_test

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/cli"
)

// asKiosc has the test binary be kiosc.
const asKiosc = "RUN_AS_KIOSC"

func TestMain(m *testing.M) {
	if os.Getenv(asKiosc) != "" {
		os.Exit(cli.Main(os.Args[1:]))
	}
	os.Exit(m.Run())
}

// TestTheExamplesOfTheManual runs the examples of docs/cli.md in a shell, as people would.
func TestTheExamplesOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../../docs/cli.md")
	require.NoError(t, err)
	s := newSite(t)
	s.User("ana", false)
	s.User("admin", true)
	s.as("root")
	require.Empty(t, s.ok("project", "rm", "Mice")) // the page makes one of its own
	s.actAsHost()

	dir := t.TempDir()
	self, err := os.Executable()
	require.NoError(t, err)
	script := fmt.Sprintf("#!/bin/sh\n%s=1 exec %s \"$@\"\n", asKiosc, self)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "kiosc"), []byte(script), 0o755))
	// With the race detector, each of the commands would sleep for a while before it ends.
	s.environment = append(s.environment, "PATH="+dir+":"+os.Getenv("PATH"),
		"GORACE="+os.Getenv("GORACE")+" atexit_sleep_ms=0")
	examples := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	require.NotEmpty(t, examples)
	for _, example := range examples {
		shell := exec.CommandContext(t.Context(), "bash", "-e", "-o", "pipefail", "-x", "-c", example[1])
		shell.Dir, shell.Env = dir, append(os.Environ(), s.environment...)
		out, err := shell.CombinedOutput()
		require.NoError(t, err, string(out))
	}
	require.NotContains(t, s.ok("project", "ls"), "Mice")
}

// actAsHost does what a Docker host would, until the end of the test.
func (s *testSite) actAsHost() {
	done := make(chan struct{})
	over := make(chan struct{})
	go func() {
		defer close(over)
		for look := time.NewTicker(20 * time.Millisecond); ; {
			select {
			case <-look.C:
			case <-done:
				look.Stop()
				return
			}
			var pending []state.Instance
			s.View(func(tx *state.Tx) (err error) {
				pending, err = tx.Pending()
				return err
			})
			for _, c := range pending {
				s.Report(c.ID, cmp.Or(map[state.Action]state.State{state.Stop: state.Exited,
					state.Delete: state.Deleted}[c.Action], state.Running))
			}
		}
	}()
	s.T.Cleanup(func() {
		close(done)
		<-over
	})
}
