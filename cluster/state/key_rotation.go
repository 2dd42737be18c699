package state

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/store"
)

// RotationOf is what a rotation replaces.
type RotationOf string

const (
	RotateCA  RotationOf = "ca"  // the cluster's certificate authority; all nodes follow
	RotateKey RotationOf = "key" // the cluster key; the managers follow
)

// RotationStep is how far a rotation has come. Each step but the last waits until all nodes have followed.
type RotationStep uint8

const (
	// Spreading gives the next CA or key to all nodes; the old one remains in use.
	Spreading RotationStep = iota + 1
	// Switching makes all use the next one: nodes get certificates of it, or values are sealed again. Both count.
	Switching
	// Forgetting ends what the old one is worth: no node trusts it, or has it, any longer.
	Forgetting
	// Rotated is the end.
	Rotated
)

// Rotation replaces the cluster's CA or its key while the cluster continues. There is one at a time.
type Rotation struct {
	ID        string
	Of        RotationOf
	Step      RotationStep
	StartedAt time.Time
	StartedBy string // user name
	StepAt    time.Time
	// Overlap is how long Switching lasts at least.
	Overlap time.Duration
	// Followed are the ids of the nodes that have taken the step, in order.
	Followed []string
	// LeftBehind are the ids of nodes that the rotation doesn't wait for, in order.
	LeftBehind []string

	// OtherCA is the certificate of the CA that issues none: the next one at first, then the old one. NextCAKey is the
	// next one's private key, sealed, until it issues.
	OtherCA, NextCAKey []byte
	// OtherKey is likewise the number of the cluster key that doesn't seal. The key itself is never in the state.
	OtherKey uint64
}

// UnderWay reports whether there is something left to be done.
func (r *Rotation) UnderWay() bool { return r.Step >= Spreading && r.Step < Rotated }

// Awaits reports whether a node has to follow the rotation, and hasn't taken the step yet.
func (r *Rotation) Awaits(n *Node) bool {
	return r.UnderWay() && (r.Of == RotateCA || n.Role == ManagerNode) && !contains(r.Followed, n.ID) &&
		!contains(r.LeftBehind, n.ID)
}

func contains(sorted []string, id string) bool {
	_, found := slices.BinarySearch(sorted, id)
	return found
}

// merge adds ids to a sorted list, each once.
func merge(sorted, ids []string) []string {
	all := slices.Concat(sorted, ids)
	slices.Sort(all)
	return slices.Compact(all)
}

// TopicRotation wakes those who follow rotations, or look at them.
const TopicRotation = "rotation"

var (
	metaRotation  = []byte("rotation")
	metaKeyNumber = []byte("key_number") // of the cluster key that seals; missing for the first one, which is 0
)

// Rotation returns the last rotation, which may be under way; ok is false if there was none.
func (tx *Tx) Rotation() (r Rotation, ok bool, err error) {
	return get[Rotation](tx, store.Meta, metaRotation)
}

func (r *Rotation) save(tx *Tx) error {
	tx.touch(TopicRotation)
	return tx.put(store.Meta, metaRotation, r)
}

// CAs are the certificates, in DER, of the authorities that nodes trust now. The first issues certificates.
func (tx *Tx) CAs() ([][]byte, error) {
	cluster, ok, err := tx.Cluster()
	if err != nil || !ok {
		return nil, err
	}
	r, _, err := tx.Rotation()
	if r.Of == RotateCA && r.UnderWay() && r.Step != Forgetting {
		return [][]byte{cluster.CACertificate, r.OtherCA}, err
	}
	return [][]byte{cluster.CACertificate}, err
}

// KeyNumbers are the numbers of the cluster keys that managers have now. The first seals.
func (tx *Tx) KeyNumbers() ([]uint64, error) {
	r, _, err := tx.Rotation()
	if r.Of == RotateKey && r.UnderWay() && r.Step != Forgetting {
		return []uint64{tx.keyNumber(), r.OtherKey}, err
	}
	return []uint64{tx.keyNumber()}, err
}

func (tx *Tx) keyNumber() uint64 {
	if v := tx.raw(store.Meta, metaKeyNumber); v != nil {
		return binary.BigEndian.Uint64(v)
	}
	return 0
}

// RotationStarted begins a rotation. One that is spreading is begun again by the same id, with another key. Applied, it
// returns the Rotation.
type RotationStarted struct {
	Rotation Rotation
}

func (c *RotationStarted) apply(tx *Tx) (any, error) {
	r := c.Rotation
	old, _, err := tx.Rotation()
	if err != nil {
		return nil, err
	}
	if old.UnderWay() && (old.ID != r.ID || old.Step != Spreading) {
		return nil, old.Refusal()
	}
	if r.Of == RotateCA && (len(r.OtherCA) == 0 || len(r.NextCAKey) == 0) || r.Of == RotateKey && r.OtherKey == 0 ||
		r.Of.name() == "" {
		return nil, fault.New(fault.Invalid, "A rotation requires a new CA or a new cluster key.")
	}
	r.Step, r.Followed, r.LeftBehind = Spreading, nil, nil
	if old.ID == r.ID {
		r.LeftBehind = old.LeftBehind
	} else {
		r.StepAt = r.StartedAt
	}
	return r, r.save(tx)
}

