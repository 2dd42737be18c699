package webui

import (
	"io"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/manager/service/projects"
)

// userPath is the page of a user, without the ID.
const userPath = "/kioscadmin/users/detail/"

func (ui *UI) registerUser(app *fiber.App) {
	app.Get(userPath+":user", ui.page(ui.showUser))
	app.Post("/kioscadmin/users/logout/:user", ui.page(ui.logOutUser))
	app.Get("/kioscadmin/users/logout/:user", ui.page(ui.buttonOn(userPath+":user")))
	app.Post("/kioscadmin/users/revoke/:user/:token", ui.page(ui.revokeUserToken))
	app.Get("/kioscadmin/users/revoke/:user/:token", ui.page(ui.buttonOn(userPath+":user")))
}

// userTokenRow is a valid API token of a user.
type userTokenRow struct {
	ID, Name      string
	Created, Used when
	Expires       when
}

type userPage struct {
	adminFrame
	User     userRow
	Roles    []projects.UserRole
	Sessions int
	Tokens   []userTokenRow
}

var userTemplate = parse("admin_user.html", "admin_parts.html", "admin.html")

// Render writes the page.
func (p userPage) Render(w io.Writer) error { return userTemplate.Execute(w, p) }

func (ui *UI) showUser(v *request) error {
	u, err := ui.userInPath(v)
	if err != nil {
		return err
	}
	p := userPage{adminFrame: ui.adminSubpage(v, "users", msg.Verbatim(u.Name)), User: ui.userRow(u)}
	if p.Roles, err = ui.svc.Projects.RolesOf(v.Actor, u.ID); err != nil {
		return err
	}
	sessions, err := ui.svc.People.SessionsOf(v.Actor, u.ID)
	if err != nil {
		return err
	}
	p.Sessions = len(sessions)
	tokens, err := ui.svc.People.TokensOf(v.Actor, u.ID)
	if err != nil {
		return err
	}
	for _, t := range tokens {
		if t.ExpiresAt == nil || t.ExpiresAt.After(time.Now()) {
			p.Tokens = append(p.Tokens,
				userTokenRow{t.ID, t.Name, ui.date(t.CreatedAt), ui.optionalDate(t.UsedAt),
					ui.optionalDate(t.ExpiresAt)})
		}
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) optionalDate(t *time.Time) when {
	if t == nil {
		return ""
	}
	return ui.date(*t)
}

func (ui *UI) logOutUser(v *request) error {
	u, err := ui.userInPath(v)
	if err != nil {
		return err
	}
	out, err := ui.svc.People.LogOutUser(v.UserContext(), v.Actor, u.ID)
	if err != nil {
		return err
	}
	text := msg.New("%s was logged out everywhere.", u.Name)
	if out.Tokens > 0 && u.Active {
		text = msg.Join(" ", text, msg.Plural(out.Tokens, "%d API token remains valid.", "%d API tokens remain valid."))
	}
	ui.setFlash(v.Ctx, flash{Text: text})
	return v.Redirect(userPath + u.ID)
}

func (ui *UI) revokeUserToken(v *request) error {
	u, err := ui.userInPath(v)
	if err != nil {
		return err
	}
	token, err := id(v.Ctx, "token")
	if err != nil {
		return err
	}
	if err := ui.svc.People.DeleteTokenOf(v.UserContext(), v.Actor, u.ID, token); err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: "The API token was revoked."})
	return v.Redirect(userPath + u.ID)
}
