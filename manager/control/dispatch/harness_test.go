package dispatch_test

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/managertest/memory"
)

// fixture is a cluster in memory with one manager, which leads, and a project.
type fixture struct {
	*testing.T
	*memory.Cluster
	m1 *leader
	// mended has hosts that couldn't start containers do so, and tried tells that one was asked since.
	mended, tried atomic.Bool
}

// run runs a test with a fixture. The test has to use the T that it is given.
func run(t *testing.T, test func(t *testing.T, f *fixture)) { runAt(t, state.KnownLevel, test) }

func runAt(t *testing.T, level state.FeatureLevel, test func(t *testing.T, f *fixture)) {
	memory.RunAt(t, level, func(c *memory.Cluster) {
		f := &fixture{T: c.T, Cluster: c}
		f.Do(&state.UserCreated{User: state.User{ID: "u1", Name: "ana", Active: true}})
		f.Do(&state.ProjectCreated{
			Project: state.Project{ID: "p1", Title: "Mice", Type: state.TypeProject},
			Owner:   "u1",
		})
		f.m1 = f.manager("m1", nil)
		f.m1.lead()
		test(c.T, f)
	})
}

// leader is a manager with a Dispatcher.
type leader struct {
	*memory.Manager
	*dispatch.Dispatcher
	t    *testing.T
	stop func()
}

func (f *fixture) manager(id string, change func(*dispatch.Config)) *leader {
	m := f.Manager(id, nil)
	cfg := dispatch.Config{
		Node:     m,
		Self:     id,
		Store:    f.Store,
		Agents:   m.Hub,
		Tell:     m.Tell,
		Key:      plain{},
		LastSeen: func(string) dispatch.LastContact { return dispatch.LastContact{} },
		Settings: dispatch.Settings{Grace: memory.Grace},
		FileHost: "kiosc-web",
		Logger:   slog.New(slog.DiscardHandler),
	}
	if change != nil {
		change(&cfg)
	}
	l := &leader{Manager: m, Dispatcher: dispatch.New(cfg), t: f.T}
	m.OnTold(l.Dispatcher.Told)
	return l
}

// lead has the manager lead until stop or the end of the test.
func (l *leader) lead() {
	l.Lead()
	ctx, cancel := context.WithCancel(l.t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		l.Run(ctx)
	}()
	l.stop = sync.OnceFunc(func() {
		cancel()
		<-ended
	})
	l.t.Cleanup(l.stop)
}

// container makes a container of the project, and asks for its start.
func (f *fixture) container(id string, change func(*spec.Spec)) {
	f.Helper()
	synctest.Wait() // otherwise the placement depends on which host finishes connecting first
	f.made(id, change)
	f.act(id, state.Start)
}

// made makes a container that was never started.
func (f *fixture) made(id string, change func(*spec.Spec)) {
	f.Helper()
	f.madeWith(id, change, nil)
}

func (f *fixture) madeWith(id string, change func(*spec.Spec), secrets map[string][]byte) {
	f.Helper()
	spec := spec.Spec{
		Title:          "App " + id,
		Repository:     "nginx",
		Tag:            "1",
		Port:           80,
		Timeout:        60,
		MaxRetries:     5,
		InactivityDays: 7,
	}
	if change != nil {
		change(&spec)
	}
	c := state.FlatContainer{ID: id, Project: "p1", Spec: spec, Secrets: secrets, CreatedAt: time.Now().UTC()}
	f.Do(&state.ContainerCreated{Container: c, User: "ana"})
}

func (f *fixture) act(id string, a state.Action) {
	f.Helper()
	f.Do(&state.ActionRequested{Container: id, Action: a, User: "ana", Time: time.Now().UTC()})
}

func (f *fixture) read(id string) *state.Instance {
	f.Helper()
	var c state.Instance
	f.View(func(tx *state.Tx) (err error) {
		c, _, err = tx.Instance(id)
		return err
	})
	return &c
}

// requireOn says that a container runs on a host, and nothing is to be done about it.
func (f *fixture) requireOn(host *memory.Host, id string) {
	f.Helper()
	c := f.read(id)
	require.Equal(f, host.ID, c.Node)
	require.Equal(f, string(state.Running), c.Status.Shown().String())
	require.True(f, host.Has(id))
}

func (f *fixture) log(id string) (lines []string) {
	f.Helper()
	f.View(func(tx *state.Tx) error {
		entries, _, err := tx.LogTail(id, 1000)
		for _, e := range entries {
			lines = append(lines, e.Text)
		}
		return err
	})
	return lines
}

// agent begins a node's session with a manager, of which the test does what an agent does.
func (f *fixture) agent(node string, m *leader) *wire.Session {
	f.Helper()
	link := f.Dial(node, m.Manager).Link()
	control, err := link.Open(f.Context(), wire.Control, nil)
	require.NoError(f, err)
	require.NoError(f, wire.Write(control, &wire.Hello{Versions: []uint16{wire.Version}, Name: node, Build: "test",
		Engine: wire.EngineInfo{ID: "engine of " + node, Version: "1", CPUs: 4, MemoryBytes: 4 * gib}}))
	_, err = wire.ReadAs[*wire.Welcome](control)
	require.NoError(f, err)
	return link
}

// orders is the stream of orders that the leader opens to such an agent.
func (f *fixture) orders(node string, m *leader) *wire.Stream {
	f.Helper()
	return f.nextOrders(f.agent(node, m))
}

func (f *fixture) nextOrders(link *wire.Session) *wire.Stream {
	f.Helper()
	kind, _, stream, err := link.Accept(f.Context())
	require.NoError(f, err)
	require.Equal(f, wire.Orders, kind)
	return stream
}
