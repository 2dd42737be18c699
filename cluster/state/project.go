package state

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/validate"
)

var (
	bucketProjects = bucket("projects") // project id → Project
	bucketChildren = bucket("children") // project id of the category or "", title → project id
)

// Type says whether a node of the project tree holds containers or other projects.
type Type string

const (
	TypeProject  Type = "PROJECT"
	TypeCategory Type = "CATEGORY"
)

// Project is a project or a category of the tree.
type Project struct {
	ID          string
	Title       string // unique in its category
	Type        Type
	Parent      string // id of a category; empty at the top
	Description string
	Readme      string // Markdown
	// PublicAccess is a role that everybody who can log in has in a project; empty for none.
	PublicAccess Role
	// Archived projects keep what they have as it is; their running apps stay open to visitors.
	Archived bool
	// Access keeps people out who have a role; nil for nobody.
	Access *ProjectAccess `cbor:",omitempty"`
	// ContributorLinks lets contributors make links to apps, too.
	ContributorLinks bool `cbor:",omitempty"`
	// Upstream says that the project comes from an upstream site, where alone it is changed.
	Upstream bool
	// Deleting says that the project goes once its last container is gone.
	Deleting   bool
	CreatedAt  time.Time
	ModifiedAt time.Time
}

// Limits of projects.
const (
	MaxProjectTitle       = 255       // characters
	MaxProjectDescription = 64 << 10  // bytes
	MaxReadme             = 256 << 10 // bytes
	// MaxDepth is how many categories may lie above a project.
	MaxDepth = 32
	// TitleSeparator stands between the titles of a path.
	TitleSeparator = " / "
)

// Validate checks the rules that hold for every project.
func (p *Project) Validate(level FeatureLevel) error {
	f := validate.New(level)
	validate.Required(f, "title", p.Title, MaxProjectTitle)
	if strings.Contains(p.Title, TitleSeparator) {
		f.Add("title", "A title cannot contain \" / \", which separates titles in a path.")
	}
	if p.Title != strings.TrimSpace(p.Title) {
		f.Add("title", "A title cannot start or end with a space.")
	}
	if p.Type != TypeProject && p.Type != TypeCategory {
		f.Add("type", "The type must be PROJECT or CATEGORY.")
	}
	validate.Bytes(f, "description", p.Description, MaxProjectDescription)
	validate.Bytes(f, "readme", p.Readme, MaxReadme)
	switch {
	case p.PublicAccess == "":
	case p.PublicAccess != Guest && p.PublicAccess != Viewer:
		f.Add("public_access", "Public access can only grant the role project guest or project viewer.")
	case p.Type == TypeCategory:
		f.Add("public_access", "Public access is not available for categories.")
	}
	if p.Archived && p.Type == TypeCategory {
		f.Add("archive", "Only projects can be archived, not categories.")
	}
	p.Access.validate(f)
	return f.Err()
}

// ProjectCreated adds a project with its owner. Applied, it returns the Project.
type ProjectCreated struct {
	Project Project
	Owner   string // user id
	// Assignment is the id of the owner's role; empty for one that follows from the other two ids.
	Assignment string
}

func (c *ProjectCreated) needs() FeatureLevel { return accessLevel(c.Project.Access) }

func (c *ProjectCreated) apply(tx *Tx) (any, error) {
	if err := c.Project.Validate(tx.FeatureLevel()); err != nil {
		return nil, err
	}
	if _, known, err := tx.Project(c.Project.ID); err != nil || known {
		return nil, orConflict(err, "A project with this ID already exists.")
	}
	owner, ok, err := tx.User(c.Owner)
	if err != nil || !ok {
		return nil, orNotFound(err, "There is no such user.")
	}
	if err := tx.checkPlace(&c.Project, true); err != nil {
		return nil, err
	}
	role := RoleAssignment{ID: c.Assignment, Project: c.Project.ID, User: owner.ID, Role: Owner}
	if err := role.save(tx); err != nil {
		return nil, err
	}
	return c.Project, c.Project.save(tx)
}

// checkPlace refuses a project whose parent or title can't be. It is entering its category if it is new there.
func (tx *Tx) checkPlace(p *Project, entering bool) error {
	if p.Parent != "" {
		parent, ok, err := tx.Project(p.Parent)
		if err != nil {
			return err
		}
		if !ok || parent.Type != TypeCategory {
			return wrongField("parent", "There is no such category.")
		}
		if err := parent.takesChanges(); err != nil && (entering || parent.Deleting) {
			return err
		}
		if parent.Title == p.Title {
			return wrongField("title", "The title must differ from that of the parent category.")
		}
	}
	return tx.checkTree(p)
}

// checkTree refuses a place in the tree that can't be, whoever wants it.
func (tx *Tx) checkTree(p *Project) error {
	if p.Parent != "" {
		above, err := tx.Ancestors(p.Parent)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(above, func(a Project) bool { return a.ID == p.ID }) {
			return wrongField("parent", "A category cannot be moved into itself.")
		}
		if len(above) > MaxDepth {
			return wrongField("parent", msg.New("Categories can be nested at most %d levels deep.", MaxDepth))
		}
	}
	if id := tx.raw(bucketChildren, key(p.Parent, p.Title)); id != nil && string(id) != p.ID {
		return wrongField("title", "A project or category with this title already exists.")
	}
	return nil
}

