package api

import (
	"io"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/bundle"
	"kiosc/cluster/fault"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/bundles"
	"kiosc/manager/web/download"
	"kiosc/manager/web/incoming"
)

func (a *API) registerBundles(app *fiber.App) {
	// The web server streams request bodies only below /files/.
	uploads, api := app.Group("/files/api/bundles"), app.Group("/containers/api/bundles")
	a.route(uploads, "/upload/:project<guid>", filesMedia, methods{fiber.MethodPost: unhurried(a.uploadBundle)}).
		post(about{
			summary: "Upload code as a zip file, a single file, or several files with relative paths",
			right:   auth.EditContainer,
			in:      struct{}{},
			file:    true,
			out:     client.UploadedBundle{},
		})
	a.route(uploads, "/plan/:project<guid>", filesMedia, methods{fiber.MethodPost: unhurried(a.planBundle)}).
		post(about{
			summary: "Compare a JSON list of files with an earlier bundle",
			right:   auth.EditContainer,
			in:      client.BundleBase{},
			file:    true,
			out:     client.BundlePlan{},
		})
	a.route(uploads, "/changes/:project<guid>", filesMedia,
		methods{fiber.MethodPost: unhurried(a.uploadBundleChanges)}).
		post(about{
			summary: "Upload code as a tar file with the list of files and those that are missing",
			right:   auth.EditContainer,
			in:      client.BundleBase{},
			file:    true,
			out:     client.Bundle{},
		})
	a.route(api, "/files/:project<guid>/:bundle", containerMedia, methods{fiber.MethodGet: answer(a.bundleFiles)}).
		get(about{
			summary: "List the files of a bundle",
			right:   auth.ViewLogs,
			out:     []client.BundleFile{},
		})
	a.route(api, "/download/:project<guid>/:bundle", anyMedia, methods{fiber.MethodGet: a.downloadBundle}).
		get(about{
			summary: "Download a bundle as a zip file",
			right:   auth.ViewLogs,
			text:    "application/zip",
		})
}

func asBundle(code *bundles.Code) client.Bundle {
	files, size := code.Entries.Count()
	return client.Bundle{ID: code.ID, Files: files, Size: size, UploadedBy: code.User, Created: timestamp(code.At)}
}

func (a *API) uploadBundle(c *fiber.Ctx, actor auth.Actor) (out client.UploadedBundle, err error) {
	u, err := a.service.Bundles.NewUpload(actor, id(c, "project"))
	if err != nil {
		return out, err
	}
	defer u.Close()
	if err := bundles.CheckLength(c.Request().Header.ContentLength()); err != nil {
		return out, err
	}
	fields, err := incoming.LargeForm(c, bundles.MaxUploadFiles, func(_ map[string]string, f incoming.File) error {
		return u.Add(f.Path, f)
	})
	if err == nil {
		_, err = streamedInput(c, fields)
	}
	if err != nil {
		return out, err
	}
	done, err := u.Finish(c.UserContext())
	out = client.UploadedBundle{Bundle: asBundle(&done.Code), Name: done.Name, Config: done.Config,
		Skipped: []client.SkippedFile{}}
	for _, warning := range done.Warnings {
		out.Warnings = append(out.Warnings, warning.String())
	}
	for _, skip := range done.Skipped {
		out.Skipped = append(out.Skipped, client.SkippedFile{Path: skip.Path, Reason: skip.Reason.String()})
	}
	return out, err
}

// unhurried is answer for an upload, which may take any time as long as it does not stall.
func unhurried[T any](f func(c *fiber.Ctx, actor auth.Actor) (T, error)) handler {
	return func(c *fiber.Ctx, actor auth.Actor) error {
		out, err := f(c, actor)
		if err != nil {
			c.Context().SetConnectionClose() // the rest of the body may still be there
			return err
		}
		return render(c, fiber.StatusOK, out)
	}
}

// withBase passes the only file of a form to use, with the field base, which must come before it.
func (a *API) withBase(c *fiber.Ctx, actor auth.Actor, use func(base string, file io.Reader) error) error {
	if err := a.service.Bundles.MayUpload(actor, id(c, "project")); err != nil {
		return err
	}
	received, base := false, ""
	fields, err := incoming.Form(c, func(fields map[string]string, f incoming.File) error {
		if received || f.Field != "file" {
			return fault.Field("file", "Upload exactly one file.")
		}
		received, base = true, fields["base"]
		return use(base, f)
	})
	switch {
	case err != nil:
		return err
	case !received:
		return fault.Field("file", "No file was submitted.")
	}
	if fields["base"] == base { // a later one is reported as ignored
		delete(fields, "base")
	}
	_, err = streamedInput(c, fields)
	return err
}

func (a *API) planBundle(c *fiber.Ctx, actor auth.Actor) (client.BundlePlan, error) {
	var p bundles.Plan
	err := a.withBase(c, actor, func(base string, index io.Reader) (err error) {
		p, err = a.service.Bundles.Plan(c.UserContext(), actor, id(c, "project"), base, index)
		return err
	})
	out := client.BundlePlan{ID: p.ID, Exists: p.Exists, Missing: []client.BundleFile{}, Changes: []client.BundleChange{}}
	for _, f := range p.Missing {
		out.Missing = append(out.Missing, client.BundleFile(f))
	}
	for _, change := range p.Changes {
		out.Changes = append(out.Changes, asBundleChange(change))
	}
	return out, err
}

func asBundleChange(change bundle.Change) client.BundleChange {
	kind := "changed"
	if change.Before == nil {
		kind = "added"
	} else if change.After == nil {
		kind = "removed"
	}
	return client.BundleChange{Path: change.Path, Change: kind}
}

func (a *API) uploadBundleChanges(c *fiber.Ctx, actor auth.Actor) (client.Bundle, error) {
	var code bundles.Code
	err := a.withBase(c, actor, func(base string, stream io.Reader) (err error) {
		code, err = a.service.Bundles.UploadChanges(c.UserContext(), actor, id(c, "project"), base, stream)
		return err
	})
	return asBundle(&code), err
}

func (a *API) bundleFiles(c *fiber.Ctx, actor auth.Actor) ([]client.BundleFile, error) {
	code, err := a.service.Bundles.Code(c.UserContext(), actor, id(c, "project"), named(c, "bundle"))
	out := []client.BundleFile{}
	for _, f := range code.Entries {
		out = append(out, client.BundleFile(f))
	}
	return out, err
}

func (a *API) downloadBundle(c *fiber.Ctx, actor auth.Actor) error {
	body, err := a.service.Bundles.Download(c.UserContext(), actor, id(c, "project"), named(c, "bundle"))
	if err != nil {
		return err
	}
	return download.Send(c, "bundle.zip", "application/zip", body)
}
