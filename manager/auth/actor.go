package auth

import (
	"net/netip"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

// Actor is who asks for something, and how. Its checks are those that every service of a manager begins with.
type Actor struct {
	User state.User
	// API is set when an API token was used instead of a browser session.
	API bool
	// Console is set for commands over the admin socket.
	Console bool
	// Address is where the request comes from; the zero value for unknown, which no project with a list of addresses
	// lets in.
	Address netip.Addr
	// anywhere leaves the address out of account, where each request that follows is checked by its own.
	anywhere bool
	// Scope and Project are the limits of the API token; empty for none.
	Scope   state.Scope
	Project string
	// TokenExpiry is when the API token expires; zero if it does not, or if no token was used.
	TokenExpiry time.Time
	// App is the id of the only container whose app the actor may open, and sees nothing besides: for those who have
	// come by a link. They have none of the rights, which CheckApp stands for. Empty for all others.
	App string
}

// Operator acts for whoever gives commands over the admin socket, who may do everything and is no user.
func Operator() Actor {
	return Actor{User: state.User{Superuser: true, Active: true}, Console: true}
}

// From is the actor at an address, as the front door tells it; empty for unknown.
func (a Actor) From(address string) Actor {
	a.Address, _ = netip.ParseAddr(address) // the zero value for what is none
	return a
}

// Anywhere is the actor whose address is left out of account, where each request that follows is checked by its own.
func (a Actor) Anywhere() Actor {
	a.anywhere = true
	return a
}

// ViaConsole marks what was done by a command on a manager's own machine.
const ViaConsole = "[console]"

// Via is what the log says behind an action that didn't come from a page.
func (a Actor) Via() string {
	switch {
	case a.Console:
		return ViaConsole
	case a.API:
		return "[API]"
	}
	return ""
}

// Errors of the checks.
var (
	// ErrNotAdmin refuses those who may not administer the site.
	ErrNotAdmin = fault.New(fault.Forbidden, "Only administrators can do this.")
	// ErrScope refuses an API token whose scope is too narrow.
	ErrScope = fault.New(fault.Forbidden, "The scope of this API token does not allow this action. Create a token "+
		"with a wider scope.")
	// ErrBlocked and ErrAddress refuse those whose role would allow it, and whom the project lets do nothing at all.
	ErrBlocked = fault.New(fault.Forbidden, "Access to this project is blocked. Contact an administrator.")
	ErrAddress = fault.New(fault.Forbidden, "Access to this project is restricted to certain networks, and your IP "+
		"address is not in any of them.")

	errUpstream = fault.New(fault.Forbidden, "This project is managed by the upstream SODAR site and can only be "+
		"changed there.")
	errArchived = fault.New(fault.Forbidden, "This project is archived. An owner or delegate can unarchive it.")
	errRole     = fault.New(fault.Forbidden, "Your role in this project does not allow this action. Ask a project "+
		"owner for a higher role.")
	errNoAccount = fault.New(fault.Forbidden, "The admin socket has no user account. Use an API token.")
	errNoProject = fault.New(fault.NotFound, "The project does not exist, or you do not have access to it.")
)

// Can tells whether the actor, with this role in the project, has the right there. The project is the zero one for
// rights that are of none.
func (a Actor) Can(p state.Project, role state.Role, right Right) bool {
	return a.Within(p.ID, right) && a.may(p, role, right) && a.Hindrance(p, role, right) == nil
}

// may is the table of rights, with what a project gives beyond it.
func (a Actor) may(p state.Project, role state.Role, right Right) bool {
	return Can(a.User, role, right) || right == ShareApp && role == state.Contributor && p.ContributorLinks
}

// CanSite tells whether the actor has a right that is not of a project.
func (a Actor) CanSite(right Right) bool {
	return a.Within("", right) && Can(a.User, "", right)
}

// Within tells whether the limits of the actor's API token let the right through. Who has come by a link has no rights.
func (a Actor) Within(project string, right Right) bool {
	return a.App == "" && (a.Project == "" || a.Project == project) && InScope(a.Scope, right)
}

// Rights are what the actor, with this role in the project, may do there.
func (a Actor) Rights(p state.Project, role state.Role) map[Right]bool {
	all := make(map[Right]bool, len(sorted))
	for _, r := range sorted {
		all[r] = a.Can(p, role, r)
	}
	return all
}

// Check refuses with NotFound where the actor can't know of the project at all, with Forbidden where only the right is
// missing.
func (a Actor) Check(tx *state.Tx, project string, right Right) error {
	p, known, err := tx.Project(project)
	if err != nil {
		return err
	}
	role, err := tx.RoleOf(project, a.User.ID)
	switch {
	case err != nil:
		return err
	case !known || !a.Can(p, role, FindProject):
		return errNoProject
	case a.Can(p, role, right):
		return nil
	case !a.may(p, role, right):
		return errRole
	case !a.Within(p.ID, right):
		return ErrScope
	}
	return a.Hindrance(p, role, right)
}

// CheckApp refuses somebody who has come by a link, unless it is to this container and the container's project lets
// people in from where the actor is.
func (a Actor) CheckApp(tx *state.Tx, c *state.Container) error {
	p, known, err := tx.Project(c.Project)
	if err != nil {
		return err
	}
	if !known || a.App == "" || a.App != c.ID {
		return errNoProject
	}
	return a.keptOut(p, "")
}

// AdmittedTo reports whether a project's block and IP restrictions let the actor in without a role. A deleted project
// has neither.
func (a Actor) AdmittedTo(tx *state.Tx, project string) bool {
	p, _, err := tx.Project(project)
	return err == nil && a.keptOut(p, "") == nil
}

// CheckIn is Check, asked of the present state.
func (a Actor) CheckIn(store *state.Store, project string, right Right) error {
	return store.View(func(tx *state.Tx) error { return a.Check(tx, project, right) })
}

// CheckOwn checks a permission on the actor's own account.
func (a Actor) CheckOwn(right Right) error {
	switch {
	case a.Console:
		return errNoAccount
	case !a.Within("", right):
		return ErrScope
	}
	return nil
}

// Administers tells whether the actor may administer the site.
func (a Actor) Administers() bool {
	return a.Project == "" && a.Can(state.Project{}, "", Administer)
}

// CheckAdmin refuses those who may not administer the site.
func (a Actor) CheckAdmin() error {
	if a.Administers() {
		return nil
	}
	return ErrNotAdmin
}

// Hindrance is what keeps even those with the right from using it.
func (a Actor) Hindrance(p state.Project, role state.Role, right Right) error {
	if right != FindProject {
		if err := a.keptOut(p, role); err != nil {
			return err
		}
	}
	switch {
	case p.Upstream && UpstreamDecides(right):
		return errUpstream
	case p.Archived && !a.User.Superuser && Changes(right):
		return errArchived
	}
	return nil
}

// keptOut says why the project lets the actor do nothing at all, whose role would allow it.
func (a Actor) keptOut(p state.Project, role state.Role) error {
	switch limits := p.Access; {
	case limits == nil || a.User.Superuser:
		return nil
	case limits.Blocked:
		return ErrBlocked
	case limits.Restricted && role != state.Owner && role != state.Delegate && !a.anywhere && !limits.Allows(a.Address):
		return ErrAddress
	}
	return nil
}

// CanViewTemplates reports whether the actor may view the templates of a project, or the site's if project is empty.
func (a Actor) CanViewTemplates(tx *state.Tx, project string) bool {
	if project == "" {
		return a.CanSite(ViewSiteTemplate)
	}
	return a.Check(tx, project, ViewTemplate) == nil
}
