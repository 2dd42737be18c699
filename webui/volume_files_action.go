package webui

import (
	"errors"

	"golang.org/x/text/unicode/norm"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/service/volumes"
	"kiosc/manager/web/download"
	"kiosc/manager/web/incoming"
)

// fileRefused shows the reason on a folder's page, unless the visitor lacks a permission.
func (ui *UI) fileRefused(v *request, folder fileLocation, err error) error {
	text := fileProblem(err)
	if refused, ok := errors.AsType[*fault.Error](err); text == "" || ok && len(refused.Fields) > 0 {
		return err
	}
	ui.setFlash(v.Ctx, flash{Bad: true, Text: text})
	return v.Redirect(folder.url("files"))
}

func (ui *UI) downloadFromVolume(v *request, at fileLocation) error {
	d, err := ui.svc.Volumes.Download(ui.done, v.Actor, at.volume.VolumeRef,
		client.VolumeDownloadInput{Path: at.path, Snapshot: at.snapshot})
	if err != nil {
		return ui.fileRefused(v, at.parent(), err)
	}
	return download.SendUntrusted(v.Ctx, d.Name, d.ContentType, d)
}

// restoreVolumePath leads to the folder with the restored file.
func (ui *UI) restoreVolumePath(v *request, at fileLocation) error {
	written, err := ui.svc.Volumes.RestorePath(ui.done, v.Actor, at.volume.VolumeRef, client.RestorePathInput{
		Path:     at.path,
		Snapshot: at.snapshot,
		Beside:   v.QueryBool("beside"),
		Replace:  v.QueryBool("replace"),
	})
	if errors.Is(err, volumes.ErrFileExists) {
		err = fault.New(fault.Conflict, "A restored copy from this snapshot already exists in the folder.")
	}
	if err != nil {
		return ui.fileRefused(v, at.parent(), err)
	}
	at.snapshot = ""
	return ui.fileWritten(v, at.parent(), msg.New("Restored %s.", written.Path), written)
}

// closing wraps a handler that may leave a part of the body unread.
func closing(h handler) handler {
	return func(v *request) error {
		v.Context().SetConnectionClose()
		return h(v)
	}
}

func (ui *UI) uploadToVolume(v *request, folder fileLocation) error {
	var written client.VolumeWrite
	_, err := incoming.Form(v.Ctx, func(fields map[string]string, f incoming.File) (err error) {
		if err := v.checkToken(fields); err != nil || written.Path != "" {
			return err
		}
		written, err = ui.svc.Volumes.Upload(ui.done, v.Actor, folder.volume.VolumeRef, client.VolumeUploadInput{
			Path:    ui.uploadPath(v, folder, f.Name),
			Replace: fields["replace"] != "",
		}, f)
		return err
	})
	switch {
	case err == nil && written.Path != "":
		return ui.fileWritten(v, folder, msg.New("Uploaded %s.", written.Path), written)
	case err == nil:
		err = fault.New(fault.Invalid, "Choose a file.")
	case errors.Is(err, volumes.ErrFileExists):
		err = fault.New(fault.Conflict, "The folder already has a file with this name. Select “Replace an existing "+
			"file”, and upload it again.")
	}
	return ui.fileRefused(v, folder, err)
}

// uploadPath composes the accents that browsers on macOS send separately, unless a file has exactly that name.
func (ui *UI) uploadPath(v *request, folder fileLocation, name string) string {
	exact := client.VolumeFilesInput{Path: folder.path + "/" + human.EscapePath(name), Limit: 1}
	if norm.NFC.IsNormalString(name) {
		return exact.Path
	}
	if _, err := ui.svc.Volumes.Files(ui.done, v.Actor, folder.volume.VolumeRef, exact); err == nil {
		return exact.Path
	}
	return folder.path + "/" + human.EscapePath(norm.NFC.String(name))
}

func (ui *UI) fileWritten(v *request, folder fileLocation, text msg.Text, written client.VolumeWrite) error {
	if written.SafetySnapshot != "" {
		text = msg.Join(" ", text, msg.New("The previous version is in the snapshot %s.",
			written.SafetySnapshot[:state.ShortSnapshotID]))
	}
	ui.setFlash(v.Ctx, flash{Text: text})
	return v.Redirect(folder.url("files"))
}
