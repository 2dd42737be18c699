package state

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

var bucketSeats = bucket("seats") // container id, user id → seat

// seat is the place of a visitor in an instance of a container.
type seat struct {
	Instance string
	User     string // name
	Since    time.Time
	Own      bool // the instance is the visitor's alone
}

// SeatPatience is how long a seat is kept for a visitor who does nothing in the app, if others want it.
const SeatPatience = 10 * time.Minute

// InstanceOf returns the instance of a container that a visitor has a seat in.
func (tx *Tx) InstanceOf(container, user string) (c Instance, ok bool, err error) {
	s, ok, err := get[seat](tx, bucketSeats, key(container, user))
	if err != nil || !ok {
		return c, false, err
	}
	return tx.Instance(s.Instance)
}

// Seat is a user's place in an instance.
type Seat struct {
	Instance, User, UserName string
	// LastUse is accurate to within a few minutes.
	Since, LastUse time.Time
}

// SeatOf returns a user's seat in a container, or the zero value.
func (tx *Tx) SeatOf(container, user string) (Seat, error) {
	s, ok, err := get[seat](tx, bucketSeats, key(container, user))
	if err != nil || !ok {
		return Seat{}, err
	}
	last, err := tx.LastAccessOf(container, s.User)
	return Seat{s.Instance, user, s.User, s.Since, latest(s.Since, last)}, err
}

// SeatsOf returns the seats in all instances of a container, ordered by user ID.
func (tx *Tx) SeatsOf(container string) (seats []Seat, err error) {
	prefix := key(container, "")
	for k := range tx.all(bucketSeats, prefix) {
		s, err := tx.SeatOf(container, string(k[len(prefix):]))
		if err != nil {
			return nil, err
		}
		seats = append(seats, s)
	}
	return seats, nil
}

// VisitorsOf returns the names of those who have a seat in an instance.
func (tx *Tx) VisitorsOf(instance *Instance) (names []string, err error) {
	err = each(tx, bucketSeats, key(instance.Container, ""), func(_ []byte, s seat) bool {
		if s.Instance == instance.ID {
			names = append(names, s.User)
		}
		return true
	})
	return names, err
}

// inUse tells whether a seat is kept for its visitor. Those of an instance of one's own always are.
func (tx *Tx) inUse(container string, s seat, at time.Time) (bool, error) {
	if s.Own || at.Sub(s.Since) < SeatPatience {
		return true, nil
	}
	last, err := tx.LastAccessOf(container, s.User)
	return at.Sub(last) < SeatPatience, err
}

// seatsTaken counts the seats that are in use, by instance.
func (tx *Tx) seatsTaken(container string, at time.Time) (taken map[string]int, all int, err error) {
	taken = make(map[string]int)
	var wrong error
	err = each(tx, bucketSeats, key(container, ""), func(_ []byte, s seat) bool {
		var used bool
		if used, wrong = tx.inUse(container, s, at); used {
			taken[s.Instance]++
			all++
		}
		return wrong == nil
	})
	return taken, all, errors.Join(err, wrong)
}

// leaveSeats takes the seats of a container from the visitors for whom gone says so.
func (tx *Tx) leaveSeats(container string, gone func(seat) bool) error {
	var keys [][]byte
	err := each(tx, bucketSeats, key(container, ""), func(k []byte, s seat) bool {
		if gone(s) {
			keys = append(keys, slices.Clone(k))
		}
		return true
	})
	for _, k := range keys {
		err = errors.Join(err, tx.delete(bucketSeats, k))
	}
	return err
}

// ownInstances counts the apps that a user has an own instance of.
func (tx *Tx) ownInstances(user string) (n int, err error) {
	err = each(tx, bucketSeats, nil, func(k []byte, s seat) bool {
		if s.Own && bytes.HasSuffix(k, key("", user)) {
			n++
		}
		return true
	})
	return n, err
}

