package people

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/external/oidc"
	"kiosc/manager/service/timeline"
)

// OpenIDLife is how long somebody may take to log in at the OpenID provider.
const OpenIDLife = 15 * time.Minute

// openIDContext binds what is sealed to its purpose.
const openIDContext = "openid-attempt"

// openIDAttempt is a login under way. Its browser keeps it, sealed with the cluster's key, so that it can end at any
// manager.
type openIDAttempt struct {
	oidc.Attempt
	// Next is a path to go on to after the login.
	Next string
	Ends time.Time
}

// OpenIDName is what people call the provider; empty where there is none.
func (s *Service) OpenIDName() string {
	if s.cfg.OpenID == nil {
		return ""
	}
	return s.cfg.OpenID.Name()
}

var errNoOpenID = fault.New(fault.NotFound, "OpenID Connect login is not configured on this site.")

// BeginOpenID returns the address at the provider to which a browser has to go, and what it has to keep meanwhile, for
// OpenIDLife. redirect is where the provider sends it back to, next where it goes in the end.
func (s *Service) BeginOpenID(ctx context.Context, redirect, next string) (to, kept string, err error) {
	if s.cfg.OpenID == nil {
		return "", "", errNoOpenID
	}
	a, to, err := s.cfg.OpenID.Begin(ctx, redirect)
	if err != nil {
		return "", "", err
	}
	plain, err := json.Marshal(openIDAttempt{a, next, timeline.Now().Add(OpenIDLife)})
	if err != nil {
		return "", "", err
	}
	sealed, err := s.cfg.Sealer.Seal(plain, openIDContext)
	return to, base64.RawURLEncoding.EncodeToString(sealed), err
}

// FinishOpenID opens a session for who has come back from the provider. kept is what the browser has kept. next is
// where it shall go on to, whether it is let in or not; empty where that isn't known. address is the client's.
func (s *Service) FinishOpenID(ctx context.Context, kept string, r oidc.Return,
	address string) (secret, next string, err error) {
	if s.cfg.OpenID == nil {
		return "", "", errNoOpenID
	}
	a, ok := s.openAttempt(kept)
	if !ok {
		return "", "", oidc.ErrStale
	}
	// Before the provider takes the code, which counts once.
	if err := s.admits(); err != nil {
		return "", a.Next, err
	}
	p, err := s.cfg.OpenID.Finish(ctx, a.Attempt, r)
	if err != nil {
		return "", a.Next, err
	}
	secret, user, err := s.LogInAs(ctx, Identity{
		Name:            p.Name,
		FullName:        p.FullName,
		FirstName:       p.FirstName,
		LastName:        p.LastName,
		Email:           p.Email,
		AuthType:        state.AuthOIDC,
		Subject:         p.Issuer + "#" + p.Subject,
		Groups:          p.Groups,
		Partial:         p.Partial,
		ProviderSession: providerSession(p.Issuer, p.Session),
	}, s.cfg.OpenIDRules, address)
	if err != nil {
		s.cfg.Logger.Warn("login rejected: the OpenID Connect user is not allowed to log in", "user", p.Name,
			"subject", p.Subject, "from", address, "error", err)
		return "", a.Next, err
	}
	s.cfg.Logger.Info("user logged in", "user", user.Name, "from", address, "by", "OpenID provider")
	return secret, a.Next, nil
}

func (s *Service) openAttempt(kept string) (a openIDAttempt, ok bool) {
	sealed, err := base64.RawURLEncoding.DecodeString(kept)
	if err != nil {
		return a, false
	}
	plain, err := s.cfg.Sealer.Open(sealed, openIDContext)
	if err != nil || json.Unmarshal(plain, &a) != nil {
		return a, false
	}
	return a, a.Ends.After(time.Now())
}

// RelinkUsers makes the next login at the OpenID provider with a user's name be the user. Only superusers may.
func (s *Service) RelinkUsers(ctx context.Context, a auth.Actor,
	in client.RelinkInput) (out client.RelinkResult, err error) {
	if err := a.CheckAdmin(); err != nil {
		return out, err
	}
	if in.All == (in.Name != "") {
		return out, fault.New(fault.Invalid, "Specify either one user or all.")
	}
	forget, e := &state.SubjectForgotten{},
		timeline.NewEvent(a, timeline.AppUsers, "", "user_relink", "unlink all users from the OpenID provider")
	if !in.All {
		u, err := s.userNamed(in.Name)
		if err != nil {
			return out, err
		}
		forget.User = u.ID
		e = timeline.NewEvent(a, timeline.AppUsers, "", "user_relink", "unlink {user} from the OpenID provider",
			timeline.UserObject(u))
	}
	out.Users, err = timeline.Act[int](ctx, s.cfg.Timeline, forget, e)
	return out, err
}
