package webui

import (
	"cmp"
	"io"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/versionarchive"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/versions"
	"kiosc/manager/web/download"
	"kiosc/manager/web/incoming"
)

const (
	exportVersionPath = "/containers/export/" // of a version
	importVersionPath = "/containers/import/" // of a project
	// maxDiscarded is how much of a rejected archive is still read, because browsers show no response before that.
	maxDiscarded = 16 << 30
)

func (ui *UI) registerArchives(app *fiber.App) {
	app.Get(exportVersionPath+":container", ui.page(ui.exportVersion))
	app.Post(exportVersionPath+":container", ui.page(ui.exportVersion))
	app.Get(importVersionPath+":project", ui.page(ui.showImportVersion))
	app.Post(importVersionPath+":project", ui.uploading(ui.importVersion))
}

func (ui *UI) exportVersion(v *request) error {
	view, p, err := ui.versionForm(v, auth.ExportVersion)
	if err != nil {
		ui.noteDenial(v, apps.VersionExport, err)
		return err
	}
	p.frame = ui.frame(v, msg.New("Export %s", view.Spec().Title))
	p.Text = "The archive is one tar file with the image, code, volumes, small files and settings. It runs with " +
		"plain Docker, and imports into another Kiosc."
	if p.Lost = versionarchive.Omissions(view.Spec()); len(p.Lost) > 0 {
		p.Text = msg.Join(" ", p.Text, "It does not include:")
	}
	p.Warning = "Before you share the archive, check its code, volumes and variables for credentials and personal data."
	p.Submit = "Download archive"
	if v.Method() != fiber.MethodPost {
		return render(v.Ctx, fiber.StatusOK, p)
	}
	archive, err := ui.svc.Versions.Export(ui.done, v.Actor, view.ID)
	if err != nil {
		return p.refused(v.Ctx, err)
	}
	return download.Send(v.Ctx, archive.Name, versionarchive.MediaType, archive)
}

func (ui *UI) importVersionForm(v *request, app string) (project string, p formPage, err error) {
	about, err := ui.viewed(v)
	if err != nil {
		return "", p, err
	}
	if err := ui.svc.Versions.MayImport(v.Actor, about.ID); err != nil {
		return "", p, err
	}
	containers, err := ui.svc.Apps.Containers(v.Actor, about.ID)
	if err != nil {
		return "", p, err
	}
	apps, back := []option{{"", "None"}}, projectVersionsPath+about.ID
	for _, c := range containers {
		if apps = append(apps, option{c.ID, msg.Verbatim(c.Spec().Title)}); c.ID == app {
			back = versionsPath + app
		}
	}
	p = formPage{
		frame:  ui.frame(v, "Import a version"),
		Text:   "Upload the archive of a version from this or another Kiosc. The version gets a new permanent URL.",
		Action: importVersionPath + about.ID,
		Submit: "Upload and import",
		Cancel: back,
		Upload: true,
	}
	p.Fields = []field{ // the file is last, because the others are needed to read it
		{Name: "app", Label: "App", Kind: "select", Options: apps, Names: true, Value: app,
			Help: "Optional app that lists the version."},
		{Name: "name", Label: "Name", Max: state.MaxVersionName, Help: "Optional; replaces the name in the archive."},
		{Name: "secrets", Label: "Secret values", Kind: "area", Rows: 2,
			Help: "One NAME=value per line for each secret variable that the archive's README lists."},
		{Name: "skip_data_mounts", Label: "Skip data mounts that this project does not have", Kind: "check"},
		{Name: "file", Label: "Archive file", Kind: "file", Required: true,
			Help: "Keep this page open until the import has finished."},
	}
	p.Trail, err = ui.containerTrail(v, about.ID)
	p.Trail = append(p.Trail, crumb{"Published versions", back})
	return about.ID, p, err
}

func (ui *UI) showImportVersion(v *request) error {
	_, p, err := ui.importVersionForm(v, v.Query("app"))
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) importVersion(v *request) error {
	v.Context().SetConnectionClose() // a part of the body may stay unread
	project, p, err := ui.importVersionForm(v, "")
	if err != nil {
		return err
	}
	var done versions.Imported
	var entered map[string]string
	all, err := incoming.Form(v.Ctx, func(fields map[string]string, f incoming.File) (err error) {
		if err = v.checkToken(fields); err != nil || done.ID != "" {
			return err
		}
		entered = fields
		in := versions.ImportInput{App: fields["app"], Name: fields["name"], Secrets: fields["secrets"],
			SkipDataMounts: fields["skip_data_mounts"] != ""}
		if done, err = ui.svc.Versions.Import(ui.done, v.Actor, project, in, f); err != nil {
			_, _ = io.CopyN(io.Discard, f, maxDiscarded)
		}
		return err
	})
	if done.ID != "" {
		text := msg.New("Version %s was imported.", done.Name)
		if len(done.Warnings) > 0 {
			text = msg.Join(" ", text, "It lacks the data mounts that this project does not have.")
		}
		ui.setFlash(v.Ctx, flash{Text: text})
		return v.Redirect(versionsPageOf(project, done.App))
	}
	if err == nil {
		entered, err = all, cmp.Or(v.checkToken(all), fault.Field("file", "Choose an archive."))
	}
	for i := range p.Fields {
		if name := p.Fields[i].Name; name != "secrets" {
			p.Fields[i].Value = entered[name]
		}
	}
	return p.refused(v.Ctx, err)
}
