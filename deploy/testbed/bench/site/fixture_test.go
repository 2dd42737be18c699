// Package site measures how the cost of a request grows with the size of a site, on a real manager in this process.
package site_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service/timeline"
	"kiosc/webui"
)

const (
	categories     = 10
	memberProjects = 3
	// runningEvery is the distance between the containers that run and have a volume.
	runningEvery = 10
	// writers propose concurrently, so that Raft commits in batches.
	writers = 200
)

// site has as many users as projects and containers. User i owns project i, which has container i and a template and
// is in one of ten categories. The member owns nothing and is a delegate of the first three projects.
type site struct {
	testing.TB
	manager       *manager.Manager
	client        *http.Client
	admin, member login
}

// login holds a user's credentials for pages and for the REST API.
type login struct{ session, token string }

// idOf returns the ID of an object, which is the same on sites of all sizes.
func idOf(kind string, i int) string {
	return uuid.NewSHA1(uuid.Nil, fmt.Appendf(nil, "%s %d", kind, i)).String()
}

// newSite starts a manager with size projects, until the end of the test.
func newSite(t testing.TB, size int) *site {
	ctx, cancel := context.WithCancel(context.Background())
	m, err := manager.New(ctx, manager.Config{
		DataDir:       managertest.Dir(t),
		Name:          "m1",
		Listen:        "127.0.0.1:0",
		ClusterListen: "127.0.0.1:0",
		Bootstrap:     true,
		AdminPassword: "correct-horse-staple",
		Version:       "test",
		NodeGrace:     time.Hour, // the Docker host never connects
		Logger:        slog.New(slog.DiscardHandler),
	})
	if err != nil {
		cancel()
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- m.Run(ctx) }()
	s := &site{TB: t, manager: m, client: &http.Client{
		Transport:     &http.Transport{DisableCompression: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	t.Cleanup(func() {
		s.client.CloseIdleConnections()
		cancel()
		require.NoError(t, <-done)
	})
	require.Eventually(t, func() bool {
		status, _, err := s.request(login{}, "/readyz")
		return err == nil && status == http.StatusOK
	}, managertest.Patience, 10*time.Millisecond)
	s.fill(size)
	return s
}

func (s *site) fill(size int) {
	admin, member := state.User{ID: idOf("admin", 0), Name: "root", Active: true, Superuser: true},
		state.User{ID: idOf("member", 0), Name: "member", Active: true}
	s.do(&state.UserCreated{User: admin}, &state.UserCreated{User: member},
		&state.NodeRegistered{Node: state.Node{ID: idOf("host", 0), Name: "docker-1", Role: state.AgentNode}})
	s.admin, s.member = s.login(admin.ID), s.login(member.ID)
	for i := range categories {
		s.do(&state.ProjectCreated{Owner: admin.ID, Project: state.Project{
			ID:    idOf("category", i),
			Title: fmt.Sprintf("Category %d", i),
			Type:  state.TypeCategory,
		}})
	}
	s.doEach(size, s.projectCommands)
	for i := range memberProjects {
		s.do(&state.RoleAssigned{Project: idOf("project", i), User: member.ID, Role: state.Delegate})
	}
}

// projectCommands create user i with a project, a template and a container.
func (s *site) projectCommands(i int) []state.Command {
	now := time.Now().UTC()
	user, project, name := idOf("user", i), idOf("project", i), fmt.Sprintf("user%05d", i)
	app := spec.Spec{
		Title:          fmt.Sprintf("App %d", i),
		Description:    "Explores the measurements of one study.",
		Repository:     "nginx",
		Tag:            "latest",
		Port:           80,
		Timeout:        60,
		MaxRetries:     5,
		InactivityDays: 7,
		Environment:    []byte(`{"A":1}`),
	}
	template := state.Template{ID: idOf("template", i), Project: project, Spec: app, CreatedAt: now, ModifiedAt: now}
	if i%runningEvery == 0 {
		app.Volumes = []spec.VolumeMount{{Name: "data", Path: "/data"}}
	}
	c := state.FlatContainer{ID: idOf("container", i), Project: project, Spec: app, CreatedAt: now, ModifiedAt: now}
	created, err := state.Record(state.Event{
		ID:          idOf("event", i),
		Time:        now,
		User:        name,
		Project:     project,
		App:         "containers",
		Name:        "create_container",
		Description: "create {container}",
		Status:      state.EventOK,
		Objects:     []state.EventObject{{Label: "container", Name: app.Title, Model: "Container", ID: c.ID}},
	}, &state.ContainerCreated{Container: c, User: name})
	require.NoError(s, err)
	commands := []state.Command{
		&state.UserCreated{User: state.User{ID: user, Name: name, Email: name + "@example.org", Active: true}},
		&state.ProjectCreated{Owner: user, Project: state.Project{
			ID:          project,
			Title:       fmt.Sprintf("Study %05d", i),
			Description: "Measurements of one study.",
			Type:        state.TypeProject,
			Parent:      idOf("category", i%categories),
			CreatedAt:   now,
			ModifiedAt:  now,
		}},
		&state.TemplateCreated{Template: template},
		created,
	}
	if i%runningEvery != 0 {
		return commands
	}
	host := idOf("host", 0)
	return append(commands,
		&state.ActionRequested{Container: c.ID, Action: state.Start, User: name, Time: now},
		&state.ContainerPlaced{Container: c.ID, Generation: 1, Node: host},
		&state.ContainerReported{
			Container:  c.ID,
			Node:       host,
			Generation: 1,
			Seq:        1,
			Done:       true,
			State:      state.Running,
			DockerID:   fmt.Sprintf("d0c%d", i),
			ImageID:    "sha256:1234",
			IP:         "127.0.0.1",
			Time:       now,
		})
}

// addFiles stores n small files in the first project.
func (s *site) addFiles(n int) {
	now, project, user := time.Now().UTC(), idOf("project", 0), idOf("user", 0)
	s.doEach(n, func(i int) []state.Command {
		id := idOf("file", i)
		hash := sha256.Sum256([]byte(id))
		limits := state.FileLimits{File: state.DefaultFileSize, Site: state.DefaultFilesLimit}
		return []state.Command{
			&state.ChunkUploaded{Upload: id, Project: project, User: user, Data: []byte(id), At: now, Limits: limits},
			&state.FileAdded{
				File: state.File{
					ID:          id,
					Project:     project,
					Name:        fmt.Sprintf("sample-%04d.txt", i),
					Owner:       user,
					ContentType: "text/plain",
					CreatedAt:   now,
					ModifiedAt:  now,
				},
				Content: state.UploadedContent{Upload: id, Chunks: 1, Size: int64(len(id)), Hash: hash[:]},
			},
		}
	})
}

// login opens a session and creates an API token for the user with this ID.
func (s *site) login(user string) login {
	now := time.Now().UTC()
	session, sessionHash := auth.NewSecret("")
	token, tokenHash := auth.NewSecret(auth.TokenPrefix)
	s.do(&state.SessionOpened{
		Session: state.Session{Hash: sessionHash, User: user, CreatedAt: now, ExpiresAt: now.Add(time.Hour)},
	}, &state.TokenCreated{
		Token: state.Token{ID: uuid.NewString(), Hash: tokenHash, User: user, Name: "benchmark", CreatedAt: now},
	})
	return login{session, token}
}

// do commits commands in order.
func (s *site) do(commands ...state.Command) { require.NoError(s, s.propose(commands)) }

// doEach commits n sequences of commands concurrently.
func (s *site) doEach(n int, commands func(i int) []state.Command) {
	var running sync.WaitGroup
	errs := make([]error, writers)
	for w := range writers {
		running.Go(func() {
			for i := w; i < n && errs[w] == nil; i += writers {
				errs[w] = s.propose(commands(i))
			}
		})
	}
	running.Wait()
	require.NoError(s, errors.Join(errs...))
}

func (s *site) propose(commands []state.Command) error {
	for _, c := range commands {
		if _, err := timeline.Propose[any](s.Context(), s.manager.Service().Timeline, c); err != nil {
			return fmt.Errorf("%T: %w", c, err)
		}
	}
	return nil
}

// open sends a GET request. The caller closes the response's body.
func (s *site) open(ctx context.Context, as login, path string) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.manager.Addr()+path, nil)
	if err != nil {
		return nil, err
	}
	if strings.Contains(path, "/api/") && !strings.HasPrefix(path, "/api/docs") {
		r.Header.Set("Authorization", "Token "+as.token)
	} else {
		r.AddCookie(&http.Cookie{Name: webui.SessionCookie, Value: as.session})
	}
	return s.client.Do(r)
}

// request returns the status and the size of a response. It does not read event streams.
func (s *site) request(as login, path string) (status int, size int64, err error) {
	ctx, cancel := context.WithTimeout(s.Context(), managertest.Patience)
	defer cancel()
	response, err := s.open(ctx, as, path)
	if err != nil {
		return 0, 0, err
	}
	defer response.Body.Close()
	if response.Header.Get("Content-Type") != "text/event-stream" {
		size, err = io.Copy(io.Discard, response.Body)
	}
	return response.StatusCode, size, err
}

// cpuTime returns the CPU time that this process has used, including the HTTP client's.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		panic(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
