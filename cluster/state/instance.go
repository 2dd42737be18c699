package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/spec"
)

// Instance is the unit that Kiosc schedules: one Docker container that runs a revision on a host.
type Instance struct {
	ID, Container, Project string
	// Revision is the number of the revision that the instance runs, or 0 below feature level 6.
	Revision uint64
	// Spec is loaded from the revision, except for Volumes. Those are the volumes that this instance mounts, with
	// spec.UserPlaceholder replaced.
	Spec spec.Spec `cbor:"-"`
	// Secrets are loaded from the container.
	Secrets map[string][]byte `cbor:"-"`
	// Visitor is the ID of a per-user instance's user.
	Visitor string `cbor:",omitempty"`
	// Values are the parameter values that the instance was started with.
	Values map[string]string `cbor:",omitempty"`
	// FormerValues means that Values have changed, and no start has succeeded since.
	FormerValues bool `cbor:",omitempty"`
	CreatedAt    time.Time
	// Round is Container.Round when the instance was created.
	Round uint64 `cbor:",omitempty"`
	// Trial means that the instance tests the revision of a pending deployment, or the host to which the replica with
	// the ID Replaces is moving. In a pool, it gets no requests.
	Trial    bool   `cbor:",omitempty"`
	Replaces string `cbor:",omitempty"`
	// Displaced means that the replica is leaving only to rebalance the replicas.
	Displaced bool `cbor:",omitempty"`
	// An instance that is being replaced gets no new visitors from LeavingSince, and no requests from ClosedSince.
	LeavingSince, ClosedSince time.Time `cbor:",omitzero"`

	Status Status `cbor:"-"` // see instanceRecord
	// Node is the ID of the Docker host, if the instance is placed.
	Node string `cbor:",omitempty"`
	// Placement increases with each choice of a host. A Docker container with a lower one is an orphan.
	Placement uint64 `cbor:",omitempty"`

	// The last report of this generation and placement.
	ReportSeq             uint64 `cbor:",omitempty"`
	DockerID, ImageID, IP string `cbor:",omitempty"`
	HostPort, ExitCode    int    `cbor:",omitempty"`
	// Closed is set until the running process has opened its port.
	Closed *ClosedPort `cbor:",omitempty"`
	// Dependencies are those of the last start that had others than its revision.
	Dependencies StartDependencies `cbor:",omitzero"`
	// DiskStop is the last stop because of disk usage; see StoppedForDisk.
	DiskStop *DiskStop `cbor:",omitempty"`
	// Defaults are the default limits at the last start, so that quotas count what Docker enforces. They are stored even
	// if Spec has limits, because a rollback can remove those.
	Defaults Limits `cbor:",omitzero"`
}

// InPool reports whether the instance is not its container's primary one.
func (in *Instance) InPool() bool { return in.ID != in.Container }

// Interchangeable reports whether the instance is one of a pool that belongs to no single user.
func (in *Instance) Interchangeable() bool { return in.InPool() && in.Visitor == "" }

// Serves reports whether the instance can take requests. During a restart it can, until its Docker container is replaced.
func (in *Instance) Serves() bool {
	return in.Status.State == Running && in.DockerID != "" && (!in.Status.Pending() || in.Status.Action == Restart) &&
		!in.FormerValues
}

// Live reports whether the instance runs with its Values, or has an action pending.
func (in *Instance) Live() bool {
	return in.Status.Pending() || in.Status.underWay() && !in.FormerValues
}

// Hangs reports whether the app runs and fails its health check, with no action pending.
func (in *Instance) Hangs() bool { return in.Status.hangs(&in.Spec) }

// answers tells whether an instance has shown that it can serve visitors.
func (in *Instance) answers() bool { return in.Serves() && !in.Status.Silent && in.Closed == nil }

// ending tells whether an instance gets no new visitors any more.
func (in *Instance) ending() bool {
	return !in.LeavingSince.IsZero() || in.Status.Action == Delete && in.Status.Pending()
}

// setSpec replaces the settings, but keeps the instance's volumes.
func (in *Instance) setSpec(s spec.Spec) {
	s.Volumes = in.Spec.Volumes
	in.Spec = s
}

func (in *Instance) status() *Status { return &in.Status }

func (in *Instance) supports(a Action) bool {
	return (a != Stop && a != Pause || !in.Interchangeable()) && (!in.Trial || a == Stop || a == Delete)
}

func (in *Instance) unplaced() bool { return in.Node == "" }

// goal also restarts the numbering of reports, because the next ones may come from another host.
func (in *Instance) goal(a Action, user string, at time.Time) {
	in.Status.goal(a, user, at)
	in.ReportSeq = 0
}

func (in *Instance) execute(tx *Tx, _ bool) error {
	return errors.Join(in.save(tx), tx.reconcile(in.Container, in.Status.ActionAt))
}

