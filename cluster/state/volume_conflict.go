package state

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

var errNoConflict = fault.New(fault.NotFound, "The volume has no conflicting copy on that Docker host.")

// VolumeConflictDiscarded deletes the conflict of a volume on a node.
type VolumeConflictDiscarded struct {
	Volume VolumeRef
	Node   string
	// At is needed only for a volume under review.
	At time.Time `cbor:",omitzero"`
}

func (c *VolumeConflictDiscarded) needs() FeatureLevel {
	if !c.At.IsZero() {
		return Level7
	}
	return 0
}

func (c *VolumeConflictDiscarded) apply(tx *Tx) (any, error) {
	v, err := tx.Volume(c.Volume)
	if err != nil {
		return nil, err
	}
	here, _, err := tx.Node(c.Node)
	home, _, unreadable := tx.Node(v.home())
	switch {
	case err != nil || unreadable != nil:
		return nil, errors.Join(err, unreadable)
	case !slices.Contains(v.Copies, c.Node) || v.home() == c.Node:
		return nil, errNoConflict
	case v.home() != "" && (home.Health == Down || tx.AwaitsVolumesOf(home.ID)):
		return nil, fault.New(fault.Conflict, msg.New("The Docker host %s is down, so this copy may be the only one. "+
			"Wait for the host, or restore a snapshot first.", home.Name))
	case here.EngineID != "" && here.EngineID == home.EngineID:
		return nil, fault.New(fault.Conflict, msg.New("%s and %s have the same Docker Engine ID, so the copy may be "+
			"the volume itself. Ask an administrator to remove the node that is obsolete.", here.Name, home.Name))
	}
	v.dropCopy(c.Node)
	tx.touch(TopicTransfers)
	return nil, errors.Join(v.save(tx), tx.scheduleVolumeDeletion(c.Node, c.Volume),
		tx.Volumes().review(c.Volume, c.At), tx.settlePendingVolumes())
}

// VolumeCopyChosen makes the copy on a node the current one, and keeps all others as conflicts. The node has a
// conflict, or the current copy of a volume under review.
type VolumeCopyChosen struct {
	Volume VolumeRef
	Node   string
	At     time.Time
}

func (c *VolumeCopyChosen) check(tx *Tx, v *Volume, t *VolumeTransfer) error {
	n, known, err := tx.Node(c.Node)
	switch {
	case err != nil:
		return err
	case !known || !slices.Contains(v.holders(), c.Node):
		return errNoConflict
	case v.exists() && v.Host == c.Node && v.Review == nil:
		return fault.New(fault.Conflict, msg.New("The volume already uses the copy on the Docker host %s.", n.Name))
	case n.Health == Down || tx.AwaitsVolumesOf(c.Node):
		return fault.New(fault.Conflict, msg.New("The Docker host %s is down. Wait for it, and try again.", n.Name))
	case t.Active() && !t.Yields():
		return fault.New(fault.Conflict, msg.New("A transfer of the volume %s is in progress. Wait for it, or "+
			"cancel it.", v.Name))
	case v.exists() && v.Host == c.Node:
		return nil
	}
	return (&VolumeTransfer{Project: v.Project, Names: []string{v.Name}}).CheckNotPaused(tx)
}

func (c *VolumeCopyChosen) apply(tx *Tx) (any, error) {
	info, err := tx.Volumes().Describe(c.Volume)
	t, unreadable := tx.TransferOf(c.Volume)
	if err := cmp.Or(err, unreadable, c.check(tx, &info.record, &t)); err != nil {
		return nil, err
	}
	v := info.record
	v.Owner, v.Review, v.AwaitsSnapshot, v.Provisional = info.Owner.ID, nil, true, false
	v.makeCurrent(tx, c.Node)
	err = v.save(tx)
	// The repository may be one that has yet to be adopted.
	if v.Repository != "" || tx.SnapshotAdoptionPending() && !tx.FinalSnapshotsOff() {
		r, unreadable := tx.ensureRepository(&v, c.At)
		r.RecoveryPoint, r.Replaced, r.Changed, r.Substitute = Snapshot{}, Replacement{At: c.At, Node: c.Node}, true, false
		r.SkippedPoint = time.Time{}
		err = errors.Join(err, unreadable, r.save(tx))
	}
	if t.Active() {
		err = errors.Join(err, t.fail(tx, "Another copy of the volume was chosen.", c.At))
	}
	tx.touchVolume(c.Volume)
	tx.touch(TopicTransfers)
	return nil, errors.Join(err, tx.releaseInstances(c.Volume, c.Node, c.At), tx.settlePendingVolumes())
}

// makeCurrent begins an epoch with the copy on a node. The other copies become stale conflicts.
func (h *Volume) makeCurrent(tx *Tx, node string) {
	partial := h.Partial && h.Host == node
	h.Copies = slices.DeleteFunc(h.holders(), func(id string) bool { return id == node })
	h.beginEpoch(tx, node)
	h.Reserved, h.Lost, h.Partial, h.Stale = false, false, partial, slices.Clone(h.Copies)
}

// releaseInstances takes the instances that mount a volume off all hosts but one, which is optional. Active instances
// start again once the volume permits it.
func (tx *Tx) releaseInstances(r VolumeRef, except string, at time.Time) error {
	mounting, err := tx.InstancesMounting(r)
	for _, in := range mounting {
		switch active := in.Status.Active(); {
		case in.Node == "" || in.Node == except:
			continue
		case in.Lost(): // the host removed its Docker container when the app moved away after the backup
			in.again(at)
			in.unplace()
		case !active && (in.Status.Pending() || except == ""):
			continue
		case active && tx.hostIsUp(in.Node) && !tx.AwaitsVolumesOf(in.Node):
			if in.Status.Pending() && in.Status.Action == Move {
				continue
			}
			in.goal(Move, "", at)
			err = errors.Join(err, in.log(tx, LogEntry{Time: at, Level: Info, Process: ProcessTask,
				Text: tx.logText("The app is stopped, and restarts automatically with the current copy of its " +
					"volume.")}))
		case active:
			in.again(at)
			in.unplace()
		default:
			in.unplace()
		}
		err = errors.Join(err, in.save(tx))
	}
	return err
}
