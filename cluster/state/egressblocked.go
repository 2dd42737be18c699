package state

import (
	"errors"
	"time"

	"kiosc/cluster/egress"
)

var bucketBlocked = bucket("egress_blocked") // project id → []BlockedDestination

// MaxBlockedDestinations limits how many blocked destinations a project retains.
const MaxBlockedDestinations = 50

// BlockedDestination is a container's latest blocked attempt to reach a destination.
type BlockedDestination struct {
	Container   string
	Destination egress.Destination
	At          time.Time
}

// BlockedOf returns a project's blocked destinations, newest first. The policy may allow some of them by now, and
// their containers may be gone.
func (tx *Tx) BlockedOf(project string) ([]BlockedDestination, error) {
	list, _, err := get[[]BlockedDestination](tx, bucketBlocked, []byte(project))
	return list, err
}

func (tx *Tx) removeEgressOf(project string) error {
	return errors.Join(tx.delete(bucketEgress, []byte(project)), tx.delete(bucketBlocked, []byte(project)))
}
