package state

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

var (
	bucketOperations         = bucket("operations")          // ID → Operation
	bucketOperationsActive   = bucket("operations_active")   // ID → nothing
	bucketOperationsFinished = bucket("operations_finished") // Unix time (8 bytes), ID → nothing
)

// TopicOperations is touched when an operation is requested, canceled or finished.
const TopicOperations = "operations"

const (
	// OperationRetention is how long a finished operation is shown. Its record is deleted when a later one finishes, so
	// that expiry needs no write of its own.
	OperationRetention = 7 * 24 * time.Hour
	// MaxOperations limits the active records, and separately the finished ones.
	MaxOperations = 1000
	// MaxOperationData limits an encoded input or result, in bytes.
	MaxOperationData = 64 << 10
)

// OperationOutcome is empty while an operation is active.
type OperationOutcome string

// The outcomes of an operation.
const (
	OperationSucceeded OperationOutcome = "succeeded"
	OperationFailed    OperationOutcome = "failed"
	OperationCanceled  OperationOutcome = "canceled"
)

// SubjectType is the type of the object that an operation works on. It decides who may see the operation.
type SubjectType string

// The types of subjects.
const (
	SubjectSite      SubjectType = "site"
	SubjectContainer SubjectType = "container"
	SubjectVolume    SubjectType = "volume"
)

// OperationSubject is the object that an operation works on.
type OperationSubject struct {
	Type    SubjectType
	Project string `cbor:",omitempty"`
	// ID is a container's ID or a volume's name.
	ID string `cbor:",omitempty"`
	// Name is the object's title at the time of the request.
	Name string `cbor:",omitempty"`
}

// Requester has what is needed to authorize an operation again while it runs. It is the zero value for Kiosc itself.
type Requester struct {
	User    string `cbor:",omitempty"` // ID
	Name    string `cbor:",omitempty"`
	API     bool   `cbor:",omitempty"`
	Console bool   `cbor:",omitempty"`
	Address string `cbor:",omitempty"`
	// Scope and Project are the limits of the API token.
	Scope   Scope  `cbor:",omitempty"`
	Project string `cbor:",omitempty"`
}

// Operation is one request for long-running work. Its progress is not stored.
type Operation struct {
	ID, Kind string
	// Key names what the operation needs exclusively. At most one active operation has it, whatever the kind.
	Key       string
	Subject   OperationSubject
	Title     msg.Text
	Requester Requester
	// Input and Result are encoded by the kind. They must hold no secrets, because key rotation does not reseal them.
	Input []byte `cbor:",omitempty"`
	// Manager is the ID of the manager that must run the operation. If it is empty, the leader does.
	Manager             string `cbor:",omitempty"`
	CreatedAt, Deadline time.Time
	// Event is added to the timeline when the operation finishes, with the outcome as its status. If Announced is set,
	// it is added with the request instead, and a later event supplies the outcome.
	Event     *Event `cbor:",omitempty"`
	Announced bool   `cbor:",omitempty"`

	// CanceledAt is when CanceledBy, a user name, requested the cancellation.
	CanceledAt time.Time `cbor:",omitzero"`
	CanceledBy string    `cbor:",omitempty"`

	Outcome    OperationOutcome `cbor:",omitempty"`
	FinishedAt time.Time        `cbor:",omitzero"`
	Result     []byte           `cbor:",omitempty"`
	Failure    *fault.Error     `cbor:",omitempty"`
}

// The errors of operations.
var (
	ErrNoOperation = fault.New(fault.NotFound, "The operation does not exist, has expired, or you do not have access "+
		"to it.")
	ErrOperationFinished = fault.New(fault.Conflict, "The operation has already finished.")
	ErrOperationCanceled = fault.New(fault.Conflict, "The operation was canceled.")
	ErrTooManyOperations = fault.New(fault.TooMany, "Too many operations are in progress. Try again when some have "+
		"finished.")
)

// Active reports whether the operation is queued or running.
func (o *Operation) Active() bool { return o.Outcome == "" }

// Canceling reports whether the operation is active and its cancellation has been requested.
func (o *Operation) Canceling() bool { return o.Active() && !o.CanceledAt.IsZero() }

// Expired reports whether a finished operation is no longer shown.
func (o *Operation) Expired(now time.Time) bool {
	return !o.Active() && now.Sub(o.FinishedAt) > OperationRetention
}

// Repeats reports whether both operations request the same work.
func (o *Operation) Repeats(other *Operation) bool {
	return o.Kind == other.Kind && o.Key == other.Key && bytes.Equal(o.Input, other.Input)
}

// Err returns why a finished operation did not succeed, or nil.
func (o *Operation) Err() error {
	switch {
	case o.Outcome == OperationCanceled:
		return ErrOperationCanceled
	case o.Failure != nil:
		return o.Failure
	}
	return nil
}

// Operation returns an operation, even if it has expired.
func (tx *Tx) Operation(id string) (o Operation, ok bool, err error) {
	return get[Operation](tx, bucketOperations, []byte(id))
}

// Operations returns all operations, including expired ones, in no particular order.
func (tx *Tx) Operations() (list []Operation, err error) {
	err = each(tx, bucketOperations, nil, func(_ []byte, o Operation) bool {
		list = append(list, o)
		return true
	})
	return list, err
}

// ActiveOperations returns the queued and running operations, in no particular order.
func (tx *Tx) ActiveOperations() (list []Operation, err error) {
	for id := range tx.all(bucketOperationsActive, nil) {
		o, _, err := tx.Operation(string(id))
		if err != nil {
			return nil, fmt.Errorf("reading the operation %s: %w", id, err)
		}
		list = append(list, o)
	}
	return list, nil
}

func (o *Operation) save(tx *Tx) error {
	tx.touch(TopicOperations)
	switch o.Subject.Type {
	case SubjectContainer:
		tx.touch(TopicContainer(o.Subject.ID))
	case SubjectVolume:
		tx.touchVolume(VolumeRef{o.Subject.Project, o.Subject.ID})
	}
	id := []byte(o.ID)
	if err := tx.put(bucketOperations, id, o); err != nil {
		return err
	}
	if o.Active() {
		return tx.putRaw(bucketOperationsActive, id, nil)
	}
	return errors.Join(tx.delete(bucketOperationsActive, id), tx.pruneOperations(o.FinishedAt),
		tx.putRaw(bucketOperationsFinished, append(finishedPrefix(o.FinishedAt), id...), nil))
}

func finishedPrefix(at time.Time) []byte { return be64(uint64(max(at.Unix(), 0))) }

// pruneOperations deletes the expired records, and the oldest ones if there is no space for another.
func (tx *Tx) pruneOperations(now time.Time) error {
	var finished [][]byte
	for k := range tx.all(bucketOperationsFinished, nil) {
		finished = append(finished, bytes.Clone(k))
	}
	oldest := finishedPrefix(now.Add(-OperationRetention))
	for i, k := range finished {
		if len(finished)-i < MaxOperations && bytes.Compare(k, oldest) >= 0 {
			break
		}
		err := errors.Join(tx.delete(bucketOperations, k[len(oldest):]), tx.delete(bucketOperationsFinished, k))
		if err != nil {
			return err
		}
	}
	return nil
}
