package webui

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/volumes"
	"kiosc/manager/web/download"
	"kiosc/manager/web/incoming"
)

// volumeAction changes a volume, and returns the message for the next page.
type volumeAction func(ctx context.Context, v *request, ref state.VolumeRef) (msg.Text, error)

func (ui *UI) registerVolumeActions(app *fiber.App) {
	for name, h := range map[string]handler{
		"snapshot": ui.snapshotVolume,
		"restore":  ui.actOnVolume(ui.restoreVolume),
		"move":     ui.actOnVolume(ui.moveVolume),
		"cancel":   ui.actOnVolume(ui.cancelTransfer),
		"discard":  ui.actOnVolume(ui.discardConflict),
		"use":      ui.actOnVolume(ui.useCopy),
		"delete":   ui.actOnVolume(ui.deleteVolume),
		"export":   ui.exportVolume,
	} {
		app.Get("/volumes/"+name+volumeParams, ui.page(ui.buttonOn("/volumes/detail"+volumeParams)))
		app.Post("/volumes/"+name+volumeParams, ui.page(h))
	}
	app.Get("/volumes/import"+volumeParams, ui.page(ui.importForm))
	app.Post("/volumes/import"+volumeParams, ui.uploading(ui.actOnVolume(ui.importVolume)))
	app.Get("/kioscadmin/users/erase/:user", ui.page(ui.eraseForm))
	app.Post("/kioscadmin/users/erase/:user", ui.page(ui.eraseVolumes))
}

func (ui *UI) actOnVolume(act volumeAction) handler {
	return func(v *request) error {
		ref, err := volumeRef(v)
		if err != nil {
			return err
		}
		done, err := act(ui.done, v, ref)
		if err != nil {
			return ui.volumeRefused(v, ref, err)
		}
		if done != "" {
			ui.setFlash(v.Ctx, flash{Text: done})
		}
		if _, err := ui.svc.Volumes.Get(v.Actor, ref); err != nil { // deleted without a snapshot
			trail := ui.volumeTrail(v)
			return v.Redirect(trail[len(trail)-1].Href)
		}
		return v.Redirect(volumeURL(ref))
	}
}

// volumeRefused shows the reason on the volume's page, unless the visitor lacks a permission.
func (ui *UI) volumeRefused(v *request, ref state.VolumeRef, err error) error {
	if refused, ok := errors.AsType[*fault.Error](err); ok && len(refused.Fields) > 0 {
		return err // the page's own forms send no invalid field
	}
	var text msg.Text
	switch fault.CodeOf(err) {
	case fault.Conflict, fault.Invalid, fault.NoRoom, fault.TooMany, fault.Unavailable:
		_, text = answer(err)
	}
	if _, hidden := ui.svc.Volumes.Get(v.Actor, ref); text == "" || hidden != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Bad: true, Text: text})
	return v.Redirect(volumeURL(ref))
}

// snapshotVolume leads to the volume's page, which shows the progress and the outcome.
func (ui *UI) snapshotVolume(v *request) error {
	ref, err := volumeRef(v)
	if err != nil {
		return err
	}
	operation, err := ui.svc.Volumes.StartSnapshot(ui.done, v.Actor, ref, v.FormValue("pause") != "")
	switch {
	case err != nil:
		return ui.volumeRefused(v, ref, err)
	case operation != "":
		return v.Redirect(volumeURL(ref) + "?operation=" + operation)
	}
	ui.setFlash(v.Ctx, flash{Text: "The snapshot was taken."})
	return v.Redirect(volumeURL(ref))
}

func (ui *UI) restoreVolume(ctx context.Context, v *request, ref state.VolumeRef) (msg.Text, error) {
	_, err := ui.svc.Volumes.Restore(ctx, v.Actor, ref, v.FormValue("snapshot"), "")
	return "", err
}

func (ui *UI) moveVolume(ctx context.Context, v *request, ref state.VolumeRef) (msg.Text, error) {
	_, err := ui.svc.Volumes.Move(ctx, v.Actor, ref, v.FormValue("host"))
	return "", err
}

func (ui *UI) cancelTransfer(ctx context.Context, v *request, ref state.VolumeRef) (msg.Text, error) {
	return "", ui.svc.Volumes.Cancel(ctx, v.Actor, ref)
}

func (ui *UI) discardConflict(ctx context.Context, v *request, ref state.VolumeRef) (msg.Text, error) {
	return "The copy was discarded.", ui.svc.Volumes.Discard(ctx, v.Actor, ref, v.FormValue("conflict"))
}

