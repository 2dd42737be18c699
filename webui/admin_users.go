package webui

import (
	"io"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/client"
)

func (ui *UI) registerUsers(app *fiber.App) {
	app.Get("/kioscadmin/overview/users", ui.page(ui.adminUsers))
	app.Get("/kioscadmin/users/create", ui.page(ui.showCreateUser))
	app.Post("/kioscadmin/users/create", ui.page(ui.createUser))
	app.Get("/kioscadmin/users/update/:user", ui.page(ui.showUpdateUser))
	app.Post("/kioscadmin/users/update/:user", ui.page(ui.updateUser))
	app.Post("/kioscadmin/users/password/:user", ui.page(ui.resetPassword))
	app.Get("/kioscadmin/users/password/:user", ui.page(ui.buttonOn(userPath+":user")))
	ui.registerUser(app)
	ui.registerBindings(app)
}

// userRow is a user in the list.
type userRow struct {
	client.Account
	Created, LoggedIn when
	Method            msg.Text
	// Local says that Kiosc itself knows the password.
	Local bool
	LDAP  bool
}

func (ui *UI) userRow(u client.Account) userRow {
	row := userRow{Account: u, Created: ui.date(u.CreatedAt), LoggedIn: ui.optionalDate(u.LastLogin)}
	switch state.AuthType(u.AuthType) {
	case state.AuthLocal:
		row.Local, row.Method = true, "Password"
	case state.AuthLDAP:
		row.LDAP, row.Method = true, msg.Verbatim("LDAP")
	default:
		row.Method = msg.Verbatim("OpenID Connect")
	}
	return row
}

type adminUsersPage struct {
	adminFrame
	Rows  []userRow
	Pager pager
	// Alike are names that differ in case only.
	Alike []string
	// Undecided are the users who need a decision. Rebuilt counts the active ones.
	Undecided []client.Account
	Rebuilt   int
}

// passwordPage is the only page that ever has a generated password.
type passwordPage struct {
	frame
	Name, Password string
}

var (
	adminUsersTemplate = parse("admin_users.html", "admin_parts.html", "admin.html")
	passwordTemplate   = parse("password.html")
)

// Render writes the page.
func (p adminUsersPage) Render(w io.Writer) error { return adminUsersTemplate.Execute(w, p) }

// Render writes the page.
func (p passwordPage) Render(w io.Writer) error { return passwordTemplate.Execute(w, p) }

func (ui *UI) adminUsers(v *request) error {
	p, q := adminUsersPage{adminFrame: ui.adminFrame(v, "users")}, queryOf(v).findingBy("Username, name or email")
	page, err := ui.svc.People.UserPage(v.Actor, func(all []*state.User) []*state.User {
		all, p.Pager = pageOf(q, usersList, all, func(u *state.User) []string {
			return []string{u.Name, u.FullName, u.Email}
		})
		return all
	})
	if err != nil {
		return err
	}
	p.Alike, p.Undecided = page.Alike, page.Undecided
	for _, u := range page.Users {
		p.Rows = append(p.Rows, ui.userRow(u))
	}
	for _, u := range page.Undecided {
		if u.Active {
			p.Rebuilt++
		}
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

const usersList = "/kioscadmin/overview/users"

var usersTrail = []crumb{{"Users", usersList}}

// userFields are the fields of the form for a user.
func userFields() []field {
	return []field{
		{Name: "name", Label: "Full name", Max: 255},
		{Name: "email", Label: "Email", Max: 254},
		{Name: "is_superuser", Label: "Superuser", Kind: "check",
			Help: "Can administer the site and has all permissions in every project."},
		{Name: "is_active", Label: "Active", Kind: "check", Help: "Deactivated users cannot log in or use API tokens."},
	}
}

func (p *formPage) userInput(name string) client.AccountInput {
	fullName, email := p.value("name"), p.value("email")
	superuser, active := p.value("is_superuser") != "", p.value("is_active") != ""
	return client.AccountInput{Name: name, FullName: &fullName, Email: &email, Superuser: &superuser, Active: &active}
}

func (ui *UI) createUserPage(v *request) (formPage, error) {
	p := formPage{
		frame:  ui.frame(v, "Create user"),
		Trail:  usersTrail,
		Action: "/kioscadmin/users/create",
		Submit: "Create user",
		Cancel: usersList,
		Text: "Kiosc generates a password and shows it on the next page. LDAP and OpenID Connect users are created " +
			"automatically at their first login.",
		Fields: append([]field{{Name: "username", Label: "Username", Required: true, Max: 150}}, userFields()...),
	}
	p.Fields[len(p.Fields)-1].Value = "true"
	err := v.Actor.CheckAdmin()
	return p, err
}

func (ui *UI) showCreateUser(v *request) error {
	p, err := ui.createUserPage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) createUser(v *request) error {
	p, err := ui.createUserPage(v)
	if err != nil {
		return err
	}
	p.read(v.Ctx)
	made, err := ui.svc.People.CreateUser(v.UserContext(), v.Actor, p.userInput(p.value("username")))
	if err != nil {
		return p.refused(v.Ctx, err)
	}
	return render(v.Ctx, fiber.StatusOK, passwordPage{ui.frame(v, "User created"), made.Name, made.Password})
}

func (ui *UI) userInPath(v *request) (client.Account, error) {
	user, err := id(v.Ctx, "user")
	if err != nil {
		return client.Account{}, err
	}
	return ui.svc.People.User(v.Actor, user)
}

func (ui *UI) updateUserPage(v *request) (p formPage, u client.Account, err error) {
	if u, err = ui.userInPath(v); err != nil {
		return p, u, err
	}
	p = formPage{
		frame:  ui.frame(v, msg.New("Edit %s", u.Name)),
		Trail:  []crumb{{"Users", usersList}, {msg.Verbatim(u.Name), userPath + u.ID}},
		Action: "/kioscadmin/users/update/" + u.ID,
		Submit: "Save",
		Cancel: userPath + u.ID,
		Fields: userFields(),
	}
	if u.AuthType == string(state.AuthLDAP) && !u.Active && u.DirectoryID == "" && u.FormerName == "" {
		p.Warning = "If you activate this account, the person who now has its username in the directory gets it."
	}
	values := map[string]string{"name": u.FullName, "email": u.Email,
		"is_superuser": map[bool]string{true: "true"}[u.Superuser],
		"is_active":    map[bool]string{true: "true"}[u.Active]}
	for i := range p.Fields {
		p.Fields[i].Value = values[p.Fields[i].Name]
	}
	return p, u, nil
}

func (ui *UI) showUpdateUser(v *request) error {
	p, _, err := ui.updateUserPage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) updateUser(v *request) error {
	p, u, err := ui.updateUserPage(v)
	if err != nil {
		return err
	}
	p.read(v.Ctx)
	in := p.userInput(u.Name)
	if *in.Superuser == u.Superuser {
		in.Superuser = nil // who is one by a group stays one by that
	}
	if _, err := ui.svc.People.ChangeUser(v.UserContext(), v.Actor, in); err != nil {
		return p.refused(v.Ctx, err)
	}
	ui.setFlash(v.Ctx, flash{Text: "Saved."})
	return v.Redirect(userPath + u.ID)
}

func (ui *UI) resetPassword(v *request) error {
	_, u, err := ui.updateUserPage(v)
	if err != nil {
		return err
	}
	changed, err := ui.svc.People.ChangeUser(v.UserContext(), v.Actor,
		client.AccountInput{Name: u.Name, GeneratePassword: true})
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, passwordPage{ui.frame(v, "Password reset"), u.Name, changed.Password})
}
