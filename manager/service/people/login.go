package people

import (
	"cmp"
	"context"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// loginTimeout bounds how long a login waits for its turn to be checked.
const loginTimeout = 10 * time.Second

var errAlone = fault.New(fault.Unavailable, "Login is unavailable because a majority of Kiosc's managers is "+
	"unreachable. Existing sessions still work. Try again later.")

// admits is nil where somebody may be let in. A manager that has not caught up may know neither a new user nor that an
// old one has lost the access.
func (s *Service) admits() error {
	if s.cfg.Node.CaughtUp() {
		return nil
	}
	return cmp.Or(s.cfg.Node.Serviceable(), error(errAlone))
}

var errWrongLogin = fault.New(fault.Unauthenticated, "The user name or password is incorrect.")

// LogIn checks a password, here or with the directory whose user it is, and opens a session. The answer for an unknown
// user is that for a wrong password, and takes as long. Who guesses has to wait, by the account and by the address that
// the client has.
func (s *Service) LogIn(ctx context.Context, name, password, address string) (secret string, err error) {
	user, err := s.prove(ctx, name, password, address)
	defer func() { s.tellLogin(cmp.Or(user.Name, name), address, err) }()
	if err != nil {
		return "", err
	}
	return s.openSession(ctx, user, string(user.Auth()), address, nil)
}

// CheckLogin is LogIn for a program that wants an API token instead of a session.
func (s *Service) CheckLogin(ctx context.Context, name, password, address string) (user state.User, err error) {
	defer func() { s.tellLogin(cmp.Or(user.Name, name), address, err) }()
	return s.prove(ctx, name, password, address)
}

func (s *Service) tellLogin(name, address string, err error) {
	s.noteLogin(err)
	s.logLogin(name, address, err)
}

// prove finds out whose password it is.
func (s *Service) prove(ctx context.Context, name, password, address string) (state.User, error) {
	if err := s.admits(); err != nil {
		return state.User{}, err
	}
	began := time.Now()
	directory, account, user, err := s.directoryFor(name)
	if err != nil {
		return user, err
	}
	var right bool
	if directory == nil {
		if !user.Active {
			user = state.User{}
		}
		right, err = s.rightPassword(ctx, user.PasswordHash, cmp.Or(account, name), address, password)
		if right {
			s.rehash(ctx, user, password)
		}
	} else {
		right, err = s.cfg.Attempts.Try(account, address, func() (right bool, err error) {
			right, user, err = s.askDirectory(ctx, directory, account, password)
			return right, err
		})
	}
	if err != nil {
		return user, err
	}
	if !right {
		s.noteFailure(ctx, name, address)
		s.holdBack(ctx, began)
		return user, errWrongLogin
	}
	return user, nil
}

// rehash stores a user's password as new ones are stored, where its hash came from elsewhere. What is in the way of
// that keeps nobody out: the next login tries again.
func (s *Service) rehash(ctx context.Context, user state.User, password string) {
	if !auth.Outdated(user.PasswordHash) {
		return
	}
	hash, err := auth.HashPassword(password)
	if err == nil {
		_, err = timeline.Propose[any](ctx, s.cfg.Timeline,
			&state.PasswordRehashed{User: user.ID, Was: user.PasswordHash, Now: hash})
	}
	if err != nil {
		s.cfg.Logger.Warn("upgrading a password hash failed; will retry at the next login", "user", user.Name,
			"error", err)
	}
}

// BySession tells who has this session.
func (s *Service) BySession(secret string) (auth.Actor, error) {
	a, _, err := s.ByHash(HashOf(secret), false)
	return a, err
}

// WatchAccount wakes its reader after a user has changed or one of the user's sessions has ended early. The reader must
// call stop.
func (s *Service) WatchAccount(user string) (changed <-chan struct{}, stop func()) {
	return s.store.Watch(state.TopicAccount(user))
}

// ByToken tells whose API token this is.
func (s *Service) ByToken(token string) (auth.Actor, error) {
	if token == "" {
		return auth.Actor{}, ErrNotLoggedIn
	}
	a, _, err := s.ByHash(auth.HashToken(token), true)
	return a, err
}

// HasMoved tells whether a text is an API token that has moved in from an original Kiosc, which begins with no prefix.
func (s *Service) HasMoved(token string) (has bool) {
	if !auth.IsMoved(token) {
		return false
	}
	err := s.store.View(func(tx *state.Tx) (err error) {
		_, has, err = tx.Token(auth.HashToken(token))
		return err
	})
	return has || err != nil
}

// HashOf is by which the state knows a secret; nil for none shown.
func HashOf(secret string) []byte {
	if secret == "" {
		return nil
	}
	return auth.HashSecret(secret)
}

// grant is what a session or an API token gives.
type grant struct {
	user    string
	until   time.Time // zero for always
	used    time.Time // of a session: when it was last used, to within a few minutes
	scope   state.Scope
	project string
}

func sessionGrant(tx *state.Tx, hash []byte) (grant, bool, error) {
	s, ok, err := tx.Session(hash)
	return grant{user: s.User, until: s.ExpiresAt, used: s.LastUse()}, ok, err
}

// tokenGrant ignores tokens with a public key, whose hash is not that of a secret.
func tokenGrant(tx *state.Tx, hash []byte) (grant, bool, error) {
	t, ok, err := tx.Token(hash)
	return grantOf(t), ok && len(t.PublicKey) == 0, err
}

func grantOf(t state.Token) grant {
	return grant{user: t.User, until: t.ExpiresAt, scope: t.Scope, project: t.Project}
}

var ErrNotLoggedIn = fault.New(fault.Unauthenticated, "You are not logged in, or your session has expired.")

// ByHash also returns until when the actor may act, or the zero time for always.
func (s *Service) ByHash(hash []byte, api bool) (a auth.Actor, until time.Time, err error) {
	if api {
		return s.byGrant(hash, api, tokenGrant)
	}
	return s.byGrant(hash, api, sessionGrant)
}

// byGrant returns the actor of the credential that find returns, if it has not expired and its user is active.
func (s *Service) byGrant(hash []byte, api bool,
	find func(*state.Tx, []byte) (grant, bool, error)) (a auth.Actor, until time.Time, err error) {
	if len(hash) == 0 {
		return a, until, ErrNotLoggedIn
	}
	if err := s.cfg.Node.Serviceable(); err != nil {
		return a, until, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		g, ok, err := find(tx, hash)
		if err != nil {
			return err
		}
		if !api {
			g.until = s.idleEnd(hash, g)
		}
		if !ok || !g.until.IsZero() && !g.until.After(time.Now()) {
			return ErrNotLoggedIn
		}
		user, ok, err := tx.User(g.user)
		if err != nil {
			return err
		}
		if !ok || !user.Active {
			return ErrNotLoggedIn
		}
		s.uses.Note(credential{string(hash), api}, "")
		a, until = auth.Actor{User: user, API: api, Scope: g.scope, Project: g.project}, g.until
		if api {
			a.TokenExpiry = until
		}
		return nil
	})
	return a, until, err
}
