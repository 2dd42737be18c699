package webui

import (
	"cmp"
	"io"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/projects"
)

func (ui *UI) registerInvites(app *fiber.App) {
	app.Get("/project/invites/create/:project", ui.page(ui.showInvite))
	app.Post("/project/invites/create/:project", ui.page(ui.invite))
	app.Post("/project/invites/revoke/:invite", ui.page(ui.revokeInvite))
	app.Post("/project/invites/resend/:invite", ui.page(ui.resendInvite))
	app.Get("/project/invites/revoke/:invite", ui.page(ui.buttonOn("/")))
	app.Get("/project/invites/resend/:invite", ui.page(ui.buttonOn("/")))
	app.Get(projects.InvitePath+":secret", ui.open(ui.showAccept))
	app.Post(projects.InvitePath+":secret", ui.page(ui.accept))
	app.Post("/project/invites/new/:secret", ui.open(ui.acceptAsNew))
}

// inviteRow is an open invite.
type inviteRow struct {
	ID, Email, Issuer string
	Expires           when
	Role              state.Role
}

func (ui *UI) inviteRows(v *request, project string) (rows []inviteRow, err error) {
	invites, err := ui.svc.Projects.Invites(v.Actor, project)
	for _, i := range invites {
		rows = append(rows, inviteRow{i.ID, i.Email, i.Issuer, ui.date(i.ExpiresAt), i.Role})
	}
	return rows, err
}

// inviteShownPage is the only page that ever has an invite's link.
type inviteShownPage struct {
	frame
	Project     string
	Link, Email string
	Expires     when
	// Sent says that the link was sent by mail; it is not shown then. Problem says why it wasn't; empty for no mail
	// server.
	Sent    bool
	Problem msg.Text
	SignUp  signUp
}

type acceptPage struct {
	frame
	Project string
	Role    state.Role
	Issuer  string
	Secret  string
	Next    string // of the login
	Expires when
	// External is as in signUp.
	External bool
	// LoggedIn says that the visitor has an account already. Fields make one, where the site has accounts of its own.
	LoggedIn bool
	Fields   []field
	Error    msg.Text
}

var (
	inviteTemplate      = parse("invite.html", "invite_parts.html")
	inviteShownTemplate = parse("invite_shown.html", "invite_parts.html")
	acceptTemplate      = parse("accept.html")
)

// Render writes the page.
func (p inviteShownPage) Render(w io.Writer) error { return inviteShownTemplate.Execute(w, p) }

// Render writes the page.
func (p acceptPage) Render(w io.Writer) error { return acceptTemplate.Execute(w, p) }

// Render writes the page.
func (p invitePage) Render(w io.Writer) error { return inviteTemplate.Execute(w, p) }

// signUp says how the recipient of an invitation gets an account.
type signUp struct {
	// Allowed means that the link creates one. External means that the site has a directory or single sign-on.
	Allowed, External bool
	// Admin means that the user who invites can create accounts.
	Admin bool
}

func (ui *UI) signUp(v *request, allowed bool) signUp {
	return signUp{Allowed: allowed, External: ui.hasExternalLogin(), Admin: v.Actor.Administers()}
}

func (ui *UI) hasExternalLogin() bool {
	return len(ui.svc.People.Domains()) > 0 || ui.svc.People.OpenIDName() != ""
}

type invitePage struct {
	formPage
	SignUp signUp
}

func (ui *UI) invitePage(v *request) (p invitePage, view projects.View, err error) {
	view, err = ui.viewedFor(v, auth.Invite)
	if err != nil {
		return p, view, err
	}
	role := field{Name: "role", Label: "Role", Kind: "select", Value: v.Query("role", string(state.Guest)),
		Help: "Viewers see no apps, guests can open them, contributors can also create them, and delegates can also " +
			"manage members."}
	for _, r := range givable(view) {
		role.Options = append(role.Options, option{string(r), msg.Enum(r)})
	}
	members := "/project/members/" + view.ID
	p.SignUp = ui.signUp(v, ui.svc.Projects.OffersSignUp(v.Actor))
	p.formPage = formPage{
		frame: ui.frame(v, "Invite a member"),
		Trail: append(trailOf(view), crumb{msg.Verbatim(view.Title), "/project/" + view.ID}, crumb{"Members", members}),
		Fields: []field{
			{Name: "email", Label: "Email", Required: true, Max: 254, Value: v.Query("email")},
			role,
			{Name: "message", Label: "Message", Kind: "area", Rows: 3, Max: state.MaxInviteMessage,
				Help: "Optional text for the invitation email."},
		},
		Action: "/project/invites/create/" + view.ID,
		Cancel: members,
	}
	return p, view, nil
}

func (ui *UI) showInvite(v *request) error {
	p, _, err := ui.invitePage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) invite(v *request) error {
	p, view, err := ui.invitePage(v)
	if err != nil {
		return err
	}
	p.read(v.Ctx)
	i, secret, err := ui.svc.Projects.Invite(v.UserContext(), v.Actor, view.ID,
		projects.InviteInput{Email: p.value("email"), Role: state.Role(p.value("role")), Message: p.value("message")})
	if err != nil {
		status, fields, message, show := formError(v.Ctx, err)
		if !show {
			return err
		}
		for i := range p.Fields {
			p.Fields[i].Errors = fields[p.Fields[i].Name]
		}
		p.Error = message
		return render(v.Ctx, status, p)
	}
	return ui.showLink(v, i, secret)
}

