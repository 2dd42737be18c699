package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAppDiff_ShowsWhatChanged(t *testing.T) {
	s := newSite(t)
	for _, text := range []string{"one", "two"} {
		dir := fillFolder(t, t.TempDir(), "index.html", text+"\n")
		_, stderr, code := s.deploy(s.responds, dir, "--title", "QC", "-m", "Say "+text)
		require.Zero(t, code, stderr)
	}
	s.ok("app", "update", "QC", "--env", "KEY=hunter2", "--environment-secret-keys", "KEY", "--message", "Add a key")
	require.Regexp(t, `\n3 .* environment .* Add a key\n2 .* changed index.html +built-in file server +Say two\n`,
		s.ok("app", "history", "QC"))
	require.Equal(t, "Changes from revision 1 to 3\n\nSettings:\n  environment.KEY: (none) -> <masked>\n\n"+
		"changed index.html\n--- a/index.html\n+++ b/index.html\n@@ -1,1 +1,1 @@\n-one\n+two\n",
		s.ok("app", "diff", "QC", "1", "3"))
	require.Contains(t, s.ok("app", "diff", "QC", "2"), "from revision 1 to 2")
	require.Contains(t, s.refused(2, "app", "diff", "QC", "1", "x"), "not a revision number")
	require.Contains(t, s.refused(1, "app", "update", "QC", "--description", "a", "-m", "\x1b[2J"), "control characters")
}
