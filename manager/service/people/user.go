package people

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"
	"golang.org/x/text/unicode/norm"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/locale"
	"kiosc/manager/service/timeline"
)

func userView(tx *state.Tx, u state.User) client.Account {
	view := client.Account{
		ID:             u.ID,
		Name:           u.Name,
		FullName:       u.FullName,
		Email:          u.Email,
		Superuser:      u.Superuser,
		Active:         u.Active,
		AuthType:       string(u.Auth()),
		CreatedAt:      u.CreatedAt,
		DirectoryID:    u.DirectoryID,
		DecisionNeeded: tx.DecisionNeeded(u.ID),
	}
	if u.Retired {
		view.FormerName = u.FormerName
	}
	if at, known, err := tx.LastLogin(u.ID); known && err == nil { // an unreadable record counts as unknown
		if view.NeverLoggedIn = at.IsZero(); !view.NeverLoggedIn {
			view.LastLogin = &at
		}
	}
	return view
}

// Users lists all users by name, for superusers.
func (s *Service) Users(a auth.Actor) ([]client.Account, error) {
	page, err := s.UserPage(a, func(all []*state.User) []*state.User { return all })
	return page.Users, err
}

// UserPage is a part of the list of users, with the warnings for the whole list.
type UserPage struct {
	Users []client.Account
	// Alike are the names of active users that differ in case only, as earlier releases allowed.
	Alike []string
	// Undecided are the users who need a decision.
	Undecided []client.Account
}

// UserPage returns the users that pick selects from all, for superusers. pick must not change its argument.
func (s *Service) UserPage(a auth.Actor, pick func([]*state.User) []*state.User) (page UserPage, err error) {
	if err := a.CheckAdmin(); err != nil {
		return page, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		all, active, err := tx.UserSummaries()
		for _, u := range pick(all) {
			page.Users = append(page.Users, userView(tx, *u))
		}
		if page.Alike = alike(active); tx.DecisionsNeeded() == 0 {
			return err
		}
		for _, u := range all {
			if tx.DecisionNeeded(u.ID) {
				page.Undecided = append(page.Undecided, userView(tx, *u))
			}
		}
		return err
	})
	return page, err
}

func alike(users []*state.User) (names []string) {
	first, groups := make(map[string]string, len(users)), make(map[string][]string)
	for _, u := range users {
		key := state.UserKey(u.Name)
		switch name, taken := first[key]; {
		case !taken:
			first[key] = u.Name
		case groups[key] == nil:
			groups[key] = []string{name, u.Name}
		default:
			groups[key] = append(groups[key], u.Name)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(groups)) {
		names = append(names, groups[key]...)
	}
	return names
}

// User returns a user, for superusers.
func (s *Service) User(a auth.Actor, id string) (view client.Account, err error) {
	if err := a.CheckAdmin(); err != nil {
		return view, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		u, ok, err := tx.User(id)
		if err == nil && !ok {
			err = fault.New(fault.NotFound, "There is no such user.")
		}
		view = userView(tx, u)
		return err
	})
	return view, err
}

// NewUser makes of the input a user who can log in with a password, which is generated where there is none.
func NewUser(in client.AccountInput) (u state.User, generated string, err error) {
	if in.Email, err = enteredEmail(in.Email, ""); err != nil {
		return u, "", err
	}
	u = state.User{
		ID:        uuid.NewString(),
		Name:      tidyName(in.Name),
		FullName:  *cmp.Or(in.FullName, new("")),
		Email:     *cmp.Or(in.Email, new("")),
		Superuser: *cmp.Or(in.Superuser, new(false)),
		Active:    *cmp.Or(in.Active, new(true)),
		CreatedAt: timeline.Now(),
	}
	in.GeneratePassword = in.Password == nil
	hash, generated, err := newPassword(u.Name, in)
	if err == nil {
		u.PasswordHash = *hash
	}
	return u, generated, err
}

// enteredEmail extracts the address from pasted text. Accounts accept any text as an address, except for a list.
func enteredEmail(text *string, stored string) (*string, error) {
	if text == nil || *text == stored {
		return text, nil
	}
	address, err := notation.Email(*text)
	if err == notation.ErrSeveralEmails {
		return nil, fault.Field("email", msg.OfError(err))
	}
	return new(cmp.Or(address, *text)), nil
}

// tidyName has letters such as ü in the form in which most keyboards write them: one character and not two.
func tidyName(name string) string { return norm.NFC.String(strings.TrimSpace(name)) }

// CreateUser adds a user who can log in with a password. One that isn't given is generated. Only superusers may.
func (s *Service) CreateUser(ctx context.Context, a auth.Actor, in client.AccountInput) (client.Account, error) {
	if err := a.CheckAdmin(); err != nil {
		return client.Account{}, err
	}
	u, generated, err := NewUser(in)
	if err != nil {
		return client.Account{}, err
	}
	e := timeline.NewEvent(a, timeline.AppUsers, "", "user_create", "create {user}", timeline.UserObject(u))
	if _, err := timeline.Act[any](ctx, s.cfg.Timeline, &state.UserCreated{User: u}, e); err != nil {
		return client.Account{}, err
	}
	view, err := s.User(a, u.ID)
	view.Password = generated
	return view, err
}

