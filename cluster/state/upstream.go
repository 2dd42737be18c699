package state

import (
	"errors"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

// Limits of what is taken over of a user, beside those that hold for every user.
const (
	MaxAdditionalEmails = 20
	maxUserGroups       = 50
)

// UpstreamUser is a user as the upstream site has them.
type UpstreamUser struct {
	// ID is that of the user here, or of a new one.
	ID                                         string
	Name, FullName, FirstName, LastName, Email string
	AdditionalEmails                           []string
	// Groups are SODAR's: the domain of a directory, oidc, or system.
	Groups []string
	// AuthType is empty for somebody who logs in with a password of the upstream site's own. They are never created,
	// and log in here as they did.
	AuthType AuthType
	// Active is nil where the upstream site doesn't tell.
	Active *bool
	// UpstreamID is as in User.
	UpstreamID string `cbor:",omitempty"`
}

// UpstreamProject is a project or category as the upstream site has it.
type UpstreamProject struct {
	ID, Parent, Title, Description, Readme string
	Type                                   Type
	// PublicAccess is nil where the upstream site doesn't tell.
	PublicAccess *Role
	// Access is nil where the upstream site doesn't tell, or not all managers know it yet.
	Access *ProjectAccess `cbor:",omitempty"`
	// Owner, a user id, and Assignment, the id of the owner's role, are for a new one.
	Owner, Assignment string
}

// UpstreamRole is a role that the upstream site gives in a project that comes from it.
type UpstreamRole struct {
	// ID is of the assignment; empty for one that follows from the other two ids.
	ID, Project, User string
	// Role is empty for one that is taken away.
	Role Role
}

// UpstreamTaken brings a part of what the upstream site has into the state: users first, then projects with categories
// before what is in them, then roles. What can't be done any more is left out. Applied, it returns an UpstreamTally.
type UpstreamTaken struct {
	// ID makes the ids of the events that tell of it.
	ID       string
	At       time.Time
	Users    []UpstreamUser
	Projects []UpstreamProject
	Roles    []UpstreamRole
	// Released are ids of projects, ReleasedUsers of users, that are changed here from now on.
	Released, ReleasedUsers []string
}

func (c *UpstreamTaken) needs() (level FeatureLevel) {
	for _, p := range c.Projects {
		level = max(level, accessLevel(p.Access))
	}
	if slices.ContainsFunc(c.Users, func(u UpstreamUser) bool { return u.UpstreamID != "" }) {
		level = max(level, Level5)
	}
	return level
}

// UpstreamTally tells what became of what was to be taken over.
type UpstreamTally struct {
	Users, Projects, Roles UpstreamCounts
	Skipped                []UpstreamSkip
}

// UpstreamCounts counts things of one kind. Removed are roles.
type UpstreamCounts struct {
	Created, Changed, Removed, Unchanged int
}

// UpstreamSkip is something that could not be taken over.
type UpstreamSkip struct {
	// Kind is user, project or role; Name what people call it.
	Kind, Name string
	Reason     string // a sentence
	// ReasonMsg is Reason for translation; see msg.Stored.
	ReasonMsg msg.Text `cbor:",omitempty" json:"-"`
}

func (c *UpstreamTaken) apply(tx *Tx) (any, error) {
	tally := &UpstreamTally{}
	run := upstreamRun{UpstreamTaken: c, tx: tx, tally: tally}
	for i := range c.Users {
		u := &c.Users[i]
		if err := run.count("user", u.Name, &tally.Users, func() (change, error) { return run.user(u) }); err != nil {
			return nil, err
		}
	}
	for i := range c.Projects {
		p := &c.Projects[i]
		if err := run.count("project", p.Title, &tally.Projects, func() (change, error) {
			return run.project(p)
		}); err != nil {
			return nil, err
		}
	}
	for i := range c.Roles {
		r := &c.Roles[i]
		if err := run.count("role", tx.roleName(r), &tally.Roles, func() (change, error) {
			return run.role(r)
		}); err != nil {
			return nil, err
		}
	}
	if err := run.release(); err != nil {
		return nil, err
	}
	return *tally, run.tell()
}

// change is what one step has done.
type change int

const (
	unchanged change = iota
	created
	changed
	removed
)

// upstreamRun is an UpstreamTaken that is being applied.
type upstreamRun struct {
	*UpstreamTaken
	tx     *Tx
	tally  *UpstreamTally
	events int
	// roles counts the changes of roles by project, in the order of the first.
	roles   []string
	byTheir map[string]*UpstreamCounts
}

// count does one step. A step that a rule forbids is left out, and has written nothing.
func (r *upstreamRun) count(kind, name string, counts *UpstreamCounts, step func() (change, error)) error {
	did, err := step()
	var refused *fault.Error
	if errors.As(err, &refused) {
		reason := refused.Sentence()
		r.tally.Skipped = append(r.tally.Skipped,
			UpstreamSkip{Kind: kind, Name: name, Reason: reason.String(), ReasonMsg: reason})
		return nil
	}
	counts.add(did)
	return err
}

func (c *UpstreamCounts) add(did change) {
	switch did {
	case created:
		c.Created++
	case changed:
		c.Changed++
	case removed:
		c.Removed++
	default:
		c.Unchanged++
	}
}

// user creates or changes one.
func (r *upstreamRun) user(in *UpstreamUser) (change, error) {
	tx := r.tx
	old, known, err := tx.User(in.ID)
	if err == nil && !known {
		old, known, err = tx.UserByName(in.Name)
	}
	if err != nil {
		return unchanged, err
	}
	if !known && in.AuthType == "" {
		return unchanged, fault.New(fault.NotFound, "The user does not exist on this site, and local accounts of the "+
			"upstream site are not created automatically.")
	}
	if !known {
		old = User{ID: in.ID, Active: true, CreatedAt: r.At}
	}
	u, err := old.withUpstream(in, tx.FeatureLevel())
	if err != nil {
		return unchanged, err
	}
	if known && reflect.DeepEqual(old, u) {
		return unchanged, nil
	}
	if !known || old.Name != u.Name {
		if err := tx.freeUserName(&u); err != nil {
			return unchanged, err
		}
	}
	if known && old.Name != u.Name {
		if err := tx.unnameUser(&old); err != nil {
			return unchanged, err
		}
	}
	if known && (old.Active && !u.Active || old.PasswordHash != u.PasswordHash) {
		if err := tx.forgetSessions(u.ID, nil); err != nil {
			return unchanged, err
		}
	}
	if old.Auth() == AuthLDAP && u.Auth() != AuthLDAP {
		if err := tx.bind(&u, ""); err != nil {
			return unchanged, err
		}
	}
	err = errors.Join(tx.nameUser(&u), tx.putUser(u))
	if known {
		return changed, err
	}
	return created, err
}

// withUpstream is the user as the upstream site wants them.
//
// Only what the upstream site has itself made inactive does it make active again: who was deactivated here, or is gone
// from a directory, stays so. Superusers are never deactivated, and one with a password of Kiosc's own keeps it, so
// that nobody who happens to have the same name elsewhere comes in as a superuser.
func (u User) withUpstream(in *UpstreamUser, level FeatureLevel) (User, error) {
	if u.UpstreamID = in.UpstreamID; u.Retired {
		return u, nil // a site that identifies users by name may be describing the name's next holder
	}
	if !u.NamedByDirectory() || in.AuthType == AuthOIDC {
		u.Name = in.Name
	}
	u.FullName, u.FirstName, u.LastName, u.Email = in.FullName, in.FirstName, in.LastName, in.Email
	u.AdditionalEmails, u.UpstreamGroups, u.Upstream = listOrNil(in.AdditionalEmails), listOrNil(in.Groups), true
	if in.AuthType != "" && in.AuthType != u.Auth() && !(u.Superuser && u.Auth() == AuthLocal) {
		u.AuthType, u.PasswordHash = in.AuthType, ""
	}
	switch {
	case in.Active == nil || u.Superuser:
	case !*in.Active:
		u.UpstreamInactive = u.UpstreamInactive || u.Active
		u.Active = false
	case u.UpstreamInactive && u.NamedByDirectory():
		u.Gone, u.UpstreamInactive = !u.Active, false // the next login or sync checks that the entry still exists
	case u.UpstreamInactive:
		u.Active, u.UpstreamInactive = true, false
	}
	if len(u.UpstreamGroups) > maxUserGroups || len(u.AdditionalEmails) > MaxAdditionalEmails {
		return u, fault.New(fault.Invalid, "The user has too many groups or email addresses.")
	}
	return u, u.Validate(level)
}

// listOrNil is a copy that reads back from the state as it is.
func listOrNil(list []string) []string {
	if len(list) == 0 {
		return nil
	}
	return slices.Clone(list)
}

// UpstreamChanges tells whether taking the user over would change anything; an error, why it can't be done.
func (in *UpstreamUser) UpstreamChanges(old User, level FeatureLevel) (bool, error) {
	u, err := old.withUpstream(in, level)
	return !reflect.DeepEqual(old, u), err
}

// release makes projects and users be changed here from now on.
func (r *upstreamRun) release() error {
	for _, id := range r.Released {
		p, ok, err := r.tx.Project(id)
		if err != nil {
			return err
		}
		if !ok || !p.Upstream {
			continue
		}
		p.Upstream, p.ModifiedAt = false, r.At
		if err := errors.Join(p.save(r.tx), r.record(p, "remote_project_release", "detach {project} from the "+
			"upstream site")); err != nil {
			return err
		}
		r.tally.Projects.Changed++
	}
	for _, id := range r.ReleasedUsers {
		u, ok, err := r.tx.User(id)
		if err != nil {
			return err
		}
		if !ok || !u.Upstream {
			continue
		}
		u.Upstream, u.UpstreamGroups = false, nil
		if err := r.tx.putUser(u); err != nil {
			return err
		}
		r.tally.Users.Changed++
	}
	return nil
}

// record adds an event on a project to the timeline.
func (r *upstreamRun) record(p Project, name string, description msg.Text) error {
	r.events++
	description = r.tx.storedText(description)
	return r.tx.record(Event{
		ID:             r.eventID(),
		Time:           r.At,
		Project:        p.ID,
		App:            "projectroles",
		Name:           name,
		Description:    description.String(),
		DescriptionMsg: description,
		Objects:        []EventObject{{Label: "project", Name: p.Title, Model: "Project", ID: p.ID}},
		Status:         EventOK,
	})
}

// eventID is the same on every node.
func (r *upstreamRun) eventID() string {
	return uuid.NewSHA1(uuid.Nil, key(r.ID, strconv.Itoa(r.events))).String()
}