func (in *Instance) discard(tx *Tx, user string, at time.Time) error {
	switch {
	case in.unplaced():
		return in.remove(tx)
	case in.Status.deleting():
		return nil
	}
	in.goal(Delete, user, at)
	return errors.Join(in.log(tx, actionLine("Delete", user, at)), in.save(tx))
}

// save stores the instance, and updates the indexes and totals that derive from it.
func (in *Instance) save(tx *Tx) error {
	return errors.Join(tx.reindexInstance(in.ID, in), in.settleVolumes(tx), in.noteResponse(tx),
		tx.layout().putInstance(in))
}

// deleteInstance deletes the record of an instance, if it exists, with its share of the indexes and totals.
func (tx *Tx) deleteInstance(id string) error {
	return errors.Join(tx.reindexInstance(id, nil), tx.delete(tx.layout().instances(), []byte(id)),
		tx.delete(bucketLayerSizes, []byte(id)))
}

// reindexInstance replaces the stored instance with in, or with nothing, in the indexes and totals.
func (tx *Tx) reindexInstance(id string, in *Instance) error {
	load := tx.layout().addressed
	if in == nil {
		load = tx.Instance
	}
	old, existed, err := load(id)
	if err != nil || !existed && in == nil {
		return err
	}
	if in == nil {
		in = &Instance{ID: id, Container: old.Container, Project: old.Project}
	}
	tx.touch(TopicContainer(id))
	tx.touch(TopicContainer(in.Container))
	tx.touch(TopicContainers)
	tx.touchContents(in.Project)
	if in.Status.Pending() != old.Status.Pending() || in.Status.Generation != old.Status.Generation {
		tx.touch(TopicPending)
		if in.Status.Pending() {
			err = tx.putRaw(bucketPending, []byte(id), []byte{})
		} else {
			err = tx.delete(bucketPending, []byte(id))
		}
	}
	return errors.Join(err, indexPlacement(tx, &old, in), countUse(tx, in.Project, old.used(), in.used()),
		indexSuspendable(tx, &old, in), tx.noteStop(&old, in))
}

// remove deletes the instance with its log and seats. The last instance of a container that is being deleted takes the
// container with it.
func (in *Instance) remove(tx *Tx) error {
	c, exists, err := tx.Container(in.Container)
	switch {
	case err != nil:
		return err
	case !in.InPool():
		return c.remove(tx)
	}
	id := []byte(in.ID)
	err = errors.Join(tx.deleteInstance(in.ID), tx.delete(bucketPools, key(in.Container, in.ID)),
		tx.delete(bucketBusy, id), tx.delete(bucketLeaving, id), tx.removeLog(in.ID),
		tx.leaveSeats(in.Container, func(s seat) bool { return s.Instance == in.ID }))
	if err != nil || !exists || !c.Status.deleting() {
		return err
	}
	return c.removeIfUnused(tx, in.Status.ActionAt)
}

// Instance returns an instance by ID.
func (tx *Tx) Instance(id string) (in Instance, ok bool, err error) { return tx.layout().instance(id) }

// indexedInstances returns the instances whose IDs follow a prefix in the keys of an index.
func (tx *Tx) indexedInstances(index, prefix []byte) (list []Instance, err error) {
	for k := range tx.all(index, prefix) {
		in, ok, err := tx.Instance(string(k[len(prefix):]))
		if err != nil {
			return nil, err
		}
		if ok {
			list = append(list, in)
		}
	}
	return list, nil
}

// Pending returns the instances with a pending action.
func (tx *Tx) Pending() ([]Instance, error) { return tx.indexedInstances(bucketPending, nil) }

// InstancesOn returns the instances on a Docker host, ordered by ID.
func (tx *Tx) InstancesOn(node string) ([]Instance, error) {
	return tx.indexedInstances(bucketPlaced, key(node, ""))
}

// InstancesOf returns all instances of a container.
func (tx *Tx) InstancesOf(container string) ([]Instance, error) {
	list, err := tx.PoolOf(container)
	if err != nil {
		return nil, err
	}
	primary, ok, err := tx.Instance(container)
	if ok {
		list = append(list, primary)
	}
	return list, err
}

// InstancesIn returns all instances of a project.
func (tx *Tx) InstancesIn(project string) (list []Instance, err error) {
	for _, id := range tx.all(bucketTitles, key(project, "")) {
		some, err := tx.InstancesOf(string(id))
		if err != nil {
			return nil, err
		}
		list = append(list, some...)
	}
	return list, nil
}

// EachInstance calls f for every instance, ordered by container, until f returns false.
func (tx *Tx) EachInstance(f func(Instance) bool) error {
	for id := range tx.all(tx.layout().containers(), nil) {
		list, err := tx.InstancesOf(string(id))
		if err != nil || slices.ContainsFunc(list, func(in Instance) bool { return !f(in) }) {
			return err
		}
	}
	return nil
}
