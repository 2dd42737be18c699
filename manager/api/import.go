package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/importer"
	"kiosc/manager/web/incoming"
)

// registerImport adds the addresses by which an original Kiosc moves in. They are for the admin socket alone: an export
// is larger than what the web port takes, and nothing that a browser should send.
func (a *API) registerImport(api fiber.Router) {
	a.route(api, "/import", adminMedia, methods{fiber.MethodPost: a.importOriginal}).
		post(about{
			summary: "Import data from a database export of Kiosc 0.5 (Python)",
			right:   auth.Administer,
			in:      client.ImportInput{},
			file:    true,
			out:     client.ImportReport{},
		})
	a.route(api, "/import/start", adminMedia, methods{fiber.MethodPost: answer(a.startMoved)}).
		post(about{summary: "Start up to ten imported apps on behalf of their project owners",
			right: auth.Administer, in: client.StartImportedInput{}, needs: []string{"containers"},
			out: []client.ImportStart{}})
}

// importOriginal reads the export as it comes, and answers when all of it was taken over.
func (a *API) importOriginal(c *fiber.Ctx, actor auth.Actor) error {
	var report *importer.Report
	used := make(map[string]bool) // options count only if they precede the file
	fields, err := incoming.Form(c, func(fields map[string]string, f incoming.File) (err error) {
		if report != nil {
			return fault.Field("file", "Upload exactly one file.")
		}
		set := func(name string) bool {
			used[name] = fields[name] == "true" || fields[name] == "false"
			return fields[name] == "true"
		}
		report, err = a.service.Importer.Import(c.UserContext(), actor, f, importer.Options{DryRun: set("dry_run"),
			WithoutLogs: set("without_logs"), DropIPLimits: set("drop_ip_limits")})
		return err
	})
	if err != nil {
		c.Context().SetConnectionClose() // the rest of the body is still there
		return err
	}
	if report == nil {
		return fault.Field("file", "No file was submitted.")
	}
	in, err := streamedInput(c, fields)
	if err != nil {
		return err
	}
	in.used = used
	return render(c, fiber.StatusOK, report.ImportReport)
}

func (a *API) startMoved(c *fiber.Ctx, actor auth.Actor) ([]client.ImportStart, error) {
	in, err := body[client.StartImportedInput](c, "containers")
	if err != nil {
		return nil, err
	}
	return a.service.Importer.Start(c.UserContext(), actor, in.Containers)
}