// endAtLogout ends the own instances of a user that aren't to outlive the logins.
func (tx *Tx) endAtLogout(user string, at time.Time) error {
	var ids []string
	err := each(tx, bucketSeats, nil, func(k []byte, s seat) bool {
		if s.Own && bytes.HasSuffix(k, key("", user)) {
			ids = append(ids, s.Instance)
		}
		return true
	})
	for _, id := range ids {
		one, there, wrong := tx.Instance(id)
		if err = errors.Join(err, wrong); err == nil && there && one.Spec.EndAtLogout {
			err = errors.Join(one.discard(tx, "", at), tx.reconcile(one.Container, at))
		}
	}
	return err
}

// InstanceWanted gives a visitor a seat in an instance of a container, and has that started unless it runs or is on its
// way. A container that was stopped is open again. How many instances there may be, and how many visitors in each, is
// decided here, so that no number of visitors at once, over whichever managers, makes more, and those who wait have
// theirs first. Applied, it returns the Instance.
type InstanceWanted struct {
	Container string
	ID        string // of a new instance
	User      string // id of the visitor
	UserName  string
	Via       string
	Time      time.Time
	// Event is the id of the timeline's event that tells of the start.
	Event string
	// Values are those of the container's parameters; nil for the ones of the instance that the visitor has. An
	// instance with others doesn't count: an own one is started anew.
	Values map[string]string `cbor:",omitempty"`
	// MaxOwn is how many apps the visitor can have an own instance of at the same time; 0 for any number.
	MaxOwn int
}

func (c *InstanceWanted) apply(tx *Tx) (any, error) {
	of, ok, err := tx.Container(c.Container)
	if err != nil || !ok || of.Spec.SeatsPerInstance() == 0 {
		return nil, orNotFound(err, "The app does not exist, or does not assign users to instances.")
	}
	if of.Status.Pending() {
		return nil, fault.New(fault.Conflict, "The app is being deleted.")
	}
	own, there, err := tx.InstanceOf(c.Container, c.User)
	same := c.Values == nil || maps.Equal(own.Values, c.Values)
	// From level 6, an instance that is being deleted is not revived.
	exact := tx.FeatureLevel() >= ReleaseA3110a68
	if err != nil || there && (same && own.Live() || exact && own.Status.deleting()) {
		return own, err
	}
	if err := of.Spec.CheckValues(c.Values); err != nil {
		return nil, err
	}
	if there && own.Visitor == "" && (!same || !own.Status.underWay()) { // another one may have room
		there = false
		if err := tx.delete(bucketSeats, key(c.Container, c.User)); err != nil {
			return nil, err
		}
	}
	if !there {
		same = true
		if own, err = c.seat(tx, &of); err != nil {
			return nil, err
		}
	}
	if !same {
		if own.Values = c.Values; exact {
			own.FormerValues = true
		}
	}
	if !same || !own.Live() {
		if own.Status.Pending() {
			if err := endAction(tx, &own, EventCancel, c.Time); err != nil {
				return nil, err
			}
		}
		own.Status.ActionEvent = c.Event
		if err := own.startInPool(tx, c.UserName, c.Via, c.Time); err != nil {
			return nil, err
		}
	} else if err := own.save(tx); err != nil {
		return nil, err
	}
	if err := errors.Join(of.open(tx, c.UserName, c.Via, c.Time), tx.delete(bucketQueue, key(c.Container, c.User)),
		tx.put(bucketSeats, key(c.Container, c.User), seat{
			Instance: own.ID,
			User:     c.UserName,
			Since:    c.Time,
			Own:      of.Spec.Instances == spec.PerUser,
		})); err != nil {
		return nil, err
	}
	return own, tx.reconcile(of.ID, c.Time)
}

