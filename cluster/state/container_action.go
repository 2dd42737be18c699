package state

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

var bucketPending = bucket("pending") // id of each instance with a pending action → nothing

// MaxPending bounds how many actions may wait for a Docker host in the whole cluster.
const MaxPending = 256

var errTooManyPending = fault.New(fault.TooMany, "Too many actions are waiting for a Docker host. Try again in a "+
	"minute.")

// ActionRequested starts an action on a container or an instance. Applied, it returns the Workload.
type ActionRequested struct {
	Container string
	Action    Action
	User      string // user name, for the log
	Via       string // appended to the log line, such as "[API]"; may be empty
	Time      time.Time
	// MinDelay is how long after a user's action the next one is passed over; 0 for no such delay.
	MinDelay time.Duration
	// Event is the id of the timeline's event that records the request, so that another can tell how it ends; may be
	// empty.
	Event string
	// NewImage has a start take the image that its name stands for now, also if the pull policy would keep the last
	// one.
	NewImage bool `cbor:",omitempty"`
}

func (c *ActionRequested) needs() FeatureLevel {
	if c.NewImage {
		return Level3
	}
	return 0
}

// CoolingDown is what ActionRequested returns, instead of the Workload, if it came too soon after another user's
// action or after another of the same user. Only the log records it.
type CoolingDown struct {
	MinDelay time.Duration
}

func (c *ActionRequested) apply(tx *Tx) (any, error) {
	w, ok, err := tx.Workload(c.Container)
	if err != nil || !ok {
		return nil, orNotFound(err, "There is no such app.")
	}
	if err := c.checkVersions(tx, &w); err != nil {
		return nil, err
	}
	t, s := w.target(), w.Status()
	switch {
	case !c.Action.Known():
		return nil, fault.New(fault.Invalid, "Unknown action.")
	case c.Action == Delete && s.deleting():
		if w.IsPool() {
			err = t.discard(tx, c.User, c.Time)
		}
		return w, err // asking twice is no error
	case c.tooSoon(s):
		line := LogEntry{Time: c.Time, Level: Warning, User: c.User, Process: ProcessTask,
			Text: "Action not performed: " + string(c.Action) + ". Cool-down is active (" + seconds(c.MinDelay) + "s)"}
		return CoolingDown{c.MinDelay}, t.log(tx, line)
	case w.AwaitsTrial(c.Action):
		return nil, fault.New(fault.Conflict, "A deployment is in progress. Wait for it to finish, or stop the app.")
	case !tx.allowed(&w, c.Action):
		return nil,
			fault.New(fault.Conflict, msg.New("Action %s not allowed in state %s", msg.Enum(c.Action), s.Shown()))
	case c.Action == Delete && t.unplaced():
		s.Action, s.ActionUser, s.ActionEvent = c.Action, c.User, c.Event
		err = errors.Join(endAction(tx, t, EventOK, c.Time), t.remove(tx), tx.reconcile(w.Container.ID, c.Time))
	default:
		err = c.begin(tx, &w)
	}
	return w, err
}

func (c *ActionRequested) begin(tx *Tx, w *Workload) error {
	t, s := w.target(), w.Status()
	if s.Pending() {
		if err := endAction(tx, t, EventCancel, c.Time); err != nil {
			return err
		}
	} else if tx.PendingCount() >= MaxPending {
		return errTooManyPending
	}
	if err := w.setGoal(tx, c.Action, c.User, c.Time); err != nil {
		return err
	}
	if s.mayMoveImage(tx, w.Spec().PullPolicy, c.NewImage); s.NewImage { // the name may now refer to a pushed image
		if err := tx.checkPushedStart(w.Project, w.Spec(), s); err != nil {
			return err
		}
	}
	s.Retries, s.ActionEvent = 0, c.Event
	text := strings.ToUpper(string(c.Action[:1])) + string(c.Action[1:])
	if c.NewImage {
		text = "Update image"
	}
	if err := t.log(tx, actionLine(withVia(text, c.Via), c.User, c.Time)); err != nil {
		return err
	}
	if c.Action == Stop && t.unplaced() { // it was waiting for a Docker host
		s.State, s.StatusAt, s.DoneGeneration = Exited, c.Time, s.Generation
		if err := endAction(tx, t, EventOK, c.Time); err != nil {
			return err
		}
	}
	return t.execute(tx, c.NewImage)
}

func actionLine(text, user string, at time.Time) LogEntry {
	return LogEntry{Time: at, Level: Info, User: user, Process: ProcessAction, Text: text}
}

// tooSoon reports whether a user has just acted on the container. Automatic actions do not count. Clocks
// differ between managers, so that a time before the last one may be as close.
func (c *ActionRequested) tooSoon(s *Status) bool {
	return s.ActionUser != "" && c.Time.Sub(s.ActionAt).Abs() < c.MinDelay
}

func seconds(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', -1, 64) }

// actionEnds is how the timeline records the end of an action.
var actionEnds = map[EventStatus]msg.Text{
	EventOK:     "succeeded",
	EventFailed: "failed",
	EventCancel: "was superseded by another action",
}

// endAction records the outcome of the pending action in the timeline.
func endAction(tx *Tx, t target, outcome EventStatus, at time.Time) error {
	s := t.status()
	if s.ActionEvent == "" {
		return nil
	}
	e := t.Event(eventID("end", s.ActionEvent), "container_task",
		tx.worded(msg.New("%s app {container} %s", msg.Enum(s.Action), tx.storedText(actionEnds[outcome]))), at)
	e.User, e.Status, e.Of = s.ActionUser, outcome, s.ActionEvent
	if tx.FeatureLevel() >= Level3 {
		s.DoneEvent = s.ActionEvent
	}
	s.ActionEvent = ""
	return tx.record(e)
}

// PendingCount is how many actions are under way or wait.
func (tx *Tx) PendingCount() int { return tx.count(bucketPending, nil, MaxPending) }

// eventID is the id of an event that a command records automatically: the same on all managers.
func eventID(of ...string) string {
	return uuid.NewSHA1(uuid.Nil, []byte(strings.Join(of, " "))).String()
}
