package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/people"
)

// registerAccounts adds the addresses of users as administrators see them, and of their API tokens. A user is named by
// the user name or the UUID.
func (a *API) registerAccounts(api fiber.Router) {
	a.registerAccountLogout(api)
	a.route(api, "/users/list", adminMedia, reading(answer(a.listAccounts))).
		get(about{summary: "List all users, including deactivated ones",
			right: auth.Administer, out: []client.Account{}})
	a.route(api, "/users/create", adminMedia, methods{fiber.MethodPost: a.createAccount}).
		post(about{summary: "Create a local user; if no password is specified, one is generated", right: auth.Administer,
			in: client.AccountInput{}, needs: []string{"username"}, out: client.Account{}, status: fiber.StatusCreated})
	a.route(api, "/users/update/:user", adminMedia, methods{fiber.MethodPatch: answer(a.changeAccount)}).
		patch(about{
			summary: "Update a user or reset the password",
			right:   auth.Administer,
			in:      client.AccountInput{},
			out:     client.Account{},
		})
	a.route(api, "/users/relink", adminMedia, methods{fiber.MethodPost: answer(a.relinkAccounts)}).
		post(about{
			summary: "Unlink users from the OpenID provider",
			right:   auth.Administer,
			in:      client.RelinkInput{},
			out:     client.RelinkResult{},
		})
	a.route(api, "/users/bind", adminMedia, methods{fiber.MethodPost: answer(a.bindAccounts)}).
		post(about{
			summary: "Bind LDAP users to directory entries",
			right:   auth.Administer,
			in:      client.BindInput{},
			out:     []client.Binding{},
		})
	a.route(api, "/users/retire/:user", adminMedia, methods{fiber.MethodPost: answer(a.retireAccount)}).
		post(about{
			summary: "Deactivate an LDAP user and free the user name",
			right:   auth.Administer,
			out:     client.Account{},
		})
	a.route(api, "/tokens/list/:user", adminMedia, reading(answer(a.listTokens))).
		get(about{summary: "List a user's API tokens", right: auth.Administer, out: []client.Token{}})
	a.route(api, "/tokens/create/:user", adminMedia, methods{fiber.MethodPost: a.createToken}).
		post(about{
			summary: "Create an API token for a user; the secret is returned only once",
			right:   auth.Administer,
			in:      client.TokenInput{},
			out:     client.Secret{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/tokens/delete/:user/:token<guid>", adminMedia, methods{fiber.MethodDelete: a.deleteToken}).
		del(about{summary: "Revoke a user's API token", right: auth.Administer, status: fiber.StatusNoContent})
}

func (a *API) listAccounts(_ *fiber.Ctx, actor auth.Actor) ([]client.Account, error) {
	return some(a.service.People.Users(actor))
}

func (a *API) createAccount(c *fiber.Ctx, actor auth.Actor) error {
	in, err := body[client.AccountInput](c, "username")
	if err != nil {
		return err
	}
	made, err := a.service.People.CreateUser(c.UserContext(), actor, in)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusCreated, made)
}

func (a *API) changeAccount(c *fiber.Ctx, actor auth.Actor) (out client.Account, err error) {
	in, err := body[client.AccountInput](c)
	if err != nil {
		return out, err
	}
	in.Name = named(c, "user")
	return a.service.People.ChangeUser(c.UserContext(), actor, in)
}

func (a *API) relinkAccounts(c *fiber.Ctx, actor auth.Actor) (out client.RelinkResult, err error) {
	in, err := body[client.RelinkInput](c)
	if err != nil {
		return out, err
	}
	return a.service.People.RelinkUsers(c.UserContext(), actor, in)
}

func (a *API) bindAccounts(c *fiber.Ctx, actor auth.Actor) ([]client.Binding, error) {
	in, err := body[client.BindInput](c)
	if err != nil {
		return nil, err
	}
	return a.service.People.BindUsers(c.UserContext(), actor, in)
}

func (a *API) retireAccount(c *fiber.Ctx, actor auth.Actor) (client.Account, error) {
	return a.service.People.RetireUser(c.UserContext(), actor, named(c, "user"))
}

func (a *API) listTokens(c *fiber.Ctx, actor auth.Actor) ([]client.Token, error) {
	return some(a.service.People.TokensOf(actor, named(c, "user")))
}

func (a *API) createToken(c *fiber.Ctx, actor auth.Actor) error {
	in, err := body[client.TokenInput](c)
	if err != nil {
		return err
	}
	secret, err := a.service.People.CreateTokenOf(c.UserContext(), actor, named(c, "user"),
		people.TokenInput{Name: in.Name, Life: seconds(in.TTL), Scope: state.Scope(in.Scope), Project: in.Project})
	if err != nil {
		return err
	}
	return render(c, fiber.StatusCreated, client.Secret{Token: secret})
}

func (a *API) deleteToken(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.People.DeleteTokenOf(c.UserContext(), actor, named(c, "user"), id(c, "token")))
}
