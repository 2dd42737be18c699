package state

import (
	"errors"
	"maps"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

// The exported methods in this file do not need a transaction, because a manager applies the same rules to the
// operations that it keeps in memory.

// maxOperationID is in bytes.
const maxOperationID = 64

var errBadOperation = fault.New(fault.Invalid, "The operation is incomplete or too large.")

// OperationRequested adds an operation, unless an active one has its key. It returns whichever has the key afterwards.
type OperationRequested struct {
	Operation Operation
	// MaxActive and MaxPerUser limit the active operations of the kind.
	MaxActive, MaxPerUser int
}

// Admit returns the active operation that has the key. If there is none, it checks the limits.
func (c *OperationRequested) Admit(active []Operation) (holder *Operation, err error) {
	o := &c.Operation
	if o.ID == "" || len(o.ID) > maxOperationID || o.Kind == "" || o.Key == "" || len(o.Input) > MaxOperationData ||
		!o.Active() {
		return nil, errBadOperation
	}
	var ofKind, ofUser int
	for i := range active {
		switch other := &active[i]; {
		case other.Key == o.Key:
			return other, nil
		case other.Kind == o.Kind:
			if ofKind++; other.Requester.User == o.Requester.User {
				ofUser++
			}
		}
	}
	if len(active) >= MaxOperations || ofKind >= c.MaxActive || o.Requester.User != "" && ofUser >= c.MaxPerUser {
		return nil, ErrTooManyOperations
	}
	return nil, nil
}

// Announcement returns the event that is added with the request, or nil.
func (o *Operation) Announcement() *Event {
	if o.Event == nil || !o.Announced {
		return nil
	}
	e := *o.Event
	e.Status = EventSubmit
	return &e
}

func (c *OperationRequested) apply(tx *Tx) (any, error) {
	active, err := tx.ActiveOperations()
	if err != nil {
		return nil, err
	}
	o := c.Operation
	switch holder, err := c.Admit(active); {
	case err != nil:
		return nil, err
	case holder != nil:
		return *holder, nil
	case tx.raw(bucketOperations, []byte(o.ID)) != nil:
		return nil, errBadOperation
	}
	if e := o.Announcement(); e != nil {
		if err := tx.record(*e); err != nil {
			return nil, err
		}
	}
	return o, o.save(tx)
}

// OperationCancelRequested requests a cancellation. The operation stays active until its work has stopped.
type OperationCancelRequested struct {
	ID   string
	User string // name
	At   time.Time
}

// Mark notes the request in the operation. Repeating it changes nothing.
func (c *OperationCancelRequested) Mark(o *Operation) error {
	switch {
	case o.Outcome == OperationCanceled || o.Canceling():
	case !o.Active():
		return ErrOperationFinished
	default:
		o.CanceledAt, o.CanceledBy = c.At, c.User
	}
	return nil
}

func (c *OperationCancelRequested) apply(tx *Tx) (any, error) {
	o, ok, err := tx.Operation(c.ID)
	if err != nil {
		return nil, err
	} else if !ok {
		return nil, ErrNoOperation
	}
	if err := c.Mark(&o); err != nil || !o.Active() {
		return nil, err
	}
	return nil, o.save(tx)
}

// OperationFinished stores an operation's outcome, applies its effect and adds its event: all or nothing. Only the first
// one for an operation is accepted, so work that two leaders have run takes effect once. It returns the effect's result.
type OperationFinished struct {
	ID     string
	At     time.Time
	Result []byte `cbor:",omitempty"`
	// Failure is nil for a success.
	Failure *fault.Error `cbor:",omitempty"`
	// Effect is an encoded command, or empty. It is refused once a cancellation has been requested.
	Effect []byte `cbor:",omitempty"`
	// Event replaces that of an operation that was not announced.
	Event *Event `cbor:",omitempty"`

	level FeatureLevel // of the effect; not part of the log
}

// SetEffect encodes a command as the effect.
func (c *OperationFinished) SetEffect(effect Command) (err error) {
	c.Effect, err = Encode(effect)
	c.level = LevelOf(effect)
	return err
}

func (c *OperationFinished) needs() FeatureLevel { return c.level }
func (c *OperationFinished) nested() []byte      { return c.Effect }

// Conclude stores the outcome in the operation, and returns its event, or nil. Work that has succeeded without an
// effect cannot be undone, so it counts as a success despite a cancellation.
func (c *OperationFinished) Conclude(o *Operation) (*Event, error) {
	switch {
	case !o.Active():
		return nil, ErrOperationFinished
	case len(c.Result) > MaxOperationData:
		return nil, errBadOperation
	case o.Canceling() && len(c.Effect) > 0:
		return nil, ErrOperationCanceled
	case c.Failure == nil:
		o.Outcome = OperationSucceeded
	case o.Canceling():
		o.Outcome = OperationCanceled
	default:
		o.Outcome, o.Failure = OperationFailed, c.Failure
	}
	e := o.Event
	if c.Event != nil && !o.Announced {
		e = c.Event
	}
	o.FinishedAt, o.Result, o.Event = c.At, c.Result, nil
	o.Requester.Address = "" // only authorization needs it, and the record can outlive its retention
	if e == nil {
		return nil, nil
	}
	return new(o.outcomeEvent(*e)), nil
}

func (o *Operation) outcomeEvent(e Event) Event {
	var detail msg.Text
	switch e.Time, e.Status = o.FinishedAt, EventOK; o.Outcome {
	case OperationCanceled:
		e.Status, detail = EventCancel, msg.New("Canceled by %s.", o.CanceledBy)
	case OperationFailed:
		e.Status, detail = EventFailed, o.Failure.Sentence()
	}
	extra := map[string]string{"operation": o.ID}
	if o.Announced {
		e.ID, e.Of, e.Name = eventID("end", e.ID), e.ID, "operation_end"
	} else {
		maps.Copy(extra, e.Extra)
	}
	if e.Extra = extra; detail != "" {
		e.Extra["detail"], e.DetailMsg = detail.String(), detail
	}
	return e
}

func (c *OperationFinished) apply(tx *Tx) (value any, err error) {
	o, ok, err := tx.Operation(c.ID)
	if err != nil {
		return nil, err
	} else if !ok {
		return nil, ErrNoOperation
	}
	e, err := c.Conclude(&o)
	if err != nil {
		return nil, err
	}
	if value, err = applyNested(tx, c.Effect); err != nil {
		return nil, err
	}
	if e == nil {
		return value, o.save(tx)
	}
	// The timeline finds an event's user by name, and the requester may have been renamed meanwhile.
	if user, ok, err := tx.User(o.Requester.User); err != nil {
		return nil, err
	} else if ok {
		e.User = user.Name
	}
	return value, errors.Join(o.save(tx), tx.record(*e))
}

// abandonOperations fails the operations that were active in a backup. Their requesters no longer expect them.
func (tx *Tx) abandonOperations(at time.Time) error {
	active, err := tx.ActiveOperations()
	for i := 0; i < len(active) && err == nil; i++ {
		_, err = (&OperationFinished{
			ID:      active[i].ID,
			At:      at,
			Failure: fault.New(fault.Conflict, "The operation was abandoned, because the site was restored from a backup."),
		}).apply(tx)
	}
	return err
}
