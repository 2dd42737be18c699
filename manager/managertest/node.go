// Package managertest gives tests a manager's parts as one node has them: the state, Raft, the service, its servers.
//
// It owns how these are opened for a test and closed at its end, and the people and the project that tests begin with.
// It knows no page and no route: what is served is its callers' concern. No program imports it.
//
// All parts are real but for what comes from Docker hosts, which tests report themselves.
package managertest

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/consensus"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/operation"
)

// Patience is how long a condition may take to come true on a loaded machine.
const Patience = 60 * time.Second

// Password is that of all users whom User makes.
const Password = "correct horse"

// passwordHash is made once, as it takes long on purpose.
var passwordHash = sync.OnceValues(func() (string, error) { return auth.HashPassword(Password) })

// Dir makes a directory until the end of the test, with a short name, because a socket's path may not be long. It is in
// memory where the machine has room there: a log waits for the disk with each of its entries, which took as long as all
// else in such tests and more on a busy machine. Those of the log itself use the disk.
func Dir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp(memory(), "kiosc")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	return dir
}

// memory is where the machine keeps files in memory; empty where it lacks room for the tests of several packages.
var memory = sync.OnceValue(func() string {
	const at, enough = "/dev/shm", 4 << 30
	var room syscall.Statfs_t
	if err := syscall.Statfs(at, &room); err != nil || room.Bavail*uint64(room.Bsize) < enough {
		return ""
	}
	return at
})

// Node is a Raft cluster of one, which leads, with its state.
type Node struct {
	*consensus.Node
	T *testing.T
	// Operations runs nothing until RunOperations is called.
	Operations *operation.Executor
}

// NewNode opens a node until the end of the test.
func NewNode(t *testing.T) *Node {
	t.Helper()
	dir := Dir(t)
	store, err := state.Open(filepath.Join(dir, "state.db"))
	require.NoError(t, err)
	layer, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	node, err := consensus.Open(consensus.Config{
		Dir:       filepath.Join(dir, "raft"),
		NodeID:    "m1",
		Store:     store,
		Layer:     loopback{layer},
		Logger:    slog.New(slog.DiscardHandler),
		Bootstrap: true,
	})
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, node.Close())
		require.NoError(t, store.Close())
	})
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	require.NoError(t, node.WaitLeader(ctx))
	operations := operation.New(operation.Config{Node: node, Logger: slog.New(slog.DiscardHandler)})
	return &Node{Node: node, T: t, Operations: operations}
}

// RunOperations runs the executor until stop is called or the test ends.
func (n *Node) RunOperations() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = n.Operations.Run(ctx) })
	running.Go(func() { n.Operations.Lead(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	n.T.Cleanup(stop)
	return stop
}

// Do applies a command, which must be accepted, and returns its result.
func (n *Node) Do(c state.Command) any {
	n.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	result, err := n.Propose(ctx, c)
	require.NoError(n.T, err, "%T", c)
	return result
}

// DoAll applies commands, which must all be accepted, in any order.
func (n *Node) DoAll(all []state.Command) {
	n.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	var running sync.WaitGroup
	errs := make([]error, len(all))
	for i, c := range all {
		running.Go(func() { _, errs[i] = n.Propose(ctx, c) })
	}
	running.Wait()
	require.NoError(n.T, errors.Join(errs...))
}

// View reads the state.
func (n *Node) View(f func(tx *state.Tx) error) {
	n.T.Helper()
	require.NoError(n.T, n.Store().View(f))
}

// User makes a user, who has Password.
func (n *Node) User(name string, superuser bool) state.User {
	n.T.Helper()
	c := n.newUser(name, superuser)
	n.Do(c)
	return c.User
}

func (n *Node) newUser(name string, superuser bool) *state.UserCreated {
	n.T.Helper()
	hash, err := passwordHash()
	require.NoError(n.T, err)
	return &state.UserCreated{
		User: state.User{ID: uuid.NewString(), Name: name, PasswordHash: hash, Active: true, Superuser: superuser},
	}
}

// Login opens a session of an hour for a user and returns its secret.
func (n *Node) Login(user string) (secret string) {
	n.T.Helper()
	secret, c := newSession(user)
	n.Do(c)
	return secret
}

func newSession(user string) (secret string, c *state.SessionOpened) {
	secret, hash := auth.NewSecret("")
	now := time.Now().UTC()
	return secret, &state.SessionOpened{
		Session: state.Session{Hash: hash, User: user, CreatedAt: now, ExpiresAt: now.Add(time.Hour)},
	}
}

// Token makes an API token of a user, for one project unless that is empty, and returns its secret.
func (n *Node) Token(user string, scope state.Scope, project string) (secret string) {
	n.T.Helper()
	secret, hash := auth.NewSecret(auth.TokenPrefix)
	n.Do(&state.TokenCreated{
		Token: state.Token{ID: uuid.NewString(), Hash: hash, User: user, Name: "test", CreatedAt: time.Now().UTC(),
			Scope: scope, Project: project},
	})
	return secret
}

// loopback is Raft's network for a node that talks to nobody but itself.
type loopback struct{ net.Listener }

func (loopback) Dial(_, to string, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", to, timeout)
}
