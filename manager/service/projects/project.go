package projects

import (
	"cmp"
	"context"
	"strings"

	"github.com/google/uuid"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
	"kiosc/manager/web/markdown"
)

// Counts is the number of a project's apps by status.
type Counts map[appstatus.Status]int

// Ref is a project or category, by its id and title.
type Ref struct {
	ID, Title string
}

// View is a project or category as an actor sees it. Who may only find it sees no more than its title and place.
type View struct {
	state.Project
	FullTitle string
	// Above are the categories that it is in, the outermost first.
	Above  []Ref
	Role   state.Role // "" for a superuser without one, and for categories that are shown for what is in them
	Counts Counts
	// Rights are what the actor may do in the project.
	Rights map[auth.Right]bool
}

// Get returns one project or category.
func (s *Service) Get(a auth.Actor, id string) (View, error) { return s.get(a, id, s.countedView) }

// Head is Get without Counts, which need all of the project's containers.
func (s *Service) Head(a auth.Actor, id string) (View, error) { return s.get(a, id, ViewOf) }

func (s *Service) get(a auth.Actor, id string,
	build func(*state.Tx, auth.Actor, state.Project) (View, error)) (view View, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		p, known, err := tx.Project(id)
		if err != nil {
			return err
		}
		if err := a.Check(tx, id, auth.FindProject); err != nil && (!known || !leadsTo(tx, a, p)) {
			return err
		}
		view, err = build(tx, a, p)
		s.narrow(&view)
		return err
	})
	return view, err
}

// Refusal says why somebody has no such right in a project or category; nil where they have it.
func (s *Service) Refusal(a auth.Actor, project string, right auth.Right) error {
	return a.CheckIn(s.store, project, right)
}

// narrow removes the permissions that the site's settings deny to everybody.
func (s *Service) narrow(v *View) {
	for right, has := range v.Rights {
		if has && !s.cfg.allows(right) {
			v.Rights[right] = false
		}
	}
}

func (c *Config) allows(right auth.Right) bool {
	return (c.CreatesHere || right != auth.CreateProject) && (!c.FilesOff || right != auth.ViewFiles)
}

// projectFor returns a project in which the actor has the right.
func (s *Service) projectFor(a auth.Actor, id string, right auth.Right) (p state.Project, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, id, right); err != nil {
			return err
		}
		p, _, err = tx.Project(id)
		return err
	})
	return p, err
}

// ViewOf returns a project's view without Counts. The caller checks that the actor may find it.
func ViewOf(tx *state.Tx, a auth.Actor, p state.Project) (View, error) {
	role, err := tx.RoleOf(p.ID, a.User.ID)
	if err != nil {
		return View{}, err
	}
	above, err := tx.Ancestors(p.Parent)
	if err != nil {
		return View{}, err
	}
	view := View{Project: p, FullTitle: p.Title, Role: role, Rights: a.Rights(p, role)}
	for _, category := range above {
		view.FullTitle = category.Title + state.TitleSeparator + view.FullTitle
		view.Above = append([]Ref{{category.ID, category.Title}}, view.Above...)
	}
	if !view.Rights[auth.ViewProject] {
		view.Description, view.Readme = "", ""
	}
	return view, nil
}

// countedView is ViewOf with Counts.
func (s *Service) countedView(tx *state.Tx, a auth.Actor, p state.Project) (View, error) {
	view, err := ViewOf(tx, a, p)
	if err != nil || !view.Rights[auth.ViewContainer] {
		return view, err
	}
	containers, err := tx.AppsOf(p.ID)
	if err != nil {
		return View{}, err
	}
	view.Counts = make(Counts)
	statuses := appstatus.NewReader(tx, s.cfg.Hosts)
	for i := range containers {
		status, err := statuses.OfContainer(&containers[i])
		if err != nil {
			return View{}, err
		}
		view.Counts[status]++
	}
	return view, nil
}

