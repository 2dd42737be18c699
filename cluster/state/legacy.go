package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/spec"
)

// The legacy files hold what only logs and states of earlier feature levels need. They are frozen: those logs must
// replay to the same bytes as in the release that wrote them, including its faults.

var (
	bucketFlatContainers = bucket("containers") // container id → FlatContainer
	bucketFlatInstances  = bucket("instances")  // id of an instance in a pool → FlatContainer
)

// flatLayout is the layout below feature level 6. Each record has its own copy of the settings.
type flatLayout struct{ tx *Tx }

func (flatLayout) containers() []byte { return bucketFlatContainers }

func (flatLayout) instances() []byte { return bucketFlatInstances }

func (l flatLayout) record(bucket []byte, id string) (FlatContainer, bool, error) {
	return get[FlatContainer](l.tx, bucket, []byte(id))
}

// edit leaves the fields that change does not set as they are.
func (l flatLayout) edit(bucket []byte, id string, change func(*FlatContainer)) error {
	f, _, err := l.record(bucket, id)
	if err != nil {
		return err
	}
	change(&f)
	return l.tx.put(bucket, []byte(id), &f)
}

func (l flatLayout) container(id string) (Container, bool, error) {
	f, ok, err := l.record(bucketFlatContainers, id)
	c := f.container()
	if ok && f.Mode() == "" {
		c.Primary, c.LastPlacement = new(f.instance()), 0
	}
	return c, ok, err
}

func (l flatLayout) instance(id string) (Instance, bool, error) {
	in, ok, err := l.addressed(id)
	if !in.InPool() && in.Spec.Mode() != "" {
		return Instance{}, false, err
	}
	return in, ok, err
}

// addressed also returns the record of a container with a pool, as an instance on no host.
func (l flatLayout) addressed(id string) (Instance, bool, error) {
	f, ok, err := l.record(bucketFlatContainers, id)
	if err != nil || ok {
		return f.instance(), ok, err
	}
	if f, ok, err = l.record(bucketFlatInstances, id); err != nil || !ok {
		return Instance{}, false, err
	}
	of, _, err := l.record(bucketFlatContainers, f.Of)
	f.Secrets = of.Secrets
	return f.instance(), true, err
}

func (l flatLayout) rawSettings(container string) []byte {
	return l.tx.raw(bucketFlatContainers, []byte(container))
}

func (l flatLayout) putContainer(c *Container) error {
	return l.edit(bucketFlatContainers, c.ID, func(f *FlatContainer) { f.setContainer(c) })
}

func (l flatLayout) putInstance(in *Instance) error {
	if !in.InPool() {
		return l.edit(bucketFlatContainers, in.ID, func(f *FlatContainer) { f.setInstance(in) })
	}
	of, _, err := l.record(bucketFlatContainers, in.Container)
	return errors.Join(err, l.edit(bucketFlatInstances, in.ID, func(f *FlatContainer) {
		if f.ID == "" {
			f.Of, f.Template, f.ModifiedAt = of.ID, of.Template, of.ModifiedAt
		}
		f.setInstance(in)
	}))
}

func (l flatLayout) revise(c, before *Container, next Revision) (err error) {
	// The history of settings, which provides the first revisions, begins at level 4.
	if l.tx.FeatureLevel() < Release090 || len(next.NewSecrets) == 0 && len(c.Spec.Changed(&before.Spec)) == 0 {
		return nil
	}
	if first := before.firstRevision(); l.tx.lastRevision(c.ID) == 0 {
		err = first.save(l.tx, c.ID)
	}
	return errors.Join(err, c.addRevision(l.tx, next))
}

// updatePool overwrites the settings of outdated instances, too.
func (l flatLayout) updatePool(c *Container) error {
	pool, err := l.tx.PoolOf(c.ID)
	for _, in := range pool {
		in.setSpec(c.Spec)
		err = errors.Join(err, in.save(l.tx),
			l.edit(bucketFlatInstances, in.ID, func(f *FlatContainer) { f.ModifiedAt = c.ModifiedAt }))
	}
	return err
}

// recordImage keeps a pool's first image, even after its name has changed.
func (l flatLayout) recordImage(in *Instance, _ time.Time) error {
	c, ok, err := l.container(in.Container)
	if err != nil || !ok || !in.InPool() || c.Status.Used.ID != "" || c.Round != in.Round {
		return err
	}
	c.Status.Used = in.Status.Used
	if err := l.putContainer(&c); err != nil {
		return err
	}
	c, _, err = l.container(c.ID) // a primary instance shares the record
	return errors.Join(err, c.save(l.tx))
}

// The following two functions delete no data: the services and the dispatcher apply the ownership rule at every level.

func (c *Container) forgetVolumesAtLevel4(tx *Tx) error {
	if len(c.Spec.Volumes) == 0 {
		return nil
	}
	others, err := tx.ContainersOf(c.Project)
	for _, v := range c.Spec.Volumes {
		named := slices.ContainsFunc(others, func(other Container) bool {
			return other.ID != c.ID && !other.Status.deleting() &&
				slices.ContainsFunc(other.Spec.Volumes, func(w spec.VolumeMount) bool { return w.Name == v.Name })
		})
		if !named {
			err = errors.Join(err, tx.delete(bucketVolumes, key(c.Project, v.Name)))
		}
	}
	return err
}

func (c *VolumeGivenUp) applyAtLevel4(tx *Tx) error {
	all, err := tx.ContainersOf(c.Project)
	if err != nil {
		return err
	}
	for i := range all {
		for _, v := range all[i].Spec.Volumes {
			if !v.Personal() && v.Name == c.Name || len(v.VisitorIn(c.Name)) == spec.UserIDLength {
				return errVolumeInUse(&all[i])
			}
		}
	}
	h, err := tx.Volume(VolumeRef{c.Project, c.Name})
	if err != nil || h.home() != c.Node {
		return err
	}
	return tx.delete(bucketVolumes, key(c.Project, c.Name))
}
