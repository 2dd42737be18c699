// Package timeline records, lists, exports, verifies and prunes the timeline (audit log). Services change the state
// through it.
//
// Invariants:
//   - An actor's change and its event are committed atomically.
//   - Classified events, and the details of other events, are shown only to actors with the permission.
//   - IP addresses are shown only to administrators.
package timeline

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/node/health"
)

// Config is what a Timeline works with.
type Config struct {
	Node   *consensus.Node
	Health *health.Health
	Reads  Reads // optional
	Logger *slog.Logger
}

// Timeline records and shows events. It is safe for use by many goroutines.
type Timeline struct {
	cfg   Config
	store *state.Store
}

// New makes the timeline of a manager's node.
func New(cfg Config) *Timeline { return &Timeline{cfg: cfg, store: cfg.Node.Store()} }

// Event is an event with what became of it.
type Event struct {
	state.Event
	// UserID and FullName are those of the user who had the name at the time; empty for none.
	UserID, FullName string
	// Later are the events that tell how this one went on, the oldest first.
	Later []state.Event
}

// Outcome is how the event stands now. One of which a part has failed has failed.
func (e *Event) Outcome() state.EventStatus {
	outcome := e.Status
	for _, later := range e.Later {
		if outcome = later.Status; outcome == state.EventFailed {
			return outcome
		}
	}
	return outcome
}

// hideDetails removes the details that the actor may not see.
func (e *Event) hideDetails(a auth.Actor, classified bool) {
	if !a.Administers() {
		e.Event = e.WithoutAddress()
	}
	if classified {
		return
	}
	e.Extra = nil
	for i := range e.Later {
		e.Later[i].Extra = nil
	}
}

// about tells whether the event or its outcome is about an object.
func (e *Event) about(id string) bool {
	is := func(o state.EventObject) bool { return o.ID == id }
	return slices.ContainsFunc(e.Objects, is) ||
		slices.ContainsFunc(e.Later, func(later state.Event) bool { return slices.ContainsFunc(later.Objects, is) })
}

// Filter says which events of the timeline are wanted; empty fields let all through.
type Filter struct {
	User              string // name or id
	App, Name, Object string // Object is the id of something that the event is about
	// Except are names of events to skip.
	Except []string
	// Text has words that all must be in what the event says, its name or that of its user, whatever their case.
	Text string
	// Shown is how an event reads where it isn't shown in English; nil for where it is.
	Shown  func(*state.Event) string
	Status state.EventStatus
	// From and Until bound when it happened; From is within, Until is not. Zero for no bound.
	From, Until time.Time
	// Before is the number of the event that the wanted ones are older than; 0 for the newest.
	Before uint64
	Limit  int
	// Scan is how many events are looked at, at most; 0 for maxScanned.
	Scan int

	userID string // replaces User if that names an existing user
}

// MaxEvents is the most events that one request gets, DefaultEvents what a page of the site shows, as SODAR's.
const (
	DefaultEvents = 15
	MaxEvents     = 10_000
	// maxScanned bounds how many events one request looks at.
	maxScanned = 200_000
)

func (f *Filter) fits(e *Event) bool {
	return (f.Before == 0 || e.Number < f.Before) && (f.User == "" || f.User == e.User) &&
		(f.userID == "" || f.userID == e.UserID) && (f.App == "" || f.App == e.App) &&
		(f.From.IsZero() || !e.Time.Before(f.From)) && (f.Until.IsZero() || e.Time.Before(f.Until)) &&
		(f.Name == "" || f.Name == e.Name) && (f.Status == "" || f.Status == e.Outcome()) &&
		!slices.Contains(f.Except, e.Name) &&
		(f.Object == "" || e.about(f.Object)) && e.says(strings.Fields(strings.ToLower(f.Text)), f.Shown)
}

// says tells whether all words are in what people read of an event. shown may be nil.
func (e *Event) says(words []string, shown func(*state.Event) string) bool {
	if len(words) == 0 {
		return true
	}
	texts := []string{e.Name, e.User, e.FullName}
	for _, one := range append([]state.Event{e.Event}, e.Later...) {
		texts = append(texts, one.Sentence())
		if shown != nil {
			texts = append(texts, shown(&one))
		}
	}
	text := strings.ToLower(strings.Join(texts, "\n"))
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
}

// findUser resolves User to an ID, so that the filter follows renames and skips other holders of the name.
func (f *Filter) findUser(tx *state.Tx) error {
	u, ok, err := tx.User(f.User)
	if err == nil && !ok {
		u, ok, err = tx.UserByName(f.User)
	}
	if ok {
		f.User, f.userID = "", u.ID
	}
	return err
}

