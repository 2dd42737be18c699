package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
)

func TestUserLs_NamesPendingDecisions(t *testing.T) {
	f := newFake(t)
	f.answer("GET /kioscadmin/api/users/list", []client.Account{{Name: "ana"}, {Name: "ben", DecisionNeeded: true}})
	_, stderr := f.ok("user", "ls")
	require.Contains(t, stderr, "Decision needed: ben")
	require.NotContains(t, stderr, "Decision needed: ana")
}

func TestUserBind_FailsIfAnAccountIsSkipped(t *testing.T) {
	f := newFake(t)
	f.answer("POST /kioscadmin/api/users/bind", []client.Binding{
		{User: client.Account{Name: "ana"}}, {User: client.Account{Name: "ben"}, Error: "No entry."}})
	stdout, stderr, code := f.run("user", "bind", "--all")
	require.Equal(t, 1, code)
	require.Contains(t, stdout, "ana")
	require.Contains(t, stderr, "ben: No entry.")
	for _, wrong := range [][]string{{}, {"ana", "--all"}, {"--all", "--to", "ana"}} {
		_, _, code := f.run(append([]string{"user", "bind"}, wrong...)...)
		require.Equal(t, 2, code, wrong)
	}
}
