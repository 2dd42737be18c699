package state

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
	"time"
)

// A replica moves to another host by replacement. A trial instance starts there, and the replica leaves once that has
// responded for the probation. Any other outcome removes the trial instance, and leaves the app as it was.

// MovePatience limits how long the replacement of a moving replica may take to get its image and respond.
const MovePatience = 15 * time.Minute

// Rebalances reports whether the instance is the trial of a replica's move.
func (in *Instance) Rebalances() bool { return in.Trial && in.Replaces != "" }

// steady reports whether the replicas are exactly those that the container needs, and all of them respond.
func (c *Container) steady(replicas []Instance) bool {
	return c.Spec.Replicated() && c.Status.State == Running && !c.Status.Pending() && c.Deployment.Phase == "" &&
		len(replicas) == c.Spec.Replicas && !slices.ContainsFunc(replicas, func(in Instance) bool {
		return in.Round != c.Round || in.ending() || in.Status.Pending() || !in.takesRequests()
	})
}

// movable excludes a suspended app, which a move would make run for nobody.
func (c *Container) movable(pool []Instance) bool {
	return c.steady(pool) && !(&Unit{Workload: c.Workload(), Instances: pool}).Suspended()
}

// Crowded returns the replicas of each app that has several on one host, and could move one within its quotas. moving
// are the trial instances of the current moves.
func (tx *Tx) Crowded() (pools [][]Instance, moving []Instance, _ error) {
	var ids []string // of the containers with a pool
	var prefix []byte
	for k := range tx.all(bucketPools, nil) {
		if prefix == nil || !bytes.HasPrefix(k, prefix) {
			id, _, _ := bytes.Cut(k, key("", ""))
			ids, prefix = append(ids, string(id)), key(string(id), "")
		}
	}
	for _, id := range ids {
		c, _, err := tx.Container(id)
		if err != nil {
			return nil, nil, err
		}
		if c.Spec.Replicas < 2 {
			continue
		}
		pool, err := tx.PoolOf(id)
		if err != nil {
			return nil, nil, err
		}
		hosts := make(map[string]bool)
		for _, in := range pool {
			if hosts[in.Node] = true; in.Rebalances() && !in.ending() {
				moving = append(moving, in)
			}
		}
		if len(hosts) < len(pool) && c.movable(pool) && tx.checkQuota(c.Project, Used{}, pool[0].used()) == nil {
			pools = append(pools, pool)
		}
	}
	return pools, moving, nil
}

// ReplicaMoveRequested starts a replica's replacement on another host. It changes nothing unless the app is still
// movable. Applied, it returns the ID of the trial instance, or "".
type ReplicaMoveRequested struct {
	Instance string
	Node     string
	At       time.Time
}

func (m *ReplicaMoveRequested) apply(tx *Tx) (any, error) {
	old, ok, err := tx.Instance(m.Instance)
	if err != nil || !ok || !old.InPool() || old.Node == m.Node {
		return "", err
	}
	c, _, containerErr := tx.Container(old.Container)
	host, known, hostErr := tx.Node(m.Node)
	pool, err := tx.PoolOf(old.Container)
	if err = errors.Join(containerErr, hostErr, err); err != nil || !known || !c.movable(pool) {
		return "", err
	}
	c.Made++
	in := c.newInstance(tx, eventID("instance", c.ID, strconv.FormatUint(c.Made, 10)), "", m.At)
	in.Trial, in.Replaces, in.Node, in.Placement = true, old.ID, m.Node, 1
	if err := in.startInPool(tx, "", "", m.At); err != nil {
		return "", err
	}
	return in.ID, errors.Join(c.save(tx), in.log(tx, LogEntry{Time: m.At, Level: Info, Process: ProcessTask,
		Text: "Starting a replica on the Docker host " + host.Name + " to rebalance the replicas."}))
}

// MoveDue reports whether the time has come to accept or remove the trial instance of a move, with PoolReconciled.
func (in *Instance) MoveDue(at time.Time) bool { return in.proven(at) || in.overdue(at) }

func (in *Instance) proven(at time.Time) bool {
	return in.answers() && at.Sub(in.Status.StatusAt) >= Probation
}

func (in *Instance) overdue(at time.Time) bool {
	return in.neverAnswers(at) || at.Sub(in.CreatedAt).Abs() >= MovePatience
}

// advanceMove accepts or removes the trial instance of a move, if there is one and its outcome is known.
func (c *Container) advanceMove(tx *Tx, at time.Time) error {
	pool, err := tx.PoolOf(c.ID)
	i := slices.IndexFunc(pool, func(in Instance) bool { return in.Rebalances() })
	if err != nil || i < 0 {
		return err
	}
	in := pool[i]
	pool = slices.Delete(pool, i, i+1)
	replaced := slices.IndexFunc(pool, func(old Instance) bool { return old.ID == in.Replaces })
	host, known, err := tx.Node(in.Node)
	switch {
	case err != nil:
		return err
	case replaced < 0 || !c.steady(pool) || in.Round != c.Round: // any other change has priority
	case !known || host.Health == Down || host.Availability == Draining:
	case in.Status.Generation > 1 || in.Placement > 1 || in.Status.Differs(): // its only start has failed
	case in.proven(at):
		old := &pool[replaced]
		in.Trial, in.Replaces, old.Displaced = false, "", true
		return errors.Join(in.save(tx), old.leave(tx, at))
	case !in.overdue(at):
		return nil
	}
	return errors.Join(in.log(tx, LogEntry{Time: at, Level: Info, Process: ProcessTask,
		Text: "Rebalancing was canceled. The other replicas keep running."}), in.endTrial(tx, at))
}

// Lingers reports whether a leaving replica stays beyond the drain timeout. One that leaves only for balance waits for
// its visitors, and while another replica does not respond, unless an update or scaling may need its capacity.
func (tx *Tx) Lingers(in *Instance, visited bool) (bool, error) {
	if !in.Displaced || !in.Serves() {
		return false, nil
	}
	c, _, containerErr := tx.Container(in.Container)
	pool, err := tx.PoolOf(in.Container)
	current, _, _ := c.byRound(pool)
	short := in.takesRequests() && slices.ContainsFunc(current, func(other Instance) bool {
		return !other.answers() && !other.unplaced()
	})
	return in.Round == c.Round && len(current) >= c.Spec.Replicas && (visited || short), errors.Join(containerErr, err)
}