// showLink sends an invite's link, or shows it, once.
func (ui *UI) showLink(v *request, i state.Invite, secret string) error {
	link := cmp.Or(ui.opts.Site, v.BaseURL()) + projects.InvitePath + secret
	sent, problem, err := ui.svc.Projects.MailInvite(v.UserContext(), v.Actor, i, link)
	if err != nil {
		return err
	}
	if sent {
		link = ""
	}
	return render(v.Ctx, fiber.StatusOK, inviteShownPage{
		frame:   ui.frame(v, "Invitation created"),
		Project: i.Project,
		Link:    link,
		Email:   i.Email,
		Expires: ui.date(i.ExpiresAt),
		Sent:    sent,
		Problem: problem,
		SignUp:  ui.signUp(v, ui.svc.Projects.AllowsSignUp(i)),
	})
}

func (ui *UI) revokeInvite(v *request) error {
	invite, err := id(v.Ctx, "invite")
	if err != nil {
		return err
	}
	i, err := ui.svc.Projects.InviteByID(v.Actor, invite)
	if err != nil {
		return err
	}
	if err := ui.svc.Projects.RevokeInvite(v.UserContext(), v.Actor, invite); err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: "The invitation was revoked."})
	return v.Redirect("/project/members/" + i.Project)
}

func (ui *UI) resendInvite(v *request) error {
	invite, err := id(v.Ctx, "invite")
	if err != nil {
		return err
	}
	i, secret, err := ui.svc.Projects.ResendInvite(v.UserContext(), v.Actor, invite)
	if err != nil {
		return err
	}
	return ui.showLink(v, i, secret)
}

// accountFields make an account of Kiosc's own.
func accountFields() []field {
	return []field{{Name: "username", Label: "Username", Required: true, Max: 150},
		{Name: "name", Label: "Full name", Max: 255},
		{Name: "password", Label: "Password", Kind: "password", Required: true, Help: "At least 8 characters."}}
}

// acceptPage is shown to everybody with the link, who has to log in or to make an account to use it.
func (ui *UI) acceptPage(c *fiber.Ctx) (p acceptPage, err error) {
	secret := c.Params("secret")
	i, err := ui.svc.Projects.FindInvite(secret)
	if err != nil {
		return p, err
	}
	p = acceptPage{
		frame:    ui.plainFrame(c, msg.New("Invitation to %s", i.ProjectTitle)),
		Project:  i.ProjectTitle,
		Role:     i.Role,
		Issuer:   i.Issuer,
		Secret:   secret,
		Expires:  ui.date(i.ExpiresAt),
		External: ui.hasExternalLogin(),
		Next:     projects.InvitePath + secret,
	}
	if v, err := ui.visit(c); err == nil {
		p.frame, p.LoggedIn = ui.frameAbout(v, p.Title), true
	} else if ui.svc.Projects.AllowsSignUp(i.Invite) {
		p.Fields, p.CSRF = accountFields(), auth.CSRFToken(ui.loginSecret(c))
	}
	return p, nil
}

func (ui *UI) showAccept(c *fiber.Ctx) error {
	p, err := ui.acceptPage(c)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, p)
}

func (ui *UI) accept(v *request) error {
	i, err := ui.svc.Projects.AcceptInvite(v.UserContext(), v.Actor, v.Params("secret"))
	if err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: "Welcome to the project."})
	return v.Redirect("/project/" + i.Project)
}

func (ui *UI) acceptAsNew(c *fiber.Ctx) error {
	p, err := ui.acceptPage(c)
	if err != nil {
		return err
	}
	form := formPage{Fields: accountFields()}
	form.read(c)
	name, password := form.value("name"), c.FormValue("password")
	accepted, err := ui.svc.Projects.AcceptInviteAsNew(c.UserContext(), p.Secret,
		client.AccountInput{Name: form.value("username"), FullName: &name, Password: &password})
	if err != nil {
		status, fields, message, show := formError(c, err)
		if !show {
			return err
		}
		for i := range form.Fields {
			form.Fields[i].Errors = fields[form.Fields[i].Name]
		}
		form.Fields[len(form.Fields)-1].Value = ""
		p.Fields, p.Error = form.Fields, message
		return render(c, status, p)
	}
	next := "/project/" + accepted.Project
	// Without the login form's token, an app's script could log its visitor in to an account of its own.
	if auth.CheckCSRF(ui.cookie(c, loginCookie), c.FormValue("csrf_token")) {
		if secret, err := ui.svc.People.LogIn(c.UserContext(), form.value("username"), password,
			clientAddress(c)); err == nil {
			ui.setFlash(c, flash{Text: "Your account was created. Welcome to the project."})
			return ui.enter(c, secret, next)
		}
	}
	ui.setFlash(c, flash{Text: "Your account was created. Log in to continue."})
	return c.Redirect("/login/?next=" + next)
}