// takesChanges refuses what people can't change themselves.
func (p *Project) takesChanges() error {
	switch {
	case p.Deleting:
		return fault.New(fault.Conflict, msg.New(`"%s" is being deleted.`, p.Title))
	case p.Upstream:
		return fault.New(fault.Conflict,
			msg.New("\"%s\" is synchronized from the upstream SODAR site and can only be changed there.", p.Title))
	}
	return nil
}

// changeable returns a project that people may change.
func (tx *Tx) changeable(id string) (Project, error) {
	p, ok, err := tx.Project(id)
	if err != nil || !ok {
		return p, orNotFound(err, "There is no such project.")
	}
	return p, p.takesChanges()
}

// save stores the project and keeps the index of the tree in step.
func (p *Project) save(tx *Tx) error {
	old, known, err := tx.Project(p.ID)
	if err != nil {
		return err
	}
	if known && (old.Parent != p.Parent || old.Title != p.Title) {
		if err := tx.delete(bucketChildren, key(old.Parent, old.Title)); err != nil {
			return err
		}
	}
	if tx.touchProject(p); known {
		tx.touchChangedProject(&old, p)
	}
	return errors.Join(tx.putRaw(bucketChildren, key(p.Parent, p.Title), []byte(p.ID)),
		tx.put(bucketProjects, []byte(p.ID), p), tx.index(bucketPublicProjects, []byte(p.ID), p.PublicAccess != ""))
}

// ProjectChanged changes of a project what isn't nil. Applied, it returns the Project.
type ProjectChanged struct {
	ID                         string
	Title, Description, Readme *string
	PublicAccess               *Role
	Archived                   *bool
	// Parent moves the project into another category, with all that is below it; empty for the top.
	Parent *string
	Access *ProjectAccess `cbor:",omitempty"`
	// ContributorLinks is that of Project.
	ContributorLinks *bool `cbor:",omitempty"`
	At               time.Time
}

func (c *ProjectChanged) needs() FeatureLevel {
	if c.ContributorLinks != nil {
		return Release090
	}
	return accessLevel(c.Access)
}

// accessLevel is the feature level from which on projects have a ProjectAccess.
func accessLevel(a *ProjectAccess) FeatureLevel {
	if a == nil {
		return 0
	}
	return 1
}

func (c *ProjectChanged) apply(tx *Tx) (any, error) {
	p, err := tx.changeable(c.ID)
	if err != nil {
		return nil, err
	}
	set(&p.Title, c.Title)
	set(&p.Description, c.Description)
	set(&p.Readme, c.Readme)
	set(&p.PublicAccess, c.PublicAccess)
	set(&p.Archived, c.Archived)
	set(&p.ContributorLinks, c.ContributorLinks)
	if c.Access != nil {
		p.Access = c.Access.orNil()
	}
	p.ModifiedAt = c.At
	moved := c.Parent != nil && *c.Parent != p.Parent
	set(&p.Parent, c.Parent)
	if err := p.Validate(tx.FeatureLevel()); err != nil {
		return nil, err
	}
	if moved || c.Title != nil {
		if err := tx.checkPlace(&p, moved); err != nil {
			return nil, err
		}
	}
	if err := tx.titleOfChildren(&p); err != nil {
		return nil, err
	}
	if err := tx.depthBelow(&p, moved); err != nil {
		return nil, err
	}
	return p, p.save(tx)
}

// titleOfChildren refuses a title that one of the project's children has.
func (tx *Tx) titleOfChildren(p *Project) error {
	if tx.raw(bucketChildren, key(p.ID, p.Title)) != nil {
		return wrongField("title", "The title must differ from the titles of the projects in this category.")
	}
	return nil
}

// depthBelow refuses a move that would bring what is below a category too deep.
func (tx *Tx) depthBelow(p *Project, moved bool) error {
	if !moved || p.Type != TypeCategory {
		return nil
	}
	above, err := tx.Ancestors(p.Parent)
	if err != nil {
		return err
	}
	height, err := tx.height(p.ID, MaxDepth+1)
	if err == nil && len(above)+1+height > MaxDepth+1 {
		err = wrongField("parent", msg.New("Categories can be nested at most %d levels deep.", MaxDepth))
	}
	return err
}

// height is how many levels are below a project, up to a limit.
func (tx *Tx) height(id string, limit int) (height int, err error) {
	children, err := tx.Children(id)
	if err != nil || limit == 0 {
		return 0, err
	}
	for _, child := range children {
		below, err := tx.height(child.ID, limit-1)
		if err != nil {
			return 0, err
		}
		height = max(height, 1+below)
	}
	return height, nil
}

