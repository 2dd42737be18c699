package apps

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// Choice is the result of comparing the parameter values in a request with the user's instance. Every entry point
// decides by it.
type Choice struct {
	// Requested has the request's values for parameters of the container or the instance. Others belong to the app.
	Requested map[string]string
	// Values are what the user gets: the requested ones, completed with those of the instance.
	Values  map[string]string
	Invalid fault.Fields
	// Undecided means that the container has parameters, and neither the request nor an instance has values.
	Undecided bool
	// Replaces identifies the user's seat if its instance has other values. The user must confirm leaving it.
	Replaces string

	instance state.Instance
	keeps    bool // the instance runs or starts with these values
}

// Current returns a parameter's value in the instance that the user would leave.
func (c *Choice) Current(name string) string {
	if c.Replaces == "" {
		return ""
	}
	return c.instance.Values[name]
}

// AnySeat confirms a switch, whichever seat the user has.
const AnySeat = "true"

// Confirmed reports whether the user keeps the seat, or has agreed to leave it.
func (c *Choice) Confirmed(replaces string) bool {
	return c.Replaces == "" || replaces == c.Replaces || replaces == AnySeat
}

// Choose reports what opening an app with the requested values would mean for the actor.
func (s *Service) Choose(a auth.Actor, container string, requested map[string]string) (choice Choice, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		c, err := ContainerFor(tx, a, container, auth.ProxyContainer)
		if err == nil && !state.CameForReview(a.User.Name) { // reviewers get no instance, and may not see parameters
			choice, err = choose(tx, &c, a.User.ID, requested)
		}
		return err
	})
	return choice, err
}

func choose(tx *state.Tx, c *state.Container, user string, requested map[string]string) (choice Choice, err error) {
	seat, seatErr := tx.SeatOf(c.ID, user)
	in, seated, err := tx.InstanceOf(c.ID, user)
	if err := errors.Join(seatErr, err); err != nil {
		return choice, err
	}
	choice = Choice{Requested: make(map[string]string), Values: make(map[string]string), instance: in}
	if removing(&in) {
		in, seated = state.Instance{}, false
	}
	for name, value := range requested {
		// After an update, the instance can have parameters that the container no longer declares.
		if _, has := in.Values[name]; has || c.Spec.Parameters[name] != "" {
			choice.Requested[name] = value
		}
	}
	if !includes(in.Values, choice.Requested) {
		choice.Requested = normalized(c, choice.Requested)
	}
	if seated && !includes(in.Values, choice.Requested) {
		choice.Replaces = strconv.FormatInt(seat.Since.UnixNano(), 36)
	}
	if choice.keeps = seated && choice.Replaces == "" && in.Live(); choice.keeps {
		maps.Copy(choice.Values, in.Values)
		return choice, nil
	}
	for name := range c.Spec.Parameters {
		value, given := choice.Requested[name]
		if !given {
			value = in.Values[name]
		}
		choice.Values[name] = value
	}
	choice.Undecided = !seated && len(choice.Requested) == 0 && len(c.Spec.Parameters) > 0
	choice.Invalid, err = checkValues(tx, c, choice.Values)
	return choice, err
}

func includes(all, some map[string]string) bool {
	for name, value := range some {
		if all[name] != value {
			return false
		}
	}
	return true
}

// ErrOtherValues refuses to leave or restart an instance without the user's confirmation.
var ErrOtherValues = fault.New(fault.Conflict, "Your instance of this app has other parameter values. To switch, open "+
	"this URL in a browser, or run kiosc app open with --replace.")

// Detour is the refusal of a request whose parameter values the user has no running instance for.
type Detour struct {
	// Query has the values, for the lobby.
	Query string
	// Question means that repeating the request cannot help.
	Question bool
	cause    error
}

// Error returns the text of the cause.
func (d *Detour) Error() string { return d.cause.Error() }

// Unwrap returns the cause, which has code Conflict and may be a Vacancy.
func (d *Detour) Unwrap() error { return d.cause }

// checkRequested returns a Detour unless the user's instance serves the values that a request to the app names.
func (s *Service) checkRequested(tx *state.Tx, a auth.Actor, c state.Container, query string) error {
	if query == "" || state.CameForReview(a.User.Name) {
		return nil
	}
	choice, err := choose(tx, &c, a.User.ID, spec.ValuesInQuery(query))
	if err != nil || len(choice.Requested) == 0 || choice.keeps && choice.instance.Serves() {
		return err
	}
	d := &Detour{Query: spec.QueryOfValues(choice.Requested), cause: errNotRunning}
	switch {
	case len(choice.Invalid) > 0:
		name := slices.Min(slices.Collect(maps.Keys(choice.Invalid)))
		d.Question = true
		d.cause = fault.New(fault.Conflict, msg.New("The parameter %s is invalid. %s", name, choice.Invalid[name][0]))
	case choice.Replaces != "":
		d.Question, d.cause = true, ErrOtherValues
	case choice.instance.ID == "":
		vacant, err := tx.Vacant(&c, a.User.ID, choice.Values, timeline.Now())
		if err != nil {
			return err
		}
		if vacant || a.API { // a script has no lobby that would start an instance
			d.cause = &Vacancy{Take: func(ctx context.Context) error {
				_, err := s.takeSeat(ctx, a, c, choice.Values, "")
				return err
			}}
		}
	}
	return d
}
