package webui

import (
	"cmp"
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/people"
	"kiosc/manager/service/projects"
)

func (ui *UI) registerMembers(app *fiber.App) {
	app.Get("/project/members/:project", ui.page(ui.members))
	for path, h := range map[string]handler{"create": ui.setRole, "update": ui.setRole, "delete": ui.removeRole,
		"leave": ui.leave} {
		app.Post("/project/members/"+path+"/:project", ui.page(h))
		app.Get("/project/members/"+path+"/:project", ui.page(ui.buttonOn("/project/members/:project")))
	}
	app.Get("/project/members/transfer/:project", ui.page(ui.showTransfer))
	app.Post("/project/members/transfer/:project", ui.page(ui.transfer))
}

// memberRow is a member as the list shows one.
type memberRow struct {
	ID, Name, FullName, Email string
	Active, Self              bool
	Role                      state.Role
	// Why tells where the role is from, where it isn't given in the project itself.
	Why msg.Text
	// Choices are the roles that the visitor may give the member; none where that isn't possible.
	Choices   []roleChoice
	CanRemove bool
}

type roleChoice struct {
	Role state.Role
	Here bool
}

type membersPage struct {
	frame
	Project     projectHead
	Rows        []memberRow
	CanUpdate   bool
	CanTransfer bool
	CanInvite   bool
	CanLeave    bool
	User        field // of the form for a new member
	Role        field
	// Unknown is an email address that was entered and belongs to no user, who can be invited instead.
	Unknown string
	Invites []inviteRow
	Error   msg.Text

	Requests []accessRequestRow
}

var membersTemplate = parse("members.html", "access_requests.html")

// Render writes the page.
func (p membersPage) Render(w io.Writer) error { return membersTemplate.Execute(w, p) }

// givable are the roles that the visitor may give in a project.
func givable(view projects.View) (roles []state.Role) {
	for _, r := range state.Roles {
		switch {
		case r == state.Owner, r == state.Delegate && !view.Rights[auth.UpdateDelegates], r == state.Finder &&
			view.Type != state.TypeCategory:
		default:
			roles = append(roles, r)
		}
	}
	return roles
}

func (ui *UI) membersPage(v *request) (p membersPage, view projects.View, err error) {
	view, err = ui.viewedFor(v, auth.ViewMembers)
	if err != nil {
		return p, view, err
	}
	members, err := ui.svc.Projects.Members(v.Actor, view.ID)
	if err != nil {
		return p, view, err
	}
	p = membersPage{
		frame:       ui.frame(v, msg.New("Members of %s", view.Title)),
		Project:     headOf(view),
		CanUpdate:   view.Rights[auth.UpdateMembers],
		CanTransfer: view.Rights[auth.UpdateOwner],
		CanInvite:   view.Rights[auth.Invite],
	}
	roles := givable(view)
	for _, m := range members {
		row := rowOfMember(m, v.Actor, p.CanUpdate, roles)
		p.CanLeave = p.CanLeave || row.Self && m.Own != nil && m.Own.Role != state.Owner && !view.Upstream
		p.Rows = append(p.Rows, row)
	}
	if p.CanUpdate {
		if p.User, p.Role, err = ui.newMember(v, members, roles); err != nil {
			return p, view, err
		}
		if p.Requests, err = ui.accessRequestRows(v, view.ID, roles); err != nil {
			return p, view, err
		}
	}
	if p.CanInvite {
		p.Invites, err = ui.inviteRows(v, view.ID)
	}
	return p, view, err
}

func rowOfMember(m state.Member, a auth.Actor, canUpdate bool, roles []state.Role) memberRow {
	row := memberRow{
		ID:       m.User.ID,
		Name:     m.User.Name,
		FullName: m.User.FullName,
		Email:    m.User.Email,
		Active:   m.User.Active,
		Self:     m.User.ID == a.User.ID,
		Role:     m.Role,
	}
	switch m.Role {
	case m.Inherited:
		row.Why = msg.New("inherited from %s", m.From.Title)
	case m.ByGroup:
		row.Why = "from a directory group"
	}
	if m.Own == nil || m.Own.Role == m.Role {
		if m.Own != nil {
			row.Why = ""
		}
	}
	if canUpdate && m.Own != nil && m.Own.Role != state.Owner &&
		(m.Own.Role != state.Delegate || roles[0] == state.Delegate) {
		row.CanRemove = true
		for _, r := range roles {
			row.Choices = append(row.Choices, roleChoice{r, r == m.Own.Role})
		}
	}
	return row
}

// newMember makes the fields with which somebody is added who has no role of their own yet.
func (ui *UI) newMember(v *request, members []state.Member, roles []state.Role) (user, role field, err error) {
	had := make(map[string]bool)
	for _, m := range members {
		had[m.User.ID] = m.Own != nil
	}
	user = field{Name: "user", Label: "Username or email", Kind: "user", Required: true}
	role = field{Name: "role", Label: "Role", Kind: "select", Value: string(state.Contributor)}
	known, err := ui.svc.Projects.Known(v.Actor)
	for _, u := range known {
		if !had[u.ID] {
			user.Options = append(user.Options, option{u.Name, msg.Verbatim(u.FullName)})
		}
	}
	for _, r := range roles {
		role.Options = append(role.Options, option{string(r), msg.Enum(r)})
	}
	return user, role, err
}

func nameOf(u people.FoundUser) string {
	if u.FullName == "" {
		return u.Name
	}
	return u.FullName + " (" + u.Name + ")"
}

