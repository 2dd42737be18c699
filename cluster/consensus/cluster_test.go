package consensus_test

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/deploy/testbed"
)

const (
	patience = 20 * time.Second
	// clientPatience is how long a client of a history waits for an answer.
	clientPatience = 3 * time.Second
)

// atOnce is how many tests run at the same time. They wait for elections rather than for a CPU. Those that say how soon
// something is refused run alone.
const atOnce = "4"

func TestMain(m *testing.M) {
	flag.Set("test.parallel", atOnce) // a flag -parallel still counts
	os.Exit(m.Run())
}

// network is the loopback network between the nodes of a test, with faults.
type network struct {
	mu    sync.Mutex
	names map[string]string      // address → node
	cut   map[[2]string]bool     // from, to
	conns map[*nodeConn]struct{} // that a node has dialled
	nodes map[string]*member     // that run
	moved map[string]string      // node → its new address
}

// where is what nodes have heard of each other's addresses.
func (n *network) where(node, known string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return cmp.Or(n.moved[node], known)
}

var errCut = errors.New("the network is cut")

// nodeConn is a connection of one node to another.
type nodeConn struct {
	net.Conn
	from, to string
	on       *network
}

func (l *nodeConn) Close() error {
	l.on.mu.Lock()
	delete(l.on.conns, l)
	l.on.mu.Unlock()
	return l.Conn.Close()
}

// isolate cuts a node off from all others, or with heal lets it back.
func (n *network) isolate(node string, heal bool) {
	n.mu.Lock()
	var broken []*nodeConn
	for _, other := range n.names {
		if other != node {
			n.cut[[2]string{node, other}], n.cut[[2]string{other, node}] = !heal, !heal
		}
	}
	for l := range n.conns {
		if n.cut[[2]string{l.from, l.to}] {
			broken = append(broken, l)
		}
	}
	n.mu.Unlock()
	for _, l := range broken {
		l.Close()
	}
}

func (n *network) isCut(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cut[[2]string{from, to}]
}

// member is one node of the cluster with what it is started from.
type member struct {
	*consensus.Node
	name, dir, addr string
	on              *network
	store           *state.Store
	stop            func()
	change          func(*consensus.Config) // nil for none

	use  sync.RWMutex // held by clients, and exclusively by a restart
	full atomic.Bool  // the disk
}

func (m *member) room(int64) error {
	if m.full.Load() {
		return syscall.ENOSPC
	}
	return nil
}

// Propose, sync and view are for clients, which find a node gone while it is restarted.
func (m *member) Propose(ctx context.Context, c state.Command) (any, error) {
	m.use.RLock()
	n := m.Node
	m.use.RUnlock()
	return n.Propose(ctx, c)
}

func (m *member) sync() error {
	m.use.RLock()
	n := m.Node
	m.use.RUnlock()
	ctx, cancel := context.WithTimeout(context.Background(), clientPatience)
	defer cancel()
	return n.Sync(ctx)
}

func (m *member) view(f func(*state.Tx) error) error {
	m.use.RLock()
	defer m.use.RUnlock()
	return m.store.View(f)
}

// restart ends the node as a crash does, as far as others see, and starts it on its directory with an empty state. It
// is back when it has applied what it had before: only then its clients may read.
func (m *member) restart(t *testing.T) {
	t.Helper()
	m.use.Lock()
	defer m.use.Unlock()
	m.end()
	m.start(t, false)
	require.Eventually(t, func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		return m.Node.Sync(ctx) == nil
	}, patience, 10*time.Millisecond)
}

// layer is Raft's network of one node.
type faultyLayer struct {
	net.Listener
	from string
	on   *network
}

func (l *faultyLayer) Dial(node, address string, timeout time.Duration) (net.Conn, error) {
	l.on.mu.Lock()
	to := l.on.names[address]
	cut := l.on.cut[[2]string{l.from, to}]
	l.on.mu.Unlock()
	if cut || to != node {
		return nil, errCut
	}
	conn, err := net.DialTimeout("tcp", address, timeout)
	if err != nil {
		return nil, err
	}
	made := &nodeConn{conn, l.from, to, l.on}
	l.on.mu.Lock()
	cut = l.on.cut[[2]string{l.from, to}] // isolate doesn't know of a connection that is still being made
	if !cut {
		l.on.conns[made] = struct{}{}
	}
	l.on.mu.Unlock()
	if cut {
		conn.Close()
		return nil, errCut
	}
	return made, nil
}

