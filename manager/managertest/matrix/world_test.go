package matrix_test

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/api"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/control/usage"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/site"
	"kiosc/proxy"
	"kiosc/webui"
)

// people have a role in each project: finder and inherited from the category above, grouped by a group of a directory,
// nobody none, and root is a superuser. The others have what they are called by a role of their own.
var everybody = []string{"owner", "delegate", "contributor", "guest", "viewer", "finder", "inherited", "grouped",
	"nobody", "root"}

var ownRoles = map[string]state.Role{"owner": state.Owner, "delegate": state.Delegate, "contributor": state.Contributor,
	"guest": state.Guest, "viewer": state.Viewer}

var otherRoles = map[string]state.Role{"finder": state.Finder, "inherited": state.Contributor,
	"grouped": state.Contributor}

// scope is a project or category in which operations are tried.
type scope struct {
	name, id, above    string
	category           bool
	archived, upstream bool
	public             state.Role // what everybody is in it
}

// role is what somebody is in the place, as the manual says: the highest of what they have.
func (p *scope) role(name string) state.Role {
	return ownRoles[name].Best(otherRoles[name]).Best(p.public)
}

// who does something: somebody with a session, or with an API token of a scope, perhaps for one project.
type who struct {
	name, secret string
	token        bool
	scope        state.Scope
	project      string
	link         string // the container to which a link has led somebody, who has the secret from there
}

// world is a Kiosc with its pages and its API.
type world struct {
	*managertest.Site
	manual  manual
	app     *fiber.App
	users   map[string]state.User
	session map[string]who
	token   map[string]who
	places  []*scope
	chores  *managertest.Chores
	hosts   sync.WaitGroup // goroutines that act for a Docker host
	ctx     context.Context
}

func newWorld(t *testing.T) *world {
	settings := []site.Setting{{Variable: "KIOSC_SESSION_IDLE", Title: "Idle session timeout"}}
	site := managertest.New(t, service.Config{
		Site:        service.Settings{LocalUsers: true, ShareLinks: true, PublicVersions: true, Shown: settings},
		Directories: directories,
		Tasks:       noTasks{},
		Usage:       noUsage{},
		Cluster:     noCluster{},
		Resources:   noResources{},
		Backups:     noBackups{},
		Content:     noContent{},
		Rotations:   noRotations{},
	})
	w := &world{Site: site, manual: readManual(t), users: make(map[string]state.User),
		session: make(map[string]who), token: make(map[string]who), chores: site.Chores(), ctx: t.Context()}
	t.Cleanup(w.hosts.Wait)
	quiet := slog.New(slog.DiscardHandler)
	rest := api.New(w.Service, api.Options{Logger: quiet, SessionCookie: webui.SessionCookie})
	ui, err := webui.New(w.Service, webui.Options{
		Logger:       quiet,
		Zone:         time.UTC,
		AppHosts:     appHosts{},
		OpenAPI:      rest.Description,
		SameOrigin:   proxy.SameOrigin,
		OpenerPolicy: proxy.OpenerPolicy,
	})
	require.NoError(t, err)
	w.app = managertest.NewApp(rest.ErrorHandler(ui.ErrorHandler))
	rest.Register(w.app)
	ui.Register(w.app)
	w.Serve(w.app, func() {
		ui.Close()
		rest.Close()
	})
	w.fill()
	return w
}

func (w *world) fill() {
	w.Bootstrap()
	w.Do(&state.NodeRegistered{Node: state.Node{ID: copyHost, Name: "docker-2", Role: state.AgentNode}})
	for _, name := range everybody {
		w.users[name] = w.User(name, name == "root")
		w.session[name] = who{name: name, secret: w.Login(w.users[name].ID)}
		w.token[name] = w.newToken(name, state.ScopeAll, "")
	}
	above, upstream := uuid.NewString(), uuid.NewString()
	w.Do(&state.ProjectCreated{
		Owner:   w.users["root"].ID,
		Project: state.Project{ID: above, Title: "Animals", Type: state.TypeCategory},
	})
	w.takeUpstream(state.UpstreamProject{
		ID:    upstream,
		Title: "Plants",
		Type:  state.TypeCategory,
		Owner: w.users["root"].ID,
	})
	w.places = []*scope{
		{name: "project", above: above}, {name: "archived project", above: above, archived: true},
		{name: "public project", above: above, public: state.Guest},
		{name: "upstream project", above: upstream, upstream: true},
		{
			name:     "category",
			above:    above,
			category: true,
		}, {name: "upstream category", above: upstream, category: true, upstream: true},
	}
	for _, category := range []string{above, upstream} {
		for _, name := range []string{"finder", "inherited"} {
			w.assign(category, category == upstream, w.users[name].ID, otherRoles[name])
		}
	}
	var grouped []state.GroupRole
	for _, p := range w.places {
		p.id = uuid.NewString()
		w.make(p, p.id)
		grouped = append(grouped, state.GroupRole{Project: p.id, Role: otherRoles["grouped"]})
	}
	w.Do(&state.GroupRolesSet{User: w.users["grouped"].ID, Roles: grouped})
}

