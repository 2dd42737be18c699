package state

import (
	"errors"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/store"
)

var (
	bucketMovedIn = bucket("moved_in") // kind, id → ImportCursor for what comes in parts, else nothing
	metaMovedFrom = []byte("moved_from")
)

// PasswordRehashed replaces the hash of a password by another one of the same password. It changes nothing where the
// user has another password meanwhile, and ends no session.
type PasswordRehashed struct {
	User     string // id
	Was, Now string // hashes
}

func (c *PasswordRehashed) apply(tx *Tx) (any, error) {
	u, ok, err := tx.User(c.User)
	if err != nil || !ok || u.PasswordHash != c.Was {
		return nil, err
	}
	u.PasswordHash = c.Now
	return nil, tx.putUser(u)
}

// Imported brings a part of what an original Kiosc had into the state. Each thing comes whole or is left out, and comes
// once: what is here already, or was and has been changed or deleted since, stays as it is. Applied, it returns a
// ImportResult.
type Imported struct {
	// Site tells one original Kiosc from another: everything that moves in is from the same one.
	Site string
	// The fields are gone through in this order, so that a thing comes after what it belongs to.
	Users      []ImportedUser   `cbor:",omitempty"`
	Projects   []ProjectCreated `cbor:",omitempty"` // categories before what is in them
	Roles      []RoleAssignment `cbor:",omitempty"` // but for owners
	Sites      []ImportedSite   `cbor:",omitempty"`
	Invites    []Invite         `cbor:",omitempty"`
	Templates  []Template       `cbor:",omitempty"`
	Containers []FlatContainer  `cbor:",omitempty"`
	Folders    []Folder         `cbor:",omitempty"`
	Files      []FileAdded      `cbor:",omitempty"`
	Tokens     []Token          `cbor:",omitempty"`
	Logs       []ImportedLog    `cbor:",omitempty"`
	Events     []ImportedEvents `cbor:",omitempty"`
	// Event tells of it in the timeline, unless nothing has come. Only the first part of something that comes in parts
	// needs one; others have the zero value.
	Event Event
}

// ImportedUser is a user, who may take the place of the first one of this cluster.
type ImportedUser struct {
	User
	Replaces string // id of that one; empty for nobody
}

// ImportedSite is a remote site with what it is given.
type ImportedSite struct {
	RemoteSite
	Given []RemoteProject
}

// ImportCursor is how far something has come that comes in parts: the time and the row, in the original's table, of the
// last one.
type ImportCursor struct {
	Time time.Time
	Row  int64
}

// Before tells whether a place is before another one.
func (p ImportCursor) Before(other ImportCursor) bool {
	return p.Time.Before(other.Time) || p.Time.Equal(other.Time) && p.Row < other.Row
}

// ImportRange says which part of something it is: it comes only where the one before it has come.
type ImportRange struct{ From, To ImportCursor }

// ImportedLog is a part of a container's log.
type ImportedLog struct {
	ImportRange
	Container string
	Chunk     LogChunk
}

// ImportedEvents is a part of the timeline.
type ImportedEvents struct {
	ImportRange
	Events []Event
}

// ImportResult tells what became of the things of a Imported.
type ImportResult struct {
	Came, Here int // Here were there before
	// LeftOut says why something can't come, and Renamed what it is called now because its name was taken.
	LeftOut, Renamed []ImportNote
}

// ImportNote is about one thing.
type ImportNote struct{ ID, Text string }

func (c *Imported) apply(tx *Tx) (any, error) {
	if err := tx.CanImport(c.Site); err != nil {
		return nil, err
	}
	r := &importRun{tx: tx}
	bring(r, kindUser, c.Users, func(u *ImportedUser) string { return u.ID }, r.user)
	bring(r, kindProject, c.Projects, func(p *ProjectCreated) string { return p.Project.ID }, r.project)
	bring(r, kindRole, c.Roles, func(a *RoleAssignment) string { return a.ID }, r.role)
	bring(r, kindSite, c.Sites, func(s *ImportedSite) string { return s.ID }, r.site)
	bring(r, kindInvite, c.Invites, func(i *Invite) string { return i.ID }, r.invite)
	bring(r, kindTemplate, c.Templates, func(t *Template) string { return t.ID }, r.template)
	bring(r, kindContainer, c.Containers, func(c *FlatContainer) string { return c.ID }, r.container)
	bring(r, kindFolder, c.Folders, func(d *Folder) string { return d.ID }, r.folder)
	bring(r, kindFile, c.Files, func(f *FileAdded) string { return f.File.ID }, r.file)
	bring(r, kindToken, c.Tokens, func(t *Token) string { return t.ID }, r.token)
	for i := range c.Logs {
		r.part(kindLog, c.Logs[i].Container, c.Logs[i].ImportRange, func() error { return r.log(&c.Logs[i]) })
	}
	for i := range c.Events {
		r.part(kindEvents, "", c.Events[i].ImportRange, func() error { return r.events(&c.Events[i]) })
	}
	if r.err != nil || r.result.Came == 0 {
		return r.result, r.err
	}
	if err := tx.putRaw(store.Meta, metaMovedFrom, []byte(c.Site)); err != nil || c.Event.ID == "" {
		return r.result, err
	}
	return r.result, tx.record(c.Event)
}

