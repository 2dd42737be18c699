package state

import (
	"errors"
	"slices"
	"strconv"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/validate"
)

// here is errHere if a thing was found.
func here(found bool, err error) error {
	if err == nil && found {
		return errHere
	}
	return err
}

func (r *importRun) user(in *ImportedUser) error {
	tx, u := r.tx, in.User.unbound()
	_, known, err := tx.User(u.ID)
	if err := here(known, err); err != nil {
		return err
	}
	if in.Replaces != "" {
		if err := tx.replaceUser(in.Replaces, &u); err != nil {
			return err
		}
	}
	if err := u.Validate(tx.FeatureLevel()); err != nil {
		return err
	}
	if err := tx.freeUserName(&u); err != nil {
		return err
	}
	if u.Subject != "" {
		if tx.raw(bucketSubjects, []byte(u.Subject)) != nil {
			return fault.New(fault.Conflict, "Another user has the same OpenID Connect subject.")
		}
		if err := tx.putRaw(bucketSubjects, []byte(u.Subject), []byte(u.ID)); err != nil {
			return err
		}
	}
	return errors.Join(tx.nameUser(&u), tx.putUser(u))
}

// replaceUser hands all that a user has to another one, who is as powerful and has the same password if none of their
// own, and removes the user.
func (tx *Tx) replaceUser(id string, by *User) error {
	old, ok, err := tx.User(id)
	if err != nil || !ok {
		return err
	}
	by.Superuser, by.Active = old.Superuser || by.Superuser, true
	if by.PasswordHash == "" && by.Auth() == AuthLocal {
		by.PasswordHash = old.PasswordHash
	}
	tokens, err := tx.TokensOf(id)
	if err != nil {
		return err
	}
	for _, t := range tokens {
		t.User = by.ID
		err = errors.Join(err, tx.delete(bucketTokensOf, owned(id, t.Hash)), tx.put(bucketTokens, t.Hash, t),
			tx.putRaw(bucketTokensOf, owned(by.ID, t.Hash), nil))
	}
	projects, err2 := tx.Projects()
	for _, p := range projects {
		err = errors.Join(err, tx.transferOwnership(p.ID, id, by.ID))
	}
	return errors.Join(err, err2, tx.forgetSessions(id, nil), tx.unnameUser(&old), tx.delete(bucketUsers, []byte(id)),
		tx.countUserWrite(), tx.forgetAccessRequestsBy(id),
		tx.delete(bucketLastLogins, []byte(id)))
}

// transferOwnership makes a user's role and files in a project another user's.
func (tx *Tx) transferOwnership(project, from, to string) error {
	role, ok, err := tx.Assignment(project, from)
	if err != nil {
		return err
	}
	if ok {
		next := role
		if next.User = to; next.ID == defaultAssignment(project, from) {
			next.ID = ""
		}
		err = errors.Join(role.remove(tx), next.save(tx))
	}
	tree, err2 := tx.FilesOf(project)
	for _, d := range tree.Folders {
		if d.Owner == from {
			d.Owner = to
			err = errors.Join(err, tx.putFolder(&d))
		}
	}
	for _, f := range tree.Files {
		if f.Owner == from {
			f.Owner = to
			err = errors.Join(err, tx.putFile(&f))
		}
	}
	return errors.Join(err, err2)
}

func (r *importRun) project(in *ProjectCreated) error {
	tx, p := r.tx, in.Project
	_, known, err := tx.Project(p.ID)
	if err := here(known, err); err != nil {
		return err
	}
	parent, ok, err := tx.Project(p.Parent)
	if err != nil {
		return err
	}
	if p.Parent != "" && (!ok || parent.Type != TypeCategory || parent.Deleting) {
		return fault.New(fault.NotFound, "The parent category does not exist.")
	}
	p.Title = r.freeTitle(p.ID, p.Title, MaxProjectTitle, func(title string) bool {
		return tx.raw(bucketChildren, key(p.Parent, title)) == nil && (p.Parent == "" || title != parent.Title)
	})
	if err := p.Validate(tx.FeatureLevel()); err != nil {
		return err
	}
	if _, ok, err := tx.User(in.Owner); err != nil || !ok {
		return orNotFound(err, "The owner does not exist.")
	}
	if err := tx.checkTree(&p); err != nil {
		return err
	}
	owner := RoleAssignment{ID: in.Assignment, Project: p.ID, User: in.Owner, Role: Owner}
	if owner.ID, err = tx.FreeAssignment(owner); err != nil {
		return err
	}
	return errors.Join(owner.save(tx), p.save(tx))
}

// freeTitle is a title with a number behind it if it is taken.
func (r *importRun) freeTitle(id, title string, limit int, free func(string) bool) string {
	if free(title) {
		return title
	}
	for n := 2; ; n++ {
		behind := " (" + strconv.Itoa(n) + ")"
		if numbered := validate.Truncate(title, limit-len(behind)) + behind; free(numbered) {
			r.result.Renamed = append(r.result.Renamed, ImportNote{id, numbered})
			return numbered
		}
	}
}

