package people

import (
	"cmp"
	"context"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// Identity is who somebody is as a directory or an OpenID provider says, which has checked it.
type Identity struct {
	// Name is the user's name in Kiosc.
	Name string
	// FullName is empty for first and last name together.
	FullName, FirstName, LastName, Email string
	// AuthType is LDAP or OIDC.
	AuthType state.AuthType
	// Subject is who it is whatever the name, if the provider numbers people; see state.Outside.
	Subject string
	// DirectoryID identifies an LDAP entry; see state.Outside.
	DirectoryID string
	// Groups are all that the person is in, in the form of GroupRules.
	Groups []string
	// Partial keeps the user's names and email address if they are empty here.
	Partial bool
	// ProviderSession is as in state.Session.
	ProviderSession []byte
}

// The lengths to which what comes from outside is cut, in bytes.
const (
	maxOutsideName  = 150
	maxOutsideFull  = 255
	maxOutsideEmail = 254
)

// TakeOver makes somebody from outside a user of Kiosc, or brings the user to what is said now: names, mail address,
// and what the groups give by these rules. Nothing is proposed where all is as it was. Before it is called, the person
// must have been proven to be this one. The error is for people.
func (s *Service) TakeOver(ctx context.Context, id Identity, rules GroupRules) (state.User, error) {
	user, _, err := s.takeOver(ctx, id, rules)
	return user, err
}

func (s *Service) takeOver(ctx context.Context, id Identity,
	rules GroupRules) (user state.User, changed bool, err error) {
	claimed := id.Name
	if id.Subject != "" {
		id.Name = strings.TrimSpace(id.Name)
	}
	if !state.ValidName(id.Name, id.AuthType, state.KnownLevel) {
		return user, false, fault.New(fault.Invalid, msg.New("The user name \"%s\" is not valid. User names can have "+
			"up to 150 letters, digits, spaces and the characters . _ @ + - '. Contact an administrator.",
			oneLine(id.Name, maxOutsideName)))
	}
	outside := state.Outside{AuthType: id.AuthType, Name: id.Name, Subject: id.Subject, DirectoryID: id.DirectoryID,
		FirstName: oneLine(id.FirstName, maxOutsideName), LastName: oneLine(id.LastName, maxOutsideName),
		FullName: oneLine(id.FullName, maxOutsideFull), Email: emailAddress(id.Email)}
	if outside.FullName == "" {
		outside.FullName = oneLine(outside.FirstName+" "+outside.LastName, maxOutsideFull)
	}
	same := false
	err = s.store.View(func(tx *state.Tx) error {
		given, err := rules.apply(tx, id.Groups)
		if err != nil {
			return err
		}
		for _, project := range given.unknown {
			s.cfg.Logger.Warn("skipped a group role: the project does not exist, comes from the upstream site, or is "+
				"not a category (required for finder)", "project", project, "user", id.Name)
		}
		outside.Groups, outside.Roles, outside.Superuser = given.groups, given.roles, given.superuser
		user, same, err = tx.IdentityKnown(outside)
		if err == nil && id.Partial {
			o := &outside
			o.FirstName, o.LastName = cmp.Or(o.FirstName, user.FirstName), cmp.Or(o.LastName, user.LastName)
			o.FullName, o.Email = cmp.Or(o.FullName, user.FullName), cmp.Or(o.Email, user.Email)
			user, same, err = tx.IdentityKnown(outside)
		}
		return err
	})
	if err != nil || same {
		return user, false, err
	}
	if claimed != id.Name && user.ID != "" && user.Subject != id.Subject {
		return state.User{}, false, errNameTaken // trimming must not lead to another person's account
	}
	name, what := "user_update", msg.New("sync the %s profile of {user}", string(id.AuthType))
	if user.ID == "" {
		user = state.User{ID: uuid.NewString(), Name: id.Name}
		name, what = "user_create", msg.New("create {user} from a login with %s", string(id.AuthType))
	}
	e := timeline.NewEvent(auth.Actor{}, timeline.AppUsers, "", name, what, timeline.UserObject(user))
	if id.DirectoryID != "" {
		if state.UserKey(user.Name) != state.UserKey(id.Name) {
			e = timeline.NewEvent(auth.Actor{}, timeline.AppUsers, "", "user_rename", "rename {user} to {name}",
				timeline.UserObject(user), state.EventObject{Label: "name", Name: id.Name, Model: "User", ID: user.ID})
		}
		e.Extra = map[string]string{"directory_id": id.DirectoryID}
	}
	user, err = timeline.Act[state.User](ctx, s.cfg.Timeline,
		&state.IdentityTaken{Outside: outside, ID: user.ID, At: e.Time}, e)
	return user, true, err
}

// LogInAs takes over somebody who has proven elsewhere to be it, and opens a session.
func (s *Service) LogInAs(ctx context.Context, id Identity,
	rules GroupRules, address string) (secret string, user state.User, err error) {
	if err := s.admits(); err != nil {
		return "", user, err
	}
	if user, err = s.TakeOver(ctx, id, rules); err != nil {
		return "", user, err
	}
	secret, err = s.openSession(ctx, user, string(id.AuthType), address, id.ProviderSession)
	return secret, user, err
}

// openSession logs a user in, who has proven by a method, such as LOCAL, to be it.
func (s *Service) openSession(ctx context.Context, user state.User, method, address string,
	providerSession []byte) (string, error) {
	if err := s.store.View(func(tx *state.Tx) error {
		if tx.FeatureLevel() < state.ReleaseA3110a68 {
			providerSession = nil
		}
		return nil
	}); err != nil {
		return "", err
	}
	secret, hash := auth.NewSecret("")
	at := timeline.Now()
	e := timeline.NewEvent(auth.Actor{User: user}, timeline.AppUsers, "", "login", "{user} logged in",
		timeline.UserObject(user))
	e.Extra = map[string]string{"auth_type": method}
	_, err := timeline.Act[any](ctx, s.cfg.Timeline, &state.SessionOpened{Session: state.Session{
		Hash: hash, User: user.ID, CreatedAt: at, ExpiresAt: at.Add(s.SessionLife()), ProviderSession: providerSession,
	}}, timeline.WithAddress(e, auth.Actor{}.From(address)))
	return secret, err
}

// emailAddress drops an address that would need repair, because the result could be another person's.
func emailAddress(text string) string {
	if clean := oneLine(text, maxOutsideEmail); clean == strings.TrimSpace(text) {
		return clean
	}
	return ""
}

// oneLine makes text from outside fit for the state: valid, without control characters and blanks around it, and cut to
// a number of bytes.
func oneLine(text string, limit int) string {
	text = strings.Join(strings.Fields(strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || r == utf8.RuneError {
			return ' '
		}
		return r
	}, text)), " ")
	if len(text) <= limit {
		return text
	}
	for limit > 0 && !utf8.RuneStart(text[limit]) {
		limit--
	}
	return strings.TrimSpace(text[:limit])
}
