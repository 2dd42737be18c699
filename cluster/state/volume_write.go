package state

import (
	"cmp"
	"errors"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

// VolumeWritten records that Kiosc writes single files to the current copy of a volume, so that even an idle volume
// gets another snapshot. It is proposed before the write, in case the manager fails, and after it, because a snapshot
// may have begun in between. It is refused if that copy is no longer the current one, or may be about to be replaced.
type VolumeWritten struct {
	Volume VolumeRef
	Node   string
	Epoch  uint64
}

func (c *VolumeWritten) apply(tx *Tx) (any, error) {
	v, err := tx.Volume(c.Volume)
	t, unreadable := tx.TransferOf(c.Volume)
	switch err := errors.Join(err, unreadable); {
	case err != nil:
		return nil, err
	case !v.exists() || v.Host != c.Node || v.Epoch != c.Epoch || t.Locks():
		return nil, fault.New(fault.Conflict, msg.New("The volume %s was moved, replaced or deleted meanwhile. Check "+
			"its files, and try again.", c.Volume.Name))
	case v.Partial || v.Review != nil:
		return nil, cmp.Or(v.CheckComplete(), v.CheckReviewed())
	}
	r, err := tx.CurrentRepository(c.Volume)
	if err != nil || r.ID == "" {
		return nil, err
	}
	r.Changed, r.Stops = true, r.Stops+1 // as after an app's stop, a snapshot in progress does not clear Changed
	return nil, r.save(tx)
}
