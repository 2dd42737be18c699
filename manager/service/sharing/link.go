package sharing

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/people"
	"kiosc/manager/service/timeline"
)

// LinkPath is where a link to an app leads, before its secret.
const LinkPath = "/link/"

const (
	// DefaultLinkDays is how long a link is valid at most where the site's settings say nothing else.
	DefaultLinkDays = 30
	// DefaultLinkVisitors is how many can use a link at a time where nobody says anything else.
	DefaultLinkVisitors = 10
)

// LinkInput is what people enter for a link.
type LinkInput struct {
	// Label says for whom it is.
	Label string
	// Review and Terms are as in state.Link.
	Review bool
	Terms  string
	// Days is how long it is valid.
	Days        int
	MaxVisitors int
	// Password is asked for besides the link; empty for none.
	Password string
}

// LinkView is a link as those see it who manage it.
type LinkView struct {
	state.Link
	// Visitors is how many have the app open by it, or have left their place to nobody yet; 0 for a review, of which
	// only the Visits of earlier days are told.
	Visitors int
}

var errNoLinks = fault.New(fault.Forbidden, "Share links are disabled on this site. An administrator can enable them "+
	"with the setting KIOSC_SHARE_LINKS.")

// LinkDays is how long a link can be valid; 0 where the site has no links.
func (s *Service) LinkDays() int {
	if !s.cfg.ShareLinks() {
		return 0
	}
	return cmp.Or(s.cfg.MaxLinkDays(), DefaultLinkDays)
}

// CreateLink makes a link to an app and returns its secret, which can't be had again. A review link starts a published
// version, which then keeps running.
func (s *Service) CreateLink(ctx context.Context, a auth.Actor, container string,
	in LinkInput) (l state.Link, secret string, err error) {
	var c state.Container
	err = s.store.View(func(tx *state.Tx) (err error) {
		c, err = apps.ContainerFor(tx, a, container, auth.ShareApp)
		return err
	})
	if err != nil {
		return l, "", err
	}
	if err := s.checkDays(in.Days); err != nil {
		return l, "", err
	}
	if in.Review {
		if c.Spec.OnDemand() && c.Version != nil {
			return l, "", errNoVersionReview
		}
		if c.Spec.OnDemand() {
			return l, "", errNoReview
		}
		in.MaxVisitors = state.MaxLinkVisitors // what is taken would tell that somebody is there
	}
	secret, hash := auth.NewSecret(secretPrefix(in.Review))
	at := timeline.Now()
	l = state.Link{
		ID:          uuid.NewString(),
		Hash:        hash,
		Container:   c.ID,
		Label:       strings.TrimSpace(in.Label),
		Review:      in.Review,
		Terms:       strings.TrimSpace(in.Terms),
		MaxVisitors: in.MaxVisitors,
		Issuer:      a.User.Name,
		CreatedAt:   at,
		ExpiresAt:   at.AddDate(0, 0, in.Days),
	}
	if l.PasswordHash, err = people.HashLinkPassword(l.Label, in.Password); err != nil {
		return l, "", err
	}
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, &state.LinkCreated{Link: l},
		linkEvent(a, &c, &l, "link_create", "create the link {link} to {container}"))
	if err == nil && l.Review && c.Version != nil {
		// If this start is refused, such as by a quota, the leader retries it. The link is valid either way.
		_, _ = s.cfg.Apps.Open(ctx, a, c.ID, nil, "")
	}
	return l, secret, err
}

func linkEvent(a auth.Actor, c *state.Container, l *state.Link, name string, description msg.Text) state.Event {
	e := apps.ContainerEvent(a, c, name, description)
	e.Objects = append(e.Objects, state.EventObject{Label: "link", Name: l.Label, Model: "Link", ID: l.ID})
	return e
}

// Links lists the links to an app that are valid, the newest first.
func (s *Service) Links(a auth.Actor, container string) (views []LinkView, err error) {
	now := time.Now()
	err = s.store.View(func(tx *state.Tx) error {
		if _, err := apps.ContainerFor(tx, a, container, auth.ShareApp); err != nil {
			return err
		}
		links, err := tx.LinksOf(container)
		if err != nil {
			return err
		}
		for _, l := range links {
			if l.Public || !l.ExpiresAt.After(now) {
				continue
			}
			v, err := viewOf(tx, l, now)
			if err != nil {
				return err
			}
			views = append(views, v)
		}
		return nil
	})
	return views, err
}

