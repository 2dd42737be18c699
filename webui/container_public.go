package webui

import (
	"io"
	"strconv"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/sharing"
)

const (
	publicPath  = "/containers/public/"
	privatePath = "/containers/private/"
)

func (ui *UI) registerPublic(app *fiber.App) {
	app.Get(publicPath+":container", ui.page(ui.makePublic))
	app.Post(publicPath+":container", ui.page(ui.makePublic))
	app.Get(privatePath+":container", ui.page(ui.buttonOn(sharePath+":container")))
	app.Post(privatePath+":container", ui.page(ui.makePrivate))
	app.Get("/kioscadmin/overview/public-versions", ui.page(ui.adminPublic))
}

// publicAccess is the section of a version's Share page.
type publicAccess struct {
	sharing.Public
	Since when
	// Allowed is the site's setting.
	Allowed, CanChange bool
}

func (ui *UI) publicAccess(v *request, view *apps.ContainerView) (*publicAccess, error) {
	p, err := ui.svc.Sharing.Public(v.Actor, view.ID)
	return &publicAccess{p, ui.date(p.CreatedAt), ui.svc.Sharing.AllowsPublic(), view.Rights[auth.MakePublic]}, err
}

func (ui *UI) makePublic(v *request) error {
	view, p, err := ui.versionForm(v, auth.MakePublic)
	if err != nil {
		return err
	}
	now, err := ui.svc.Sharing.Public(v.Actor, view.ID)
	if err != nil {
		return err
	}
	p.frame, p.Cancel = ui.frame(v, msg.New("Public access to %s", view.Spec().Title)), sharePath+view.ID
	p.Warning = "Anyone who can reach this site will be able to use the app without an account, including all data " +
		"and secrets that it exposes. Do not make a version public if it shows personal data or runs its users' code."
	p.Submit, p.Danger = "Make public", true
	if now.Link.Public {
		p.Text, p.Submit = "The version is public. Changing its limits disconnects its visitors.", "Save"
	} else {
		now.MaxVisitors = sharing.DefaultLinkVisitors
	}
	p.Fields = linkLimitFields(now.MaxVisitors, now.Terms)
	if !ui.svc.Sharing.AllowsPublic() {
		p.Text, p.Warning, p.Fields, p.NoSubmit = sharing.ErrPublicDisabled.Message, "", nil, true
	}
	if v.Method() != fiber.MethodPost {
		return render(v.Ctx, fiber.StatusOK, p)
	}
	p.read(v.Ctx)
	visitors, _ := notation.Integer[int](p.value("max_visitors")) // the service rejects the 0 of invalid text
	in := sharing.PublicInput{MaxVisitors: visitors, Terms: p.value("terms")}
	if _, err := ui.svc.Sharing.MakePublic(v.UserContext(), v.Actor, view.ID, in); err != nil {
		return p.refused(v.Ctx, err)
	}
	ui.setFlash(v.Ctx, flash{Text: "The version is public."})
	return v.Redirect(sharePath + view.ID)
}

// linkLimitFields are the fields that share links and public versions have in common.
func linkLimitFields(visitors int, terms string) []field {
	return []field{{
		Name:     "max_visitors",
		Label:    "Maximum concurrent visitors",
		Kind:     "number",
		Required: true,
		Value:    strconv.Itoa(visitors),
		Help:     msg.New("Up to %d.", state.MaxLinkVisitors),
	}, {
		Name:  "terms",
		Label: "Terms of use",
		Kind:  "area",
		Rows:  2,
		Max:   state.MaxLinkTerms,
		Value: terms,
		Help:  "Optional text that visitors must accept before they open the app.",
	}}
}

func (ui *UI) makePrivate(v *request) error {
	container, err := id(v.Ctx, "container")
	if err == nil {
		err = ui.svc.Sharing.MakePrivate(v.UserContext(), v.Actor, container)
	}
	if err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: "The version is private, and its public visitors were disconnected."})
	return v.Redirect(sharePath + container)
}

type adminPublicPage struct {
	adminFrame
	Allowed bool
	Rows    []publicAccess
}

var adminPublicTemplate = parse("admin_public.html", "admin.html")

// Render writes the page.
func (p adminPublicPage) Render(w io.Writer) error { return adminPublicTemplate.Execute(w, p) }

func (ui *UI) adminPublic(v *request) error {
	all, err := ui.svc.Sharing.AllPublic(v.Actor)
	if err != nil {
		return err
	}
	p := adminPublicPage{adminFrame: ui.adminFrame(v, "public-versions"), Allowed: ui.svc.Sharing.AllowsPublic()}
	for _, one := range all {
		p.Rows = append(p.Rows, publicAccess{Public: one, Since: ui.date(one.CreatedAt)})
	}
	return render(v.Ctx, fiber.StatusOK, p)
}
