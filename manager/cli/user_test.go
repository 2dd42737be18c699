package cli_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
)

func TestUserCommands(t *testing.T) {
	f := newFake(t)
	f.answer("POST /kioscadmin/api/users/create", client.Account{Name: "ana", Password: "generated"})
	f.answer("PATCH /kioscadmin/api/users/update/ana", client.Account{Name: "ana"})
	stdout, _ := f.ok("user", "add", "ana", "--full-name", "Ana B.", "--superuser")
	require.Equal(t, "generated\n", stdout)
	for _, command := range []string{"admin", "no-admin", "deactivate", "activate"} {
		stdout, _ = f.ok("user", command, "ana")
		require.Empty(t, stdout)
	}
	f.answer("PATCH /kioscadmin/api/users/update/ana", client.Account{Name: "ana", Password: "another"})
	stdout, _ = f.ok("user", "passwd", "ana")
	require.Equal(t, "another\n", stdout)
	var bodies []string
	for _, a := range f.requests() {
		bodies = append(bodies, a.name+" "+a.body)
	}
	require.Equal(t, []string{
		`POST /kioscadmin/api/users/create {"username":"ana","name":"Ana B.","email":"","is_superuser":true}`,
		`PATCH /kioscadmin/api/users/update/ana {"username":"ana","is_superuser":true}`,
		`PATCH /kioscadmin/api/users/update/ana {"username":"ana","is_superuser":false}`,
		`PATCH /kioscadmin/api/users/update/ana {"username":"ana","is_active":false}`,
		`PATCH /kioscadmin/api/users/update/ana {"username":"ana","is_active":true}`,
		`PATCH /kioscadmin/api/users/update/ana {"username":"ana","generate_password":true}`,
	}, bodies)
	f.serve("PATCH /kioscadmin/api/users/update/ana",
		refuse(http.StatusConflict, "This is the last active superuser."))
	_, stderr, code := f.run("user", "deactivate", "ana")
	require.NotZero(t, code)
	require.Contains(t, stderr, "This is the last active superuser")
}

func TestAPasswordFromStandardInput(t *testing.T) {
	f := newFake(t)
	f.answer("PATCH /kioscadmin/api/users/update/ana", client.Account{Name: "ana"})
	in := terminal{stdin: "pass word \r\nmore\n"}
	stdout, stderr, code := in.run("user", "passwd", "ana", "--password-stdin", "--data-dir", f.dir)
	require.Zero(t, code, stderr)
	require.Empty(t, stdout)
	require.Equal(t, `{"username":"ana","password":"pass word "}`, f.requests()[0].body)
}

func TestUsersInATable(t *testing.T) {
	f := newFake(t)
	at := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	f.answer("GET /kioscadmin/api/users/list", []client.Account{{
		Name:      "admin",
		Superuser: true,
		Active:    true,
		CreatedAt: at,
		LastLogin: &at,
	}, {Name: "ana", FullName: "Ana\x1b[1m", CreatedAt: at}})
	stdout, _ := f.ok("user", "ls")
	require.Equal(t, "NAME   FULL NAME  EMAIL  SUPERUSER  ACTIVE  CREATED     LAST LOGIN\n"+
		"admin                    yes        yes     2026-01-02  2026-01-02\n"+
		"ana    Ana [1m           no         no      2026-01-02  unknown\n", stdout)
	stdout, _ = f.ok("user", "ls", "--json")
	require.Contains(t, stdout, `"username": "ana"`)
}
