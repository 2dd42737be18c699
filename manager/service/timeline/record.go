package timeline

import (
	"cmp"
	"context"
	"maps"
	"strings"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/egress"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Parts of Kiosc, as the timeline names them.
const (
	AppProjects   = "projectroles"
	AppContainers = "containers"
	AppUsers      = "userprofile"
	AppTokens     = "tokens"
	AppTemplates  = "containertemplates"
	AppFiles      = "filesfolders"
	AppVolumes    = "volumes"
	AppAdmin      = "kioscadmin"
)

// NewEvent begins an event of something that an actor does.
func NewEvent(a auth.Actor, app, project, name string, description msg.Text, objects ...state.EventObject) state.Event {
	return state.Event{
		ID:             uuid.NewString(),
		Time:           Now(),
		User:           a.User.Name,
		Via:            a.Via(),
		Project:        project,
		App:            app,
		Name:           name,
		Description:    description.String(),
		DescriptionMsg: description,
		Objects:        objects,
		Status:         state.EventOK,
	}
}

// WithAddress adds the actor's IP address to an event's details. Only administrators see it.
func WithAddress(e state.Event, a auth.Actor) state.Event {
	if !a.Address.IsValid() {
		return e
	}
	extra := map[string]string{state.AddressDetail: a.Address.String()}
	maps.Copy(extra, e.Extra)
	e.Extra = extra
	return e
}

// UserObject is a user in an event, which its description names {user}.
func UserObject(u state.User) state.EventObject {
	return state.EventObject{Label: "user", Name: u.Name, Model: "User", ID: u.ID}
}

// Now is when a command was made, in UTC and without what can't be encoded.
func Now() time.Time { return time.Now().UTC().Round(0) }

// Act makes a command part of the state together with an event that tells of it, and returns its value as a T.
func Act[T any](ctx context.Context, t *Timeline, c state.Command, e state.Event) (v T, err error) {
	recorded, err := state.Record(e, c)
	if err != nil {
		return v, err
	}
	return Propose[T](ctx, t, recorded)
}

// Propose makes a command part of the state that needs no event, and returns its value as a T.
func Propose[T any](ctx context.Context, t *Timeline, c state.Command) (v T, err error) {
	if why := t.cfg.Health.Stuck(); why != "" {
		return v, fault.New(fault.Unavailable, msg.New("%s Nothing was changed. Try again in a few seconds.", why))
	}
	got, err := t.cfg.Node.Propose(ctx, c)
	if err != nil {
		return v, err
	}
	v, _ = got.(T)
	return v, nil
}

// readingPatience bounds how long an event waits for a leader that tells only of something being read.
const readingPatience = 5 * time.Second

// RecordReading adds an event that tells of secrets or a copy of data being handed out, before they are. Without a
// leader only the operator on the machine itself goes on, who may need them to bring the cluster back: then this
// manager's log alone has it.
func (t *Timeline) RecordReading(ctx context.Context, e state.Event) error {
	level, err := t.store.FeatureLevel()
	if err != nil {
		return err
	}
	if level < state.Level7 && e.Project != "" {
		e = e.WithoutAddress() // older managers would show it to the project's owners
	}
	return t.commitReading(ctx, &e, &state.Recorded{Event: e})
}

func (t *Timeline) commitReading(ctx context.Context, e *state.Event, c state.Command) error {
	ctx, cancel := context.WithTimeout(ctx, readingPatience)
	defer cancel()
	_, err := Propose[any](ctx, t, c)
	if err != nil && e.Via == auth.ViaConsole {
		t.cfg.Logger.Warn("data was read without a leader; the timeline has no event for it, and recent changes may "+
			"be missing", "event", e.Sentence(), "error", err)
		return nil
	}
	return err
}

// ShortList is a list for an event, cut after the first few.
func ShortList(list []string) string {
	const most = 20
	if len(list) <= most {
		return strings.Join(list, ", ")
	}
	return strings.Join(list[:most], ", ") + " …"
}

// ShortPolicy is an egress policy for an event's description, cut like ShortList.
func ShortPolicy(p egress.Policy) string { return cmp.Or(ShortList(p.Allow), p.Mode()) }
