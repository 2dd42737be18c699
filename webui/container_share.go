package webui

import (
	"cmp"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/sharing"
)

const sharePath = "/containers/share/"

func (ui *UI) registerLinks(app *fiber.App) {
	app.Get(sharePath+":container", ui.page(ui.showShare))
	// The dialog loads its content with a POST, because that needs the CSRF token, which the scripts of apps lack.
	app.Post(sharePath+":container", ui.page(ui.showShare))
	app.Get("/containers/links/:container", ui.page(ui.showLinks(false)))
	app.Get("/containers/links/create/:container", ui.page(ui.showLinks(true)))
	app.Post("/containers/links/create/:container", ui.page(ui.createLink))
	for action, h := range map[string]handler{"extend": ui.extendLink, "revoke": ui.revokeLink} {
		path := "/containers/links/" + action + "/:container/:link"
		app.Post(path, ui.page(h))
		app.Get(path, ui.page(ui.buttonOn("/containers/links/:container")))
	}
}

// sharePage shows who has access to an app, its URLs and its links. The Share dialog has the same content.
type sharePage struct {
	frame
	ID, Name, Project, ProjectTitle string
	Trail                           []crumb
	ShortURL, URL                   string
	Access                          appAccess
	// CanShare is the permission to manage links. MaxDays is 0 if the site has disabled them.
	CanShare, Admin bool
	MaxDays         int
	Links           []linkRow
	Form            formPage
	FormOpen        bool
	// Frozen is set for a published version, whose ShortURL is its permanent URL.
	Frozen *publicAccess
	// Stopped means that reviewers cannot open the app.
	Stopped bool
	// Created is the new link. No other response contains its URL.
	Created *createdLink
	// Done is the result of an action in the dialog. The page uses a flash message instead.
	Done msg.Text
}

// appAccess lists who can open an app with an account.
type appAccess struct {
	Members []memberRow
	// More is the number of members that are not listed.
	More                int
	Public              bool
	Blocked, Restricted bool
	CanView, CanManage  bool
}

// listedMembers is how many members the Share page names.
const listedMembers = 5

// linkRow is an active link.
type linkRow struct {
	ID, Label, Issuer string
	Password, Review  bool
	Visitors          int
	MaxVisitors       int
	Used, Expires     when
	// Days are the visits of a review, the newest first, and Visits their sum.
	Days   []state.DayVisits
	Visits int
	// Extension is the number of days in the form that extends the link, and Error why it was rejected.
	Extension string
	Error     msg.Text
}

type createdLink struct {
	URL, Label       string
	Password, Review bool
}

var shareTemplate = parse("share.html")

// Render writes the page.
func (p sharePage) Render(w io.Writer) error { return shareTemplate.Execute(w, p) }

// IsReview reports whether the form is set to a review link.
func (p sharePage) IsReview() bool { return p.Form.value("review") != "" }

// Field returns a field of the form for a new link.
func (p sharePage) Field(name string) (f field) {
	if at := slices.IndexFunc(p.Form.Fields, func(f field) bool { return f.Name == name }); at >= 0 {
		f = p.Form.Fields[at]
	}
	return f
}

// sharePage builds the page, without its frame, for a user who has the given permission.
func (ui *UI) sharePage(v *request, right auth.Right) (p sharePage, err error) {
	view, err := ui.container(v)
	if parent := view.Page().Parent; err == nil && parent != "" { // an instance is shared through its container
		view, err = ui.svc.Apps.Container(v.Actor, parent)
	}
	if err != nil {
		return p, err
	}
	if !view.Rights[right] {
		return p, errNotAllowed
	}
	site := cmp.Or(ui.opts.Site, v.BaseURL())
	p = sharePage{
		ID:           view.ID,
		Name:         view.Spec().Title,
		Project:      view.Project,
		ProjectTitle: view.ProjectTitle,
		ShortURL:     site + sharedPath(&view),
		URL:          site + appURL(view.ID, view.Spec().Path),
		CanShare:     view.Rights[auth.ShareApp],
		Admin:        v.Actor.Administers(),
		MaxDays:      ui.svc.Sharing.LinkDays(),
		Stopped:      view.Status().State != state.Running && !view.Status().Starting(),
	}
	p.Form.Fields = linkFields(p.MaxDays)
	if view.Container.Version != nil {
		if p.Frozen, err = ui.publicAccess(v, &view); err != nil {
			return p, err
		}
	}
	if p.Trail, err = ui.instanceTrail(v, view); err != nil {
		return p, err
	}
	if p.Access, err = ui.accessTo(v, view); err != nil || !p.CanShare {
		return p, err
	}
	p.Links, err = ui.linkRows(v, view.ID)
	return p, err
}

