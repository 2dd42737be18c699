package managertest

import (
	"cmp"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob/dir"
	"kiosc/cluster/msg"
	"kiosc/cluster/pki"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/bundlestore"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/control/imagearchive"
	"kiosc/manager/node/health"
	"kiosc/manager/service"
)

const (
	// Host is the node id of the Docker host that Fill registers.
	Host = "6c1f3a52-7d1c-4d1f-9a53-0d7a8d1f7b11"
	// DockerID is what Docker containers are called there.
	DockerID = "d0c4e7"
)

// reported is when all that the Docker host tells has happened.
var reported = time.Unix(1_700_000_000, 123456789).UTC()

// Site is a Kiosc of one node.
type Site struct {
	*Node
	*server
	Service *service.Services
	// Content is the content store for images.
	Content dir.Store
	Bundles *bundlestore.Store
	// StopOperations stops the executor that New has started, as a manager's shutdown does.
	StopOperations func()
	// Level is the feature level that Bootstrap reaches.
	Level state.FeatureLevel
	// What Fill has made. Users have their ids by name, Sessions the secrets of their sessions.
	Project  string
	Users    map[string]string
	Sessions map[string]string
}

// New opens a Kiosc with an empty state until the end of the test. cfg needs only what is not the same in all tests.
func New(t *testing.T, cfg service.Config) *Site {
	t.Helper()
	n := NewNode(t)
	cfg.Node, cfg.Health, cfg.Sealer, cfg.Progress = n.Node, health.New(n.Node), make(pki.Key, 32), Progress{}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Site{Node: n, Content: dir.Store{Root: Dir(t)}, Level: state.KnownLevel, Users: make(map[string]string),
		Sessions: make(map[string]string)}
	cfg.ImageStore, cfg.Operations = s.ContentStore, s.Operations
	s.Bundles = bundlestore.New(bundlestore.Config{Node: n.Node, Content: s.ContentStore, Dir: Dir(t),
		Logger: cfg.Logger})
	cfg.Bundles = s.Bundles
	cfg.Resolve = dispatch.Standalone
	cfg.Binary = "/dev/null" // the test's own is large
	cfg.ImageArchive = imagearchive.New(imagearchive.Config{Node: n.Node, Store: s.ContentStore, Logger: cfg.Logger,
		Hosts: cmp.Or[transfer.Runner](cfg.Transfers, noJobs{})})
	s.Service = service.New(cfg)
	s.StopOperations = n.RunOperations()
	return s
}

// Bootstrap makes the cluster and its Docker host.
func (s *Site) Bootstrap() {
	s.T.Helper()
	s.Do(&state.ClusterInitialized{Cluster: state.Cluster{ID: uuid.NewString(), CreatedAt: time.Now().UTC()}})
	s.Do(&state.FeatureLevelReached{Level: s.Level})
	s.Do(&state.NodeRegistered{Node: state.Node{ID: Host, Name: "docker-1", Role: state.AgentNode}})
}

// Fill is Bootstrap, and makes a project with people, who all have a session: owner, contributor and guest are that in
// the project, outsider has no role, and root is a superuser.
func (s *Site) Fill() {
	s.T.Helper()
	s.Bootstrap()
	var users, sessions []state.Command
	for _, name := range []string{"owner", "contributor", "guest", "outsider", "root"} {
		user := s.newUser(name, name == "root")
		secret, session := newSession(user.User.ID)
		s.Users[name], s.Sessions[name] = user.User.ID, secret
		users, sessions = append(users, user), append(sessions, session)
	}
	s.DoAll(users)
	s.DoAll(sessions)
	s.Project = uuid.NewString()
	s.Do(&state.ProjectCreated{
		Owner: s.Users["owner"],
		Project: state.Project{ID: s.Project, Title: "Mice", Type: state.TypeProject,
			Description: "About <i>mice</i>"},
	})
	for user, role := range map[string]state.Role{"contributor": state.Contributor, "guest": state.Guest} {
		s.Do(&state.RoleAssigned{ID: uuid.NewString(), Project: s.Project, User: s.Users[user], Role: role})
	}
}