func viewOf(tx *state.Tx, l state.Link, now time.Time) (LinkView, error) {
	v := LinkView{Link: l}
	if l.Review {
		v.Visits = l.VisitsBefore(now)
		return v, nil
	}
	visits, err := tx.LinkVisitsOf(l.ID)
	for _, visit := range visits {
		if visit.ExpiresAt.After(now) {
			v.Visitors++
		}
	}
	return v, err
}

// RevokeLink makes a link worthless. Whoever has come by it loses the access at once.
func (s *Service) RevokeLink(ctx context.Context, a auth.Actor, container, id string) error {
	c, l, err := s.managedLink(a, container, id)
	if err != nil {
		return err
	}
	e := linkEvent(a, &c, &l, "link_revoke", "revoke the link {link} to {container}")
	_, err = timeline.Act[any](ctx, s.cfg.Timeline,
		&state.LinkRevoked{Container: container, ID: id, User: a.User.Name, At: e.Time}, e)
	return err
}

// Invited is what somebody with a link may know before opening the app.
type Invited struct {
	Container, Title string
	// Label says for whom the link is; empty for a review.
	Label string
	// Password says that one is asked for.
	Password bool
	// Terms have to be accepted; empty for none.
	Terms string
	// Review and Public are as in state.Link.
	Review, Public bool

	link state.Link
}

// FindLink returns what the link with this secret leads to. Who guesses from an address has to wait. The
// error is a *Withdrawal if the link has ended with its version.
func (s *Service) FindLink(secret, address string) (found Invited, err error) {
	if !s.cfg.ShareLinks() {
		return found, state.ErrNoLink
	}
	if err := s.cfg.Node.Serviceable(); err != nil {
		return found, err
	}
	hash := auth.HashSecret(secret)
	account := "link\x00" + string(hash)
	if wait := s.cfg.Attempts.Begin(account, address, time.Now()); wait > 0 {
		return found, fault.New(fault.TooMany, msg.New("Too many invalid links were opened from your IP address. "+
			"Try again in %d seconds.", int(wait.Seconds())+1))
	}
	var refused error // of a link that there is
	err = s.store.View(func(tx *state.Tx) error {
		l, ok, err := tx.Link(hash)
		if err != nil {
			return err
		}
		if !ok {
			return linkWithdrawal(tx, hash, address)
		}
		if !l.ExpiresAt.After(time.Now()) {
			return state.ErrNoLink
		}
		c, err := apps.ContainerFor(tx, auth.Actor{App: l.Container}.From(address), l.Container, auth.ProxyContainer)
		refused = err
		found = Invited{
			Container: c.ID,
			Title:     c.Spec.Title,
			Label:     l.Label,
			Password:  l.PasswordHash != "",
			Terms:     l.Terms,
			Review:    l.Review,
			link:      l,
		}
		if l.Review {
			found.Title, found.Label = apps.ReviewTitle, ""
		}
		return nil
	})
	if err == nil {
		s.cfg.Attempts.Right(account, address, time.Now())
	}
	if err != nil || refused != nil {
		return Invited{}, cmp.Or(err, refused)
	}
	return found, nil
}

// OpenLink lets somebody in who has a link and its password, if it has one, and has accepted its terms. The secret is
// this visitor's, whose browser shall keep it for as long as life.
func (s *Service) OpenLink(ctx context.Context, link, password string, accepted bool, address string) (found Invited,
	secret string, life time.Duration, err error) {
	if found, err = s.FindLink(link, address); err != nil {
		return found, "", 0, err
	}
	if found.Terms != "" && !accepted {
		return found, "", 0, errNotAccepted
	}
	if err := s.cfg.People.CheckLinkPassword(ctx, &found.link, address, password); err != nil {
		return found, "", 0, err
	}
	secret, life, err = s.admit(ctx, &found)
	return found, secret, life, err
}

// admit gives a visitor a place of the link.
func (s *Service) admit(ctx context.Context, found *Invited) (secret string, life time.Duration, err error) {
	secret, hash := auth.NewSecret(secretPrefix(found.Review))
	at := timeline.Now()
	v, err := timeline.Propose[state.LinkVisit](ctx, s.cfg.Timeline, &state.LinkOpened{
		Link:      found.link.Hash,
		Hash:      hash,
		At:        at,
		ExpiresAt: at.Add(s.cfg.People.SessionLife()),
	})
	if found.Review {
		return secret, found.link.ExpiresAt.Add(state.ReviewMemory).Sub(at), err
	}
	return secret, v.ExpiresAt.Sub(at), err
}
