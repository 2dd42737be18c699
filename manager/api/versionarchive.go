package api

import (
	"cmp"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/versionarchive"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/versions"
	"kiosc/manager/web/download"
	"kiosc/manager/web/incoming"
)

func (a *API) registerVersionArchives(api fiber.Router) {
	// POST requires the CSRF token of a session, so an app in Kiosc's origin cannot download its visitors' versions.
	a.route(api, "/version/:version<guid>/export", anyMedia, methods{fiber.MethodPost: a.exportVersion}).
		post(about{
			summary: "Download a published version as an archive",
			right:   auth.ExportVersion,
			text:    versionarchive.MediaType,
		})
	a.route(api, "/versions/import/:project<guid>", containerMedia,
		methods{fiber.MethodPost: a.untilClosed(a.importVersion)}).
		post(about{
			summary: "Import the archive of a published version; the other fields must precede the file",
			right:   auth.PublishVersion,
			in:      client.ImportVersionInput{},
			file:    true,
			out:     client.ImportedVersion{},
			status:  fiber.StatusCreated,
		})
}

func (a *API) exportVersion(c *fiber.Ctx, actor auth.Actor) error {
	archive, err := a.service.Versions.Export(a.closing, actor, id(c, "version"))
	if err != nil {
		return err
	}
	return download.Send(c, archive.Name, versionarchive.MediaType, archive)
}

func (a *API) importVersion(c *fiber.Ctx, actor auth.Actor) error {
	var done *versions.Imported
	err := a.service.Versions.MayImport(actor, id(c, "project"))
	if err == nil && incoming.IsForm(c) {
		_, err = incoming.Form(c, func(fields map[string]string, f incoming.File) error {
			if done != nil {
				return nil // the version exists, so an error would be misleading
			}
			in, err := streamedInput(c, fields)
			if err != nil {
				return err
			}
			options := bind[client.ImportVersionInput](in)
			if err := in.err(); err != nil {
				return err
			}
			v, err := a.service.Versions.Import(c.UserContext(), actor, id(c, "project"),
				versions.ImportInput(options), f)
			if err == nil {
				done = &v
			}
			return err
		})
	}
	if err != nil || done == nil {
		c.Context().SetConnectionClose() // the rest of the body is unread
	}
	if done == nil {
		return cmp.Or(err, fault.Field("file", "No file was submitted. Send a tar archive as multipart/form-data."))
	}
	out := client.ImportedVersion{PublishedVersion: asVersion(a.site(c), &done.View), Warnings: []string{}}
	for _, text := range done.Warnings {
		out.Warnings = append(out.Warnings, text.String())
	}
	return render(c, fiber.StatusCreated, out)
}