// List returns events of a project, the newest first, or of the whole site for "", which superusers may see. Classified
// events are left out for who may not see them, and more about an event is for those who may.
func (t *Timeline) List(a auth.Actor, project string, f Filter) (events []Event, err error) {
	f.Limit = min(max(cmp.Or(f.Limit, DefaultEvents), 1), MaxEvents)
	err = t.store.View(func(tx *state.Tx) error {
		all, classified, err := mayTimeline(tx, a, project)
		if err != nil {
			return err
		}
		if err := f.findUser(tx); err != nil {
			return err
		}
		events, err = withOutcomes(tx, project, all, f.Limit, cmp.Or(f.Scan, maxScanned), func(e *Event) bool {
			return (classified || !e.Classified) && f.fits(e)
		})
		for i := range events {
			events[i].hideDetails(a, classified)
		}
		return err
	})
	return events, err
}

// withOutcomes is Tx.EventPage from the newest event on, so that those that tell how others went on are known before
// these. It looks at scan events at most.
func withOutcomes(tx *state.Tx, project string, all bool, limit, scan int,
	keep func(*Event) bool) (events []Event, err error) {
	later := make(map[string][]state.Event)
	names := make(map[string][]state.NameHolder)
	_, err = tx.EventPage(project, all, 0, limit, func(e *state.Event) (kept, more bool) {
		scan--
		if e.Of != "" {
			later[e.Of] = append([]state.Event{*e}, later[e.Of]...)
			return false, scan > 0
		}
		one := Event{Event: *e, Later: later[e.ID]}
		delete(later, e.ID)
		holders, known := names[e.User]
		if !known {
			holders, _ = tx.NameHolders(e.User) // an event is still shown if its user is unreadable
			names[e.User] = holders
		}
		if i := slices.IndexFunc(holders, func(h state.NameHolder) bool { return e.Number <= h.Until }); i >= 0 {
			one.UserID, one.FullName = holders[i].User.ID, holders[i].User.FullName
		}
		if kept = keep(&one); kept {
			events = append(events, one)
		}
		return kept, scan > 0
	})
	return events, err
}

// mayTimeline tells whether the actor sees the whole site's timeline, and what is classified in it.
func mayTimeline(tx *state.Tx, a auth.Actor, project string) (site, classified bool, err error) {
	if project == "" {
		return true, true, a.CheckAdmin()
	}
	if err := a.Check(tx, project, auth.ViewTimeline); err != nil {
		return false, false, err
	}
	return false, a.Check(tx, project, auth.ViewClassified) == nil, nil
}

// Get returns one event of the timeline.
func (t *Timeline) Get(a auth.Actor, id string) (e Event, err error) {
	err = t.store.View(func(tx *state.Tx) error {
		found, err := findEvent(tx, a, id)
		if err != nil {
			return err
		}
		none := fault.New(fault.NotFound, "The event does not exist, or you do not have access to it.")
		if len(found) == 0 {
			return none
		}
		e = found[0]
		_, classified, err := mayTimeline(tx, a, e.Project)
		if err != nil || e.Classified && !classified {
			return none
		}
		e.hideDetails(a, classified)
		return nil
	})
	return e, err
}

// findEvent searches the timelines that the actor may see. Events have no index by ID.
func findEvent(tx *state.Tx, a auth.Actor, id string) ([]Event, error) {
	wanted := func(e *Event) bool { return e.ID == id }
	if a.Administers() {
		return withOutcomes(tx, "", true, 1, math.MaxInt, wanted)
	}
	places, err := a.Projects(tx, auth.ViewTimeline)
	for _, p := range places {
		if found, err := withOutcomes(tx, p.ID, false, 1, math.MaxInt, wanted); err != nil || len(found) > 0 {
			return found, err
		}
	}
	return nil, err
}

// exportBatch is how many events are read in one view of the state.
const exportBatch = 1000

// Export lets superusers read all events: export calls f with each, in order. It holds no view of the state while f
// works.
func (t *Timeline) Export(ctx context.Context, a auth.Actor) (export func(f func(e state.Event) error) error,
	err error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	return t.each, t.RecordReading(ctx,
		WithAddress(NewEvent(a, AppAdmin, "", "timeline_export", "export the timeline"), a))
}

func (t *Timeline) each(f func(e state.Event) error) error {
	for next := uint64(0); ; {
		var batch []state.Event
		err := t.store.View(func(tx *state.Tx) error {
			return tx.EventsFrom(next, func(e *state.Event) bool {
				batch = append(batch, *e)
				return len(batch) < exportBatch
			})
		})
		if err != nil || len(batch) == 0 {
			return err
		}
		for _, e := range batch {
			if err := f(e); err != nil {
				return err
			}
		}
		next = batch[len(batch)-1].Number + 1
	}
}

// Verify reads this manager's whole timeline and compares each event with the hash that the next one has of it.
func (t *Timeline) Verify(a auth.Actor) (c client.TimelineCheck, err error) {
	if err := a.CheckAdmin(); err != nil {
		return c, err
	}
	err = t.store.View(func(tx *state.Tx) error {
		events, fault := tx.VerifyEvents()
		c.Events = events
		if fault != nil {
			c.Fault = fault.Error()
		}
		return nil
	})
	return c, err
}
