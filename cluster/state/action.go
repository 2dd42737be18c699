package state

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
)

var bucketPending = bucket("pending") // container id of each container whose action isn't done → nothing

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
	ongoing string
}{
	Start:   {[]State{Initial, Created, Exited, Dead, Failed, Deleted}, "starting"},
	Stop:    {[]State{Running, Paused, Restarting, Failed}, "stopping"},
	Pause:   {[]State{Running}, "pausing"},
	Unpause: {[]State{Paused}, "unpausing"},
	Restart: {[]State{Running, Restarting, Paused, Exited, Failed}, "restarting"},
	Delete:  {States, "deleting"},
	Move:    {nil, "moving"},
}

// Known tells whether a is an action at all.
func (a Action) Known() bool { _, ok := actions[a]; return ok }

// Allowed tells whether a may be asked for now. While an action is under way only stop and delete may, because a
// person must be able to end a pull that takes too long.
func (c *Container) Allowed(a Action) bool {
	if c.Defines() && (a == Pause || a == Unpause) || c.isCommon() && (a == Stop || a == Pause) {
		return false
	}
	if c.Pending() {
		return a == Delete || a == Stop && c.Action != Stop && c.Action != Delete
	}
	return slices.Contains(actions[a].from, c.State)
}

// allowed is Allowed as it holds in the whole cluster: what has failed can be stopped from feature level 3 on.
func (tx *Tx) allowed(c *Container, a Action) bool {
	return c.Allowed(a) && (c.State != Failed || a != Stop || c.Pending() || tx.FeatureLevel() >= 3)
}

// Serves tells whether visitors can open the app. While it is being restarted or updated, that is so until its new
// Docker container is made.
func (c *Container) Serves() bool {
	return c.State == Running && c.DockerID != "" && (!c.Pending() || c.Action == Restart)
}

// Pending tells whether the last action is still to be carried out.
func (c *Container) Pending() bool { return c.Generation > c.DoneGeneration }

// Shown is the state for people: while an action is under way it says so, else it is State. It is never stored.
func (c *Container) Shown() string {
	switch {
	case c.Pending() && c.State != Pulling:
		return actions[c.Action].ongoing
	case c.State == Running && c.Silent:
		return NotAnswering
	}
	return string(c.State)
}

// NotAnswering is what people see of a container that runs and doesn't answer at its heartbeat URL.
const NotAnswering = "running (not answering)"

// MaxPending bounds how many actions may wait for a Docker host in the whole cluster.
const MaxPending = 256

var errTooManyPending = fault.New(fault.TooMany, "Too many actions are waiting for a Docker host. Try again in a "+
	"minute.")

// ActionRequested makes an action the container's next goal. Applied, it returns the Container.
type ActionRequested struct {
	Container string
	Action    Action
	User      string // user name, for the log
	Via       string // appended to the log line, such as "[API]"; may be empty
	Time      time.Time
	// MinDelay is how long after a user's action the next one is passed over; 0 for no such delay.
	MinDelay time.Duration
	// Event is the id of the timeline's event that tells of the wish, so that another can tell how it ends; may be
	// empty.
	Event string
	// NewImage has a start take the image that its name stands for now, also where the pull policy would keep the last
	// one.
	NewImage bool `cbor:",omitempty"`
}

func (c *ActionRequested) needs() FeatureLevel {
	if c.NewImage {
		return 3
	}
	return 0
}

// CoolingDown is what ActionRequested returns, instead of the Container, where it came too soon after another user's
// action or after another of the same user. Only the log tells of it.
type CoolingDown struct {
	MinDelay time.Duration
}

