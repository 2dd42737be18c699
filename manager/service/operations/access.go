package operations

import (
	"fmt"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/volumes"
)

// reader builds an actor's operations in one transaction, and authorizes each subject once.
type reader struct {
	*Service
	tx        *state.Tx
	actor     auth.Actor
	volumes   *volumes.Viewer // created on first use
	standings map[state.OperationSubject]*standing
}

func (s *Service) read(a auth.Actor, f func(*reader) error) error {
	return s.cfg.Store.View(func(tx *state.Tx) error {
		return f(&reader{Service: s, tx: tx, actor: a, standings: make(map[state.OperationSubject]*standing)})
	})
}

// standing is an actor's access to a subject.
type standing struct {
	// subject has the current project and name.
	subject      state.OperationSubject
	projectTitle string
	exists       bool
	// insider means that the actor may know names, steps and failure reasons, which can reveal as much as a log.
	insider bool
	// volume is set for a volume.
	volume *volumes.Volume
}

// standingWith returns nil if the actor may not see the subject.
func (r *reader) standingWith(subject state.OperationSubject) (in *standing, err error) {
	in, known := r.standings[subject]
	if known {
		return in, nil
	}
	switch subject.Type {
	case state.SubjectContainer:
		in, err = r.containerStanding(subject)
	case state.SubjectVolume:
		in, err = r.volumeStanding(subject)
	default: // including the types of later releases
		if r.actor.Administers() {
			in = &standing{subject: subject, exists: true}
		}
	}
	if in != nil && err == nil {
		var project state.Project
		project, _, err = r.tx.Project(in.subject.Project)
		in.projectTitle, in.insider = project.Title, r.check(in.subject.Project, auth.ViewLogs) == nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading the subject of an operation: %w", err)
	}
	r.standings[subject] = in
	return in, nil
}

// check is Actor.Check, but admits administrators to the site and to deleted projects.
func (r *reader) check(project string, right auth.Right) error {
	switch {
	case r.actor.Administers():
		return nil
	case right == auth.Administer:
		return auth.ErrNotAdmin
	}
	return r.actor.Check(r.tx, project, right)
}

// containerStanding follows a container to its current project. The operations of a deleted one remain for those who
// may read the logs of the project in which they were requested.
func (r *reader) containerStanding(subject state.OperationSubject) (*standing, error) {
	c, err := apps.ContainerFor(r.tx, r.actor, subject.ID, auth.ViewContainer)
	switch {
	case err != nil && fault.CodeOf(err) == fault.Internal:
		return nil, err
	case err == nil:
		subject.Project, subject.Name = c.Project, c.Spec.Title
		return &standing{subject: subject, exists: true}, nil
	case c.ID == "" && r.check(subject.Project, auth.ViewLogs) == nil:
		return &standing{subject: subject}, nil
	}
	return nil, nil
}

func (r *reader) volumeStanding(subject state.OperationSubject) (in *standing, err error) {
	if r.volumes == nil {
		if r.volumes, err = r.cfg.Volumes.Viewer(r.tx, r.actor); err != nil {
			return nil, err
		}
	}
	v, exists, err := r.volumes.Volume(state.VolumeRef{Project: subject.Project, Name: subject.ID})
	if v == nil || err != nil {
		return nil, err
	}
	subject.Name = v.Pattern()
	return &standing{subject: subject, exists: exists, volume: v}, nil
}

// describe returns an operation with the fields that come from the subject.
func (in *standing) describe(id, kind string, title msg.Text) *Operation {
	return &Operation{
		ID:            id,
		Kind:          kind,
		Title:         title,
		Subject:       in.subject,
		ProjectTitle:  in.projectTitle,
		SubjectExists: in.exists,
	}
}

// name returns a user's name if the actor may know it.
func (r *reader) name(in *standing, user string) string {
	if in.insider || user == r.actor.User.Name {
		return user
	}
	return ""
}

// hiddenFailure replaces a reason that the actor may not know.
const hiddenFailure msg.Text = "The operation failed. A contributor of the project can see the reason."

var errNoRole = fault.New(fault.Forbidden, "You no longer have a role in the project, so you cannot cancel this "+
	"operation. Ask an owner of the project.")

// forbidden keeps a refusal from denying an operation that the actor can see.
func forbidden(err error) error {
	if fault.CodeOf(err) == fault.NotFound {
		return errNoRole
	}
	return err
}
