package state

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"kiosc/cluster/spec"
)

var (
	bucketContainers = bucket("container_records") // container id → Container
	bucketInstances  = bucket("instance_records")  // instance id → instanceRecord
)

// layout maps containers, revisions and instances to records. Commands use the same types at every feature level, and
// only the layout differs: see flatLayout for the levels below 6.
type layout interface {
	// containers and instances return the names of the buckets.
	containers() []byte
	instances() []byte
	container(id string) (Container, bool, error)
	instance(id string) (Instance, bool, error)
	// addressed is instance for a command that may have been proposed before the container changed its mode.
	addressed(id string) (Instance, bool, error)
	// rawSettings returns an encoded record that contains a container's current settings.
	rawSettings(container string) []byte
	putContainer(*Container) error
	putInstance(*Instance) error
	// revise adds the next revision, if it differs from before.
	revise(c, before *Container, next Revision) error
	// updatePool passes the current revision to the instances of a pool that continue to run.
	updatePool(*Container) error
	// recordImage passes the image that an instance has started with to its container and revision.
	recordImage(in *Instance, at time.Time) error
}

func (tx *Tx) layout() layout {
	if tx.FeatureLevel() < ReleaseA3110a68 {
		return flatLayout{tx}
	}
	return separateLayout{tx}
}

// separateLayout stores each type as a record of its own. Settings are stored only in revisions.
type separateLayout struct{ tx *Tx }

func (separateLayout) containers() []byte { return bucketContainers }

func (separateLayout) instances() []byte { return bucketInstances }

func (l separateLayout) revision(container string, number uint64) (Revision, error) {
	r, ok, err := l.tx.Revision(container, number)
	if err == nil && !ok {
		err = fmt.Errorf("revision %d of container %s is missing", number, container)
	}
	return r, err
}

// instanceRecord is the stored form of an Instance. The keys of its status are at the top level.
type instanceRecord struct {
	Instance
	Status
	Volumes []spec.VolumeMount `cbor:",omitempty"`
}

// storedInstance returns an instance without what its revision and its container provide.
func (l separateLayout) storedInstance(id string) (Instance, bool, error) {
	r, ok, err := get[instanceRecord](l.tx, bucketInstances, []byte(id))
	r.Instance.Status, r.Instance.Spec.Volumes = r.Status, r.Volumes
	return r.Instance, ok, err
}

func (l separateLayout) container(id string) (Container, bool, error) {
	c, ok, err := get[Container](l.tx, bucketContainers, []byte(id))
	if err != nil || !ok {
		return c, false, err
	}
	r, err := l.revision(id, c.Revision)
	if err != nil {
		return c, false, err
	}
	c.Spec = r.Spec
	in, ok, err := l.storedInstance(id)
	if ok {
		if in.Revision != c.Revision { // during a trial
			r, err = l.revision(id, in.Revision)
		}
		in.setSpec(r.Spec)
		in.Secrets = c.secretsFor(&in)
		c.Primary, c.Status = &in, in.Status
	}
	return c, true, err
}

func (l separateLayout) instance(id string) (Instance, bool, error) {
	in, ok, err := l.storedInstance(id)
	if err != nil || !ok {
		return in, false, err
	}
	r, err := l.revision(in.Container, in.Revision)
	if in.setSpec(r.Spec); err != nil || len(in.Spec.SecretKeys) == 0 && in.Spec.RegistryUser == "" {
		return in, err == nil, err
	}
	c, _, err := get[Container](l.tx, bucketContainers, []byte(in.Container))
	in.Secrets = c.secretsFor(&in)
	return in, true, err
}

func (l separateLayout) addressed(id string) (Instance, bool, error) { return l.instance(id) }

func (l separateLayout) rawSettings(container string) []byte {
	return l.tx.raw(bucketRevisions, revisionKey(container, l.tx.lastRevision(container)))
}

func (l separateLayout) putContainer(c *Container) error {
	record := *c
	if c.Primary != nil {
		record.Status = Status{}
	}
	return l.tx.put(bucketContainers, []byte(c.ID), &record)
}

func (l separateLayout) putInstance(in *Instance) error {
	return l.tx.put(bucketInstances, []byte(in.ID), &instanceRecord{*in, in.Status, in.Spec.Volumes})
}

func (l separateLayout) revise(c, before *Container, next Revision) error {
	if len(next.NewSecrets) == 0 && next.Restores == 0 && sameSettings(&c.Spec, &before.Spec) {
		return nil
	}
	pullsFirst := c.Spec.PullPolicy == spec.PullAlways && (c.Status.Starting() || !c.Status.Active())
	switch {
	case c.Status.Pinned.ID != "":
		next.Resolved = c.Status.Pinned
	case c.Status.Used.resolves(&c.Spec) && !pullsFirst:
		next.Resolved = c.Status.Used
	}
	from, _, err := l.tx.Revision(c.ID, cmp.Or(next.Restores, before.Revision))
	if err != nil {
		return err
	}
	next.Spec = c.Spec
	next.inheritDependencies(l.tx, &from)
	return c.addRevision(l.tx, next)
}

func (l separateLayout) updatePool(c *Container) error {
	pool, err := l.tx.PoolOf(c.ID)
	for _, in := range pool {
		if in.Round == c.Round && in.Status.Action != Delete &&
			(in.Revision != c.Revision || in.Status.Pinned != c.Status.Pinned) {
			in.Revision, in.Status.Pinned = c.Revision, c.Status.Pinned
			in.setSpec(c.Spec)
			err = errors.Join(err, in.save(l.tx))
		}
	}
	return err
}

// recordImage adds a revision if the current one has run another image, so that a rollback can return to that.
func (l separateLayout) recordImage(in *Instance, at time.Time) error {
	c, ok, err := l.container(in.Container)
	if err != nil || !ok {
		return err
	}
	r, err := l.revision(c.ID, in.Revision)
	dependencies := in.startedDependencies()
	switch {
	case err != nil:
	case r.Resolved.ID == "":
		r.Resolved, r.Dependencies = in.Status.Used, cmp.Or(dependencies, r.Dependencies)
		err = r.save(l.tx, c.ID)
	case dependencies != "" && r.Resolved.same(in.Status.Used):
		r.Dependencies = dependencies
		err = r.save(l.tx, c.ID)
	}
	if err != nil || c.Deployment.serving() != nil && !in.Trial || !c.scaler().adoptImage(in) {
		return err
	}
	// hosts can have different IDs for a version's pinned image
	if !r.Resolved.same(in.Status.Used) && c.Version == nil {
		next := Revision{Resolved: in.Status.Used, Dependencies: dependencies, User: c.Status.ActionUser, Time: at}
		err = errors.Join(c.addRevision(l.tx, next), c.scaler().update(l.tx, false))
		if in.Revision = c.Revision; in.Trial {
			c.Deployment.Revision = c.Revision
		}
	}
	return errors.Join(err, c.save(l.tx))
}
