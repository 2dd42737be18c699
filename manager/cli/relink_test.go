package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
)

func TestRelink(t *testing.T) {
	f := newFake(t)
	f.answer("POST /kioscadmin/api/users/relink", client.RelinkResult{Users: 3})
	_, stderr := f.ok("user", "relink", "ana")
	require.Contains(t, stderr, "Users unlinked: 3.")
	f.ok("user", "relink", "--all")
	var bodies []string
	for _, a := range f.requests() {
		bodies = append(bodies, a.name+" "+a.body)
	}
	require.Equal(t, []string{`POST /kioscadmin/api/users/relink {"username":"ana"}`,
		`POST /kioscadmin/api/users/relink {"all":true}`}, bodies)
	for _, wrong := range [][]string{{"user", "relink"}, {"user", "relink", "ana", "--all"}} {
		_, stderr, code := f.run(wrong...)
		require.Equal(t, 2, code)
		require.Contains(t, stderr, "or --all")
	}
}
