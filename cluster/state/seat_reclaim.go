package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/msg"
)

// disuse is why an instance can be removed. A higher value means that less is lost.
type disuse int

const (
	needed      disuse = iota
	unremovable        // its removal has failed before
	idle
	stranded
	abandoned
	broken
)

var disuseReasons = map[disuse]msg.Text{
	unremovable: "Its last removal failed.",
	idle:        "It has been idle for ten minutes.",
	stranded:    "Its Docker host is down or being drained.",
	abandoned:   "It has no users.",
	broken:      "It is not running.",
}

// Reclaim is the next step to make room for a container's queue.
type Reclaim struct {
	// Instance is the one to remove. Its ID is empty if there is none.
	Instance Instance
	Reason   msg.Text
	// Pending means that enough instances are already being removed.
	Pending bool
}

// NextReclaim selects the unused instance whose removal loses the least, if a user can get no place otherwise. An idle
// instance stays if connected reports open connections, which the state does not know.
func (tx *Tx) NextReclaim(c *Container, at time.Time, connected func(instance string) bool) (r Reclaim, err error) {
	if tx.FeatureLevel() < ReleaseA3110a68 {
		return r, nil
	}
	blockers, pending, err := tx.blockers(c, at)
	if err != nil || pending {
		return Reclaim{Pending: pending}, err
	}
	uses := make(map[string]*poolUse) // by container
	best, oldest := needed, time.Time{}
	for _, in := range blockers {
		if uses[in.Container] == nil {
			if uses[in.Container], err = tx.poolUse(in.Container); err != nil {
				return r, err
			}
		}
		why, used, err := in.disuse(tx, uses[in.Container], at)
		if err != nil {
			return r, err
		}
		if why == needed || why == idle && connected(in.ID) {
			continue
		}
		if why > best || why == best && used.Before(oldest) {
			best, oldest, r = why, used, Reclaim{Instance: in, Reason: disuseReasons[why]}
		}
	}
	return r, nil
}

// blockers returns the instances of which each, if removed, makes room for another instance of the container.
func (tx *Tx) blockers(c *Container, at time.Time) (list []Instance, pending bool, err error) {
	r, err := tx.roomFor(c, "", at)
	if err != nil {
		return nil, false, err
	}
	list, missing := r.pool, r.missing
	if missing == 0 {
		missing = 1
		list, err = tx.quotaBlockers(c)
	}
	list = slices.DeleteFunc(list, func(in Instance) bool {
		if in.Status.deleting() {
			missing--
			return true
		}
		return in.Container == c.ID && c.admits(&in) && r.promised[valuesDigest(in.Values)]
	})
	return list, missing <= 0, err
}

// quotaBlockers returns nothing if the quotas allow another instance. Other projects never give way.
func (tx *Tx) quotaBlockers(c *Container) ([]Instance, error) {
	defaults, err := tx.DefaultLimits(c.Project, &c.Spec)
	if err != nil {
		return nil, err
	}
	need := (&Instance{Spec: c.Spec, Defaults: defaults, Status: Status{State: Running}}).used()
	project, inProject, projectErr := tx.QuotaOf(c.Project)
	site, inSite, siteErr := tx.SiteQuota()
	fits := func(freed Used) bool {
		return project.check(tx, inProject.plus(-1, freed), need, need, "") == nil &&
			site.check(tx, inSite.plus(-1, freed), need, need, "") == nil
	}
	if err := errors.Join(projectErr, siteErr); err != nil || fits(Used{}) {
		return nil, err
	}
	all, err := tx.InstancesIn(c.Project)
	return slices.DeleteFunc(all, func(in Instance) bool {
		return in.Spec.SeatsPerInstance() == 0 || !fits(in.used())
	}), err
}

// poolUse is how the instances of a container are used.
type poolUse struct {
	last  map[string]time.Time // the last activity in each instance that has users
	ready int                  // instances that count toward MinInstances
}

func (tx *Tx) poolUse(container string) (*poolUse, error) {
	seats, seatErr := tx.SeatsOf(container)
	pool, err := tx.PoolOf(container)
	use := &poolUse{last: make(map[string]time.Time)}
	for _, s := range seats {
		use.last[s.Instance] = latest(use.last[s.Instance], s.LastUse)
	}
	for _, in := range pool {
		use.ready += boolToInt(in.countsAsReady())
	}
	return use, errors.Join(seatErr, err)
}

func (in *Instance) countsAsReady() bool { return in.Visitor == "" && !in.ending() && !in.Trial }

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// disuse also returns when the instance was last used.
func (in *Instance) disuse(tx *Tx, use *poolUse, at time.Time) (why disuse, used time.Time, _ error) {
	visited, occupied := use.last[in.ID]
	busy, busyErr := tx.LastBusy(in.ID)
	hostLost, hostErr := in.stranded(tx)
	used = latest(visited, busy, in.Status.ActionAt, in.Status.StatusAt, in.Status.RunningSince)
	switch {
	case in.Trial:
	case in.Status.Action == Delete:
		why = unremovable
	case !in.Live() && in.Status.State != Paused:
		why = broken
	case hostLost:
		why = stranded
	case in.countsAsReady() && use.ready <= in.Spec.MinInstances: // the scaler would replace it
	case !occupied:
		why = abandoned
	case in.Status.Pending() && !in.unplaced(): // its users may be waiting for a slow pull
	case at.Sub(used) >= SeatPatience:
		why = idle
	}
	return why, used, errors.Join(busyErr, hostErr)
}

