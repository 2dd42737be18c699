package apps

import (
	"cmp"
	"context"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/people"
	"kiosc/manager/service/timeline"
)

// Superuser is the App.Role of those who may do everything.
const Superuser = "superuser"

// App is where the proxy finds a running app, and for whom it is opened.
type App struct {
	Container string // as people know it
	// Instance is what runs: the container, or the instance that serves the visitor.
	Instance, DockerID, Node string
	// Replica is the instance that the visitor is to stay with; empty where that is decided anew or can't change.
	Replica    string
	Port       int
	TLS        bool // the app speaks TLS at the port
	H2C        bool // the app speaks HTTP/2 without TLS only
	Title      string
	User       string // user name
	UserUUID   string // empty for the visitor of a share link
	Role       string // the user's in the project, or Superuser
	Email      string // the user's; empty where the app isn't told
	Anonymous  bool   // the app isn't told where the user comes from
	ShinyProxy bool   // as state.Spec.ShinyProxyHeaders
	MayKnow    bool   // whether the user may read the app's log, and so know why it doesn't answer
	KeepPrefix bool   // as in state.Container
	MayRestart bool   // whether the user may restart it
	Own        bool   // whether it is an instance for the user alone
	Language   string // that the user has chosen for pages; empty for none
	// Cookie is to take the place of the app's cookie that was shown, for CookieLife; empty for none.
	Cookie     string
	CookieLife time.Duration
	// Failover is nil unless the instance is a replica.
	Failover *Failover

	project string
}

// OpenApp decides for one request to an app, from the local state alone. An API token that is shown goes before the
// session, and address is the visitor's. The error has code Conflict when the container doesn't run.
func (s *Service) OpenApp(session, token, container, address string) (App, error) {
	return s.OpenAppWith(session, token, container, address, "")
}

// OpenAppWith is OpenApp for a request with a query, which may name parameter values; see Detour.
func (s *Service) OpenAppWith(session, token, container, address, query string) (App, error) {
	if token != "" {
		return s.openApp(accessKey{string(people.HashOf(token)), true, container, address, valuesKey(query)})
	}
	return s.openApp(accessKey{string(people.HashOf(session)), false, container, address, valuesKey(query)})
}

func (s *Service) openApp(v accessKey) (App, error) {
	// The decision may be based on newer data than this.
	at := version{s.store.AppliedIndex(), s.cfg.Hosts.Epoch()}
	if app, ok := s.opened.get(s.store, v, at); ok {
		return app, nil
	}
	app, until, err := s.decide(v, nil)
	if err == nil && len(v.values) <= maxCachedValues {
		s.opened.put(v, at, app, until)
	}
	return app, err
}

// decide also returns until when that is so if the state doesn't change, or the zero time for always.
// It skips the replicas that the request has tried.
func (s *Service) decide(v accessKey, tried []string) (app App, until time.Time, err error) {
	a, until, err := s.cfg.People.VisitorByHash([]byte(v.hash), v.api)
	if err != nil {
		return app, until, err
	}
	var c state.Container
	var in state.Instance
	var role state.Role
	var mayKnow, mayRestart, own bool
	var failover *Failover
	err = s.store.View(func(tx *state.Tx) (err error) {
		actor := a.From(v.address)
		c, err = ContainerFor(tx, actor, v.container, auth.ProxyContainer)
		if err != nil {
			return err
		}
		if err := s.checkRequested(tx, actor, c, v.values); err != nil {
			return err
		}
		mayKnow = actor.Check(tx, c.Project, auth.ViewLogs) == nil
		mayRestart = actor.Check(tx, c.Project, auth.RightFor(state.Restart)) == nil
		own = c.Spec.Instances == spec.PerUser
		var there bool
		in, failover, there, err = s.route(tx, &c, &a.User, v, tried)
		if err != nil {
			return err
		}
		if !there {
			return s.vacancy(tx, actor, c)
		}
		role, err = tx.RoleOf(c.Project, a.User.ID)
		return err
	})
	if err != nil {
		return app, until, err
	}
	// Below feature level 6, the state does not say whether a restart changes the values.
	if !in.Serves() || own && in.Status.Pending() && len(in.Values) > 0 {
		return app, until, errNotRunning
	}
	app = App{
		Container:  c.ID,
		Instance:   in.ID,
		DockerID:   in.DockerID,
		Node:       in.Node,
		Port:       in.Spec.Port,
		TLS:        in.Spec.Protocol == spec.HTTPS,
		H2C:        in.Spec.Protocol == spec.H2C,
		Title:      c.Spec.Title,
		User:       a.User.Name,
		Role:       string(role),
		ShinyProxy: c.Spec.ShinyProxyHeaders,
		MayKnow:    mayKnow,
		KeepPrefix: in.Spec.KeepPrefix,
		MayRestart: mayRestart,
		Own:        own,
		Language:   a.User.Language,
		project:    c.Project,
	}
	if failover != nil {
		app.Failover, app.Replica = failover, failover.sticky
		if v.api {
			until = time.Now() // the next request may go elsewhere
		}
	}
	if !state.CameByLink(app.User) {
		app.UserUUID = a.User.ID
	}
	if state.CameForReview(app.User) {
		app.Title, app.Anonymous = ReviewTitle, true
	}
	if a.User.Superuser {
		app.Role = Superuser
	}
	if c.Spec.ForwardEmail {
		app.Email = a.User.Email
	}
	return app, until, nil
}

