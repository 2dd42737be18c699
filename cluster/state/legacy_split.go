package state

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"kiosc/cluster/spec"
)

// splitRecords migrates flatLayout to separateLayout, just before the cluster reaches feature level 6. IDs,
// generations and placements stay the same, so Docker containers, logs and indexes remain valid.
func (tx *Tx) splitRecords() error {
	if err := errors.Join(tx.removeOrphanedInstances(), tx.completeVolumes()); err != nil {
		return err
	}
	for id := range tx.all(bucketFlatContainers, nil) {
		if err := tx.splitContainer(string(id)); err != nil {
			return fmt.Errorf("migrating container %s: %w", id, err)
		}
	}
	tx.touch(TopicContainers)
	return errors.Join(tx.clear(bucketFlatContainers, nil), tx.clear(bucketFlatInstances, nil))
}

// removeOrphanedInstances removes those of deleted containers, which could remain below level 5.
func (tx *Tx) removeOrphanedInstances() error {
	all, err := tx.indexedInstances(bucketFlatInstances, nil)
	for _, in := range all {
		if tx.raw(bucketFlatContainers, []byte(in.Container)) == nil {
			err = errors.Join(err, in.remove(tx))
		}
	}
	return err
}

// completeVolumes gives every volume its owner and its first epoch.
func (tx *Tx) completeVolumes() error {
	all, err := tx.volumesWhere(func([]byte) bool { return true })
	volumes := tx.Volumes()
	for _, v := range all {
		owner, unreadable := volumes.visitorOf(&v)
		v.Owner, v.Epoch = owner, 1
		err = errors.Join(err, unreadable, tx.put(bucketVolumes, v.key(), &v))
	}
	return err
}

func (tx *Tx) splitContainer(id string) error {
	c, _, err := tx.Container(id)
	if err != nil {
		return err
	}
	instances, err := tx.InstancesOf(id)
	if err != nil {
		return err
	}
	isCurrent := func(in *Instance) bool { return in.Round == c.Round && runsSettings(in, c.Spec) }
	for i := range instances {
		in := &instances[i]
		switch {
		case !isCurrent(in):
			if in.Revision, err = tx.outdatedRevision(&c, in); err != nil {
				return err
			}
		case !c.Status.Used.resolves(&c.Spec) && in.Status.Used.resolves(&c.Spec) && in.Status.Active():
			c.Status.Used = in.Status.Used
		}
	}
	to := separateLayout{tx}
	c.Revision, err = tx.currentRevision(&c)
	for _, in := range instances {
		in.Revision = cmp.Or(in.Revision, c.Revision)
		err = errors.Join(err, to.putInstance(&in))
	}
	return errors.Join(err, to.putContainer(&c))
}

// runsSettings ignores volumes, which an instance stores itself.
func runsSettings(in *Instance, s spec.Spec) bool {
	s.Volumes = in.Spec.Volumes
	return reflect.DeepEqual(&in.Spec, &s) || sameSettings(&in.Spec, &s)
}

// outdatedRevision finds the revision of an instance that is being replaced. If the history has pruned or masked it, it
// adds one.
func (tx *Tx) outdatedRevision(c *Container, in *Instance) (uint64, error) {
	all, err := tx.RevisionsOf(c)
	if err != nil {
		return 0, err
	}
	r := Revision{Number: tx.lastRevision(c.ID) + 1, Spec: in.Spec, Time: in.CreatedAt}
	r.hide(c.Spec.SecretKeys)
	if in.Visitor != "" {
		r.Volumes = slices.Clone(r.Volumes)
		for i, v := range r.Volumes {
			r.Volumes[i].Name = strings.ReplaceAll(v.Name, in.Visitor, spec.UserPlaceholder)
		}
	}
	masked := &Instance{Spec: r.Spec}
	if i := slices.IndexFunc(all, func(old Revision) bool { return runsSettings(masked, old.Spec) }); i >= 0 {
		r = all[i]
	}
	if r.Resolved.ID == "" && in.Status.Used.resolves(&r.Spec) {
		r.Resolved = in.Status.Used
	}
	return r.Number, r.save(tx, c.ID)
}

// currentRevision makes the newest revision hold the container's exact settings and image.
func (tx *Tx) currentRevision(c *Container) (uint64, error) {
	last := tx.lastRevision(c.ID)
	r, ok, err := tx.Revision(c.ID, last)
	resolved := c.Status.Used.resolves(&c.Spec)
	if !ok || !reflect.DeepEqual(&r.Spec, &c.Spec) && !sameSettings(&r.Spec, &c.Spec) ||
		resolved && r.Resolved.ID != "" && !r.Resolved.same(c.Status.Used) {
		r = Revision{Number: last + 1, Time: c.ModifiedAt}
	}
	if r.Spec = c.Spec; resolved {
		r.Resolved = c.Status.Used
	}
	return r.Number, errors.Join(err, r.save(tx, c.ID))
}