// Container makes one in the project that was never started, and returns its id.
func (s *Site) Container(title string) string {
	s.T.Helper()
	c := s.newContainer(title)
	s.Do(c)
	return c.Container.ID
}

// Containers makes n at once, which are called App 000 and so on, and returns their ids. The log takes them together,
// so that many need little more time than one.
func (s *Site) Containers(n int) []string {
	s.T.Helper()
	ids := make([]string, n)
	all := make([]state.Command, n)
	for i := range all {
		c := s.newContainer(fmt.Sprintf("App %03d", i))
		ids[i], all[i] = c.Container.ID, c
	}
	s.DoAll(all)
	return ids
}

func (s *Site) newContainer(title string) *state.ContainerCreated {
	at := time.Now().UTC()
	c := state.FlatContainer{ID: uuid.NewString(), Project: s.Project, CreatedAt: at, ModifiedAt: at, Spec: spec.Spec{
		Title:          title,
		Repository:     "nginx",
		Tag:            "latest",
		Port:           80,
		Path:           "app/",
		Timeout:        60,
		MaxRetries:     5,
		InactivityDays: 7,
		Environment:    []byte(`{"B":"<masked>","A":1}`),
		SecretKeys:     []string{"B"},
	}, Secrets: map[string][]byte{"B": []byte("sealed")}}
	return &state.ContainerCreated{Container: c, User: "owner"}
}

// Running makes a container that runs.
func (s *Site) Running(title string) string {
	s.T.Helper()
	id := s.Container(title)
	s.Report(id, state.Running)
	return id
}

// OwnInstance gives a user an own instance of a container, whose visitors have such from then on, and returns its id.
func (s *Site) OwnInstance(container, user string) string {
	s.T.Helper()
	c, ok := s.Read(container)
	require.True(s.T, ok)
	now := time.Now().UTC()
	if c.Spec().Instances != spec.PerUser {
		c.Spec().Instances = spec.PerUser
		s.Do(&state.ContainerUpdated{Container: container, Spec: *c.Spec(), Secrets: c.Container.Secrets,
			Seen: c.Container.ModifiedAt, Time: now})
	}
	own := s.Do(&state.InstanceWanted{Container: container, ID: uuid.NewString(), User: s.Users[user], UserName: user,
		Time: now}).(state.Instance)
	s.Report(own.ID, state.Running)
	return own.ID
}

// Read returns a container or an instance of one; ok is false where there is none.
func (n *Node) Read(container string) (c state.Workload, ok bool) {
	n.T.Helper()
	n.View(func(tx *state.Tx) (err error) {
		c, ok, err = tx.Workload(container)
		return err
	})
	return c, ok
}

// Report says for the Docker host that the action under way is over and has led to a state. Where none is, the
// container is started first.
func (s *Site) Report(container string, to state.State) {
	s.T.Helper()
	c, ok := s.Read(container)
	require.True(s.T, ok)
	if !c.Status().Pending() {
		s.Do(&state.ActionRequested{Container: container, Action: state.Start, User: "owner", Time: reported})
		c, _ = s.Read(container)
	}
	s.Do(&state.ContainerPlaced{Container: container, Generation: c.Status().Generation, Node: Host})
	s.Do(&state.ContainerReported{
		Container:  container,
		Node:       Host,
		Generation: c.Status().Generation,
		Seq:        c.Instance.ReportSeq + 1,
		Done:       true,
		State:      to,
		DockerID:   DockerID,
		ImageID:    "sha256:1234",
		IP:         "172.30.0.2",
		HostPort:   32768,
		Time:       reported,
	})
}

// Progress tells of every action that its image is being pulled.
type Progress struct{}

// Progress implements apps.Progress.
func (Progress) Progress(string) (msg.Text, int) { return "Pulling image <1/2>", 50 }
