package state

import (
	"errors"
	"time"
)

// leaveAllIdle is leaveIdle below feature level 6. It also releases seats that nobody needs.
func (tx *Tx) leaveAllIdle(instance *Instance, at time.Time) error {
	var wrong error
	err := tx.leaveSeats(instance.Container, func(s seat) bool {
		if s.Instance != instance.ID {
			return false
		}
		used, err := tx.inUse(instance.Container, s, at)
		wrong = errors.Join(wrong, err)
		return !used && err == nil
	})
	return errors.Join(err, wrong)
}