// stranded reports whether the instance depends on a host that is down or drained, although another user's could run.
func (in *Instance) stranded(tx *Tx) (bool, error) {
	if host, known, err := tx.Node(in.Node); err != nil || known && host.Health != Down {
		return false, err
	}
	revision, _, err := tx.Revision(in.Container, in.Revision)
	if err != nil {
		return false, err
	}
	hosts, err := tx.Agents()
	runnable := func(in *Instance) bool {
		return slices.ContainsFunc(hosts, func(n Node) bool {
			allowed, unreadable := tx.volumesAllow(in, n.ID)
			err = errors.Join(err, unreadable)
			return allowed && n.Health != Down && n.Availability != Draining
		})
	}
	other := *in
	other.Spec.Volumes = nil
	for _, v := range in.Spec.Volumes {
		if slices.Contains(revision.Volumes, v) { // all users share it
			other.Spec.Volumes = append(other.Spec.Volumes, v)
		}
	}
	lost := (!in.unplaced() || !runnable(in)) && runnable(&other)
	return lost, err
}

// hostPatience is how long a start may lack a host before it counts as waiting for capacity.
const hostPatience = 30 * time.Second

// Starved reports whether a start has been waiting for a host that has room for its reservations.
func (tx *Tx) Starved(at time.Time) (bool, error) {
	pending, err := tx.Pending()
	return slices.ContainsFunc(pending, func(in Instance) bool {
		return in.unplaced() && in.reserves() && at.Sub(in.Status.ActionAt) >= hostPatience
	}), err
}

func (in *Instance) reserves() bool {
	return in.Spec.ReservedMilliCPUs > 0 || in.Spec.ReservedMemory > 0
}

// Abandoned returns a container's instances that reserve part of a host and have no users.
func (tx *Tx) Abandoned(c *Container, at time.Time) (list []Reclaim, _ error) {
	pool, poolErr := tx.PoolOf(c.ID)
	use, err := tx.poolUse(c.ID)
	for _, in := range pool {
		why, _, unreadable := in.disuse(tx, use, at)
		if err = errors.Join(err, unreadable); why == abandoned && in.reserves() {
			list = append(list, Reclaim{Instance: in, Reason: disuseReasons[why]})
		}
	}
	return list, errors.Join(poolErr, err)
}

// InstanceReclaimed removes an instance to make room. It changes nothing if the instance is in use again, or if the
// room is no longer needed. Applied, it reports whether it did.
type InstanceReclaimed struct {
	Instance string
	// Container is the one whose queue needs the room. If it is empty, only an instance without users is removed.
	Container string `cbor:",omitempty"`
	At        time.Time
}

func (c *InstanceReclaimed) apply(tx *Tx) (any, error) {
	in, ok, err := tx.Instance(c.Instance)
	if err != nil || !ok || in.Spec.SeatsPerInstance() == 0 {
		return false, err
	}
	use, err := tx.poolUse(in.Container)
	if err != nil {
		return false, err
	}
	why, _, err := in.disuse(tx, use, c.At)
	if err != nil || why == needed {
		return false, err
	}
	if helps, err := c.helps(tx, why); err != nil || !helps {
		return false, err
	}
	// A per-user seat stays until the removal, so that two instances never mount the same user's volumes.
	err = tx.leaveSeats(in.Container, func(s seat) bool { return s.Instance == in.ID && !s.Own })
	text := "The instance is being removed because other users are waiting. " + disuseReasons[why].String()
	return true, errors.Join(err, in.terminate(tx, text, c.At))
}

func (c *InstanceReclaimed) helps(tx *Tx, why disuse) (bool, error) {
	of, ok, err := tx.Container(c.Container)
	if err != nil || !ok {
		return c.Container == "" && why == abandoned, err
	}
	blockers, pending, err := tx.blockers(&of, c.At)
	return !pending && slices.ContainsFunc(blockers, func(in Instance) bool { return in.ID == c.Instance }), err
}

// terminate removes an instance of a pool, and logs the reason.
func (in *Instance) terminate(tx *Tx, reason string, at time.Time) error {
	return errors.Join(in.log(tx, LogEntry{Time: at, Level: Info, Process: ProcessTask, Text: reason}),
		endAction(tx, in, EventCancel, at), in.discard(tx, "", at), tx.reconcile(in.Container, at))
}

// SeatReleased takes a user out of an instance. A per-user instance is removed; any other continues. Applied, it
// reports whether it changed anything.
type SeatReleased struct {
	Instance string
	User     string // ID
	At       time.Time
}

func (c *SeatReleased) apply(tx *Tx) (any, error) {
	in, ok, err := tx.Instance(c.Instance)
	if err != nil || !ok || in.Status.deleting() {
		return false, err
	}
	at := key(in.Container, c.User)
	s, _, err := get[seat](tx, bucketSeats, at)
	if err != nil || s.Instance != in.ID {
		return false, err
	}
	if s.Own {
		return true, in.terminate(tx, "The instance is being removed because its user no longer has access.", c.At)
	}
	tx.touch(TopicContainer(in.Container))
	return true, tx.delete(bucketSeats, at)
}
