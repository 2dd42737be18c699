package webui

import (
	"hash/fnv"
	"io"
	"strings"
	"unicode"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/manager/auth"
)

func (ui *UI) registerPictures(app *fiber.App) {
	app.Get("/apps/picture/:container/:version", ui.data(ui.picture))
	app.Get("/containers/picture/:container", ui.page(ui.showPictureForm))
	app.Post("/containers/picture/:container", ui.uploading(ui.setPicture))
	app.Get("/containers/picture/take/:container", ui.page(ui.buttonOn("/containers/picture/:container")))
	app.Post("/containers/picture/take/:container", ui.page(ui.takePicture))
	app.Get("/containers/picture/remove/:container", ui.page(ui.buttonOn("/containers/picture/:container")))
	app.Post("/containers/picture/remove/:container", ui.page(ui.removePicture))
}

// face is how people recognise an app: its picture, or else letters on a colour.
type face struct {
	ID, Title string
	// Picture stands for the very picture; empty for none.
	Picture string
}

// Address is where the picture is; empty for none.
func (f face) Address() string {
	if f.Picture == "" {
		return ""
	}
	return "/apps/picture/" + f.ID + "/" + f.Picture
}

// Initials are the letters that stand for an app without a picture.
func (f face) Initials() string {
	var letters []rune
	between := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	for _, word := range strings.FieldsFunc(f.Title, between) {
		letters = append(letters, unicode.ToUpper([]rune(word)[0]))
	}
	return string(letters[:min(len(letters), 2)])
}

// hues is how many colours faces have, which app.css names hue-0 and so on.
const hues = 8

// Hue is the colour of an app's face: the same one everywhere and always.
func (f face) Hue() uint32 {
	sum := fnv.New32a()
	sum.Write([]byte(f.ID))
	return sum.Sum32() % hues
}

// picture serves an app's picture, which has another address once it is another one.
func (ui *UI) picture(v *request) error {
	container, err := id(v.Ctx, "container")
	if err != nil {
		return err
	}
	p, err := ui.svc.Apps.Picture(v.Actor, container)
	if err != nil {
		return err
	}
	v.Set(fiber.HeaderContentType, p.Type)
	v.Set(fiber.HeaderContentSecurityPolicy, "default-src 'none'; sandbox")
	v.Set(fiber.HeaderCacheControl, "private, max-age=31536000, immutable")
	return v.Send(p.Data)
}

type picturePage struct {
	frame
	Trail []crumb
	Face  face
	Back  string
	// CanTake says that the site can take a picture of the running app.
	CanTake bool
}

var pictureTemplate = parse("picture.html")

// Render writes the page.
func (p picturePage) Render(w io.Writer) error { return pictureTemplate.Execute(w, p) }

func (ui *UI) showPictureForm(v *request) error {
	view, err := ui.container(v)
	if err != nil {
		return err
	}
	if !view.Rights[auth.EditContainer] {
		return ui.notAllowed(v, view.Project, auth.EditContainer)
	}
	trail, err := ui.containerTrail(v, view.Project)
	if err != nil {
		return err
	}
	back := appSettingsPath + view.ID
	return render(v.Ctx, fiber.StatusOK, picturePage{
		frame: ui.frame(v, "Thumbnail"),
		Trail: append(trail, crumb{msg.Verbatim(view.Spec().Title), detailPath + view.ID}, crumb{"Settings", back}),
		Face:  face{view.ID, view.Spec().Title, view.Container.Picture},
		Back:  back,

		CanTake: ui.svc.Apps.TakesPictures(),
	})
}

func (ui *UI) setPicture(v *request) error {
	container, err := id(v.Ctx, "container")
	if err != nil {
		return err
	}
	if err := checkImageForm(v); err != nil {
		return err
	}
	err = withUploadedImage(v, func(file io.Reader) error {
		return ui.svc.Apps.SetPicture(v.UserContext(), v.Actor, container, file)
	})
	if err != nil {
		return ui.pictureRefused(v, container, err)
	}
	return v.Redirect("/containers/detail/" + container)
}

// pictureRefused leads back to the form with what is wrong; an error that has its own page is returned.
func (ui *UI) pictureRefused(v *request, container string, err error) error {
	_, fields, message, show := formError(v.Ctx, err)
	if !show {
		return err
	}
	if wrong := fields["picture"]; len(wrong) > 0 {
		message = wrong[0]
	}
	ui.setFlash(v.Ctx, flash{Bad: true, Text: message})
	return v.Redirect("/containers/picture/" + container)
}

// takePicture has the site's browser look at the app, and shows what came of it.
func (ui *UI) takePicture(v *request) error {
	container, err := id(v.Ctx, "container")
	if err != nil {
		return err
	}
	if err := ui.svc.Apps.TakePicture(v.UserContext(), v.Actor, container, v.Session); err != nil {
		return ui.pictureRefused(v, container, err)
	}
	ui.setFlash(v.Ctx, flash{Text: "The screenshot is now the thumbnail."})
	return v.Redirect("/containers/picture/" + container)
}

func (ui *UI) removePicture(v *request) error {
	container, err := id(v.Ctx, "container")
	if err != nil {
		return err
	}
	if err := ui.svc.Apps.RemovePicture(v.UserContext(), v.Actor, container); err != nil {
		return err
	}
	return v.Redirect("/containers/detail/" + container)
}