// Vacancy is the refusal of a request to an app in which the visitor has no place yet, while an instance with a free
// one answers. After Take the visitor has it.
type Vacancy struct {
	Take func(ctx context.Context) error
}

// Error returns the text for people.
func (*Vacancy) Error() string { return errNotRunning.Error() }

// Unwrap returns the error that it is where nobody takes the place.
func (*Vacancy) Unwrap() error { return errNotRunning }

// vacancy is why a visitor without a place in an instance is refused.
func (s *Service) vacancy(tx *state.Tx, a auth.Actor, c state.Container) error {
	vacant, err := tx.Vacant(&c, a.User.ID, nil, timeline.Now())
	if err != nil || !vacant {
		return orElse(err, errNotRunning)
	}
	return &Vacancy{Take: func(ctx context.Context) error {
		_, err := s.takeSeat(ctx, a, c, nil, "")
		return err
	}}
}

func orElse(err, other error) error {
	if err != nil {
		return err
	}
	return other
}

var errNotRunning = fault.New(fault.Conflict, "The app is not running.")

// WhomToAsk says in a sentence who can help the visitors of an app that doesn't answer; it is empty where nobody is
// known. visitor is the name of who asks.
func (s *Service) WhomToAsk(container, visitor string) (text msg.Text) {
	if state.CameInPublic(visitor) {
		return "If the problem persists, contact the app's authors."
	}
	if state.CameByLink(visitor) {
		return "If the problem persists, contact the person who sent you the link."
	}
	err := s.store.View(func(tx *state.Tx) error {
		c, ok, err := tx.Container(container)
		if err != nil || !ok {
			return err
		}
		text, err = whomToAsk(tx, c.Project)
		return err
	})
	if err != nil {
		s.cfg.Logger.Error("looking up the owner of an app failed", "container", container, "error", err)
	}
	return text
}

func whomToAsk(tx *state.Tx, project string) (msg.Text, error) {
	owner, ok, err := tx.OwnerOf(project)
	if err != nil || !ok {
		return "", err
	}
	user, ok, err := tx.User(owner.User)
	if err != nil || !ok {
		return "", err
	}
	return msg.New("If the problem persists, contact the project owner, %s.", cmp.Or(user.FullName, user.Name)), nil
}

// accessKey is what is decided about.
type accessKey struct {
	hash      string // of the session, or of the API token
	api       bool
	container string
	address   string // of the visitor
	values    string // see valuesKey
}

// valuesKey reduces a query to the part that can affect the decision.
func valuesKey(query string) string { return spec.QueryOfValues(RequestedValues(query)) }

// maxCachedValues bounds the size of a cached accessKey.
const maxCachedValues = 1024
