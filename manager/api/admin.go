package api

import (
	"context"
	"net/url"
	"reflect"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
)

var adminMedia = media{"application/vnd.bihealth.kiosc-server.kioscadmin+json", []string{"1.0"}}

// registerAdmin adds the addresses of the site itself: its cluster, users and settings. The original has none.
func (a *API) registerAdmin(app *fiber.App) {
	api := app.Group("/kioscadmin/api")
	a.registerCluster(api)
	a.registerAccounts(api)
	a.registerSites(api)
	a.registerAnnouncements(api)
	a.registerDataMounts(api)
	if a.opts.Operator {
		a.registerImport(api)
		a.registerDebug(api)
	}
	a.route(api, "/tasks/list", adminMedia, reading(answer(a.listTasks))).
		get(about{
			summary: "List the periodic tasks and their last runs",
			right:   auth.Administer,
			out:     []client.TaskStatus{},
		})
	a.route(api, "/tasks/run/:task", adminMedia, methods{fiber.MethodPost: answer(a.runTask)}).
		post(about{
			summary: "Run a periodic task now; after 20 seconds it continues in the background, and last is null",
			right:   auth.Administer,
			out:     client.TaskStatus{},
		})
	a.route(api, "/settings/list", adminMedia, reading(answer(a.listSettings))).
		get(about{
			summary: "List this manager's settings, without secrets",
			right:   auth.Administer,
			out:     []client.Setting{},
		})
	a.route(api, "/settings/update", adminMedia, methods{fiber.MethodPatch: answer(a.updateSettings)}).
		patch(about{summary: "Update site settings atomically, by variable name; an empty value or null restores the " +
			"default",
			right: auth.Administer, in: client.SettingsInput{}, needs: []string{"settings"}, out: []client.Setting{}})
	a.route(api, "/notices/test", adminMedia, methods{fiber.MethodPost: a.testNotice}).
		post(about{
			summary: "Send a test notification to yourself and to the webhook",
			right:   auth.Administer,
			status:  fiber.StatusNoContent,
		})
	a.route(api, "/containers/remove-stopped", adminMedia, methods{fiber.MethodPost: answer(a.removeStopped)}).
		post(about{summary: "Delete the exited containers of all projects; without remove, only list " +
			"them", right: auth.Administer,
			in: client.RemoveStoppedInput{}, out: []client.CleanupResult{}})
	a.route(api, "/containers/stop-all", adminMedia, methods{fiber.MethodPost: answer(a.stopAll)}).
		post(about{
			summary: "Stop all containers in all projects",
			right:   auth.Administer,
			out:     []client.CleanupResult{},
		})
	api.All("/*", notFound)
}

// adminTimeout bounds a request that has the leader, other managers or Docker hosts do something.
const adminTimeout = 30 * time.Second

// answer makes a handler of a function whose result is the answer.
func answer[T any](f func(c *fiber.Ctx, actor auth.Actor) (T, error)) handler {
	return func(c *fiber.Ctx, actor auth.Actor) error {
		ctx, cancel := context.WithTimeout(c.UserContext(), adminTimeout)
		defer cancel()
		c.SetUserContext(ctx)
		out, err := f(c, actor)
		if err != nil {
			return err
		}
		return render(c, fiber.StatusOK, out)
	}
}

// some is a list that is never null.
func some[T any](list []T, err error) ([]T, error) { return append([]T{}, list...), err }

// named is a part of the address that is no UUID, such as the name of a user.
func named(c *fiber.Ctx, parameter string) string {
	name, err := url.PathUnescape(c.Params(parameter))
	if err != nil {
		return ""
	}
	return name
}

// body reads the fields of a T by their names in JSON, of which the request may not leave out those required.
func body[T any](c *fiber.Ctx, required ...string) (T, error) {
	return read(c, func(in *input) (v T) {
		fields := reflect.ValueOf(&v).Elem()
		for i := range fields.NumField() {
			field, _, _ := strings.Cut(fields.Type().Field(i).Tag.Get("json"), ",")
			if raw, _ := in.field(field); isNull(raw) { // as if it were left out
				continue
			}
			in.value(field, fields.Field(i).Addr().Interface(), "Not a valid "+kindOf(fields.Field(i).Type())+".")
		}
		return v
	}, required...)
}

// kindOf is what people call a type of JSON.
func kindOf(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Pointer:
		return kindOf(t.Elem())
	case reflect.String:
		return "string"
	case reflect.Bool:
		return "boolean"
	case reflect.Slice:
		return "list"
	case reflect.Map:
		return "object"
	}
	return "number"
}

// seconds is a duration as requests give it.
func seconds(n int64) time.Duration {
	const most = int64(1<<63-1) / int64(time.Second)
	return time.Duration(min(max(n, -most), most)) * time.Second
}

func (a *API) listTasks(c *fiber.Ctx, actor auth.Actor) ([]client.TaskStatus, error) {
	return english[[]client.TaskStatus](some(a.service.Site.Tasks(c.UserContext(), actor)))
}

func (a *API) runTask(c *fiber.Ctx, actor auth.Actor) (client.TaskStatus, error) {
	return english[client.TaskStatus](a.service.Site.RunTask(c.UserContext(), actor, named(c, "task")))
}

func (a *API) listSettings(_ *fiber.Ctx, actor auth.Actor) ([]client.Setting, error) {
	return english[[]client.Setting](some(a.service.Site.Settings(actor)))
}

func (a *API) updateSettings(c *fiber.Ctx, actor auth.Actor) ([]client.Setting, error) {
	in, err := body[client.SettingsInput](c, "settings")
	if err != nil {
		return nil, err
	}
	return english[[]client.Setting](some(a.service.Site.SetSettings(c.UserContext(), actor, in.Settings)))
}

func (a *API) removeStopped(c *fiber.Ctx, actor auth.Actor) ([]client.CleanupResult, error) {
	in, err := body[client.RemoveStoppedInput](c)
	if err != nil {
		return nil, err
	}
	return some(a.service.Apps.RemoveStopped(c.UserContext(), actor, in.Remove))
}

func (a *API) stopAll(c *fiber.Ctx, actor auth.Actor) ([]client.CleanupResult, error) {
	return some(a.service.Apps.StopAll(c.UserContext(), actor))
}
