package webui

import (
	"cmp"
	"errors"
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/bundle"
	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/manager/service/bundles"
	"kiosc/manager/web/incoming"
)

// The web server streams request bodies only below /files/.
const (
	uploadCodePath = "/files/code/upload/"
	selectCodePath = "/files/code/select/"
)

// dropZone is the form that uploads code to a project. Container is optional.
type dropZone struct {
	CSRF, Project, Container string
}

// Limits tells users, and the page's script, how much they can upload.
func (dropZone) Limits() msg.Text {
	return msg.New("Up to %s and %d files.", msg.Bytes(int64(bundle.MaxSize)), bundle.MaxFiles)
}

// MaxSize and MaxEntries let the script fail before it sends anything.
func (dropZone) MaxSize() int64  { return bundle.MaxSize }
func (dropZone) MaxEntries() int { return bundle.MaxEntries }

// withFiles reads a form that uploads to a project, and passes on its files once the user is authorized.
func (ui *UI) withFiles(v *request, project string, limit int,
	take func(incoming.File) error) (map[string]string, error) {
	err := cmp.Or(ui.svc.Bundles.MayUpload(v.Actor, project), bundles.CheckLength(v.Request().Header.ContentLength()))
	var fields map[string]string
	if err == nil {
		fields, err = incoming.LargeForm(v.Ctx, limit, func(fields map[string]string, f incoming.File) error {
			if err := v.checkToken(fields); err != nil {
				return err
			}
			return take(f)
		})
	}
	if err != nil {
		v.Context().SetConnectionClose() // the rest of the body is unread
		return nil, err
	}
	return fields, v.checkToken(fields)
}

// selectCode tells the script which files of a folder to upload, so that skipped ones never leave the user's computer.
func (ui *UI) selectCode(v *request) error {
	project, err := id(v.Ctx, "project")
	if err != nil {
		return err
	}
	var ignore []byte
	var chosen *bundles.Selection
	_, err = ui.withFiles(v, project, 2, func(f incoming.File) (err error) {
		if f.Field == "ignore" {
			if ignore, err = io.ReadAll(io.LimitReader(f, bundle.MaxControlFile+1)); err != nil {
				return incoming.ErrBroken
			}
			return nil
		}
		chosen, err = ui.svc.Bundles.Select(v.UserContext(), v.Actor, project, f, ignore)
		return err
	})
	if err == nil && chosen == nil {
		err = fault.Field("file", "No file was submitted.")
	}
	if err != nil {
		return asSentence(err)
	}
	return v.JSON(fiber.Map{"keep": chosen.Keep, "skipped": skippedText(v, chosen.Skipped)})
}

// uploadCode stores a bundle, and leads to the form that deploys it.
func (ui *UI) uploadCode(v *request) error {
	project, err := id(v.Ctx, "project")
	if err != nil {
		return err
	}
	u, err := ui.svc.Bundles.NewUpload(v.Actor, project)
	if err != nil {
		v.Context().SetConnectionClose()
		return err
	}
	defer u.Close()
	fields, err := ui.withFiles(v, project, bundles.MaxUploadFiles,
		func(f incoming.File) error { return u.Add(f.Path, f) })
	if err != nil {
		return asSentence(err)
	}
	done, err := u.Finish(v.UserContext())
	if err != nil {
		return asSentence(err)
	}
	notes := fields["skipped"] + skippedText(v, done.Skipped)
	for _, warning := range done.Warnings {
		notes = languageOf(v.Ctx).Text(warning) + "\n" + notes
	}
	values := map[string]string{"bundle": done.ID, "name": done.Name, "config": done.Config,
		"container": fields["container"], "skipped": notes}
	if wantsJSON(v.Ctx) {
		return v.JSON(values)
	}
	return ui.deployFrom(v, project, func(name string) string { return values[name] })
}

// asSentence moves the errors of fields into the message, for a response that has no form.
func asSentence(err error) error {
	if invalid, ok := errors.AsType[*fault.Error](err); ok && invalid.Message == fault.CorrectFields {
		return fault.New(invalid.Code, invalid.Sentence())
	}
	return err
}

// shownSkips limits the skipped files that a page names.
const shownSkips = 20

// skippedText has one line per file, in the user's language.
func skippedText(v *request, skipped []bundle.Skip) string {
	var text strings.Builder
	language := languageOf(v.Ctx)
	for _, skip := range skipped[:min(len(skipped), shownSkips)] {
		name := human.Truncate(strings.Join(strings.Fields(skip.Path), " "), 200)
		text.WriteString(language.Text(msg.New("Skipped %s: %s", name, skip.Reason)) + "\n")
	}
	if more := len(skipped) - shownSkips; more > 0 {
		text.WriteString(language.Text(msg.New("Further files and folders skipped: %d", more)) + "\n")
	}
	return text.String()
}