func (r *importRun) role(in *RoleAssignment) error {
	tx := r.tx
	_, taken, err := tx.AssignmentByID(in.ID)
	if err := here(taken, err); err != nil {
		return err
	}
	_, has, err := tx.Assignment(in.Project, in.User)
	if err := here(has, err); err != nil {
		return err
	}
	p, ok, err := tx.Project(in.Project)
	if err != nil || !ok {
		return orNotFound(err, "The project does not exist.")
	}
	if _, ok, err := tx.User(in.User); err != nil || !ok {
		return orNotFound(err, "The user does not exist.")
	}
	switch {
	case in.Role == Owner || !slices.Contains(Roles, in.Role):
		return fault.New(fault.Invalid, msg.New("The role \"%s\" cannot be assigned.", msg.Enum(in.Role)))
	case in.Role == Finder && p.Type != TypeCategory:
		return fault.New(fault.Invalid, "The finder role applies only to categories.")
	}
	return in.save(tx)
}

func (r *importRun) site(in *ImportedSite) error {
	_, known, err := r.tx.RemoteSite(in.ID)
	if err := here(known, err); err != nil {
		return err
	}
	if _, err := (&RemoteSiteSet{Site: in.RemoteSite}).apply(r.tx); err != nil {
		return err
	}
	for _, given := range in.Given {
		p, ok, err := r.tx.Project(given.Project)
		if err != nil {
			return err
		}
		if !ok || p.Type != TypeProject {
			continue
		}
		if err := r.tx.put(bucketRemoteProjects, key(in.ID, p.ID), given.Level); err != nil {
			return err
		}
	}
	return nil
}

func (r *importRun) invite(in *Invite) error {
	_, known, err := r.tx.InviteByID(in.ID)
	if err := here(known, err); err != nil {
		return err
	}
	_, err = (&InviteCreated{Invite: *in}).apply(r.tx)
	return err
}

func (r *importRun) template(in *Template) error {
	t := *in
	_, known, err := r.tx.Template(t.ID)
	if err := here(known, err); err != nil {
		return err
	}
	t.Title = r.freeTitle(t.ID, t.Title, spec.MaxTitle, func(title string) bool {
		return r.tx.raw(bucketTemplateTitles, key(t.Project, title)) == nil
	})
	_, err = (&TemplateCreated{Template: t}).apply(r.tx)
	return err
}

func (r *importRun) container(in *FlatContainer) error {
	tx, c := r.tx, in.container()
	_, known, err := tx.Container(c.ID)
	if err := here(known, err); err != nil {
		return err
	}
	p, ok, err := tx.Project(c.Project)
	if err != nil || !ok || p.Type != TypeProject || p.Deleting {
		return orNotFound(err, "The project does not exist.")
	}
	c.Spec.Title = r.freeTitle(c.ID, c.Spec.Title, spec.MaxTitle, func(title string) bool {
		return tx.raw(bucketTitles, key(c.Project, title)) == nil
	})
	if err := c.Spec.Validate(tx.FeatureLevel()); err != nil {
		return err
	}
	if err := tx.checkSecrets(c.Secrets); err != nil {
		return err
	}
	if tx.FeatureLevel() >= ReleaseA3110a68 {
		err = c.addRevision(tx, c.firstRevision())
	}
	return errors.Join(err, c.insert(tx))
}

func (r *importRun) folder(in *Folder) error {
	_, known, err := r.tx.Folder(in.ID)
	if err := here(known, err); err != nil {
		return err
	}
	_, err = (&FolderAdded{Folder: *in}).apply(r.tx)
	return err
}

func (r *importRun) file(in *FileAdded) error {
	_, known, err := r.tx.File(in.File.ID)
	if err := here(known, err); err != nil {
		return err
	}
	_, err = in.apply(r.tx)
	return err
}

func (r *importRun) token(in *Token) error {
	_, known, err := r.tx.Token(in.Hash)
	if err := here(known, err); err != nil {
		return err
	}
	if _, ok, err := r.tx.User(in.User); err != nil || !ok {
		return orNotFound(err, "The user does not exist.")
	}
	_, err = (&TokenCreated{Token: *in}).apply(r.tx)
	return err
}

func (r *importRun) log(in *ImportedLog) error {
	if _, ok, err := r.tx.Container(in.Container); err != nil || !ok {
		return orNotFound(err, "The app does not exist.")
	}
	meta, err := r.tx.LogMeta(in.Container)
	if err != nil {
		return err
	}
	return r.tx.appendChunk(in.Container, &meta, in.Chunk, in.To.Time, 0)
}

func (r *importRun) events(in *ImportedEvents) error {
	for _, e := range in.Events {
		if err := r.tx.record(e); err != nil {
			return err
		}
	}
	return nil
}