// make makes a project or category like a place, with everybody's own roles.
func (w *world) make(p *scope, id string) {
	kind := state.TypeProject
	if p.category {
		kind = state.TypeCategory
	}
	title, owner := p.name+" "+id[:8], w.users["owner"].ID
	if p.upstream {
		w.takeUpstream(state.UpstreamProject{
			ID:         id,
			Parent:     p.above,
			Title:      title,
			Type:       kind,
			Owner:      owner,
			Assignment: uuid.NewString(),
		})
	} else {
		w.Do(&state.ProjectCreated{Owner: owner, Assignment: uuid.NewString(),
			Project: state.Project{ID: id, Parent: p.above, Title: title, Type: kind, PublicAccess: p.public}})
	}
	for name, role := range ownRoles {
		if role != state.Owner {
			w.assign(id, p.upstream, w.users[name].ID, role)
		}
	}
	if p.archived {
		w.Do(&state.ProjectChanged{ID: id, Archived: new(true), At: time.Now().UTC()})
	}
}

// assign returns the assignment's id.
func (w *world) assign(project string, upstream bool, user string, role state.Role) string {
	id := uuid.NewString()
	if upstream {
		w.take(&state.UpstreamTaken{ID: uuid.NewString(), At: time.Now().UTC(),
			Roles: []state.UpstreamRole{{ID: id, Project: project, User: user, Role: role}}})
	} else {
		w.Do(&state.RoleAssigned{ID: id, Project: project, User: user, Role: role})
	}
	return id
}

func (w *world) takeUpstream(p state.UpstreamProject) {
	w.take(&state.UpstreamTaken{ID: uuid.NewString(), At: time.Now().UTC(), Projects: []state.UpstreamProject{p}})
}

func (w *world) take(c *state.UpstreamTaken) {
	tally, ok := w.Do(c).(state.UpstreamTally)
	require.True(w.T, ok)
	require.Empty(w.T, tally.Skipped)
}

func (w *world) newToken(name string, scope state.Scope, project string) who {
	secret := w.Token(w.users[name].ID, scope, project)
	return who{name: name, secret: secret, token: true, scope: scope, project: project}
}

// actor is somebody as service knows them.
func (w *world) actor(of who) auth.Actor {
	a, err := w.Service.People.BySession(of.secret)
	if of.token {
		a, err = w.Service.People.ByToken(of.secret)
	}
	require.NoError(w.T, err)
	return a
}

type noTasks struct{}

func (noTasks) Tasks(context.Context) ([]site.TaskStatus, error) { return nil, nil }
func (noTasks) RunNow(context.Context, auth.Actor, string, state.Event) (site.TaskStatus, error) {
	return site.TaskStatus{}, nil
}

type noCluster struct{}

func (noCluster) Cluster() (site.ClusterStatus, error)                         { return site.ClusterStatus{}, nil }
func (noCluster) Scarce() bool                                                 { return false }
func (noCluster) Inspect(string) (site.NodeStatus, error)                      { return site.NodeStatus{}, nil }
func (noCluster) Hosts() ([]site.NodeStatus, error)                            { return nil, nil }
func (noCluster) Promote(context.Context, state.Node, state.Event) error       { return nil }
func (noCluster) Demote(context.Context, state.Node, state.Event) error        { return nil }
func (noCluster) RemoveManager(context.Context, state.Node, state.Event) error { return nil }
func (noCluster) JoinToken(string) (string, error)                             { return "token", nil }
func (noCluster) Reconnect(context.Context, []string) (client.ReconnectResult, error) {
	return client.ReconnectResult{}, nil
}
func (noCluster) NewJoinToken(context.Context, string, bool, state.Event) (string, error) {
	return "token", nil
}

type noBackups struct{}

func (noBackups) Prepare(time.Time, site.BackupOptions) (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

func (noBackups) Completed(time.Time) {}

func (noBackups) Stored(context.Context) (site.StoredBackups, error) {
	return site.StoredBackups{}, nil
}

type noRotations struct{}

func (noRotations) Begin(context.Context, state.Rotation, state.Event) error { return nil }

type noUsage struct{}

func (noUsage) Report(context.Context, usage.Query) (client.UsageReport, error) {
	return client.UsageReport{}, nil
}

type noResources struct{}

func (noResources) Resources(context.Context, string, bool) (*wire.Resources, error) {
	return &wire.Resources{}, nil
}

func (noResources) Prune(context.Context, string, *wire.PruneRequest, func(wire.PruneResult)) error {
	return nil
}

// appHosts are those of apps that nobody opens here.
type appHosts struct{}

func (appHosts) LoginURL(container, code, next string) string {
	return "http://" + container + ".apps.example.org" + next + "#" + code
}

func (appHosts) Sources() string { return "http://*.apps.example.org" }