// Refusal is what who wants to begin another rotation is told while this one is under way.
func (r *Rotation) Refusal() *fault.Error {
	return fault.New(fault.Conflict, msg.New(
		"A rotation of %s is in progress. Wait for it to finish. \"kiosc cluster status\" shows its "+
			"progress.", r.Of.name()))
}

func (of RotationOf) name() msg.Text {
	return map[RotationOf]msg.Text{RotateCA: "the CA", RotateKey: "the cluster key"}[of]
}

// RotationFollowed says that nodes have taken a step. It does nothing if the rotation is elsewhere by now.
type RotationFollowed struct {
	ID    string
	Step  RotationStep
	Nodes []string
}

func (c *RotationFollowed) apply(tx *Tx) (any, error) {
	r, _, err := tx.Rotation()
	if err != nil || r.ID != c.ID || r.Step != c.Step {
		return nil, err
	}
	r.Followed = merge(r.Followed, c.Nodes)
	return nil, r.save(tx)
}

// NodesLeftBehind has a rotation wait for some nodes no longer. Applied, it returns the Rotation.
type NodesLeftBehind struct {
	Rotation string
	Nodes    []string
}

func (c *NodesLeftBehind) apply(tx *Tx) (any, error) {
	r, _, err := tx.Rotation()
	if err != nil {
		return nil, err
	}
	if r.ID != c.Rotation || !r.UnderWay() {
		return nil, fault.New(fault.Conflict, "The rotation has already finished.")
	}
	r.LeftBehind = merge(r.LeftBehind, c.Nodes)
	return r, r.save(tx)
}

// RotationAdvanced takes a rotation from a step to the next one, if all nodes have followed. Applied, it returns the
// Rotation, or false if it did nothing because the rotation isn't at that step.
type RotationAdvanced struct {
	ID   string
	From RotationStep
	At   time.Time
}

func (c *RotationAdvanced) apply(tx *Tx) (any, error) {
	r, _, err := tx.Rotation()
	if err != nil {
		return nil, err
	}
	if r.ID != c.ID || r.Step != c.From || !r.UnderWay() {
		return false, nil
	}
	nodes, err := tx.Nodes()
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(nodes, func(n Node) bool { return r.Awaits(&n) }) {
		return nil, fault.New(fault.Conflict, "Some nodes have not completed this step of the rotation yet.")
	}
	switch r.Step {
	case Spreading:
		err = r.swap(tx)
	case Switching:
		err = r.settled(tx, c.At)
	case Forgetting:
		r.OtherCA, r.OtherKey = nil, 0
	}
	if err != nil {
		return nil, err
	}
	r.Step, r.StepAt, r.Followed = r.Step+1, c.At, nil
	if r.Step == Rotated {
		err = r.recordEnd(tx)
	}
	return r, errors.Join(err, r.save(tx))
}

// Event is that of the rotation's begin.
func (r *Rotation) Event() Event {
	description := msg.New("rotate %s", r.Of.name())
	return Event{ID: r.ID, Time: r.StartedAt, User: r.StartedBy, App: "kioscadmin", Name: "rotate_" + string(r.Of),
		Description: description.String(), DescriptionMsg: description, Status: EventSubmit}
}

func (r *Rotation) recordEnd(tx *Tx) error {
	e := r.Event()
	e.ID, e.Of, e.Time, e.Status = uuid.NewSHA1(uuid.Nil, []byte("end "+r.ID)).String(), r.ID, r.StepAt, EventOK
	description := tx.storedText(msg.New("rotate %s succeeded", r.Of.name()))
	e.Description, e.DescriptionMsg = description.String(), description
	return tx.record(e)
}

// swap puts the next CA or key in the place of the old one.
func (r *Rotation) swap(tx *Tx) error {
	if r.Of == RotateKey {
		next := r.OtherKey
		r.OtherKey = tx.keyNumber()
		return tx.putRaw(store.Meta, metaKeyNumber, be64(next))
	}
	cluster, _, err := tx.Cluster()
	if err != nil {
		return err
	}
	cluster.CACertificate, r.OtherCA = r.OtherCA, cluster.CACertificate
	cluster.SealedCAKey, r.NextCAKey = r.NextCAKey, nil
	return tx.put(store.Meta, metaCluster, cluster)
}

// settled refuses to continue before the old key, or CA, can be forgotten.
func (r *Rotation) settled(tx *Tx, at time.Time) error {
	if at.Before(r.StepAt.Add(r.Overlap)) {
		return fault.New(fault.Conflict, "The overlap period of the rotation has not ended yet.")
	}
	if r.Of != RotateKey {
		return nil
	}
	left := false
	err := tx.EachSealed(func(v SealedValue) bool {
		left = sealedWith(v.Sealed) != tx.keyNumber()
		return !left
	})
	if left {
		return orConflict(err, "Some secrets have not been re-encrypted yet.")
	}
	return err
}
