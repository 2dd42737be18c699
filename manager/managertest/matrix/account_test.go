package matrix_test

import (
	"github.com/stretchr/testify/require"

	"kiosc/manager/auth"
	"kiosc/manager/service/people"
)

var accountOperations = []operation{
	{name: "list and create one's API tokens", right: auth.ManageTokens, in: once,
		call: func(c *cell, a auth.Actor) error { _, err := c.Service.People.Tokens(a); return err },
		rest: []string{"GET /tokens/api/list", `POST /tokens/api/create {"name":"x"}`}},
	{name: "approve a command-line login", right: auth.ManageTokens, in: once,
		pages: []string{"GET /tokens/approve/{device}", "POST /tokens/approve/{device} decision=approve&confirmed=true"}},
	{name: "list one's sessions", right: auth.ManageAccount, in: once,
		call: func(c *cell, a auth.Actor) error { _, err := c.Service.People.Sessions(a, ""); return err },
		rest: []string{"GET /account/api/sessions"}},
	{name: "enter one's email address", right: auth.ManageAccount, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Notices.EnterAddress(c.ctx, a, "ana@example.org")
			return err
		},
		pages: []string{"POST /account/email email=ana@example.org"}},
	{name: "set one's language", right: auth.ManageAccount, in: once,
		call: func(c *cell, a auth.Actor) error { return c.Service.People.SetLanguage(c.ctx, a, "") },
		rest: []string{`PUT /account/api/language {"language":""}`}},
}

func (c *cell) deviceLogin() string {
	codes, err := c.Service.People.StartDeviceLogin(people.TokenInput{}, "192.0.2.1")
	require.NoError(c.T, err)
	return codes.Request
}