// Forward hands a command to the leader unless the network is cut. What is lost on the way is lost in silence.
func (m *member) Forward(ctx context.Context, leader string, origin, command []byte, refused func(error)) {
	m.on.mu.Lock()
	to := m.on.nodes[leader]
	m.on.mu.Unlock()
	if to == nil {
		refused(consensus.ErrNotTaken)
		return
	}
	go func() {
		if m.on.isCut(m.name, leader) {
			return
		}
		to.use.RLock()
		leader := to.Node
		to.use.RUnlock()
		err := leader.Take(origin, command)()
		if err != nil && !m.on.isCut(to.name, m.name) {
			refused(err)
		}
	}()
}

// cluster starts three nodes that vote.
func cluster(t *testing.T) (*network, []*member) {
	t.Helper()
	return clusterWith(t, nil)
}

// clusterWith is cluster with another configuration of its nodes.
func clusterWith(t *testing.T, change func(*consensus.Config)) (*network, []*member) {
	t.Helper()
	on := &network{
		names: map[string]string{},
		cut:   map[[2]string]bool{},
		conns: map[*nodeConn]struct{}{},
		nodes: map[string]*member{},
		moved: map[string]string{},
	}
	var all []*member
	for i := range 3 {
		all = append(all, newMember(t, on, fmt.Sprint("m", i+1)))
	}
	for i, m := range all {
		m.change = change
		if i > 0 {
			require.NoError(t, consensus.PrepareJoin(m.dir))
		}
		m.start(t, i == 0)
		t.Cleanup(func() { m.end() })
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	require.NoError(t, all[0].WaitLeader(ctx))
	for _, m := range all[1:] {
		asLeader(t, all, func(l *member) error { return l.AddMember(m.name, m.addr) })
		asLeader(t, all, func(l *member) error { return l.SetVoter(m.name, m.addr) })
	}
	for _, m := range all {
		require.NoError(t, m.Sync(ctx))
	}
	return on, all
}

// newMember is a node that has not been started yet.
func newMember(t *testing.T, on *network, name string) *member {
	t.Helper()
	m := &member{name: name, dir: t.TempDir(), on: on}
	m.move(t)
	return m
}

// move gives a node that doesn't run a new address, of which the others hear.
func (m *member) move(t *testing.T) {
	t.Helper()
	m.on.mu.Lock()
	defer m.on.mu.Unlock()
	delete(m.on.names, m.addr)
	m.addr = testbed.FreeAddr(t)
	m.on.names[m.addr], m.on.moved[m.name] = m.name, m.addr
}

func (m *member) start(t *testing.T, bootstrap bool) {
	t.Helper()
	l, err := net.Listen("tcp", m.addr)
	require.NoError(t, err)
	m.store, err = state.Open(filepath.Join(t.TempDir(), "state.db"))
	require.NoError(t, err)
	config := consensus.Config{
		Dir:       m.dir,
		NodeID:    m.name,
		Store:     m.store,
		Layer:     &faultyLayer{l, m.name, m.on},
		Where:     m.on.where,
		Logger:    slog.New(slog.DiscardHandler),
		Bootstrap: bootstrap,
		Forward:   m,
		Room:      m.room,
	}
	if m.change != nil {
		m.change(&config)
	}
	m.Node, err = consensus.Open(config)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	node := m.Node
	go func() {
		defer close(done)
		node.Lead(ctx, func(ctx context.Context) { <-ctx.Done() })
	}()
	m.stop = func() {
		cancel()
		<-done
	}
	m.on.mu.Lock()
	m.on.nodes[m.name] = m
	m.on.mu.Unlock()
}

// end stops the node. It may be started again on its directory.
func (m *member) end() {
	m.on.mu.Lock()
	running := m.on.nodes[m.name] == m
	delete(m.on.nodes, m.name)
	m.on.mu.Unlock()
	if running {
		m.stop()
		m.Close()
		m.store.Close()
	}
}

// leading returns the node that leads and that a majority can reach.
func leading(t *testing.T, all []*member) (leader *member) {
	t.Helper()
	require.Eventually(t, func() bool {
		for _, m := range all {
			m.on.mu.Lock()
			running := m.on.nodes[m.name] == m
			m.on.mu.Unlock()
			if running && m.Leading() && m.VerifyLeader() == nil {
				leader = m
				return true
			}
		}
		return false
	}, patience, 10*time.Millisecond)
	return leader
}

// asLeader has the leader do something, and the next one where it is replaced meanwhile, as on a busy machine.
func asLeader(t *testing.T, all []*member, do func(l *member) error) {
	t.Helper()
	var err error
	for end := time.Now().Add(patience); time.Now().Before(end); {
		if err = do(leading(t, all)); fault.CodeOf(err) != fault.Unavailable {
			break
		}
	}
	require.NoError(t, err)
}

func node(id, name string) *state.NodeRegistered {
	return &state.NodeRegistered{Node: state.Node{ID: id, Name: name, Role: state.AgentNode}}
}

func TestAnyNodeTakesWritesAndReadsThem(t *testing.T) {
	t.Parallel()
	_, all := cluster(t)
	for i, m := range all {
		id := fmt.Sprint("n", i)
		_, err := m.Propose(context.Background(), node(id, id))
		require.NoError(t, err)
		require.NoError(t, m.store.View(func(tx *state.Tx) error {
			_, there, err := tx.Node(id)
			require.True(t, there, "read here at once")
			return err
		}))
	}
	// A rule of the state is told to the caller, wherever it asks.
	for _, m := range all {
		_, err := m.Propose(context.Background(), node("other", "n1"))
		require.Equal(t, fault.Conflict, fault.CodeOf(err))
	}
}

// TestFollowersHearOfCommitsByHintsAlone keeps Raft from mentioning commits, so that writes at followers end by hints
// or never. A hint may get lost on a busy machine; then that of the next write does.
func TestFollowersHearOfCommitsByHintsAlone(t *testing.T) {
	t.Parallel()
	_, all := clusterWith(t, (*consensus.Config).SilentRaft)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	ended := make(chan struct{})
	defer func() { cancel(); <-ended }()
	leading(t, all)
	go func() {
		defer close(ended)
		for tick := time.NewTicker(100 * time.Millisecond); ctx.Err() == nil; <-tick.C {
			for _, m := range all { // on such a machine another one may lead by now
				if m.Leading() {
					_ = m.Sync(ctx)
				}
			}
		}
	}()
	for i := range 20 {
		_, err := all[i%3].Propose(ctx, node(fmt.Sprint("n", i), fmt.Sprint("n", i)))
		require.NoError(t, err)
	}
}

func TestCommitHintsCanBeTurnedOff(t *testing.T) {
	t.Parallel()
	_, all := clusterWith(t, func(c *consensus.Config) { c.NoCommitHints = true })
	for _, m := range all {
		require.False(t, m.SendsHints())
		_, err := m.Propose(context.Background(), node(m.name, m.name))
		require.NoError(t, err)
	}
}

func TestWithoutAMajorityReadsGoOnAndWritesAreRefused(t *testing.T) {
	on, all := cluster(t)
	alone := leading(t, all)
	_, err := alone.Propose(context.Background(), node("n1", "n1"))
	require.NoError(t, err)
	on.isolate(alone.name, false)
	require.Eventually(t, func() bool { return alone.LeaderlessFor() > 0 }, patience, 10*time.Millisecond)
	began := time.Now()
	_, err = alone.Propose(context.Background(), node("n2", "n2"))
	require.Equal(t, fault.Unavailable, fault.CodeOf(err))
	require.ErrorContains(t, err, "Nothing was changed")
	require.Less(t, time.Since(began), 7*time.Second)
	require.NoError(t, alone.store.View(func(tx *state.Tx) error {
		_, there, err := tx.Node("n1")
		require.True(t, there)
		return err
	}))
	// The others go on, and it catches up.
	var others []*member
	for _, m := range all {
		if m != alone {
			others = append(others, m)
		}
	}
	_, err = leading(t, others).Propose(context.Background(), node("n3", "n3"))
	require.NoError(t, err)
	on.isolate(alone.name, true)
	require.Eventually(t, func() bool { return alone.Sync(context.Background()) == nil }, patience, 10*time.Millisecond)
	require.NoError(t, alone.store.View(func(tx *state.Tx) error {
		_, refused, err := tx.Node("n2")
		require.False(t, refused, "what was refused is not there")
		_, there, err2 := tx.Node("n3")
		require.True(t, there)
		return errors.Join(err, err2)
	}))
}

// TestEachCommandCountsOnce has many writers while leaders are lost. Each command makes a node of its own name; one
// that counted twice would be refused the second time, or be there although its caller was told that nothing was
// changed.
func TestEachCommandCountsOnce(t *testing.T) {
	t.Parallel()
	on, all := cluster(t)
	_, err := all[0].Propose(context.Background(), &state.UserCreated{User: state.User{ID: "u1", Name: "ana"}})
	require.NoError(t, err)
	type write struct {
		id  string
		err error
	}
	var mu sync.Mutex
	var writes []write
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for w := range 12 {
		m := all[w%3]
		running.Add(1)
		go func() {
			defer running.Done()
			for i := 0; ctx.Err() == nil; i++ {
				id := fmt.Sprintf("w%d-%d", w, i)
				// The project's title is its own, so that applying it twice fails the second time.
				_, err := m.Propose(context.Background(), &state.ProjectCreated{Owner: "u1",
					Project: state.Project{ID: id, Title: id, Type: state.TypeProject}})
				mu.Lock()
				writes = append(writes, write{id, err})
				mu.Unlock()
			}
		}()
	}
	more := func() func() bool {
		mu.Lock()
		defer mu.Unlock()
		before := len(writes)
		return func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(writes) > before+100
		}
	}
	for range 3 {
		require.Eventually(t, more(), patience, 10*time.Millisecond, "writes go on")
		l := leading(t, all)
		on.isolate(l.name, false)
		var others []*member
		for _, m := range all {
			if m != l {
				others = append(others, m)
			}
		}
		leading(t, others)
		on.isolate(l.name, true)
	}
	cancel()
	running.Wait()
	require.NoError(t, all[0].Sync(context.Background()))
	confirmed, unsure := 0, 0
	for _, w := range writes {
		var there bool
		require.NoError(t, all[0].store.View(func(tx *state.Tx) (err error) {
			_, there, err = tx.Project(w.id)
			return err
		}))
		switch code := fault.CodeOf(w.err); {
		case w.err == nil:
			require.True(t, there, "confirmed: "+w.id)
			confirmed++
		case code == fault.Unavailable && w.err.Error() == unsure503:
			unsure++
		case code == fault.Unavailable:
			require.False(t, there, "refused: "+w.id)
		default:
			require.False(t, there, "%s: %v", w.id, w.err)
			require.NotContains(t, w.err.Error(), "exists", "applied twice: "+w.id)
		}
	}
	t.Logf("%d confirmed, %d without an answer", confirmed, unsure)
	require.Greater(t, confirmed, 100)
}