// CreatesAtTop tells whether the actor may create projects and categories outside of any category.
func (s *Service) CreatesAtTop(a auth.Actor) bool {
	return s.cfg.CreatesHere && a.User.Superuser && a.Can(state.Project{}, "", auth.CreateProject)
}

// Input is what people enter for a project; nil leaves a field as it is, or empty in a new one.
type Input struct {
	Title, Description, Readme *string
	PublicAccess               *state.Role
	Archived                   *bool
	// Access needs a superuser where it changes who is blocked.
	Access *state.ProjectAccess
	// ContributorLinks is that of state.Project.
	ContributorLinks *bool
	// Parent is the id of the category, empty for the top.
	Parent *string
	// Type and Owner, a user id, are for new projects only. Owner is empty for the actor.
	Type  state.Type
	Owner string
	// Egress is committed together with the other fields.
	Egress EgressChange
}

// Create adds a project or a category.
func (s *Service) Create(ctx context.Context, a auth.Actor, in Input) (p state.Project, err error) {
	at := timeline.Now()
	p = state.Project{
		ID:           uuid.NewString(),
		Type:         in.Type,
		Title:        strings.TrimSpace(*cmp.Or(in.Title, new(""))),
		Parent:       *cmp.Or(in.Parent, new("")),
		Description:  *cmp.Or(in.Description, new("")),
		Readme:       *cmp.Or(in.Readme, new("")),
		PublicAccess: *cmp.Or(in.PublicAccess, new(state.Role)),
		CreatedAt:    at,
		ModifiedAt:   at,
	}
	if err := s.mayCreateIn(a, p.Parent); err != nil {
		return p, err
	}
	if err := checkReadme(in.Readme, ""); err != nil {
		return p, err
	}
	owner := cmp.Or(in.Owner, a.User.ID)
	if owner == "" { // the operator of the machine is no user
		return p, fault.Field("owner", "An owner is required. Use --owner USER.")
	}
	create := &state.ProjectCreated{Project: p, Owner: owner, Assignment: uuid.NewString()}
	e := projectEvent(a, p, "project_create", "create {project}")
	if in.Egress != (EgressChange{}) {
		return s.saveWithEgress(ctx, a, p, &state.ProjectSavedWithEgress{Created: create, Event: e}, in.Egress)
	}
	return timeline.Act[state.Project](ctx, s.cfg.Timeline, create, e)
}

// checkReadme rejects a changed readme that exceeds the limits of Markdown. The command checks its length.
func checkReadme(readme *string, stored string) error {
	// A form returns the stored text with other line breaks.
	normal := func(text string) string { return strings.TrimSpace(strings.ReplaceAll(text, "\r\n", "\n")) }
	if readme == nil || len(*readme) > state.MaxReadme || normal(*readme) == normal(stored) {
		return nil
	}
	if err := markdown.Check(*readme); err != nil {
		return fault.Field("readme", msg.OfError(err))
	}
	return nil
}

var errCreateUp = fault.New(fault.Forbidden, "Projects can only be created on the upstream SODAR site.")

// mayCreateIn refuses a category in which the actor may not create anything.
func (s *Service) mayCreateIn(a auth.Actor, category string) error {
	if !s.cfg.CreatesHere {
		return errCreateUp
	}
	if category == "" {
		if !s.CreatesAtTop(a) {
			return fault.New(fault.Forbidden, "Only administrators can create top-level projects and categories. "+
				"Choose a parent category.")
		}
		return nil
	}
	_, err := s.projectFor(a, category, auth.CreateProject)
	return err
}

