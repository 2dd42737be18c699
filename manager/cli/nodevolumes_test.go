package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNodeRemove_ForceListsAbandonedVolumes(t *testing.T) {
	f := newFake(t)
	f.answer("GET /kioscadmin/api/nodes/retrieve/d1",
		`{"volumes":[{"name":"work","project":"Mice","owner":"ana","containers":["Notebook"]}]}`)
	f.answer("DELETE /kioscadmin/api/nodes/delete/d1", "{}")
	stdout, stderr, code := f.run("node", "rm", "d1", "--force")
	require.Zero(t, code, stderr)
	require.Equal(t, "d1\n", stdout)
	require.Regexp(t, `work +Mice +ana +Notebook`, stderr)
}
