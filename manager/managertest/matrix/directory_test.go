package matrix_test

import (
	"context"
	"strings"

	"github.com/google/uuid"

	"kiosc/cluster/state"
	"kiosc/manager/external/ldap"
	"kiosc/manager/service/people"
)

// anyName is a directory that has an entry for every name and accepts no password.
type anyName struct{}

var directories = []people.DirectoryWithRules{{Directory: anyName{}}}

func (anyName) Domain() string                      { return "ACME" }
func (anyName) Printable() string                   { return "ACME" }
func (anyName) Account(login string) (string, bool) { return login, strings.HasSuffix(login, "@ACME") }
func (anyName) Alias(string) (string, bool)         { return "", false }

func (anyName) Login(context.Context, string, string) (ldap.Person, error) {
	return ldap.Person{}, ldap.ErrRefused
}

func (anyName) Find(_ context.Context, account string) (ldap.Person, error) {
	return ldap.Person{Account: account, ID: account}, nil
}

func (d anyName) FindByID(ctx context.Context, id string) (ldap.Person, error) {
	return d.Find(ctx, id)
}

// formerUser creates an LDAP user whom the sync deactivated before the user was bound.
func (c *cell) formerUser() string {
	id := uuid.NewString()
	c.Do(&state.UserCreated{User: state.User{ID: id, Name: id + "@ACME", AuthType: state.AuthLDAP, Gone: true}})
	return id
}