// ChangeUser changes the user of the name in the input. A new password ends the user's logins, and deactivation at once
// all access, that by API tokens too. Only superusers may.
func (s *Service) ChangeUser(ctx context.Context, a auth.Actor, in client.AccountInput) (client.Account, error) {
	if err := a.CheckAdmin(); err != nil {
		return client.Account{}, err
	}
	u, err := s.userNamed(in.Name)
	if err != nil {
		return client.Account{}, err
	}
	if u.Upstream && (in.FullName != nil || in.Email != nil) {
		return client.Account{}, fault.New(fault.Conflict,
			msg.New("%s is managed by the upstream SODAR site. Change the name and email address there.", u.Name))
	}
	if in.Email, err = enteredEmail(in.Email, u.Email); err != nil {
		return client.Account{}, err
	}
	hash, generated, err := newPassword(u.Name, in)
	if err != nil {
		return client.Account{}, err
	}
	if hash != nil && u.Auth() != state.AuthLocal {
		return client.Account{},
			fault.New(fault.Conflict, msg.New("The password of %s is managed externally and cannot be set "+
				"here.", u.Name))
	}
	e := timeline.NewEvent(a, timeline.AppUsers, "", "user_update", "update {user}", timeline.UserObject(u))
	e.Extra = accountChanges(in)
	u, err = timeline.Act[state.User](ctx, s.cfg.Timeline, &state.UserChanged{
		ID:           u.ID,
		FullName:     in.FullName,
		Email:        in.Email,
		PasswordHash: hash,
		Superuser:    in.Superuser,
		Active:       in.Active,
	}, e)
	if err != nil {
		return client.Account{}, err
	}
	view, err := s.User(a, u.ID)
	view.Password = generated
	return view, err
}

// accountChanges is what the input changes, for the timeline.
func accountChanges(in client.AccountInput) map[string]string {
	changes := make(map[string]string)
	if in.Superuser != nil {
		changes["is_superuser"] = strconv.FormatBool(*in.Superuser)
	}
	if in.Active != nil {
		changes["is_active"] = strconv.FormatBool(*in.Active)
	}
	if in.Password != nil || in.GeneratePassword {
		changes["password"] = "new"
	}
	return changes
}

// userNamed finds a user by the user name or the id.
func (s *Service) userNamed(name string) (u state.User, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		var ok bool
		if u, ok, err = tx.UserByName(tidyName(name)); err == nil && !ok {
			u, ok, err = tx.User(name)
		}
		if err == nil && !ok {
			err = fault.New(fault.NotFound, "No user has this name.")
		}
		return err
	})
	return u, err
}

// generatedPassword is the length of one, of letters and digits: more than 100 bits.
const generatedPassword = 20

// NewPassword makes a random password.
func NewPassword() string {
	secret, _ := auth.NewSecret("")
	return secret[:generatedPassword]
}

// newPassword returns the hash of the password in the input, and the password where it was generated. The hash is nil
// where there is none.
func newPassword(user string, in client.AccountInput) (hash *string, generated string, err error) {
	var password string
	switch {
	case in.Password != nil:
		password = *in.Password
	case in.GeneratePassword:
		generated = NewPassword()
		password = generated
	default:
		return nil, "", nil
	}
	if err := checkPassword("password", user, password); err != nil {
		return nil, "", err
	}
	h, err := auth.HashPassword(password)
	return &h, generated, err
}

// checkPassword refuses a new password, as an error of a field.
func checkPassword(field, user, password string) error {
	err := auth.CheckPassword(user, password)
	if err == nil {
		return nil
	}
	return fault.Field(field, msg.New("%s.", msg.Capitalize(msg.OfError(err))))
}

// ChangePassword gives the actor a new password. It ends all other logins of the actor's, and needs the old password,
// which can be guessed no faster here than at login.
func (s *Service) ChangePassword(ctx context.Context, a auth.Actor, session, address, old, password string) error {
	if err := a.CheckOwn(auth.ManageAccount); err != nil {
		return err
	}
	if elsewhere := s.PasswordElsewhere(a.User); elsewhere != "" {
		return fault.New(fault.Conflict, elsewhere)
	}
	right, err := s.rightPassword(ctx, a.User.PasswordHash, a.User.Name, address, old)
	if err != nil {
		return err
	}
	if !right {
		return fault.Field("old_password", "Your current password is incorrect.")
	}
	if err := checkPassword("new_password", a.User.Name, password); err != nil {
		return err
	}
	hash, err := auth.HashPassword(password)
	if err != nil {
		return err
	}
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, &state.UserChanged{
		ID:           a.User.ID,
		PasswordHash: &hash,
		Keep:         HashOf(session),
	},
		timeline.NewEvent(a, timeline.AppUsers, "", "password_change", "{user} changed their password",
			timeline.UserObject(a.User)))
	return err
}

// SetLanguage has pages and mails speak a language to the actor; empty for the one that the browser asks for.
func (s *Service) SetLanguage(ctx context.Context, a auth.Actor, language locale.Language) error {
	if err := a.CheckOwn(auth.ManageAccount); err != nil {
		return err
	}
	if language != "" && !language.Known() {
		return fault.Field("language", "Choose one of the available languages.")
	}
	_, err := timeline.Propose[any](ctx, s.cfg.Timeline,
		&state.LanguageSet{User: a.User.ID, Language: string(language)})
	return err
}

// rightPassword checks a password of which Kiosc itself has the hash, which an account and an address can have done so
// many times only.
func (s *Service) rightPassword(ctx context.Context, hash, account, address, password string) (bool, error) {
	return s.cfg.Attempts.Try(account, address, func() (bool, error) {
		check, cancel := context.WithTimeout(ctx, loginTimeout)
		defer cancel()
		right, err := auth.VerifyPassword(check, hash, password)
		if check.Err() != nil {
			return false, fault.New(fault.TooMany, "Too many logins are in progress. Try again in a few seconds.")
		}
		return right, err
	})
}