func (ui *UI) accessTo(v *request, view apps.ContainerView) (a appAccess, err error) {
	project, err := ui.svc.Projects.Get(v.Actor, view.Project)
	if err != nil {
		return a, err
	}
	opens := func(role state.Role) bool { return auth.Can(state.User{Active: true}, role, auth.ProxyContainer) }
	a = appAccess{
		Public:     opens(project.PublicAccess),
		Blocked:    project.Access != nil && project.Access.Blocked,
		Restricted: project.Access != nil && project.Access.Restricted,
		CanView:    view.Rights[auth.ViewMembers],
		CanManage:  view.Rights[auth.UpdateMembers],
	}
	if !a.CanView {
		return a, nil
	}
	members, err := ui.svc.Projects.Members(v.Actor, view.Project)
	for _, m := range members {
		switch {
		case !m.User.Active || !opens(m.Role):
		case len(a.Members) < listedMembers:
			a.Members = append(a.Members, rowOfMember(m, v.Actor, false, nil))
		default:
			a.More++
		}
	}
	return a, err
}

func (ui *UI) linkRows(v *request, container string) (rows []linkRow, err error) {
	links, err := ui.svc.Sharing.Links(v.Actor, container)
	for _, l := range links {
		row := linkRow{
			ID:          l.ID,
			Label:       l.Label,
			Issuer:      l.Issuer,
			Password:    l.PasswordHash != "",
			Review:      l.Review,
			Visitors:    l.Visitors,
			MaxVisitors: l.MaxVisitors,
			Used:        ui.date(l.UsedAt),
			Expires:     ui.date(l.ExpiresAt),
			Extension:   strconv.Itoa(min(ui.svc.Sharing.LinkDays(), 365)),
		}
		for _, day := range slices.Backward(l.Visits) {
			row.Days, row.Visits = append(row.Days, day), row.Visits+day.Visits
		}
		rows = append(rows, row)
	}
	return rows, err
}

func linkFields(days int) []field {
	return append([]field{{
		Name: "review",
	}, {
		Name:     "label",
		Label:    "Label",
		Required: true,
		Max:      state.MaxLinkLabel,
		Help:     "Names the recipient; visitors and the app see it, except with a review link.",
	}, {
		Name:     "days",
		Label:    "Expires after (days)",
		Kind:     "number",
		Required: true,
		Value:    strconv.Itoa(min(days, sharing.DefaultLinkDays)),
		Help:     msg.New("Up to %d; you can extend the link later.", days),
	}, {
		Name:  "password",
		Label: "Password",
		Kind:  "password",
		Help:  "Optional; send it separately from the link.",
	}}, linkLimitFields(sharing.DefaultLinkVisitors, "")...)
}

// sendShare responds with the page, or with the dialog's content. That has no CSRF token: the script adds its page's.
func (ui *UI) sendShare(v *request, status int, p sharePage) error {
	if v.Method() != fiber.MethodPost || !wantsJSON(v.Ctx) {
		p.frame = ui.frame(v, msg.New("Share %s", p.Name))
		return render(v.Ctx, status, p)
	}
	p.frame = frame{Language: languageOf(v.Ctx), Assets: ui.assets}
	var html strings.Builder
	if err := shareTemplate.part(&html, p.Language, "dialog", p); err != nil {
		return err
	}
	return v.Status(status).JSON(fiber.Map{"html": html.String()})
}

func (ui *UI) showShare(v *request) error {
	p, err := ui.sharePage(v, auth.ProxyContainer)
	if err != nil {
		return err
	}
	return ui.sendShare(v, fiber.StatusOK, p)
}