func (ui *UI) members(v *request) error {
	p, _, err := ui.membersPage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// refusedMember shows the members with what was wrong.
func (ui *UI) refusedMember(v *request, refused error) error {
	status, fields, message, show := formError(v.Ctx, refused)
	if !show {
		return refused
	}
	p, _, err := ui.membersPage(v)
	if err != nil {
		return err
	}
	if p.User.Errors = fields["user"]; p.User.Errors != nil {
		p.User.Value, p.Role.Value = v.FormValue("user"), v.FormValue("role")
		if email, err := notation.Email(p.User.Value); err == nil && p.CanInvite && strings.Contains(email, "@") {
			if _, unknown := ui.svc.People.Named(v.Actor, email); unknown != nil {
				p.Unknown = email
			}
		}
		delete(fields, "user")
		message = ""
	}
	for _, texts := range fields {
		message = texts[0]
	}
	p.Error = message
	return render(v.Ctx, status, p)
}

func (ui *UI) setRole(v *request) error {
	project, err := id(v.Ctx, "project")
	if err != nil {
		return err
	}
	text := strings.TrimSpace(v.FormValue("user"))
	user, unknown := ui.svc.People.Named(v.Actor, text)
	given, err := ui.svc.Projects.SetRole(v.UserContext(), v.Actor, project, cmp.Or(user.ID, text),
		state.Role(v.FormValue("role")))
	if fault.CodeOf(err) == fault.Invalid && unknown != nil {
		err = unknown // says more
	}
	if err != nil {
		return ui.refusedMember(v, err)
	}
	ui.setFlash(v.Ctx,
		flash{Text: msg.New("%s now has the role %s.", cmp.Or(nameOf(user), text), msg.Enum(given.Role))})
	return v.Redirect("/project/members/" + project)
}

func (ui *UI) removeRole(v *request) error {
	project, err := id(v.Ctx, "project")
	if err != nil {
		return err
	}
	if err := ui.svc.Projects.RemoveRole(v.UserContext(), v.Actor, project, v.FormValue("user")); err != nil {
		return ui.refusedMember(v, err)
	}
	ui.setFlash(v.Ctx, flash{Text: "The member was removed and will be disconnected from the project's apps."})
	return v.Redirect("/project/members/" + project)
}

func (ui *UI) leave(v *request) error {
	project, err := id(v.Ctx, "project")
	if err != nil {
		return err
	}
	if err := ui.svc.Projects.Leave(v.UserContext(), v.Actor, project); err != nil {
		return ui.refusedMember(v, err)
	}
	ui.setFlash(v.Ctx, flash{Text: "You have left the project."})
	return v.Redirect("/")
}

func (ui *UI) transferPage(v *request) (p formPage, view projects.View, err error) {
	view, err = ui.viewedFor(v, auth.UpdateOwner)
	if err != nil {
		return p, view, err
	}
	all, err := ui.svc.Projects.Members(v.Actor, view.ID)
	if err != nil {
		return p, view, err
	}
	next := field{Name: "new_owner", Label: "New owner", Kind: "select", Names: true,
		Options: []option{{"", "Select a member"}}}
	var old field
	for _, m := range all {
		switch {
		case m.Own != nil && m.Own.Role == state.Owner:
			old = formerOwner(m)
		case m.User.Active:
			next.Options = append(next.Options, option{m.User.ID, msg.Verbatim(nameOf(people.Found(m.User)))})
		}
	}
	members := "/project/members/" + view.ID
	p = formPage{
		frame: ui.frame(v, "Transfer ownership"),
		Trail: append(trailOf(view), crumb{msg.Verbatim(view.Title), "/project/" + view.ID},
			crumb{"Members", members}),
		Fields: []field{next, old},
		Action: "/project/members/transfer/" + view.ID,
		Submit: "Transfer ownership",
		Cancel: members,
		Text:   "A project has exactly one owner. The new owner must already be a member.",
		Ask:    msg.New("Transfer ownership of %s? Only the new owner or an administrator can undo this.", view.Title),
	}
	return p, view, nil
}

// formerOwner is the field for what the present owner is in the project afterwards. A role there has to be higher than
// the one from a category.
func formerOwner(m state.Member) field {
	f := field{
		Name:    "old_owner_role",
		Label:   "New role for the current owner",
		Kind:    "select",
		Value:   string(state.Contributor),
		Options: []option{{"", "none"}},
	}
	for _, r := range []state.Role{state.Delegate, state.Contributor, state.Guest} {
		if r != m.Inherited && r.Best(m.Inherited) == r {
			f.Options = append(f.Options, option{string(r), msg.Enum(r)})
		}
	}
	if m.Inherited != "" {
		f.Help = msg.New("The role %s, inherited from %s, still applies.", msg.Enum(m.Inherited), m.From.Title)
	}
	return f
}

func (ui *UI) showTransfer(v *request) error {
	p, _, err := ui.transferPage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) transfer(v *request) error {
	p, view, err := ui.transferPage(v)
	if err != nil {
		return err
	}
	p.read(v.Ctx)
	if err := ui.svc.Projects.TransferOwnership(v.UserContext(), v.Actor, view.ID, p.value("new_owner"),
		state.Role(p.value("old_owner_role"))); err != nil {
		return p.refused(v.Ctx, err)
	}
	ui.setFlash(v.Ctx, flash{Text: "The project has a new owner."})
	return v.Redirect("/project/" + view.ID)
}
