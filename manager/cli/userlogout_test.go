package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
)

func TestUserLogout_ReportsRemainingTokens(t *testing.T) {
	f := newFake(t)
	f.answer("POST /kioscadmin/api/users/logout/ana", client.LogoutResult{Sessions: 2, Tokens: 1})
	stdout, _ := f.ok("user", "logout", "ana")
	require.Equal(t, "Sessions ended: 2\nAPI tokens still valid: 1\n", stdout)
}
