package state

import (
	"errors"
	"strconv"
	"time"

	"kiosc/cluster/msg"
)

// RestrictsEgress reports whether the site's default or any project's own policy is restricted.
func (tx *Tx) RestrictsEgress() (bool, error) {
	site, err := tx.SiteNetwork()
	restricted := site.Egress.Restricted
	if err == nil && !restricted {
		err = each(tx, bucketEgress, nil, func(_ []byte, own ProjectEgress) bool {
			restricted = own.Policy != nil && own.Policy.Restricted
			return !restricted
		})
	}
	return restricted, err
}

// MayHaveProcesses reports whether the instance runs or is paused on its host, or the host has begun to start it, and
// no pending action ends that.
func (in *Instance) MayHaveProcesses() bool {
	alive := in.Status.State == Running || in.Status.State == Restarting || in.Status.State == Paused
	return in.Node != "" && in.Status.Active() && !in.vacates() && (alive || in.Status.Starting() && in.ReportSeq > 0)
}

// InstanceEvicted takes an instance of a restricted project off a host that cannot enforce egress policies. It
// interrupts a pending action, and MaxPending does not apply, because the policy cannot wait. It is only valid for the
// generation and the node that the leader has seen. Applied, it reports whether it was valid.
type InstanceEvicted struct {
	Instance   string
	Generation uint64
	Node       string
	// Move places the instance again. Otherwise it stops, except that one of a pool waits for a host, because pools
	// have no stopped instances other than users' own.
	Move bool `cbor:",omitempty"`
	// Reason is a sentence about the host.
	Reason msg.Text
	At     time.Time
}

func (c *InstanceEvicted) apply(tx *Tx) (any, error) {
	in, ok, err := tx.Instance(c.Instance)
	if err != nil || !ok || in.Status.Generation != c.Generation || in.Node != c.Node || !in.MayHaveProcesses() {
		return false, err
	}
	if policy, err := tx.EgressOf(in.Project); err != nil || !policy.Restricted {
		return false, err
	}
	if err := endAction(tx, &in, EventCancel, c.At); err != nil {
		return false, err
	}
	action, text := c.outcome(&in)
	text = tx.worded(text)
	repeated := in.Status.Action == action && in.Status.ActionUser == ""
	in.goal(action, "", c.At)
	in.Status.Retries = 0
	line := LogEntry{Time: c.At, Level: Warning, Process: ProcessTask, Text: text.String()}
	if repeated { // a host that keeps failing must not flood the timeline and the owners' inboxes
		return true, errors.Join(in.log(tx, line), in.execute(tx, false))
	}
	e := in.Event(eventID("evicted", in.ID, strconv.FormatUint(in.Status.Generation, 10),
		c.At.Format(time.RFC3339Nano)), "container_evicted",
		tx.worded(msg.New("evict app {container} from its Docker host. %s", text)), c.At)
	e.Status = EventOK
	if action == Stop {
		err = tx.notifyProject(in.notice(NoticeAppStopped, text, c.At))
	}
	return true, errors.Join(err, tx.record(e), in.log(tx, line), in.execute(tx, false))
}

func (c *InstanceEvicted) outcome(in *Instance) (Action, msg.Text) {
	switch {
	case in.InPool() && in.ending():
		return Delete, msg.New("The instance has been replaced and is being removed early. %s", c.Reason)
	case c.Move || in.Interchangeable():
		return Move, msg.New("The app is moving to another Docker host. %s", c.Reason)
	}
	return Stop, msg.New("The app was stopped, and its volumes are kept. %s", c.Reason)
}
