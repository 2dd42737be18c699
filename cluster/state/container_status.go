package state

import (
	"slices"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

// State is what a container was last known to be: one of Docker's words or one of Kiosc's.
type State string

const (
	Initial    State = "initial"    // no Docker container was made yet
	Pulling    State = "pulling"    // the image is fetched or the Docker container made
	Created    State = "created"    // made, not started
	Running    State = "running"    //
	Restarting State = "restarting" // Docker restarts it
	Paused     State = "paused"     //
	Exited     State = "exited"     // its process has ended
	Dead       State = "dead"       // Docker could not remove it
	Failed     State = "failed"     // the last action failed; the log says why
	Deleting   State = "deleting"   // the Docker container is being removed
	Deleted    State = "deleted"    // the Docker container is removed
)

// States lists every state.
var States = []State{Initial, Pulling, Created, Running, Restarting, Paused, Exited, Dead, Failed, Deleting, Deleted}

// Action is what a user wants of a container.
type Action string

const (
	Start   Action = "start"
	Stop    Action = "stop"
	Pause   Action = "pause"
	Unpause Action = "unpause"
	Restart Action = "restart"
	Delete  Action = "delete"
	// Move is the leader's: the container's node drains, so the container goes to another one.
	Move Action = "move"
	// UpdateImage is how people ask for a Restart with ActionRequested.NewImage. No container has it as its action.
	UpdateImage Action = "update-image"
)

// actions is the table of which action is allowed in which state, and how it is shown while it is under way. Delete is
// allowed in every state. To stop what has failed means that it isn't wanted any more: it is not tried again.
var actions = map[Action]struct {
	from    []State
	ongoing msg.Text
}{
	Start:   {[]State{Initial, Created, Exited, Dead, Failed, Deleted}, "starting"},
	Stop:    {[]State{Running, Paused, Restarting, Failed}, "stopping"},
	Pause:   {[]State{Running}, "pausing"},
	Unpause: {[]State{Paused}, "unpausing"},
	Restart: {[]State{Running, Restarting, Paused, Exited, Failed}, "restarting"},
	Delete:  {States, "deleting"},
	Move:    {nil, "moving"},
}

// Known reports whether a is an action at all.
func (a Action) Known() bool { _, ok := actions[a]; return ok }

// Status is the desired and the observed state of an instance, or of a container as a whole.
type Status struct {
	// Generation increases with every action. DoneGeneration is the last one that completed or failed.
	Generation, DoneGeneration uint64

	Action     Action
	ActionUser string // user name
	ActionAt   time.Time
	// ActionEvent is the timeline event of the pending action. DoneEvent is that of the completed one, which can still
	// turn out to have failed.
	ActionEvent, DoneEvent string `cbor:",omitempty"`
	// Retries counts the automatic repetitions of the action. GivenUp is the generation of the last one, if all failed.
	Retries int    `cbor:",omitempty"`
	GivenUp uint64 `cbor:",omitempty"`

	// Used is the image of the last successful start. Later starts use it on any host, unless NewImage is set.
	Used     UsedImage `cbor:",omitzero"`
	NewImage bool      `cbor:",omitempty"`
	// Pinned is the image that a rollback selected. It overrides Used and the pull policy.
	Pinned UsedImage `cbor:",omitzero"`

	State    State
	StatusAt time.Time `cbor:",omitzero"` // when State last changed
	// Reason explains a failure or an unexpected exit.
	Reason string `cbor:",omitempty"`
	// RunningSince is the start of the running or paused process, if it is known.
	RunningSince time.Time `cbor:",omitzero"`
	// Silent means that the app runs, but has not responded to its health check since SilentSince.
	Silent      bool       `cbor:",omitempty"`
	SilentSince time.Time  `cbor:",omitzero"`
	Suspension  Suspension `cbor:",omitzero"`
	// ReasonMsg is Reason for translation; see msg.Stored.
	ReasonMsg msg.Text `cbor:",omitempty" json:"-"`
}

// allows reports whether the state permits an action. Stop and delete can interrupt a pending action, such as a slow
// pull.
func (s *Status) allows(a Action) bool {
	if s.Pending() {
		return a == Delete || a == Stop && s.Action != Stop && s.Action != Delete
	}
	return slices.Contains(actions[a].from, s.State)
}

// goal makes an action the next generation.
func (s *Status) goal(a Action, user string, at time.Time) {
	s.Generation++
	s.Action, s.ActionUser, s.ActionAt = a, user, at
	s.Reason, s.ReasonMsg, s.DoneEvent = "", "", ""
}

// Pending reports whether the last action is still to be carried out.
func (s *Status) Pending() bool { return s.Generation > s.DoneGeneration }

// Shown is the state for people: while an action is under way it says so, else it is State. It is never stored.
func (s *Status) Shown() msg.Text {
	switch {
	case s.Pending() && s.State != Pulling:
		return actions[s.Action].ongoing
	case s.State == Running && s.Silent:
		return NotAnswering
	case s.Suspended():
		return ShownSuspended
	}
	return msg.Enum(s.State)
}

// NotAnswering is what people see of a container that runs and doesn't answer at its heartbeat URL.
const NotAnswering = "running (not answering)"

// startLike are the actions after which the container takes part of its node.
var startLike = []Action{Start, Restart, Unpause, Pause, Move}

// Active reports whether the container runs, or shall, so that what it has reserved is taken.
func (s *Status) Active() bool {
	if s.Pending() {
		return slices.Contains(startLike, s.Action)
	}
	return s.State == Running || s.State == Restarting || s.State == Paused
}

// Starting reports whether the pending action creates a Docker container, and with it any missing volume.
func (s *Status) Starting() bool { return s.Pending() && (s.Action == Start || s.Action == Restart) }

func (s *Status) deleting() bool { return s.Action == Delete && s.Pending() }

// underWay reports whether an instance runs, or has an action to carry out.
func (s *Status) underWay() bool {
	return s.Pending() || s.State == Running || s.State == Restarting
}

// expected is what a container should be after an action.
var expected = map[Action]State{
	Start:   Running,
	Restart: Running,
	Unpause: Running,
	Move:    Running,
	Pause:   Paused,
	Stop:    Exited,
	Delete:  Deleted,
}

// Expected is the state in which the last action should have left the container; "" before the first, also if one
// was done before the container moved in.
func (s *Status) Expected() State {
	if s.Generation == 0 {
		return ""
	}
	return expected[s.Action]
}

// stopped are the states that are as good as Exited after a stop.
var stopped = []State{Exited, Initial, Created, Failed, Dead, Deleted}

// Differs reports whether the container isn't what its last action should have made it, while nothing is under way.
func (s *Status) Differs() bool {
	want := s.Expected()
	switch {
	case want == "" || s.Pending() || s.State == want:
		return false
	case want == Exited:
		return !slices.Contains(stopped, s.State)
	case want == Running:
		return s.State != Restarting
	}
	return true
}

func (s *Status) hangs(app *spec.Spec) bool {
	return !s.Pending() && s.State == Running && app.HeartbeatURL != "" && s.Silent && !s.SilentSince.IsZero()
}

// RestartFailed reports whether the app still runs although its last start has failed, for some or all instances.
func (s *Status) RestartFailed() bool { return !s.Pending() && s.State == Running && s.Reason != "" }