func (c *ActionRequested) apply(tx *Tx) (any, error) {
	cont, ok, err := tx.Instance(c.Container)
	if err != nil || !ok {
		return nil, orNotFound(err, "There is no such container.")
	}
	if !c.Action.Known() {
		return nil, fault.New(fault.Invalid, "There is no such action.")
	}
	if c.Action == Delete && cont.Action == Delete && cont.Pending() {
		return cont, nil // being deleted already: asking twice is no error
	}
	if c.tooSoon(&cont) {
		line := LogEntry{Time: c.Time, Level: Warning, User: c.User, Process: ProcessTask,
			Text: "Action not performed: " + string(c.Action) + ". Cool-down is active (" + seconds(c.MinDelay) + "s)"}
		return CoolingDown{c.MinDelay}, cont.log(tx, line)
	}
	if !tx.allowed(&cont, c.Action) {
		return nil, fault.New(fault.Conflict, "Action "+string(c.Action)+" not allowed in state "+cont.Shown())
	}
	if c.Action == Delete && cont.Node == "" && !cont.Defines() { // no Docker host has it
		cont.Action, cont.ActionUser, cont.ActionEvent = c.Action, c.User, c.Event
		return cont, errors.Join(cont.endAction(tx, EventOK, c.Time), cont.remove(tx), cont.reconcileContainer(tx, c.Time))
	}
	if !cont.Pending() && tx.PendingCount() >= MaxPending {
		return nil, errTooManyPending
	}
	before := cont
	if cont.Pending() {
		if err := cont.endAction(tx, EventCancel, c.Time); err != nil {
			return nil, err
		}
	}
	cont.goal(c.Action, c.User, c.Time)
	cont.mayMoveImage(tx, c.NewImage)
	cont.Retries = 0
	cont.ActionEvent = c.Event
	if err := tx.checkStart(&cont); err != nil {
		return nil, err
	}
	if err := tx.checkQuota(&before, &cont); err != nil {
		return nil, err
	}
	text := strings.ToUpper(string(c.Action[:1])) + string(c.Action[1:])
	if c.NewImage {
		text = "Update image"
	}
	text = withVia(text, c.Via)
	err = cont.log(tx, LogEntry{Time: c.Time, Level: Info, User: c.User, Process: ProcessAction, Text: text})
	if err != nil {
		return nil, err
	}
	if cont.Defines() {
		return cont, cont.actOnAll(tx, c)
	}
	if err := tx.putRaw(bucketPending, []byte(cont.ID), []byte{}); err != nil {
		return nil, err
	}
	if c.Action == Stop && cont.Node == "" { // it was waiting for a Docker host
		cont.State, cont.StatusAt, cont.DoneGeneration = Exited, c.Time, cont.Generation
		if err := errors.Join(tx.delete(bucketPending, []byte(cont.ID)),
			cont.endAction(tx, EventOK, c.Time)); err != nil {
			return nil, err
		}
	}
	tx.touch(TopicPending)
	return cont, errors.Join(cont.save(tx), cont.reconcileContainer(tx, c.Time))
}

// tooSoon tells whether a user has just acted on the container. What Kiosc does by itself holds nobody up. Clocks
// differ between managers, so that a time before the last one may be as close.
func (c *ActionRequested) tooSoon(cont *Container) bool {
	return cont.ActionUser != "" && c.Time.Sub(cont.ActionAt).Abs() < c.MinDelay
}

func seconds(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', -1, 64) }

// actionEnds is how the timeline tells of the end of an action.
var actionEnds = map[EventStatus]string{
	EventOK:     "is done",
	EventFailed: "has failed",
	EventCancel: "was overtaken by another action",
}

// endAction tells the timeline how the last action that somebody asked for has ended.
func (c *Container) endAction(tx *Tx, status EventStatus, at time.Time) error {
	if c.ActionEvent == "" {
		return nil
	}
	e := c.Event(eventID("end", c.ActionEvent), "container_task",
		string(c.Action)+" container {container} "+actionEnds[status], at)
	e.User, e.Status, e.Of = c.ActionUser, status, c.ActionEvent
	if tx.FeatureLevel() >= 3 {
		c.DoneEvent = c.ActionEvent
	}
	c.ActionEvent = ""
	return tx.record(e)
}

// PendingCount is how many actions are under way or wait.
func (tx *Tx) PendingCount() int { return tx.count(bucketPending, nil, MaxPending) }

// eventID is the id of an event that a command tells of by itself: the same on all managers.
func eventID(of ...string) string {
	return uuid.NewSHA1(uuid.Nil, []byte(strings.Join(of, " "))).String()
}

// goal makes an action what the container's node shall bring about next. The numbers of reports begin anew: the next
// ones may come from another node, with another clock.
func (c *Container) goal(a Action, user string, at time.Time) {
	c.Generation++
	c.ReportSeq = 0
	c.Action, c.ActionUser, c.ActionAt = a, user, at
	c.Reason, c.DoneEvent = "", ""
}

// Pending returns the containers whose action is still to be carried out, at most MaxPending.
func (tx *Tx) Pending() (pending []Container, err error) {
	for k := range tx.all(bucketPending, nil) {
		cont, ok, err := tx.Instance(string(k))
		if err != nil {
			return nil, err
		}
		if ok {
			pending = append(pending, cont)
		}
	}
	return pending, nil
}
