package cli_test

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/api"
	"kiosc/manager/cli"
	"kiosc/manager/web/adminsocket"
)

// asKiosc has the test binary be kiosc.
const asKiosc = "RUN_AS_KIOSC"

func TestMain(m *testing.M) {
	if os.Getenv(asKiosc) != "" {
		os.Exit(cli.Main(os.Args[1:]))
	}
	os.Exit(m.Run())
}

// TestTheExamplesOfTheManual runs the examples of docs/cli.md in a shell, with a token and over the admin socket.
func TestTheExamplesOfTheManual(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/cli.md")
	require.NoError(t, err)
	var script string
	for _, example := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		script += example[1]
	}
	require.Contains(t, script, "kiosc project create")

	t.Run("token", func(t *testing.T) {
		s := newExampleSite(t)
		s.shell(script)
		require.NotContains(t, s.ok("project", "ls"), "Mice")
	})
	t.Run("admin socket", func(t *testing.T) {
		s := newExampleSite(t)
		s.overAdminSocket()
		s.shell(regexp.MustCompile(`(?m)^.*# needs a login$`).ReplaceAllString(script, ""))
		require.NotContains(t, s.ok("project", "ls"), "Mice")

		create, _, err := cli.NewRoot().Find([]string{"project", "create"})
		require.NoError(t, err)
		s.shell(create.Example)
		require.Contains(t, s.ok("project", "ls"), "Lab / Mice")
	})
}

// newExampleSite has the users that the examples name, and none of their projects.
func newExampleSite(t *testing.T) *testSite {
	s := newSite(t)
	s.User("ana", false)
	s.User("admin", true)
	s.as("root")
	s.ok("project", "rm", "Mice")
	s.actAsHost()
	return s
}

// overAdminSocket makes the commands that follow use the admin socket.
func (s *testSite) overAdminSocket() {
	dir, err := os.MkdirTemp("", "cli") // short, as a socket's path must be
	require.NoError(s.T, err)
	s.T.Cleanup(func() { os.RemoveAll(dir) })
	l, err := adminsocket.Listen(filepath.Join(dir, "admin.sock"))
	require.NoError(s.T, err)
	rest := api.New(s.Service, api.Options{Operator: true, Site: s.addr, Logger: slog.New(slog.DiscardHandler)})
	served := make(chan error, 1)
	go func() { served <- adminsocket.Serve(s.T.Context(), l, rest, fiber.Config{StreamRequestBody: true}) }()
	s.T.Cleanup(func() { require.NoError(s.T, <-served) })
	s.environment = []string{"KIOSC_DATA_DIR=" + dir, "KIOSC_ADDR=", "KIOSC_TOKEN="}
}

// shell runs a script in which kiosc is the test binary.
func (s *testSite) shell(script string) {
	s.T.Helper()
	dir := s.T.TempDir()
	self, err := os.Executable()
	require.NoError(s.T, err)
	wrapper := fmt.Sprintf("kiosc() { %s=1 %q \"$@\"; }\n", asKiosc, self)
	shell := exec.CommandContext(s.T.Context(), "bash", "-e", "-o", "pipefail", "-x", "-c", wrapper+script)
	// With the race detector, each command would otherwise sleep before it exits.
	shell.Env = slices.Concat(os.Environ(), s.environment,
		[]string{"GORACE=" + os.Getenv("GORACE") + " atexit_sleep_ms=0"})
	shell.Dir = dir
	out, err := shell.CombinedOutput()
	require.NoError(s.T, err, string(out))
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
					state.Delete: state.Deleted}[c.Status.Action], state.Running))
			}
		}
	}()
	s.T.Cleanup(func() {
		close(done)
		<-over
	})
}
