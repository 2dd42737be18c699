// Package appstatus computes the one status that people see for an app or an instance: on pages, in filters and counts,
// and in the CLI.
//
// Invariants:
//   - A status is never stored, and is the same for all users.
//   - It says what the app does now. If an earlier revision still serves after a failed deployment, the app is running.
package appstatus

import (
	"slices"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// Status is the English text of a status. It is also the value in the REST API and in the URL of a filter.
type Status string

// The statuses.
const (
	Running      Status = "running"
	Suspended    Status = "suspended"
	OnDemand     Status = "on demand" // started, and without an instance until a user opens it
	Pulling      Status = "pulling"
	Starting     Status = "starting"
	Restarting   Status = "restarting"
	Moving       Status = "moving"
	Pausing      Status = "pausing"
	Unpausing    Status = "unpausing"
	Stopping     Status = "stopping"
	Deleting     Status = "deleting"
	Paused       Status = "paused"
	NotStarted   Status = "not started"
	Stopped      Status = "stopped"
	NotAnswering Status = "not answering"
	Unreachable  Status = "host unreachable"
	Failed       Status = "failed"
)

// All lists the statuses in the order of filters and counts.
var All = []Status{Running, Suspended, OnDemand, Pulling, Starting, Restarting, Moving, Pausing, Unpausing, Stopping,
	Deleting, Paused, NotStarted, Stopped, NotAnswering, Unreachable, Failed}

// Text returns the status for translation.
func (s Status) Text() msg.Text { return msg.Enum(s) }

// Hosts is a manager's live view of the Docker hosts. The state learns of a dead host only after the grace period.
type Hosts interface {
	Reachable(node string) (reachable, shuttingDown bool)
}

// Reader computes statuses within one transaction.
type Reader struct {
	tx    *state.Tx
	hosts Hosts
	lost  map[string]bool // by node ID
}

// NewReader returns a Reader. If hosts is nil, only the state decides whether a host is unreachable.
func NewReader(tx *state.Tx, hosts Hosts) *Reader {
	return &Reader{tx: tx, hosts: hosts, lost: map[string]bool{"": false}}
}

// Of returns the status of an app, a published version or an instance.
func (r *Reader) Of(c *state.ContainerSummary) (Status, error) {
	if c.Asleep {
		return Stopped, nil
	}
	own, err := r.of(&c.Status, c.Rollout.Starting, c.Node)
	if err != nil || !c.IsPool || !c.Active() {
		return own, err
	}
	best, err := r.bestInstance(c.ID)
	switch {
	case best != "" && (best == Failed || !c.Pending()):
		return best, err
	case own == Running:
		return OnDemand, err
	}
	return own, err
}

// OfContainer is Of for a stored container.
func (r *Reader) OfContainer(c *state.Container) (Status, error) {
	return r.Of(new(new(c.Workload()).Summary()))
}

// OfInstance is Of for a stored instance.
func (r *Reader) OfInstance(in *state.Instance) (Status, error) {
	return r.of(&in.Status, in.AwaitsPort(), in.Node)
}

// precedence orders the statuses of a pool's instances. The app has the first that any instance has, so it has failed
// only if no instance works or is about to.
var precedence = []Status{Running, Suspended, Starting, Pulling, Restarting, Moving, NotAnswering, Unreachable, Failed}

// bestInstance returns the first status of precedence in a pool, or "" if there is none.
func (r *Reader) bestInstance(container string) (Status, error) {
	pool, err := r.tx.PoolOf(container)
	if err != nil {
		return "", err
	}
	best := len(precedence)
	for i := range pool {
		in := &pool[i]
		quit := in.Visitor != "" && in.Status.State == state.Exited && in.ExitCode == 0 // by its user, in the app
		if quit || in.Status.Action == state.Delete {
			continue
		}
		status, err := r.OfInstance(in)
		if err != nil {
			return "", err
		}
		if rank := slices.Index(precedence, status); rank >= 0 {
			best = min(best, rank)
		}
	}
	if best == len(precedence) {
		return "", nil
	}
	return precedence[best], nil
}

var ongoing = map[state.Action]Status{
	state.Start:   Starting,
	state.Stop:    Stopping,
	state.Pause:   Pausing,
	state.Unpause: Unpausing,
	state.Restart: Restarting,
	state.Delete:  Deleting,
	state.Move:    Moving,
}

func (r *Reader) of(s *state.Status, portClosed bool, node string) (Status, error) {
	down := s.State == state.Failed || s.State == state.Dead
	// A retry changes nothing until its host reports progress. Otherwise a crash loop would look like a slow start.
	retrying := s.Starting() && s.Retries > 0 && (down || s.State == state.Exited)
	switch {
	case s.State == state.Pulling:
		return Pulling, nil
	case retrying:
		return Failed, nil
	case s.Pending():
		return ongoing[s.Action], nil
	case s.State == state.Running:
		return r.ofRunning(s, portClosed, node)
	case s.State == state.Paused:
		return Paused, nil
	case s.State == state.Restarting:
		return Restarting, nil
	case s.State == state.Deleting:
		return Deleting, nil
	case down || s.Differs(): // nobody stopped it
		return Failed, nil
	case s.State == state.Initial:
		return NotStarted, nil
	}
	return Stopped, nil
}

func (r *Reader) ofRunning(s *state.Status, portClosed bool, node string) (Status, error) {
	lost, err := r.hostLost(node)
	switch {
	case lost:
		return Unreachable, err
	case portClosed:
		return Starting, err
	case s.Silent:
		return NotAnswering, err
	case s.Suspended():
		return Suspended, err
	}
	return Running, err
}

func (r *Reader) hostLost(id string) (bool, error) {
	if lost, known := r.lost[id]; known {
		return lost, nil
	}
	node, _, err := r.tx.Node(id)
	if err != nil {
		return false, err
	}
	lost := node.Health == state.Down
	if !lost && r.hosts != nil {
		reachable, _ := r.hosts.Reachable(id)
		lost = !reachable
	}
	r.lost[id] = lost
	return lost, nil
}