// unsure503 is the one answer after which a change may have been made or not.
const unsure503 = "The change was not confirmed in time. Check whether it was applied before you try again."

func TestLeadershipIsHandedOver(t *testing.T) {
	t.Parallel()
	_, all := cluster(t)
	old := leading(t, all)
	require.NoError(t, old.TransferLeadership(context.Background()))
	require.Eventually(t, func() bool { l := leading(t, all); return l != old }, patience, 10*time.Millisecond)
	_, err := old.Propose(context.Background(), node("n1", "n1"))
	require.NoError(t, err)
}

func TestMembersComeAndGo(t *testing.T) {
	t.Parallel()
	_, all := cluster(t)
	l := leading(t, all)
	var other *member
	for _, m := range all {
		if m != l {
			other = m
		}
	}
	asLeader(t, all, func(l *member) error { return l.Demote(other.name) })
	members, err := l.Members()
	require.NoError(t, err)
	for _, m := range members {
		require.Equal(t, m.ID != other.name, m.Voter, m.ID)
	}
	asLeader(t, all, func(l *member) error { return l.SetVoter(other.name, other.addr) })
	asLeader(t, all, func(l *member) error { return l.RemoveMember(other.name) })
	members, err = l.Members()
	require.NoError(t, err)
	require.Len(t, members, 2)
	_, err = l.Propose(context.Background(), node("n1", "n1"))
	require.NoError(t, err)
	require.Error(t, other.Demote(l.name), "only the leader can")
}

