package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// registerStore adds the routes of the content store.
func (a *API) registerStore(api fiber.Router) {
	post := func(path, summary string, h handler, in, out any) {
		a.route(api, path, adminMedia, methods{fiber.MethodPost: h}).
			post(about{summary: summary, right: auth.Administer, in: in, out: out})
	}
	a.route(api, "/store", adminMedia, reading(answer(a.showStore))).
		get(about{summary: "Check the content store", right: auth.Administer, out: client.StoreStatus{}})
	a.route(api, "/store/jobs/:job", adminMedia, reading(answer(a.showStoreJob))).
		get(about{summary: "Show the progress of a content store verification or migration",
			right: auth.Administer, out: client.StoreJob{}})
	post("/store/verify", "Start verifying the content store", answer(a.verifyStore), client.StoreVerifyInput{},
		client.StoreJob{})
	post("/store/migrate", "Start migrating the content store", answer(a.migrateStore), client.StoreMigrateInput{},
		client.StoreJob{})
	post("/store/reset", "Replace a lost content store", answer(a.resetStore), nil, client.StoreStatus{})
}

func (a *API) showStore(c *fiber.Ctx, actor auth.Actor) (client.StoreStatus, error) {
	return a.service.Site.Store(c.UserContext(), actor)
}

func (a *API) showStoreJob(c *fiber.Ctx, actor auth.Actor) (client.StoreJob, error) {
	return a.service.Site.StoreJob(c.UserContext(), actor, named(c, "job"))
}

func (a *API) verifyStore(c *fiber.Ctx, actor auth.Actor) (out client.StoreJob, err error) {
	in, err := body[client.StoreVerifyInput](c)
	if err != nil {
		return out, err
	}
	return a.service.Site.VerifyStore(c.UserContext(), actor, in.Full)
}

func (a *API) migrateStore(c *fiber.Ctx, actor auth.Actor) (out client.StoreJob, err error) {
	in, err := body[client.StoreMigrateInput](c)
	if err != nil {
		return out, err
	}
	return a.service.Site.MigrateStore(c.UserContext(), actor, in.Destination)
}

func (a *API) resetStore(c *fiber.Ctx, actor auth.Actor) (client.StoreStatus, error) {
	return a.service.Site.ResetStore(c.UserContext(), actor)
}
