package state

import (
	"errors"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

var bucketAccesses = bucket("accesses") // container id, user name → when the user last used the app

// accessPause is the time without a request after which the next one counts as a new visit, with a log line.
const accessPause = time.Minute

// MaxAccesses bounds the accesses of one command.
const MaxAccesses = 1000

// Access is the use of an app by one user.
type Access struct {
	Container string
	User      string // user name
	// First and Last are when the first and the last of the requests came.
	First, Last time.Time
	// Instance is the replica of the container that has served the last one; empty if there are none.
	Instance string `cbor:",omitempty"`
	// From is the user's former replica, if the user was diverted because it was unreachable.
	From string `cbor:",omitempty"`
	// Address is the client's IP address in the first request; optional.
	Address string `cbor:",omitempty"`
	// Page is nil unless a request was for a page. Only page loads count in the usage statistics.
	Page *PageLoad `cbor:",omitempty"`
}

// AppsAccessed notes who has used which apps, as one manager has seen it over a while: an entry for each request would
// cost more than the request. The container's log gets a line for each visit.
type AppsAccessed struct {
	Accesses []Access
}

func (c *AppsAccessed) apply(tx *Tx) (any, error) {
	if len(c.Accesses) > MaxAccesses {
		return nil, fault.New(fault.Invalid, msg.New("A command can contain at most %d accesses.", MaxAccesses))
	}
	for _, a := range c.Accesses {
		cont, known, err := tx.Container(a.Container)
		if err != nil {
			return nil, err
		}
		if !known {
			continue
		}
		if err := errors.Join(tx.countVisit(a, &cont), tx.noteAccess(a, &cont), tx.noteReplica(a, &cont)); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (c *AppsAccessed) needs() (level FeatureLevel) {
	for _, a := range c.Accesses {
		switch {
		case a.Address != "", a.Page != nil:
			return Level7
		case a.From != "":
			level = ReleaseA3110a68
		case a.Instance != "":
			level = max(level, Release090)
		}
	}
	return level
}

// noteReplica has a visitor stay with the replica that served the last request, as long as that lives.
func (tx *Tx) noteReplica(a Access, cont *Container) error {
	if a.Instance == "" || !cont.Spec.Replicated() {
		return nil
	}
	user, err := tx.visitorNamed(cont.ID, a.User)
	if err != nil || user == "" {
		return err
	}
	one, there, err := tx.Instance(a.Instance)
	if err != nil || !there || one.Container != cont.ID || !one.ClosedSince.IsZero() {
		return err
	}
	at := key(cont.ID, user)
	if last, _, err := get[seat](tx, bucketSeats, at); err != nil || last.Instance == one.ID {
		return err
	}
	if tx.FeatureLevel() >= ReleaseA3110a68 {
		// Accesses are reported up to minutes late, and must not take a user back to a former replica.
		if last, ok, err := tx.InstanceOf(cont.ID, user); err != nil || ok && last.takesRequests() && last.ID != a.From {
			return err
		}
	}
	return tx.put(bucketSeats, at, seat{Instance: one.ID, User: a.User, Since: a.Last})
}

// accessEvent is the time without use after which the timeline records the next use.
const accessEvent = time.Hour

func (tx *Tx) noteAccess(a Access, cont *Container) error {
	at := key(a.Container, a.User)
	last, known, err := get[time.Time](tx, bucketAccesses, at)
	if err != nil {
		return err
	}
	if !known || a.First.Sub(last) > accessPause {
		line := LogEntry{Time: a.First, User: a.User, Process: ProcessProxy, Text: "Accessing the app"}
		if err := cont.log(tx, line); err != nil {
			return err
		}
	}
	if !known || a.First.Sub(last) > accessEvent {
		e := Event{
			ID:          uuid.NewSHA1(uuid.Nil, key("access", a.Container, a.User, a.First.String())).String(),
			Time:        a.First,
			User:        a.User,
			Project:     cont.Project,
			App:         "containers",
			Name:        "container_access",
			Description: tx.worded("open app {container}").String(),
			Objects:     []EventObject{{Label: "container", Name: cont.Spec.Title, Model: "Container", ID: cont.ID}},
			Status:      EventOK,
		}
		if a.Address != "" {
			e.Extra = map[string]string{AddressDetail: a.Address}
		}
		if err := tx.record(e); err != nil {
			return err
		}
	}
	if known && !a.Last.After(last) {
		return nil
	}
	return tx.put(bucketAccesses, at, a.Last)
}

// LastAccess tells who has last used a container's app, by name, and when, to within a few minutes; zero for never.
func (tx *Tx) LastAccess(container string) (user string, last time.Time, err error) {
	of := key(container, "")
	err = each(tx, bucketAccesses, of, func(k []byte, at time.Time) bool {
		if at.After(last) {
			user, last = string(k[len(of):]), at
		}
		return true
	})
	return user, last, err
}

// LastAccessOf is LastAccess of one user, by name.
func (tx *Tx) LastAccessOf(container, user string) (time.Time, error) {
	at, _, err := get[time.Time](tx, bucketAccesses, key(container, user))
	return at, err
}

// LastAccessOf is Tx.LastAccessOf of the current state.
func (s *Store) LastAccessOf(container, user string) (at time.Time, err error) {
	err = s.View(func(tx *Tx) error {
		at, err = tx.LastAccessOf(container, user)
		return err
	})
	return at, err
}
