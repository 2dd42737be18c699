package state

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// onDemand is the common part of the modes that create instances as visitors arrive.
type onDemand struct{ pooled }

// onDemandIdleTimeout is the default, because an idle instance takes a place from other visitors.
const onDemandIdleTimeout = time.Hour

func (c onDemand) update(tx *Tx, restart bool) error {
	if restart {
		c.Status.DoneGeneration = c.Status.Generation
	}
	return c.pooled.update(tx, restart)
}

// shortfall returns how many instances to start so that MinInstances are ready.
func (c onDemand) shortfall(ready, pool []Instance) int {
	return max(0, min(c.Spec.MinInstances-len(ready), c.Spec.InstanceLimit()-len(pool)))
}

func (c onDemand) reconcile(tx *Tx, at time.Time) error {
	return errors.Join(c.scalePool(tx, at), c.save(tx))
}

func (c onDemand) route(tx *Tx, user string) (Instance, bool, error) {
	return tx.InstanceOf(c.ID, user)
}

func (onDemand) peers(*Tx) ([]Instance, error) { return nil, nil }

func (c onDemand) units(tx *Tx) (units []Unit, err error) {
	pool, err := tx.PoolOf(c.ID)
	for i := range pool {
		u := newUnit(c.WorkloadOf(&pool[i]), Delete, pool[i])
		u.IdleTimeout = cmp.Or(u.IdleTimeout, onDemandIdleTimeout)
		u.KeptReady = u.Instance.Visitor == "" && c.Spec.MinInstances > 0
		units = append(units, u)
	}
	return units, err
}

// perUser creates one instance per user. A restart removes all of them immediately.
type perUser struct{ onDemand }

func (c perUser) update(tx *Tx, restart bool) error {
	if err := c.onDemand.update(tx, restart); err != nil || !restart {
		return err
	}
	return c.endInstances(tx, c.Status.ActionUser, c.Status.ActionAt)
}

func (c perUser) restart(tx *Tx) error {
	c.Round++
	return errors.Join(c.endInstances(tx, c.Status.ActionUser, c.Status.ActionAt),
		c.settle(tx, Running, c.Status.ActionAt))
}

// plan counts an instance as ready only until a user takes it.
func (c perUser) plan(_ FeatureLevel, pool []Instance) plan {
	ready, outdated, p := c.byRound(pool)
	ready = slices.DeleteFunc(ready, func(in Instance) bool { return in.Visitor != "" })
	p.end = append(p.end, ready[:max(0, len(ready)-c.Spec.MinInstances-len(p.end))]...)
	p.leave, p.start = outdated, c.shortfall(ready, pool)
	return p
}

// seated creates one instance per number of seats. After a restart, old instances stay until their visitors have left.
type seated struct{ onDemand }

func (c seated) restart(tx *Tx) error {
	c.Round++
	return c.settle(tx, Running, c.Status.ActionAt)
}

func (c seated) plan(_ FeatureLevel, pool []Instance) plan {
	ready, outdated, p := c.byRound(pool)
	p.leave, p.start = outdated, c.shortfall(ready, pool)
	return p
}

// units exempts no instance from idle timeouts while there are more than the minimum.
func (c seated) units(tx *Tx) ([]Unit, error) {
	units, err := c.onDemand.units(tx)
	for i := range units {
		units[i].KeptReady = units[i].KeptReady && len(units) <= c.Spec.MinInstances
	}
	return units, err
}
