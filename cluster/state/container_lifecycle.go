package state

import (
	"errors"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

var bucketBusy = bucket("busy") // container id → when it was last seen to be busy

// ActionScheduled makes an action the container's next goal, by the leader's own decision. It is only valid for the
// generation that the leader has seen, while no action is under way and the container is in the state that was seen;
// else it changes nothing. Applied, it reports whether it did.
type ActionScheduled struct {
	Container  string
	Generation uint64
	Seen       State
	Action     Action
	// Retry counts the action as a repetition of the last one, of which there are at most Container.MaxRetries.
	Retry bool
	// Silent says that the action is for an app that runs and doesn't answer, and no longer valid once it does.
	Silent bool   `cbor:",omitempty"`
	Why    string // for the log
	At     time.Time
	// Event is the id of the timeline's event that records the action, as in ActionRequested.
	Event string
	// WhyMsg is Why for translation; see msg.Stored.
	WhyMsg msg.Text `cbor:",omitempty" json:"-"`
	// Suspended means that the action is for a suspended app, and no longer valid once that has resumed.
	Suspended bool `cbor:",omitempty"`
}

func (c *ActionScheduled) needs() FeatureLevel {
	if c.Suspended {
		return ReleaseA3110a68
	}
	if c.Silent {
		return Level3
	}
	return 0
}

func (c *ActionScheduled) apply(tx *Tx) (any, error) {
	w, ok, err := tx.Workload(c.Container)
	t, s := w.target(), w.Status()
	if err != nil || !ok || s.Generation != c.Generation || s.Pending() || s.State != c.Seen ||
		!tx.allowed(&w, c.Action) || c.Silent && !s.hangs(w.Spec()) || c.Retry && s.Retries >= w.Spec().MaxRetries ||
		c.Action == Delete && !w.InPool() {
		return false, err
	}
	if c.Suspended {
		if still, err := tx.stoppable(&w, c.At); err != nil || !still {
			return false, err
		}
	}
	if tx.PendingCount() >= MaxPending {
		return false, errTooManyPending
	}
	if c.Action == Delete && t.unplaced() {
		return true, errors.Join(t.remove(tx), tx.reconcile(w.Container.ID, c.At))
	}
	if c.Silent && !w.IsPool() {
		if err := w.Instance.noticeCrash(tx, notResponding, c.At); err != nil {
			return false, err
		}
	}
	last := s.Action
	if c.Action == Restart && !w.InPool() && w.Instance.Superseded() {
		t.goal(Restart, "", c.At) // it only takes over the revision that its stand-in already runs
	} else if err := w.setGoal(tx, c.Action, "", c.At); err != nil {
		return false, err
	}
	s.ActionEvent = c.Event
	level := Info
	if c.Retry {
		s.Retries++
		level = Warning
		if last == Restart && c.Action == Start { // users see the action that they requested
			s.Action = Restart
		}
	}
	if err := t.log(tx, LogEntry{Time: c.At, Level: level, Process: ProcessTask, Text: c.Why}); err != nil {
		return false, err
	}
	if c.Action == Stop && !c.Retry && w.Container.Version == nil { // a version is meant to sleep
		n := Notice{At: c.At, Kind: NoticeAppStopped, Project: w.Project, Container: w.Container.ID,
			About: w.Spec().Title}
		n.Reason, n.ReasonMsg = c.Why, c.WhyMsg
		if err := tx.notifyProject(n); err != nil {
			return false, err
		}
	}
	return true, t.execute(tx, false)
}

// RetriesForgiven begins the count of a container's retries again, because it has run for a while. It is only valid for
// the generation that the leader has seen.
type RetriesForgiven struct {
	Container  string
	Generation uint64
}

func (c *RetriesForgiven) apply(tx *Tx) (any, error) {
	in, ok, err := tx.layout().addressed(c.Container)
	if err != nil || !ok || in.Status.Generation != c.Generation || in.Status.Retries == 0 {
		return nil, err
	}
	in.Status.Retries = 0
	return nil, in.save(tx)
}

// RetriesGivenUp notes that a container isn't what it should be and has no retry left. It is only valid for the
// generation that the leader has seen, and once for it; else it changes nothing. Applied, it reports whether it did.
type RetriesGivenUp struct {
	Container  string
	Generation uint64
	At         time.Time
}

func (c *RetriesGivenUp) apply(tx *Tx) (any, error) {
	in, ok, err := tx.layout().addressed(c.Container)
	// Failed health checks count from level 3.
	if err != nil || !ok || in.Status.Generation != c.Generation || in.Status.GivenUp == c.Generation ||
		in.Status.Retries < in.Spec.MaxRetries || !in.Status.Differs() && !(tx.FeatureLevel() >= Level3 && in.Hangs()) {
		return false, err
	}
	in.Status.GivenUp = c.Generation
	remedy := "Start"
	if in.Hangs() {
		remedy = "Restart"
	}
	line := LogEntry{
		Time:    c.At,
		Level:   Severe,
		Process: ProcessTask,
		Text: tx.logText("Kiosc gave up after %d of %d retries. %s the app to try again.",
			in.Status.Retries, in.Spec.MaxRetries, remedy),
	}
	return true, errors.Join(in.log(tx, line), in.save(tx), in.noticeFailure(tx, c.At))
}

// MaxBusy bounds the containers of one ContainersBusy.
const MaxBusy = 5000

// ContainersBusy notes that containers have used CPU or network of late, so that they count as used although nobody
// visits them.
type ContainersBusy struct {
	Containers []string
	At         time.Time
}

func (c *ContainersBusy) apply(tx *Tx) (any, error) {
	if len(c.Containers) > MaxBusy {
		return nil, fault.New(fault.Invalid, msg.New("A command can contain at most %d apps.", MaxBusy))
	}
	for _, id := range c.Containers {
		_, known, err := tx.Workload(id)
		if err != nil {
			return nil, err
		}
		if !known {
			continue
		}
		if err := tx.put(bucketBusy, []byte(id), c.At); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// LastBusy returns when a container was last seen to be busy, to within a few minutes; zero for never.
func (tx *Tx) LastBusy(container string) (time.Time, error) {
	at, _, err := get[time.Time](tx, bucketBusy, []byte(container))
	return at, err
}
