package api

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/people"
	"kiosc/manager/web/incoming"
)

var tokensMedia = media{"application/vnd.bihealth.sodar-core.tokens+json", []string{"1.0"}}

// loginLife is how long an API token from /api/auth/login/ is valid, as in the original.
const loginLife = 10 * time.Hour

// maxHours is the longest life of an API token that is given in hours: a hundred years.
const maxHours = 100 * 365 * 24

// registerLogins adds the addresses at which scripts of the original get an API token for a user name and a password,
// and return it.
func (a *API) registerLogins(app *fiber.App) {
	a.routeFor(a.byPassword, app, "/tokens/api/login", tokensMedia, methods{fiber.MethodPost: a.renewToken}).
		post(about{summary: "Log in with HTTP Basic authentication to get an API token; revokes the user's other API " +
			"tokens",
			right: auth.ManageTokens, in: client.RenewTokenInput{}, out: client.RenewedToken{},
			status: fiber.StatusCreated})
	a.routeFor(a.byPassword, app, "/api/auth/login/", anyMedia, methods{fiber.MethodPost: a.addToken}).
		post(about{
			summary: "Log in with HTTP Basic authentication to get an API token that is valid for ten hours",
			right:   auth.ManageTokens,
			out:     client.LoginToken{},
		})
	a.route(app, "/api/auth/logout/", anyMedia, methods{fiber.MethodPost: a.returnToken}).
		post(about{summary: "Revoke the API token that authenticates this request", status: fiber.StatusNoContent})
	a.route(app, "/api/auth/logoutall/", anyMedia, methods{fiber.MethodPost: a.returnTokens}).
		post(about{
			summary: "Revoke all of your API tokens",
			right:   auth.ManageTokens,
			status:  fiber.StatusNoContent,
		})
}

// byPassword is actor for the addresses that also take a user name and a password. Elsewhere checking one for each
// request would cost too much.
func (a *API) byPassword(c *fiber.Ctx) (auth.Actor, error) {
	header := http.Request{Header: http.Header{fiber.HeaderAuthorization: {c.Get(fiber.HeaderAuthorization)}}}
	name, password, basic := header.BasicAuth()
	if !basic {
		actor, err := a.actor(c)
		if err == nil && actor.Console {
			err = errNoCredentials // the operator is no user, who could have a token
		}
		actor.TokenExpiry = time.Time{} // scripts renew their tokens through these routes
		return actor, err
	}
	if err := incoming.CheckText("username", name); err != nil {
		return auth.Actor{}, err
	}
	address := c.Get(fiber.HeaderXForwardedFor)
	user, err := a.service.People.CheckLogin(c.UserContext(), name, password, address)
	return auth.Actor{User: user, API: true}.From(address), err
}

func keyOf(secret string, t state.Token) client.LoginToken {
	return client.LoginToken{Token: secret, Expiry: timestampOrNull(t.ExpiresAt)}
}

func (a *API) renewToken(c *fiber.Ctx, actor auth.Actor) error {
	var in client.RenewTokenInput
	if len(c.Request().Body()) > 0 {
		sent, err := decode(c)
		if err != nil {
			return err
		}
		in = bind[client.RenewTokenInput](sent, "sodar_label")
		if in.Expiry < 0 || in.Expiry > maxHours {
			sent.fault("expiry", "Ensure this value is between 0 and "+strconv.Itoa(maxHours)+".")
		}
		if err := sent.err(); err != nil {
			return err
		}
	}
	secret, token, deleted, err := a.service.People.RenewTokens(c.UserContext(), actor,
		people.TokenInput{Name: in.Label, Life: time.Duration(in.Expiry) * time.Hour})
	if err != nil {
		return err
	}
	return render(c, fiber.StatusCreated, client.RenewedToken{
		LoginToken: keyOf(secret, token),
		Deleted:    deleted,
		Label:      token.Name,
		User:       actor.User.ID,
	})
}

func (a *API) addToken(c *fiber.Ctx, actor auth.Actor) error {
	secret, token, err := a.service.People.CreateToken(c.UserContext(), actor,
		people.TokenInput{Name: "/api/auth/login/", Life: loginLife})
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, keyOf(secret, token))
}

func (a *API) returnToken(c *fiber.Ctx, actor auth.Actor) error {
	token, ok := auth.ParseAuthorization(c.Get(fiber.HeaderAuthorization))
	if !ok {
		return errNoCredentials
	}
	return gone(c, a.service.People.ReturnToken(c.UserContext(), actor, strings.Clone(token)))
}

func (a *API) returnTokens(c *fiber.Ctx, actor auth.Actor) error {
	if !actor.API {
		return errNoCredentials
	}
	_, err := a.service.People.DeleteTokens(c.UserContext(), actor, "")
	return gone(c, err)
}
