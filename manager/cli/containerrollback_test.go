package cli_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
)

func TestContainerRollback_WaitsForTheRestart(t *testing.T) {
	s := newSite(t)
	id := s.WithUpdatedImage("App")
	require.Contains(t, s.refused(2, "container", "rollback", "App", "0"), "not a revision number")
	require.Contains(t, s.refused(1, "container", "rollback", "App", "9"), "does not exist")
	require.Contains(t, s.refused(1, "container", "rollback", "App", "--current-revision", "1"), "now at revision 2")

	var stdout, stderr string
	rollback := func(report func()) int {
		exit := make(chan int, 1)
		go func() {
			var code int
			stdout, stderr, code = s.run("container", "rollback", "App", "1", "--wait", "--json")
			exit <- code
		}()
		require.Eventually(t, func() bool { c, _ := s.Read(id); return c.Status().Pending() }, managertest.Patience,
			time.Millisecond)
		report()
		return <-exit
	}
	require.Equal(t, 1, rollback(func() { s.ReportKept(id, "the image is gone") }))
	require.Contains(t, stderr,
		"the settings were saved, but the deployment did not succeed: the action failed: the image is gone")
	require.Equal(t, 1, rollback(func() { s.Report(id, state.Failed) }))
	require.Zero(t, rollback(func() { s.ReportImage(id, managertest.OldDigest) }))
	var c client.Container
	require.NoError(t, json.Unmarshal([]byte(stdout), &c))
	require.Equal(t, managertest.OldDigest, *c.ImageDigest)
	require.Regexp(t, `Revision +5\nPinned image +sha256:a+\n`, s.ok("container", "show", "App"))
	require.Regexp(t, `\n3 .* rollback to 1, image_digest +nginx:latest a{12} +-\n2 .* image_digest +\S+ b{12} `,
		s.ok("container", "history", "App"))

	s.stdin = s.ok("container", "history", "App", "--version", "3", "--json")
	s.ok("container", "update", "App", "--from", "-")
}

func TestContainerRollback_ReadsSecrets(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	s.Edit(id, func(s *spec.Spec) { s.Environment, s.SecretKeys = nil, nil })
	require.Regexp(t, `(?s)Enter a value for: B.*--secrets-from`, s.refused(1, "container", "rollback", "App"))
	s.stdin = "B=hunter2"
	require.Contains(t, s.refused(2, "container", "rollback", "App", "--secrets-from", "-"), "needs a JSON object")
	s.stdin = `{"B": "hunter2"}`
	stdout, stderr, code := s.run("container", "rollback", "App", "--secrets-from", "-", "--wait")
	require.Zero(t, code, stderr)
	require.Contains(t, stderr, "no image was recorded")
	require.Contains(t, stdout, `"B": "<masked>"`)
}
