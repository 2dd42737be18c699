package auth

import (
	"fmt"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

var errNoRequester = fault.New(fault.Forbidden, "The account that requested the operation is no longer active.")

// Requester returns what an operation stores about the actor.
func (a Actor) Requester() state.Requester {
	r := state.Requester{
		User:    a.User.ID,
		Name:    a.User.Name,
		API:     a.API,
		Console: a.Console,
		Scope:   a.Scope,
		Project: a.Project,
	}
	if a.Address.IsValid() {
		r.Address = a.Address.String()
	}
	return r
}

// ActorOf returns the actor of an operation's request, with the user's current record.
func ActorOf(tx *state.Tx, r state.Requester) (Actor, error) {
	if r.Console && r.User == "" {
		return Operator(), nil
	}
	user, ok, err := tx.User(r.User)
	if err != nil {
		return Actor{}, fmt.Errorf("reading the requester: %w", err)
	} else if !ok || !user.Active {
		return Actor{}, errNoRequester
	}
	return Actor{User: user, API: r.API, Console: r.Console, Scope: r.Scope, Project: r.Project}.From(r.Address), nil
}