// Update changes a project, archives it or takes it out, and moves it where the input has another category.
func (s *Service) Update(ctx context.Context, a auth.Actor, id string, in Input) (p state.Project, err error) {
	p, err = s.projectFor(a, id, auth.UpdateProject)
	if err != nil {
		return p, err
	}
	if in.Parent != nil && *in.Parent != p.Parent {
		if err := s.mayCreateIn(a, *in.Parent); err != nil {
			return p, err
		}
	}
	if in.Access != nil && !a.User.Superuser && in.Access.Blocked != (p.Access != nil && p.Access.Blocked) {
		return p, fault.New(fault.Forbidden, "Only administrators can block or unblock access to a project.")
	}
	if err := checkReadme(in.Readme, p.Readme); err != nil {
		return p, err
	}
	if in.Access.Equal(p.Access) {
		in.Access = nil
	}
	if in.ContributorLinks != nil && *in.ContributorLinks == p.ContributorLinks {
		in.ContributorLinks = nil
	}
	change := &state.ProjectChanged{
		ID:               id,
		Access:           in.Access,
		Description:      in.Description,
		Readme:           in.Readme,
		PublicAccess:     in.PublicAccess,
		Archived:         in.Archived,
		Parent:           in.Parent,
		ContributorLinks: in.ContributorLinks,
		At:               timeline.Now(),
	}
	if in.Title != nil {
		title := strings.TrimSpace(*in.Title)
		change.Title = &title
	}
	e := projectEvent(a, p, "project_update", "update {project}")
	if in.Archived != nil && *in.Archived != p.Archived {
		e = projectEvent(a, p, "project_archive", "archive {project}")
		if p.Archived {
			e = projectEvent(a, p, "project_unarchive", "unarchive {project}")
		}
	}
	if in.Egress != (EgressChange{}) {
		if err := a.CheckIn(s.store, id, auth.ManageEgress); err != nil {
			return p, err
		}
		return s.saveWithEgress(ctx, a, p, &state.ProjectSavedWithEgress{Changed: change, Event: e}, in.Egress)
	}
	return timeline.Act[state.Project](ctx, s.cfg.Timeline, change, e)
}

// Deletion is what goes with a project.
type Deletion struct {
	Project    state.Project
	Containers []string // titles
	Volumes    state.VolumeFate
	Files      int
	FileBytes  int64
	Members    int // users with a role of their own
	Invites    int
	// Children are what keeps a category from being deleted.
	Children []string
}

// Deletion tells what DeleteProject would delete.
func (s *Service) Deletion(a auth.Actor, id string) (d Deletion, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, id, auth.DeleteProject); err != nil {
			return err
		}
		if d.Project, _, err = tx.Project(id); err != nil {
			return err
		}
		containers, err := tx.ContainersOf(id)
		if err != nil {
			return err
		}
		for _, c := range containers {
			d.Containers = append(d.Containers, c.Spec.Title)
		}
		if d.Volumes, err = tx.Volumes().ProjectFate(id); err != nil {
			return err
		}
		children, err := tx.Children(id)
		if err != nil {
			return err
		}
		for _, child := range children {
			d.Children = append(d.Children, child.Title)
		}
		roles, err := tx.RolesOf(id)
		if err != nil {
			return err
		}
		invites, err := tx.InvitesOf(id)
		if err != nil {
			return err
		}
		files, err := tx.FileUsageOf(id)
		d.Members, d.Invites, d.Files, d.FileBytes = len(roles), len(invites), files.Objects, files.Bytes
		return err
	})
	return d, err
}

// Delete deletes a project with all that it has, or an empty category. It is gone once Docker hosts have removed the
// last of its containers.
func (s *Service) Delete(ctx context.Context, a auth.Actor, id string) error {
	p, err := s.projectFor(a, id, auth.DeleteProject)
	if err != nil {
		return err
	}
	e := projectEvent(a, p, "project_delete", "delete {project}")
	e.Project = p.Parent // where it can still be read
	_, err = timeline.Act[state.Project](ctx, s.cfg.Timeline,
		&state.ProjectDeleted{ID: id, User: a.User.Name, At: timeline.Now()}, e)
	return err
}

// projectEvent is an event of a project, which its description names {project}.
func projectEvent(a auth.Actor, p state.Project, name string, description msg.Text,
	objects ...state.EventObject) state.Event {
	objects = append([]state.EventObject{{Label: "project", Name: p.Title, Model: "Project", ID: p.ID}}, objects...)
	return timeline.NewEvent(a, timeline.AppProjects, p.ID, name, description, objects...)
}
