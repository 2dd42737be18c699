package cli_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/client"
)

func TestWhoami(t *testing.T) {
	s := newSite(t)
	require.Regexp(t, `^User +owner\nName .+\nEmail .+\nSite +http://\S+\nSuperuser +no\nToken scope +all\n`+
		`Token expires .+\n$`, s.ok("whoami"))

	s.environment = append(s.environment, "KIOSC_TOKEN="+s.Token(s.Users["root"], state.ScopeRead, s.Project))
	require.Regexp(t, `Superuser +yes\nToken scope +read\nToken project +Mice\n`, s.ok("whoami"))
	var self client.CurrentUser
	require.NoError(t, json.Unmarshal([]byte(s.ok("whoami", "--json")), &self))
	require.Equal(t, []string{"root", "read", s.Project}, []string{self.Username, self.Token.Scope, self.Token.Project})

	s.environment = append(s.environment, "KIOSC_TOKEN=wrong")
	require.Contains(t, s.refused(1, "whoami"), "not logged in: Invalid token.")

	s.overAdminSocket()
	require.Regexp(t, `^User +none \(admin socket\)\n(?s:.*)Site +`+s.addr+`\nSuperuser +yes\n$`, s.ok("whoami"))
	require.Regexp(t, `(?s)not logged in: .*kiosc login URL`, s.refused(1, "whoami", "--data-dir", t.TempDir()))
}

func TestWhoami_OlderManager(t *testing.T) {
	f := newFake(t)
	f.answer("GET /project/api/users/current", client.User{Username: "ana", Email: "ana@example.org"})
	stdout, _ := f.ok("whoami")
	require.Regexp(t, `^User +ana\nName +-\nEmail +ana@example.org\nSite +-\nSuperuser +no\n$`, stdout)
}