func (ui *UI) showLinks(formOpen bool) handler {
	return func(v *request) error {
		p, err := ui.sharePage(v, auth.ShareApp)
		if err != nil {
			return err
		}
		p.FormOpen = formOpen
		return ui.sendShare(v, fiber.StatusOK, p)
	}
}

func (ui *UI) createLink(v *request) error {
	p, err := ui.sharePage(v, auth.ShareApp)
	if err != nil {
		return err
	}
	form := &p.Form
	form.read(v.Ctx)
	// The service rejects the 0 that invalid text yields.
	days, _ := notation.Count(form.value("days"), notation.Day)
	visitors, _ := notation.Integer[int](form.value("max_visitors"))
	l, secret, refused := ui.svc.Sharing.CreateLink(v.UserContext(), v.Actor, p.ID, sharing.LinkInput{
		Label:       form.value("label"),
		Review:      p.IsReview(),
		Terms:       form.value("terms"),
		Days:        days,
		MaxVisitors: visitors,
		Password:    v.FormValue("password"),
	})
	if refused != nil {
		status, fields, message, show := formError(v.Ctx, refused)
		if !show || p.MaxDays == 0 {
			return refused
		}
		for i := range form.Fields {
			f := &form.Fields[i]
			if f.Errors = fields[f.Name]; f.Kind == "password" {
				f.Value = ""
			}
		}
		form.Error, p.FormOpen = message, true
		return ui.sendShare(v, status, p)
	}
	form.Fields = linkFields(p.MaxDays)
	p.Stopped = p.Stopped && (p.Frozen == nil || !l.Review) // the link has started the version
	p.Created = &createdLink{
		URL:      cmp.Or(ui.opts.Site, v.BaseURL()) + sharing.LinkPath + secret,
		Label:    l.Label,
		Password: l.PasswordHash != "",
		Review:   l.Review,
	}
	if p.Links, err = ui.linkRows(v, p.ID); err != nil {
		return err
	}
	return ui.sendShare(v, fiber.StatusOK, p)
}

func (ui *UI) extendLink(v *request) error {
	p, link, err := ui.linkOnPage(v)
	if err != nil {
		return err
	}
	days, _ := notation.Count(v.FormValue("days"), notation.Day) // as in createLink
	l, err := ui.svc.Sharing.ExtendLink(v.UserContext(), v.Actor, p.ID, link, days)
	if err == nil {
		return ui.linksChanged(v, p, msg.New("The link for %s was extended. Its URL is unchanged.", l.Label))
	}
	status, fields, message, show := formError(v.Ctx, err)
	at := slices.IndexFunc(p.Links, func(row linkRow) bool { return row.ID == link })
	if !show || at < 0 || p.MaxDays == 0 {
		return err
	}
	p.Links[at].Extension, p.Links[at].Error = v.FormValue("days"), cmp.Or(msg.Join(" ", fields["days"]...), message)
	return ui.sendShare(v, status, p)
}

func (ui *UI) revokeLink(v *request) error {
	p, link, err := ui.linkOnPage(v)
	if err != nil {
		return err
	}
	if err := ui.svc.Sharing.RevokeLink(v.UserContext(), v.Actor, p.ID, link); err != nil {
		return err
	}
	return ui.linksChanged(v, p, "The link was revoked, and its visitors were disconnected.")
}

func (ui *UI) linkOnPage(v *request) (p sharePage, link string, err error) {
	if link, err = id(v.Ctx, "link"); err == nil {
		p, err = ui.sharePage(v, auth.ShareApp)
	}
	return p, link, err
}

func (ui *UI) linksChanged(v *request, p sharePage, done msg.Text) (err error) {
	if !wantsJSON(v.Ctx) {
		ui.setFlash(v.Ctx, flash{Text: done})
		return v.Redirect(sharePath + p.ID)
	}
	if p.Links, err = ui.linkRows(v, p.ID); err != nil {
		return err
	}
	p.Done = done
	return ui.sendShare(v, fiber.StatusOK, p)
}
