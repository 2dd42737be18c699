package api

import (
	"cmp"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/people"
)

// registerDeviceLogin adds the routes of "kiosc login". Approval is deliberately available only as a page.
func (a *API) registerDeviceLogin(app *fiber.App) {
	a.routeFor(anonymous, app, "/api/auth/device/start", anyMedia,
		methods{fiber.MethodPost: answer(a.startDeviceLogin)}).
		post(about{
			summary: "Request an API token for approval in a browser",
			public:  true,
			in:      client.DeviceLoginInput{},
			out:     client.DeviceLogin{},
		})
	a.routeFor(anonymous, app, "/api/auth/device/poll", anyMedia, methods{fiber.MethodPost: answer(a.pollDeviceLogin)}).
		post(about{
			summary: "Get the requested API token once it is approved",
			public:  true,
			in:      client.DevicePollInput{},
			needs:   []string{"device_code"},
			out:     client.DeviceLoginResult{},
			also: map[int]string{
				fiber.StatusForbidden: "The login request was denied.",
				fiber.StatusNotFound:  "The device code is not valid.",
				fiber.StatusConflict:  "The login request has expired.",
			},
		})
}

// anonymous ignores credentials. Its actor has no permissions.
func anonymous(*fiber.Ctx) (auth.Actor, error) { return auth.Actor{}, nil }

func (a *API) startDeviceLogin(c *fiber.Ctx, _ auth.Actor) (out client.DeviceLogin, err error) {
	in, err := body[client.DeviceLoginInput](c)
	if err != nil {
		return out, err
	}
	codes, err := a.service.People.StartDeviceLogin(
		people.TokenInput{Name: in.Device, Life: seconds(in.TTL), Scope: state.Scope(in.Scope)},
		c.Get(fiber.HeaderXForwardedFor))
	return client.DeviceLogin{
		DeviceCode:      codes.DeviceCode,
		UserCode:        codes.UserCode,
		VerificationURL: cmp.Or(a.opts.Site, c.BaseURL()) + people.DeviceLoginPath + codes.Request,
		ExpiresIn:       int(people.DeviceLoginLife.Seconds()),
	}, err
}

func (a *API) pollDeviceLogin(c *fiber.Ctx, _ auth.Actor) (out client.DeviceLoginResult, err error) {
	in, err := body[client.DevicePollInput](c, "device_code")
	if err != nil {
		return out, err
	}
	grant, err := a.service.People.PollDeviceLogin(in.DeviceCode)
	if err != nil || grant == nil {
		return out, err
	}
	out = client.DeviceLoginResult{Approved: true, Token: grant.Secret, Username: grant.Username}
	if !grant.ExpiresAt.IsZero() {
		out.ExpiresAt = &grant.ExpiresAt
	}
	return out, nil
}