// seat finds an instance for a visitor who has none, or makes a new one.
func (c *InstanceWanted) seat(tx *Tx, of *Container) (own Instance, err error) {
	if of.Spec.Instances == spec.PerUser && c.MaxOwn > 0 {
		if n, err := tx.ownInstances(c.User); err != nil || n >= c.MaxOwn {
			return own, orElse(err, fault.New(fault.Conflict, msg.New("You have reached this site's limit of %d "+
				"per-user instances. Stop one that you no longer need. You can find it on its app's page.", c.MaxOwn)))
		}
	}
	// an update overtook the request
	if tx.FeatureLevel() >= ReleaseA3110a68 && len(c.Values) < len(of.Spec.Parameters) {
		return own, fault.New(fault.Conflict, "The app's parameters have changed. Open the app again.")
	}
	turn, err := tx.TurnFor(of, c.User, c.Values, c.Time)
	if err != nil {
		return own, err
	}
	if !turn.Free {
		return own, ErrNoPlace
	}
	own, there, err := of.vacancy(tx, c.Values, c.Time)
	limit := of.Spec.InstanceLimit() + boolToInt(of.Deployment.Phase == phaseTrial)
	switch {
	case err != nil:
		return own, err
	case !there && tx.count(bucketPools, key(of.ID, ""), limit) >= limit:
		return own, ErrNoPlace // seats are free, but with other values
	case !there:
		if own, err = of.instanceForVisitor(tx, c.ID, c.User, c.Time); err != nil {
			return own, err
		}
		own.Values = c.Values
		if of.Spec.Instances != spec.PerUser {
			own.Visitor = ""
		}
	case of.Spec.Instances == spec.PerUser:
		own.Visitor = c.User
	default:
		return own, tx.leaveIdle(&own, of.Spec.SeatsPerInstance(), c.Time)
	}
	return own, nil
}

func orElse(err, other error) error {
	if err != nil {
		return err
	}
	return other
}

// ErrNoPlace says that all places of a container are taken, or that others wait for the next one.
var ErrNoPlace = fault.New(fault.Conflict, "This app is at capacity.")

// Vacant tells whether a visitor without a seat could have one at once, in an instance that answers.
func (tx *Tx) Vacant(c *Container, user string, values map[string]string, at time.Time) (bool, error) {
	if c.Spec.SeatsPerInstance() == 0 || len(values) < len(c.Spec.Parameters) || c.Status.State != Running {
		return false, nil
	}
	one, there, err := c.vacancy(tx, values, at)
	if err != nil || !there || !one.answers() {
		return false, err
	}
	turn, err := tx.TurnFor(c, user, values, at)
	return turn.Free && !turn.OtherValues, err // a forgotten tab must not take its user out of the queue
}

// admits reports whether new users can join the instance if it has a free seat.
func (c *Container) admits(in *Instance) bool {
	return in.Round == c.servingRound() && !in.Trial && !in.ending() &&
		(c.Spec.Instances != spec.PerUser || in.Visitor == "")
}

// vacancy is the instance with these values that has room for another visitor, if there is one: one that answers before
// others, then the one with the fewest visitors. Seats that nobody has used for a while are free.
func (c *Container) vacancy(tx *Tx, values map[string]string, at time.Time) (best Instance, there bool, err error) {
	all, err := tx.PoolOf(c.ID)
	if err != nil {
		return best, false, err
	}
	taken, _, err := tx.seatsTaken(c.ID, at)
	if err != nil {
		return best, false, err
	}
	for _, one := range all {
		free := c.admits(&one) && taken[one.ID] < c.Spec.SeatsPerInstance() && maps.Equal(one.Values, values)
		if free && (!there || one.answers() && !best.answers() ||
			one.answers() == best.answers() && taken[one.ID] < taken[best.ID]) {
			best, there = one, true
		}
	}
	return best, there, nil
}

// leaveIdle makes room for one more user in an instance with so many seats, by releasing those idle for longest.
func (tx *Tx) leaveIdle(in *Instance, capacity int, at time.Time) error {
	if tx.FeatureLevel() < ReleaseA3110a68 {
		return tx.leaveAllIdle(in, at)
	}
	seats, err := tx.SeatsOf(in.Container)
	seats = slices.DeleteFunc(seats, func(s Seat) bool { return s.Instance != in.ID })
	slices.SortStableFunc(seats, func(a, b Seat) int { return a.LastUse.Compare(b.LastUse) })
	for _, s := range seats[:max(0, len(seats)+1-capacity)] {
		err = errors.Join(err, tx.delete(bucketSeats, key(in.Container, s.User)))
	}
	return err
}
