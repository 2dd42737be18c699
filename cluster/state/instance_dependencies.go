package state

import "kiosc/cluster/fault"

// StartDependencies are the dependencies of one start of an instance. Its revision records them, together with the
// image, once the start has succeeded: the revision may still refer to an earlier image and its dependencies.
type StartDependencies struct {
	Generation uint64
	Image      UsedImage
	// Bundle is the ID of a DependenciesBundle.
	Bundle string
}

// DependenciesChosen notes the dependencies of a pending start. It is valid only for that generation.
type DependenciesChosen struct {
	Instance     string
	Dependencies StartDependencies
}

func (c *DependenciesChosen) apply(tx *Tx) (any, error) {
	in, ok, err := tx.Instance(c.Instance)
	if err != nil || !ok || in.Status.Generation != c.Dependencies.Generation || !in.Status.Starting() {
		return nil, err
	}
	if b, ok, err := tx.Bundle(in.Project, c.Dependencies.Bundle); err != nil || !ok || b.Kind != DependenciesBundle {
		return nil, orElse(err, fault.New(fault.Conflict, "The dependencies are no longer stored. Start the app again."))
	}
	in.Dependencies = c.Dependencies
	return nil, in.save(tx)
}

// startedDependencies returns the bundle with which the instance has just started, if one was noted.
func (in *Instance) startedDependencies() string {
	if d := in.Dependencies; d.Generation == in.Status.Generation && d.Image.SameContent(in.Status.Used) {
		return d.Bundle
	}
	return ""
}

// inheritDependencies copies those of the revision that r derives from, if nothing differs that they depend on. For
// other code, the next start compares the lock files.
func (r *Revision) inheritDependencies(tx *Tx, from *Revision) {
	if tx.FeatureLevel() >= Level7 && (r.MainFile != from.MainFile || r.PackagesUpdated != from.PackagesUpdated) {
		return
	}
	if r.Resolved.ID != "" && r.Resolved.same(from.Resolved) && r.Bundle == from.Bundle &&
		r.LockFile == from.LockFile && r.InstallCommand == from.InstallCommand {
		r.Dependencies = from.Dependencies
	}
}
