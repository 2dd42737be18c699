package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/people"
)

// registerAccounts adds the addresses of users as administrators see them, and of their API tokens. A user is named by
// the user name or the UUID.
func (a *API) registerAccounts(api fiber.Router) {
	a.route(api, "/users/list", adminMedia, reading(answer(a.listAccounts))).
		get(about{summary: "List all users, also deactivated ones", right: auth.Administer, out: []people.UserView{}})
	a.route(api, "/users/create", adminMedia, methods{fiber.MethodPost: a.createAccount}).
		post(about{summary: "Add a user who can log in with a password, which is generated where none is " +
			"given", right: auth.Administer,
			in: people.UserInput{}, needs: []string{"username"}, out: people.UserView{}, status: fiber.StatusCreated})
	a.route(api, "/users/update/:user", adminMedia, methods{fiber.MethodPatch: answer(a.changeAccount)}).
		patch(about{
			summary: "Change a user, or give a new password",
			right:   auth.Administer,
			in:      people.UserInput{},
			out:     people.UserView{},
		})
	a.route(api, "/users/relink", adminMedia, methods{fiber.MethodPost: answer(a.relinkAccounts)}).
		post(about{
			summary: "Unlink users from the OpenID provider",
			right:   auth.Administer,
			in:      people.RelinkInput{},
			out:     people.RelinkView{},
		})
	a.route(api, "/users/bind", adminMedia, methods{fiber.MethodPost: answer(a.bindAccounts)}).
		post(about{
			summary: "Bind LDAP users to directory entries",
			right:   auth.Administer,
			in:      people.BindInput{},
			out:     []people.Binding{},
		})
	a.route(api, "/users/retire/:user", adminMedia, methods{fiber.MethodPost: answer(a.retireAccount)}).
		post(about{
			summary: "Deactivate an LDAP user and free the user name",
			right:   auth.Administer,
			out:     people.UserView{},
		})
	a.route(api, "/tokens/list/:user", adminMedia, reading(answer(a.listTokens))).
		get(about{summary: "List the API tokens of a user", right: auth.Administer, out: []people.TokenView{}})
	a.route(api, "/tokens/create/:user", adminMedia, methods{fiber.MethodPost: a.createToken}).
		post(about{
			summary: "Make an API token for a user; it can't be read again",
			right:   auth.Administer,
			in:      newTokenInput{},
			out:     tokenJSON{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/tokens/delete/:user/:token<guid>", adminMedia, methods{fiber.MethodDelete: a.deleteToken}).
		del(about{summary: "Delete an API token of a user", right: auth.Administer, status: fiber.StatusNoContent})
}

func (a *API) listAccounts(_ *fiber.Ctx, actor auth.Actor) ([]people.UserView, error) {
	return some(a.service.People.Users(actor))
}

func (a *API) createAccount(c *fiber.Ctx, actor auth.Actor) error {
	in, err := body[people.UserInput](c, "username")
	if err != nil {
		return err
	}
	made, err := a.service.People.CreateUser(c.UserContext(), actor, in)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusCreated, made)
}

func (a *API) changeAccount(c *fiber.Ctx, actor auth.Actor) (out people.UserView, err error) {
	in, err := body[people.UserInput](c)
	if err != nil {
		return out, err
	}
	in.Name = named(c, "user")
	return a.service.People.ChangeUser(c.UserContext(), actor, in)
}

func (a *API) relinkAccounts(c *fiber.Ctx, actor auth.Actor) (out people.RelinkView, err error) {
	in, err := body[people.RelinkInput](c)
	if err != nil {
		return out, err
	}
	return a.service.People.RelinkUsers(c.UserContext(), actor, in)
}

func (a *API) bindAccounts(c *fiber.Ctx, actor auth.Actor) ([]people.Binding, error) {
	in, err := body[people.BindInput](c)
	if err != nil {
		return nil, err
	}
	return a.service.People.BindUsers(c.UserContext(), actor, in)
}

func (a *API) retireAccount(c *fiber.Ctx, actor auth.Actor) (people.UserView, error) {
	return a.service.People.RetireUser(c.UserContext(), actor, named(c, "user"))
}

func (a *API) listTokens(c *fiber.Ctx, actor auth.Actor) ([]people.TokenView, error) {
	return some(a.service.People.TokensOf(actor, named(c, "user")))
}

// newTokenInput is what a new API token shall be.
type newTokenInput struct {
	Name    string      `json:"name"`
	TTL     int64       `json:"ttl"`     // seconds for which it is valid; 0 for ever
	Scope   state.Scope `json:"scope"`   // read, operate or all; all where it is left out
	Project string      `json:"project"` // UUID of the only project that it is for; empty for all
}

func (a *API) createToken(c *fiber.Ctx, actor auth.Actor) error {
	in, err := body[newTokenInput](c)
	if err != nil {
		return err
	}
	secret, err := a.service.People.CreateTokenOf(c.UserContext(), actor, named(c, "user"),
		people.TokenInput{Name: in.Name, Life: seconds(in.TTL), Scope: in.Scope, Project: in.Project})
	if err != nil {
		return err
	}
	return render(c, fiber.StatusCreated, tokenJSON{secret})
}

func (a *API) deleteToken(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.People.DeleteTokenOf(c.UserContext(), actor, named(c, "user"), id(c, "token")))
}