func TestANodeComesBackAtAnotherAddress(t *testing.T) {
	t.Parallel()
	_, all := cluster(t)
	l := leading(t, all)
	for _, m := range append(slices.DeleteFunc(slices.Clone(all), func(m *member) bool { return m == l }), l) {
		m.end()
		_, err := leading(t, all).Propose(context.Background(), node("without "+m.name, "without "+m.name))
		require.NoError(t, err)
		m.move(t)
		m.start(t, false)
		require.Eventually(t, func() bool { return m.sync() == nil }, patience, 10*time.Millisecond,
			"its leader finds it")
		asLeader(t, all, func(l *member) error { return l.SetVoter(m.name, m.addr) })
	}
}

// TestAnAddressChangesWhileWritesGoOn changes what Raft has noted; the others know better where the node is.
func TestAnAddressChangesWhileWritesGoOn(t *testing.T) {
	t.Parallel()
	_, all := cluster(t)
	other := all[(slices.Index(all, leading(t, all))+1)%len(all)]
	const writes = 200
	written := make(chan error, 1)
	go func() {
		for i := range writes {
			id := fmt.Sprint("n", i)
			if _, err := other.Propose(context.Background(), node(id, id)); err != nil {
				written <- err
				return
			}
		}
		written <- nil
	}()
	for i := 0; ; i++ {
		asLeader(t, all, func(l *member) error { return l.SetVoter(other.name, fmt.Sprint("address-", i)) })
		select {
		case err := <-written:
			require.NoError(t, err)
			return
		default:
		}
	}
}