func (ui *UI) useCopy(ctx context.Context, v *request, ref state.VolumeRef) (msg.Text, error) {
	return "The volume now uses this copy.", ui.svc.Volumes.UseCopy(ctx, v.Actor, ref, v.FormValue("copy"))
}

func (ui *UI) deleteVolume(ctx context.Context, v *request, ref state.VolumeRef) (msg.Text, error) {
	removal, err := ui.svc.Volumes.Delete(ctx, v.Actor, ref)
	if removal.Kept {
		return "The volume was deleted, but its files are kept until they have a final snapshot.", err
	}
	if removal.RecoverableUntil.IsZero() {
		return "The volume was deleted. It cannot be recovered.", err
	}
	return msg.New("The volume was deleted. It can be recovered until %s.", msg.Moment(removal.RecoverableUntil)), err
}

func (ui *UI) exportVolume(v *request) error {
	ref, err := volumeRef(v)
	if err != nil {
		return err
	}
	archive, err := ui.svc.Volumes.Export(ui.done, v.Actor, ref,
		volumes.Source{Snapshot: v.FormValue("snapshot"), Conflict: v.FormValue("conflict")})
	if err != nil {
		return ui.volumeRefused(v, ref, err)
	}
	return download.Send(v.Ctx, archive.Name, volumes.ArchiveType, archive)
}

type importPage struct {
	frame
	Trail      []crumb
	Path, Name string
	Replaces   bool
	Limit      msg.Text
}

var importTemplate = parse("volume_import.html")

// Render writes the page.
func (p importPage) Render(w io.Writer) error { return importTemplate.Execute(w, p) }

func (ui *UI) importForm(v *request) error {
	ref, err := volumeRef(v)
	if err != nil {
		return err
	}
	view, err := ui.svc.Volumes.Get(v.Actor, ref)
	if err != nil {
		return err
	}
	if !view.Can.Import {
		return errNotAllowed
	}
	p := importPage{
		frame:    ui.frame(v, "Import"),
		Trail:    append(ui.volumeTrail(v), crumb{msg.Verbatim(view.Pattern()), volumeURL(view.VolumeRef)}),
		Path:     volumePath(view.VolumeRef),
		Name:     view.Pattern(),
		Replaces: view.HasData(),
	}
	if view.Limit > 0 {
		p.Limit = msg.New("The total size of the files is limited to %s.", msg.Bytes(view.Limit))
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) importVolume(ctx context.Context, v *request, ref state.VolumeRef) (msg.Text, error) {
	var started *volumes.Transfer
	_, err := incoming.Form(v.Ctx, func(fields map[string]string, f incoming.File) error {
		if err := v.checkToken(fields); err != nil || started != nil {
			return err
		}
		t, err := ui.svc.Volumes.Import(ctx, v.Actor, ref, fields["replace"] != "", f)
		if err == nil {
			started = t
		}
		return err
	})
	switch {
	case started != nil:
		return started.Warning, nil
	case err == nil:
		return "", fault.New(fault.Invalid, "Choose a tar archive.")
	}
	v.Context().SetConnectionClose() // the rest of the body is unread
	return "", err
}

type erasePage struct {
	frame
	Trail    []crumb
	ID, Name string
	Rows     []volumeEntry
}

var eraseTemplate = parse("admin_erase.html", "volume_parts.html")

// Render writes the page.
func (p erasePage) Render(w io.Writer) error { return eraseTemplate.Execute(w, p) }

const adminUsersPath = "/kioscadmin/overview/users"

func (ui *UI) eraseForm(v *request) error {
	user, err := ui.svc.People.User(v.Actor, strings.Clone(v.Params("user")))
	if err != nil {
		return err
	}
	list, err := ui.svc.Volumes.Erase(ui.done, v.Actor, user.ID, false)
	if err != nil {
		return err
	}
	p := erasePage{
		frame: ui.frame(v, "Erase volumes"),
		Trail: []crumb{{"Administration", overviewPath}, {"Users", adminUsersPath}},
		ID:    user.ID,
		Name:  user.Name,
	}
	for i := range list {
		p.Rows = append(p.Rows, ui.volumeEntry(&list[i]))
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) eraseVolumes(v *request) error {
	if _, err := ui.svc.Volumes.Erase(ui.done, v.Actor, strings.Clone(v.Params("user")), true); err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: "The user's volumes and snapshots were erased. Docker hosts that are down erase " +
		"their copies when they return."})
	return v.Redirect(adminUsersPath)
}
