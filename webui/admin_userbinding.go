package webui

import (
	"cmp"
	"io"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/client"
)

func (ui *UI) registerBindings(app *fiber.App) {
	app.Get("/kioscadmin/users/bind/:user", ui.page(ui.showBinding))
	app.Post("/kioscadmin/users/bind/:user", ui.page(ui.bindUser))
	app.Post("/kioscadmin/users/retire/:user", ui.page(ui.retireUser))
	app.Get("/kioscadmin/users/retire/:user", ui.page(ui.buttonOn("/kioscadmin/users/bind/:user")))
	app.Post("/kioscadmin/users/bind-all", ui.page(ui.bindAllUsers))
	app.Get("/kioscadmin/users/bind-all", ui.page(ui.buttonOn(usersList)))
}

// bindingPage compares an LDAP user with a directory entry, for an administrator to bind or retire the user.
type bindingPage struct {
	frame
	client.Binding
	Trail []crumb
	// To is the user name that was looked up.
	To string
	// Problem is why there is no entry to show.
	Problem msg.Text
	// Current means that the entry already logs in as this user.
	Current, CanRetire bool
}

var bindingTemplate = parse("admin_user_binding.html")

// Render writes the page.
func (p bindingPage) Render(w io.Writer) error { return bindingTemplate.Execute(w, p) }

func (ui *UI) showBinding(v *request) error {
	u, err := ui.userInPath(v)
	if err != nil {
		return err
	}
	p := bindingPage{
		frame: ui.frame(v, msg.New("Directory entry of %s", u.Name)),
		Trail: usersTrail,
		To:    cmp.Or(strings.TrimSpace(v.Query("to")), u.FormerName, u.Name),
	}
	found, err := ui.svc.People.BindUsers(v.UserContext(), v.Actor,
		client.BindInput{Name: u.Name, To: p.To, DryRun: true})
	switch fault.CodeOf(err) {
	case "":
		p.Binding = found[0]
		p.Current = p.Entry.ID == u.DirectoryID && (p.Entry.ID != "" || u.Active && p.Entry.Name == u.Name)
	case fault.Conflict, fault.Unavailable:
		p.User, p.Problem = u, msg.OfError(err)
	default:
		return err
	}
	p.CanRetire = !p.Current && u.FormerName == "" && (u.DecisionNeeded || !u.Active)
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) bindUser(v *request) error {
	u, err := ui.userInPath(v)
	if err != nil {
		return err
	}
	return ui.bindUsers(v, client.BindInput{
		Name:        u.Name,
		To:          strings.Clone(v.FormValue("to")),
		DirectoryID: strings.Clone(v.FormValue("directory_id")),
	})
}

func (ui *UI) bindAllUsers(v *request) error { return ui.bindUsers(v, client.BindInput{All: true}) }

func (ui *UI) bindUsers(v *request, in client.BindInput) error {
	done, err := ui.svc.People.BindUsers(v.UserContext(), v.Actor, in)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(done, func(b client.Binding) bool { return b.Error != "" }) {
		return fault.New(fault.Conflict, "Some users could not be bound. Review them individually in the user list.")
	}
	ui.setFlash(v.Ctx, flash{Text: "Saved."})
	return v.Redirect(usersList)
}

func (ui *UI) retireUser(v *request) error {
	u, err := ui.userInPath(v)
	if err != nil {
		return err
	}
	if _, err := ui.svc.People.RetireUser(v.UserContext(), v.Actor, u.Name); err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: "The account was retired, and its username is available again."})
	return v.Redirect(usersList)
}
