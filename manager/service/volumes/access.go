package volumes

import (
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// Permissions says what an actor may do with a volume, regardless of whether its state allows it now.
type Permissions struct {
	Export, Import, Snapshot, Restore, Move, Delete bool
}

// action checks one of the Permissions. Delete covers conflicts, too.
type action func(*access, *Volume) error

var (
	errNoVolume = fault.New(fault.NotFound, "The volume does not exist, or you do not have access to it.")
	errPersonal = fault.New(fault.Forbidden, "This is a personal volume, so only its user can do this.")
	errLeft     = fault.New(fault.Forbidden, "You no longer have access to this volume's project. Ask an owner of "+
		"the project.")
)

// access is an actor's standing in one project, which may have been deleted.
type access struct {
	tx      *state.Tx
	actor   auth.Actor
	project state.Project // has only its ID if it is deleted
	role    state.Role
	deleted bool
}

func accessTo(tx *state.Tx, a auth.Actor, project string) (*access, error) {
	p, known, err := tx.Project(project)
	if err != nil {
		return nil, err
	}
	p.ID = project
	in := &access{tx: tx, actor: a, project: p, deleted: !known}
	if known && !a.User.Superuser { // whose permissions need no role
		in.role, err = tx.RoleOf(project, a.User.ID)
	}
	return in, err
}

func (in *access) can(right auth.Right) bool { return in.actor.Can(in.project, in.role, right) }

// check explains a missing right, which is rare enough to read the project again.
func (in *access) check(right auth.Right) error {
	switch {
	case in.can(right):
		return nil
	case !in.actor.Within(in.project.ID, right):
		return auth.ErrScope
	case !in.can(auth.FindProject):
		return errLeft
	}
	return in.actor.Check(in.tx, in.project.ID, right)
}

// checkAccount checks a right that the user of a personal volume keeps without a role.
func (in *access) checkAccount(right auth.Right) error {
	if !in.actor.Within(in.project.ID, right) {
		return auth.ErrScope
	}
	return in.actor.Hindrance(in.project, in.role, right)
}

func (in *access) owns(owner string) bool { return owner != "" && owner == in.actor.User.ID }

// sees reports whether the actor may know of a volume with this owner, who is empty for the project.
func (in *access) sees(owner string) bool {
	switch {
	case owner == "":
		return in.can(auth.ViewVolumes)
	case in.owns(owner):
		return in.actor.User.Active && in.actor.Within(in.project.ID, auth.ListOwnVolumes)
	}
	return in.can(auth.ViewPersonalVolumes)
}

// use checks the right for the actor's own volume or that for the project's, and refuses all others.
func (in *access) use(v *Volume, own, shared auth.Right) error {
	switch {
	case !v.Personal():
		return in.check(shared)
	case in.owns(v.Owner.ID):
		return in.check(own)
	}
	return errPersonal
}

func (in *access) view(*Volume) error { return nil }

func (in *access) export(v *Volume) error {
	if in.deleted && in.owns(v.Owner.ID) {
		return in.checkAccount(auth.ExportOwnVolume)
	}
	return in.use(v, auth.ExportOwnVolume, auth.ExportVolume)
}

func (in *access) importInto(v *Volume) error {
	return in.use(v, auth.UpdateOwnVolume, auth.UpdateVolume)
}

func (in *access) snapshot(v *Volume) error {
	if in.actor.Administers() {
		return nil
	}
	return in.use(v, auth.SnapshotOwnVolume, auth.SnapshotVolume)
}

// restore lets administrators recover a personal volume, but not roll back one that works. It covers UseCopy, too.
func (in *access) restore(v *Volume) error {
	unavailable := v.Status == client.VolumeHostDown || v.Status == client.VolumeLost ||
		v.Status == client.VolumeDeleted || v.Undecided
	if unavailable && in.actor.Administers() {
		return nil
	}
	return in.use(v, auth.UpdateOwnVolume, auth.UpdateVolume)
}

func (in *access) move(*Volume) error { return in.actor.CheckAdmin() }

func (in *access) delete(v *Volume) error {
	switch {
	case in.owns(v.Owner.ID):
		return in.checkAccount(auth.UpdateOwnVolume)
	case in.actor.Administers() && (!v.Owner.Active || len(v.Containers) == 0):
		return nil
	}
	return in.use(v, auth.UpdateOwnVolume, auth.UpdateVolume)
}

func (in *access) cancel(v *Volume) error {
	if in.actor.Administers() || v.Transfer != nil && v.Transfer.Kind == state.TransferMove {
		return in.actor.CheckAdmin()
	}
	return in.importInto(v)
}

func (in *access) permissions(v *Volume) Permissions {
	return Permissions{
		Export:   in.export(v) == nil,
		Import:   in.importInto(v) == nil,
		Snapshot: in.snapshot(v) == nil,
		Restore:  in.restore(v) == nil,
		Move:     in.move(v) == nil,
		Delete:   in.delete(v) == nil,
	}
}
