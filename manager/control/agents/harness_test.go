package agents_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/agents"
	"kiosc/manager/managertest/memory"
)

// fixture is a cluster in memory with one manager, whose sessions are looked after.
type fixture struct {
	*testing.T
	*memory.Cluster
	m1 *memory.Manager
}

// run runs a test with a fixture. The test has to use the T that it is given.
func run(t *testing.T, change func(*agents.Config), test func(t *testing.T, f *fixture)) {
	memory.Run(t, func(c *memory.Cluster) {
		f := &fixture{T: c.T, Cluster: c}
		f.Do(&state.UserCreated{User: state.User{ID: "u1", Name: "ana", Active: true}})
		for _, id := range []string{"p1", "p2"} {
			f.Do(&state.ProjectCreated{
				Project: state.Project{ID: id, Title: "Mice " + id, Type: state.TypeProject},
				Owner:   "u1",
			})
		}
		f.m1 = f.manager("m1", change)
		test(c.T, f)
	})
}

func (f *fixture) manager(id string, change func(*agents.Config)) *memory.Manager {
	m := f.Manager(id, change)
	ended := make(chan error, 1)
	go func() { ended <- m.Keep(f.Context()) }()
	f.Cleanup(func() { require.NoError(f, <-ended) })
	return m
}

// hello begins an agent's session and returns its control stream and the manager's answer.
func (f *fixture) hello(node string, change func(*wire.Hello)) (*wire.Session, *wire.Stream, any) {
	f.Helper()
	tunnel := f.Dial(node, f.m1).Link()
	control, err := tunnel.Open(f.Context(), wire.Control, nil)
	require.NoError(f, err)
	hello := &wire.Hello{Versions: []uint16{wire.Version}, Name: node, Build: "1.2.3", Process: "process of " + node,
		Engine: wire.EngineInfo{ID: "engine", Version: "20.10", CPUs: 4, MemoryBytes: 1 << 30}}
	if change != nil {
		change(hello)
	}
	require.NoError(f, wire.Write(control, hello))
	answer, err := wire.Read(control)
	require.NoError(f, err)
	return tunnel, control, answer
}

func (f *fixture) node(id string) (n state.Node) {
	f.Helper()
	f.View(func(tx *state.Tx) (err error) {
		n, _, err = tx.Node(id)
		return err
	})
	return n
}

// runs makes a container that runs on a host.
func (f *fixture) runs(id string, host *memory.Host) {
	f.Helper()
	f.Do(&state.ContainerCreated{
		User: "ana",
		Container: state.FlatContainer{ID: id, Project: "p1", CreatedAt: time.Now().UTC(), Spec: spec.Spec{
			Title:          "App " + id,
			Repository:     "nginx",
			Tag:            "1",
			Port:           80,
			Timeout:        60,
			MaxRetries:     5,
			InactivityDays: 7,
		}},
	})
	f.Do(&state.ActionRequested{Container: id, Action: state.Start, User: "ana", Time: time.Now().UTC()})
	f.moved(id, host)
}

// moved places the container on a host, which reports that it runs.
func (f *fixture) moved(id string, host *memory.Host) {
	f.Helper()
	var c state.Instance
	f.View(func(tx *state.Tx) (err error) {
		c, _, err = tx.Instance(id)
		return err
	})
	docker := id + " on " + host.ID
	f.Do(&state.ContainerPlaced{Container: id, Generation: c.Status.Generation, Node: host.ID})
	f.Do(&state.ContainerReported{
		Container:  id,
		Node:       host.ID,
		Generation: c.Status.Generation,
		Seq:        1,
		Done:       true,
		State:      state.Running,
		DockerID:   docker,
		Time:       time.Now().UTC(),
	})
	host.Have(wire.Observed{Container: id, DockerID: docker, State: "running"})
}
