package people

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

// TokenInput is what a new API token shall be.
type TokenInput struct {
	Name    string
	Life    time.Duration // 0 for no end
	Scope   state.Scope   // empty for all
	Project string        // the only one it is for; empty for all
}

func (in TokenInput) check() error {
	switch {
	case in.Life < 0:
		return fault.Field("ttl", "Ensure this value is greater than or equal to 0.")
	case !in.Scope.Valid():
		return fault.Field("scope", "The scope must be read, operate or all.")
	}
	return nil
}

// CreateToken makes an API token for the actor and returns it, which can't be had again, and what the state has of it.
func (s *Service) CreateToken(ctx context.Context, a auth.Actor,
	in TokenInput) (secret string, t state.Token, err error) {
	if err := a.CheckOwn(auth.ManageTokens); err != nil {
		return "", t, err
	}
	return s.createToken(ctx, a, a, in)
}

// RenewTokens is CreateToken, and deletes all other API tokens of the actor's, as SODAR does when a program logs in.
func (s *Service) RenewTokens(ctx context.Context, a auth.Actor,
	in TokenInput) (secret string, t state.Token, deleted int, err error) {
	if secret, t, err = s.CreateToken(ctx, a, in); err == nil {
		deleted, err = s.DeleteTokens(ctx, a, t.ID)
	}
	return secret, t, deleted, err
}

// CreateTokenOf makes an API token for a user, for superusers.
func (s *Service) CreateTokenOf(ctx context.Context, a auth.Actor, user string,
	in TokenInput) (secret string, err error) {
	if err := a.CheckAdmin(); err != nil {
		return "", err
	}
	u, err := s.userNamed(user)
	if err != nil {
		return "", err
	}
	if !u.Active {
		return "", fault.New(fault.Conflict, msg.New("%s is deactivated and cannot use API tokens.", u.Name))
	}
	secret, _, err = s.createToken(ctx, a, auth.Actor{User: u}.Anywhere(), in)
	return secret, err
}

// createToken creates an API token for its owner on behalf of an actor.
func (s *Service) createToken(ctx context.Context, a, owner auth.Actor,
	in TokenInput) (secret string, token state.Token, err error) {
	if err := in.check(); err != nil {
		return "", token, err
	}
	if in.Project != "" {
		if err := owner.CheckIn(s.store, in.Project, auth.ViewContainer); err != nil {
			return "", token, err
		}
	}
	secret, hash := auth.NewSecret(auth.TokenPrefix)
	token, e := newToken(a, owner, in, hash)
	if _, err := timeline.Act[any](ctx, s.cfg.Timeline, &state.TokenCreated{Token: token}, e); err != nil {
		return "", token, err
	}
	return secret, token, nil
}

// newToken builds a token and the event of its creation. It never outlives the token that its owner is using.
func newToken(a, owner auth.Actor, in TokenInput, hash []byte) (state.Token, state.Event) {
	token := state.Token{
		ID:        uuid.NewString(),
		Hash:      hash,
		User:      owner.User.ID,
		Name:      in.Name,
		CreatedAt: timeline.Now(),
		ExpiresAt: owner.TokenExpiry,
		Scope:     cmp.Or(in.Scope, state.ScopeAll),
		Project:   in.Project,
	}
	if end := token.CreatedAt.Add(in.Life); in.Life > 0 && (token.ExpiresAt.IsZero() || end.Before(token.ExpiresAt)) {
		token.ExpiresAt = end
	}
	e := tokenEvent(a, owner.User, token, "token_create", "create the API token {token}")
	e.Extra = map[string]string{"scope": string(token.Scope), "project": token.Project}
	return token, timeline.WithAddress(e, a)
}

// Tokens lists the actor's API tokens.
func (s *Service) Tokens(a auth.Actor) (tokens []state.Token, err error) {
	if err := a.CheckOwn(auth.ManageTokens); err != nil {
		return nil, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		tokens, err = tx.TokensOf(a.User.ID)
		return err
	})
	return tokens, err
}

// DeleteToken deletes one of the actor's API tokens.
func (s *Service) DeleteToken(ctx context.Context, a auth.Actor, id string) error {
	if err := a.CheckOwn(auth.ManageTokens); err != nil {
		return err
	}
	return s.deleteToken(ctx, a, a.User, id)
}

// DeleteTokens deletes all API tokens of the actor's but the one with the id keep, and returns how many.
func (s *Service) DeleteTokens(ctx context.Context, a auth.Actor, keep string) (deleted int, err error) {
	tokens, err := s.Tokens(a)
	for _, t := range tokens {
		if t.ID == keep {
			continue
		}
		if err := s.DeleteToken(ctx, a, t.ID); err != nil && fault.CodeOf(err) != fault.NotFound {
			return deleted, err
		}
		deleted++
	}
	return deleted, err
}

// ReturnToken deletes the API token that the actor shows, whatever its scope.
func (s *Service) ReturnToken(ctx context.Context, a auth.Actor, secret string) error {
	var token state.Token
	err := s.store.View(func(tx *state.Tx) (err error) {
		token, _, err = tx.Token(auth.HashToken(secret))
		return err
	})
	if err != nil {
		return err
	}
	return s.deleteToken(ctx, a, a.User, token.ID)
}

func (s *Service) deleteToken(ctx context.Context, a auth.Actor, owner state.User, id string) error {
	tokens, err := s.Tokens(auth.Actor{User: owner})
	if err != nil {
		return err
	}
	at := slices.IndexFunc(tokens, func(t state.Token) bool { return t.ID == id })
	if at < 0 {
		return fault.New(fault.NotFound, "There is no such API token.")
	}
	e := tokenEvent(a, owner, tokens[at], "token_delete", "delete the API token {token}")
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, &state.TokenDeleted{ID: id, User: owner.ID}, e)
	return err
}

// DescribeToken returns a token without its hash.
func DescribeToken(t state.Token) client.Token {
	view := client.Token{ID: t.ID, Name: t.Name, Scope: string(t.Scope), Project: t.Project, CreatedAt: t.CreatedAt}
	if !t.ExpiresAt.IsZero() {
		view.ExpiresAt = &t.ExpiresAt
	}
	if !t.UsedAt.IsZero() {
		view.UsedAt = &t.UsedAt
	}
	return view
}

// TokensOf lists a user's API tokens, for superusers.
func (s *Service) TokensOf(a auth.Actor, user string) (views []client.Token, err error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	u, err := s.userNamed(user)
	if err != nil {
		return nil, err
	}
	tokens, err := s.Tokens(auth.Actor{User: u})
	for _, t := range tokens {
		views = append(views, DescribeToken(t))
	}
	return views, err
}

// DeleteTokenOf deletes an API token of a user, for superusers.
func (s *Service) DeleteTokenOf(ctx context.Context, a auth.Actor, user, id string) error {
	if err := a.CheckAdmin(); err != nil {
		return err
	}
	u, err := s.userNamed(user)
	if err != nil {
		return err
	}
	return s.deleteToken(ctx, a, u, id)
}

// tokenEvent is an event of an API token, which its description names {token}. It names its owner where that is
// somebody else.
func tokenEvent(a auth.Actor, owner state.User, t state.Token, name string, description msg.Text) state.Event {
	e := timeline.NewEvent(a, timeline.AppTokens, "", name, description,
		state.EventObject{Label: "token", Name: t.Name, Model: "Token", ID: t.ID})
	if owner.ID != a.User.ID {
		message := msg.New("%s of {user}", description)
		e.Description, e.DescriptionMsg = message.String(), message
		e.Objects = append(e.Objects, timeline.UserObject(owner))
	}
	return e
}