// ImportSource is the Site of what has moved in; empty for nothing.
func (tx *Tx) ImportSource() string { return string(tx.raw(store.Meta, metaMovedFrom)) }

// CanImport refuses what is from another site than what has moved in before, and, where nothing has, a cluster that is
// in use: it may have one user and one project.
func (tx *Tx) CanImport(site string) error {
	switch from := tx.ImportSource(); {
	case from == site:
		return nil
	case from != "":
		return fault.New(fault.Conflict, "This cluster already contains data imported from a different Kiosc "+
			"installation. Import into a new cluster instead.")
	}
	if tx.count(bucketUsers, nil, 2) > 1 || tx.count(bucketProjects, nil, 2) > 1 {
		return fault.New(fault.Conflict, "This cluster is already in use: it contains more than the initial user and "+
			"the Demo project. Import into a new cluster instead.")
	}
	return nil
}

// The kinds of what moves in, as bucketMovedIn has them.
const (
	kindUser      = "user"
	kindProject   = "project"
	kindRole      = "role"
	kindSite      = "site"
	kindInvite    = "invite"
	kindTemplate  = "template"
	kindContainer = "container"
	kindFolder    = "folder"
	kindFile      = "file"
	kindToken     = "token"
	kindLog       = "log"
	kindEvents    = "events"
)

// importRun is a Imported that is being applied. After an error that is no refusal nothing more is done.
type importRun struct {
	tx     *Tx
	result ImportResult
	err    error
}

// errHere says that a thing is here already.
var errHere = errors.New("already exists")

// bring takes the things of one kind, each by a function that returns errHere for one that didn't have to come.
func bring[T any](r *importRun, kind string, list []T, id func(*T) string, take func(*T) error) {
	for i := range list {
		one := &list[i]
		at := key(kind, id(one))
		if r.err != nil {
			return
		}
		if r.tx.raw(bucketMovedIn, at) != nil {
			r.result.Here++
			continue
		}
		err := r.tx.kv.Try(func() error { return take(one) })
		if err == nil || errors.Is(err, errHere) {
			r.err = r.tx.putRaw(bucketMovedIn, at, nil)
		}
		r.count(id(one), err)
	}
}

func (r *importRun) count(id string, err error) {
	var refused *fault.Error
	switch {
	case err == nil:
		r.result.Came++
	case errors.Is(err, errHere):
		r.result.Here++
	case errors.As(err, &refused):
		r.result.LeftOut = append(r.result.LeftOut, ImportNote{id, refused.Sentence().String()})
	default:
		r.err = err
	}
}

// part takes the next part of something.
func (r *importRun) part(kind, id string, p ImportRange, take func() error) {
	if r.err != nil {
		return
	}
	at, err := r.tx.importCursor(kind, id)
	if err == nil && at != p.From {
		err = errHere
	}
	if err == nil {
		err = r.tx.kv.Try(func() error {
			if err := take(); err != nil {
				return err
			}
			return r.tx.put(bucketMovedIn, key(kind, id), p.To)
		})
	}
	r.count(id, err)
}

func (tx *Tx) importCursor(kind, id string) (ImportCursor, error) {
	at, _, err := get[ImportCursor](tx, bucketMovedIn, key(kind, id))
	return at, err
}

// ImportedLog tells how far the log of a container has moved in.
func (tx *Tx) ImportedLog(container string) (ImportCursor, error) {
	return tx.importCursor(kindLog, container)
}

// ImportedEvents tells how far the timeline has moved in.
func (tx *Tx) ImportedEvents() (ImportCursor, error) { return tx.importCursor(kindEvents, "") }

// IsImported tells whether a thing has come before, of a kind such as user or container. It may have been changed or
// deleted since.
func (tx *Tx) IsImported(kind, id string) bool { return tx.raw(bucketMovedIn, key(kind, id)) != nil }