// ProjectDeleted deletes a project with all that it has, or an empty category. Docker containers are removed by their
// hosts first: until then the project is there, marked Deleting, and takes no more changes. Asking again tries the
// removal of those again that failed. Applied, it returns the Project.
type ProjectDeleted struct {
	ID   string
	User string // user name, for the containers' logs
	At   time.Time
}

func (c *ProjectDeleted) apply(tx *Tx) (any, error) {
	p, ok, err := tx.Project(c.ID)
	if err != nil || !ok {
		return nil, orNotFound(err, "There is no such project.")
	}
	if err := p.takesChanges(); err != nil && !p.Deleting {
		return nil, err
	}
	children, err := tx.Children(p.ID)
	if err != nil {
		return nil, err
	}
	if len(children) > 0 {
		return nil, fault.New(fault.Conflict, "The category is not empty. Delete or move its contents first.")
	}
	if err := tx.CheckProjectRemovable(p.ID); err != nil {
		return nil, err
	}
	p.Deleting, p.ModifiedAt = true, c.At
	if err := p.save(tx); err != nil {
		return nil, err
	}
	containers, err := tx.ContainersOf(p.ID)
	if err != nil {
		return nil, err
	}
	for _, cont := range containers {
		w := cont.Workload()
		if err := w.target().discard(tx, c.User, c.At); err != nil {
			return nil, err
		}
	}
	return p, tx.removeIfEmptied(p.ID)
}

// removeIfEmptied removes a project that is being deleted once it has no container any more.
func (tx *Tx) removeIfEmptied(id string) error {
	p, ok, err := tx.Project(id)
	if err != nil || !ok || !p.Deleting || tx.hasContainers(id) {
		return err
	}
	if err := tx.removeRoles(id); err != nil {
		return err
	}
	if err := errors.Join(tx.removeInvites(id), tx.removeFilesOf(id), tx.removeQuota(id), tx.forgetGiven(id),
		tx.removeTemplatesOf(id), tx.removeRegistriesOf(id), tx.forgetVolumesOf(id),
		tx.forgetDataOf(id), tx.removeImagesOf(id), tx.removeEgressOf(id), tx.clear(bucketAccessRequests, key(id, "")),
		tx.clear(bucketMails, key(id, "")), tx.clear(bucketDrafts, key(id, ""))); err != nil {
		return err
	}
	tx.touchProject(&p)
	return errors.Join(tx.delete(bucketChildren, key(p.Parent, p.Title)), tx.delete(bucketProjects, []byte(id)),
		tx.index(bucketPublicProjects, []byte(id), false))
}

func (tx *Tx) hasContainers(project string) bool {
	for range tx.all(bucketTitles, key(project, "")) {
		return true
	}
	return false
}

// Project returns a project by id.
func (tx *Tx) Project(id string) (p Project, ok bool, err error) {
	return get[Project](tx, bucketProjects, []byte(id))
}

// Projects returns all projects and categories, in an order that stays the same.
func (tx *Tx) Projects() (projects []Project, err error) {
	err = each(tx, bucketProjects, nil, func(_ []byte, p Project) bool {
		projects = append(projects, p)
		return true
	})
	return projects, err
}

// Children returns what is directly in a category, or at the top for an empty id, by title.
func (tx *Tx) Children(category string) (children []Project, err error) {
	prefix := key(category, "")
	for _, id := range tx.all(bucketChildren, prefix) {
		p, ok, err := tx.Project(string(id))
		if err != nil {
			return nil, err
		}
		if ok {
			children = append(children, p)
		}
	}
	slices.SortStableFunc(children, func(a, b Project) int { return cmp.Compare(a.Title, b.Title) })
	return children, nil
}

// Ancestors returns the project with this id and the categories above it, from the inside out; none for an empty id.
func (tx *Tx) Ancestors(id string) (chain []Project, err error) {
	for range MaxDepth + 2 {
		p, ok, err := tx.Project(id)
		if err != nil || !ok {
			return chain, err
		}
		chain = append(chain, p)
		id = p.Parent
	}
	return chain, nil
}

// FullTitle is a project's title behind those of the categories that it is in.
func (tx *Tx) FullTitle(id string) (string, error) {
	chain, err := tx.Ancestors(id)
	titles := make([]string, 0, len(chain))
	for _, p := range slices.Backward(chain) {
		titles = append(titles, p.Title)
	}
	return strings.Join(titles, TitleSeparator), err
}

// ProjectByPath returns the project with this full title.
func (tx *Tx) ProjectByPath(path string) (p Project, ok bool, err error) {
	id := ""
	for _, title := range strings.Split(path, TitleSeparator) {
		found := tx.raw(bucketChildren, key(id, title))
		if found == nil {
			return Project{}, false, nil
		}
		id = string(found)
	}
	return tx.Project(id)
}

func orNotFound(err error, message msg.Text) error {
	if err != nil {
		return err
	}
	return fault.New(fault.NotFound, message)
}

// wrongField is an Invalid error of one field.
func wrongField(field string, message msg.Text) error {
	return fault.Field(field, message)
}
