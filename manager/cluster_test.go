package manager_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/deploy/testbed"
	"kiosc/manager"
	"kiosc/manager/client"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/site"
)

const (
	password   = "a-long-password"
	passphrase = "words of the operators"
	soon       = time.Minute
)

// atOnce is how many tests run at the same time. They wait for elections, reports and timers rather than for a CPU.
const atOnce = "8"

func TestMain(m *testing.M) {
	flag.Parse()
	if err := flag.Set("test.parallel", atOnce); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// node is one manager in this process, with its real sockets and its real data directory.
type node struct {
	testing.TB
	cfg  manager.Config
	m    *manager.Manager
	stop context.CancelFunc
	done chan error
}

// config is for a manager that was never started.
func config(t testing.TB, name string) manager.Config {
	return manager.Config{
		DataDir:       managertest.Dir(t),
		Name:          name,
		Listen:        "127.0.0.1:0",
		ClusterListen: testbed.FreeAddr(t),
		AdminPassword: password,
		Version:       "test",
		NodeGrace:     time.Minute,
		Logger:        slog.New(slog.DiscardHandler),
		// All managers share this process. At the default, each pause of 0.55 seconds would depose every leader.
		RaftMultiplier: 4,
	}
}

// quickElections is for tests that wait until a manager has given up on finding a leader.
func quickElections(cfg *manager.Config) { cfg.RaftMultiplier = 1 }

// shortGrace is for tests that wait until a Docker host is given up.
func shortGrace(cfg *manager.Config) { cfg.NodeGrace = dispatch.MinGrace }

func start(t testing.TB, cfg manager.Config, beforeRun ...func(*manager.Manager)) *node {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	m, err := manager.New(ctx, cfg)
	if err != nil {
		cancel()
	}
	require.NoError(t, err)
	for _, prepare := range beforeRun {
		prepare(m)
	}
	n := &node{TB: t, cfg: cfg, m: m, stop: cancel, done: make(chan error, 1)}
	go func() { n.done <- m.Run(ctx) }()
	t.Cleanup(func() { n.end() })
	return n
}

// end stops the manager and returns how it ended.
func (n *node) end() error {
	n.stop()
	err := <-n.done
	n.done <- err
	return err
}

// secret is an answer with a token.
type secret struct{ Token string }

// ask sends a request, METHOD and path, to the REST API on the admin socket. in is nil for none, out a *[]byte for the
// body as it is.
func (n *node) ask(request string, in, out any) error {
	method, path, _ := strings.Cut(request, " ")
	var raw []byte
	if in != nil {
		var err error
		raw, err = json.Marshal(in)
		require.NoError(n, err)
	}
	client := http.Client{Timeout: soon, Transport: &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(n.cfg.DataDir, "admin.sock"))
		}}}
	sent, err := http.NewRequest(method, "http://kiosc"+path, bytes.NewReader(raw))
	require.NoError(n, err)
	sent.Header.Set("Content-Type", "application/json")
	answer, err := client.Do(sent)
	require.NoError(n, err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	require.NoError(n, err)
	if answer.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%d: %s", answer.StatusCode, body)
	}
	if raw, ok := out.(*[]byte); ok {
		*raw = body
		return nil
	}
	if answer.StatusCode == http.StatusNoContent {
		return nil
	}
	return json.Unmarshal(body, out)
}

func (n *node) joinToken(role string, rotate bool) string {
	n.Helper()
	var out secret
	require.NoError(n, n.ask("POST /kioscadmin/api/cluster/join-token/"+role, map[string]bool{"rotate": rotate}, &out))
	return out.Token
}

func (n *node) status() (s site.ClusterStatus) {
	n.Helper()
	require.NoError(n, n.ask("GET /kioscadmin/api/cluster", nil, &s))
	return s
}

func (n *node) wait(what string, ok func(site.ClusterStatus) bool) (s site.ClusterStatus) {
	n.Helper()
	require.Eventually(n, func() bool { s = n.status(); return ok(s) }, soon, 50*time.Millisecond, what)
	return s
}

func voters(s site.ClusterStatus) (count int) {
	for _, one := range s.Nodes {
		if one.Voter && one.Health == "ready" {
			count++
		}
	}
	return count
}

// clusters bounds how many clusters of three run at the same time: more keep small machines so busy that leaders lose
// their followers.
var clusters = make(chan struct{}, 3)

// three starts a cluster of three managers that vote, with settings besides the usual ones.
func three(t testing.TB, settings ...func(*manager.Config)) []*node {
	t.Helper()
	clusters <- struct{}{}
	t.Cleanup(func() { <-clusters }) // when all managers have ended
	config := func(t testing.TB, name string) manager.Config {
		cfg := config(t, name)
		for _, set := range settings {
			set(&cfg)
		}
		return cfg
	}
	first := config(t, "m1")
	first.Bootstrap = true
	all := []*node{start(t, first)}
	token := all[0].joinToken("manager", false)
	for _, name := range []string{"m2", "m3"} {
		cfg := config(t, name)
		cfg.Join, cfg.Token = []string{all[0].cfg.ClusterListen}, token
		all = append(all, start(t, cfg))
	}
	for _, n := range all {
		n.wait("all three vote", func(s site.ClusterStatus) bool { return s.Quorum && voters(s) == 3 })
	}
	return all
}

func (n *node) id() string { return n.status().Answered }

// leader returns the manager that leads, and the others.
func leader(all []*node) (l *node, others []*node) {
	id := all[0].wait("a leader", func(s site.ClusterStatus) bool { return s.Leader != "" }).Leader
	for _, n := range all {
		if n.id() == id {
			l = n
		} else {
			others = append(others, n)
		}
	}
	return l, others
}

func TestThreeManagersFormAClusterByTokens(t *testing.T) {
	t.Parallel()
	webhook := newReceiver(t)
	all := three(t, webhook.use)
	l, others := leader(all)

	// A write on any manager is read there at once, and soon everywhere.
	for i, n := range all {
		var out site.NodeStatus
		label := fmt.Sprint("from", i)
		require.NoError(t, n.ask("POST /kioscadmin/api/nodes/label/m1",
			map[string]any{"set": map[string]string{label: "yes"}}, &out))
		require.NoError(t, n.ask("GET /kioscadmin/api/nodes/retrieve/m1", nil, &out))
	}

	// The token is printed again as it is, until it is rotated.
	old := all[1].joinToken("agent", false)
	require.Equal(t, old, all[2].joinToken("agent", false))
	require.NotEqual(t, old, l.joinToken("agent", true))

	// The leader stops: another one leads at once, writes go on, and what could not be posted yet is.
	l.wait("all know of notices", func(s site.ClusterStatus) bool { return s.FeatureLevel >= uint16(state.Release090) })
	require.NoError(t, others[0].ask("POST /kioscadmin/api/notices/test", nil, nil))
	notice := webhook.next(t)
	require.NoError(t, l.end())
	webhook.open.Store(true)
	for len(webhook.asked) > 0 {
		<-webhook.asked
	}
	require.Equal(t, notice, webhook.next(t))
	others[0].joinToken("manager", true)
	require.NotEqual(t, l.cfg.Name,
		others[0].wait("a new leader", func(s site.ClusterStatus) bool { return s.Leader != "" }).Leader)
}

func TestJoiningIsRefusedInASentence(t *testing.T) {
	t.Parallel()
	cfg := config(t, "m1")
	cfg.Bootstrap = true
	m := start(t, cfg)
	token := m.joinToken("manager", false)
	other := config(t, "other")
	other.Bootstrap = true
	foreign := start(t, other).joinToken("manager", false)
	rotated := m.joinToken("manager", true)
	for name, c := range map[string]struct{ token, name, text string }{
		"a token that was rotated":   {token, "m2", "join token is not valid"},
		"a token of another cluster": {foreign, "m2", "not a manager of the join token's cluster"},
		"a token for agents":         {m.joinToken("agent", false), "m2", "not a manager join token"},
		"no token":                   {"", "m2", "invalid join token"},
		"a name that is taken":       {rotated, "m1", "A node named m1 already exists"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := config(t, c.name)
			cfg.Join, cfg.Token = []string{m.cfg.ClusterListen}, c.token
			_, err := manager.New(context.Background(), cfg)
			require.ErrorContains(t, err, c.text)
		})
	}
	require.Len(t, m.status().Nodes, 1, "nobody was let in")
}

func TestRemovingAManager(t *testing.T) {
	t.Parallel()
	all := three(t)
	l, others := leader(all)

	// What one has seen last is told before it stops.
	token := l.token()
	require.Eventually(t, func() bool {
		return others[1].try(token, http.MethodGet, "/project/api/list") == http.StatusOK
	}, soon, 10*time.Millisecond)
	require.NoError(t, others[1].end())
	require.ErrorContains(t, l.ask("DELETE /kioscadmin/api/nodes/delete/"+others[0].cfg.Name, nil, nil),
		"1 of 2 voting managers", "also right after another one has died")
	var tokens []client.Token
	require.NoError(t, l.ask("GET /kioscadmin/api/tokens/list/admin", nil, &tokens))
	require.Len(t, tokens, 1)
	require.NotNil(t, tokens[0].UsedAt)

	// One is dead: no other may go.
	others[0].wait("one is down", func(s site.ClusterStatus) bool { return voters(s) == 2 })
	var out site.NodeStatus
	require.NoError(t, others[0].end())
	others[0] = start(t, others[0].cfg)
	others[0].wait("it learns the last contact of the dead one, whoever leads", func(s site.ClusterStatus) bool {
		return slices.ContainsFunc(s.Nodes, func(n site.NodeStatus) bool {
			return n.Health == "down" && n.LastContact != nil
		})
	})
	others[0].wait("one is down", func(s site.ClusterStatus) bool { return voters(s) == 2 })
	keeps := func(by *node, asked string) {
		t.Helper()
		require.EventuallyWithT(t, func(t *assert.CollectT) { // there is no leader for a moment after a voter was away
			assert.ErrorContains(t, by.ask(asked, nil, &out), "1 of 2 voting managers")
		}, soon, 100*time.Millisecond, asked)
	}
	keeps(l, "DELETE /kioscadmin/api/nodes/delete/"+others[0].cfg.Name)
	keeps(others[0], "POST /kioscadmin/api/nodes/demote/"+l.cfg.Name)

	// The dead one can be cleaned up.
	require.NoError(t, others[0].ask("DELETE /kioscadmin/api/nodes/delete/"+others[1].cfg.Name, nil, nil))
	others[0].wait("two are left", func(s site.ClusterStatus) bool { return len(s.Nodes) == 2 && voters(s) == 2 })

	// It doesn't come back. The others tell it why.
	back := others[1].cfg
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	m, err := manager.New(ctx, back)
	require.NoError(t, err)
	ended := make(chan error, 1)
	go func() { ended <- m.Run(ctx) }()
	select {
	case err := <-ended:
		require.ErrorIs(t, err, wire.ErrRemoved)
	case <-time.After(soon):
		t.Fatal("it goes on")
	}
	_, err = manager.New(ctx, back)
	require.ErrorIs(t, err, wire.ErrRemoved)
	require.Len(t, l.status().Nodes, 2)

	// A running one ends by itself when it is removed, and says so at its next start.
	third := config(t, "m9")
	third.Join, third.Token = []string{others[0].cfg.ClusterListen}, l.joinToken("manager", false)
	n := start(t, third)
	n.wait("it votes", func(s site.ClusterStatus) bool { return voters(s) == 3 })
	require.NoError(t, l.ask("DELETE /kioscadmin/api/nodes/delete/m9", nil, nil))
	select {
	case err := <-n.done:
		n.done <- err
		require.ErrorContains(t, err, "removed from the cluster")
	case <-time.After(soon):
		t.Fatal("the removed manager goes on")
	}
	_, err = manager.New(context.Background(), third)
	require.ErrorContains(t, err, "removed from the cluster")
}

func votesAreTakenAndGiven(t *testing.T, all []*node) {
	l, others := leader(all)
	var out site.NodeStatus
	require.Eventually(t, func() bool { // refused where the others are behind, as on a busy machine
		return others[0].ask("POST /kioscadmin/api/nodes/demote/"+l.cfg.Name, nil, &out) == nil
	}, soon, 50*time.Millisecond)
	others[0].wait("the former leader has no vote", func(s site.ClusterStatus) bool {
		return voters(s) == 2 && s.Leader != l.id() && s.Leader != ""
	})
	require.Never(t, func() bool { return voters(others[0].status()) == 3 }, 3*time.Second, 200*time.Millisecond,
		"it isn't given back by itself")
	require.NoError(t, l.ask("POST /kioscadmin/api/nodes/promote/"+l.cfg.Name, nil, &out))
	others[0].wait("it votes again", func(s site.ClusterStatus) bool { return voters(s) == 3 })
}

// journal is what managers log, at level info.
type journal struct {
	mu   sync.Mutex
	text strings.Builder
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

// of returns the messages of one manager.
func (j *journal) of(name string) (lines []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for line := range strings.Lines(j.text.String()) {
		if strings.Contains(line, " at="+name) {
			lines = append(lines, line)
		}
	}
	return lines
}

func TestWithoutQuorumReadsGoOnAndWritesAreRefused(t *testing.T) {
	t.Parallel()
	var log journal
	all := three(t, quickElections, func(cfg *manager.Config) {
		cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)).With("at", cfg.Name)
	})
	l, others := leader(all)
	survivor := others[0]
	require.Contains(t, strings.Join(log.of(l.cfg.Name), ""), `msg="this manager is now the leader"`)
	require.Contains(t, strings.Join(log.of("m1"), ""), `msg="a node joined"`)
	app := survivor.unreachableApp()
	token := survivor.joinToken("agent", false) // which it has applied itself when it answers
	before := len(log.of(survivor.cfg.Name))
	for _, n := range all {
		if n != survivor {
			require.NoError(t, n.end())
		}
	}
	survivor.wait("it has no leader", func(s site.ClusterStatus) bool { return !s.Quorum && s.Stale })
	app.failsAtOnce()
	b := newBrowser(t, survivor)
	answer, body := b.send("GET", "http://kiosc.test/readyz", nil)
	require.Equal(t, 200, answer.StatusCode, body)
	require.Equal(t, "true", answer.Header.Get(service.StaleHeader))
	answer, body = b.send("GET", "http://kiosc.test/readyz?leader", nil)
	require.Equal(t, 503, answer.StatusCode)
	require.Contains(t, body, "cannot reach a leader")
	answer, body = b.send("GET", "http://kiosc.test/login/", nil)
	require.Equal(t, "true", answer.Header.Get(service.StaleHeader))
	require.Contains(t, body, "may be outdated")
	require.Equal(t, token, survivor.joinToken("agent", false), "what is known can be read")
	err := survivor.ask("POST /kioscadmin/api/cluster/join-token/agent", map[string]bool{"rotate": true}, &secret{})
	require.ErrorContains(t, err, "503")
	require.ErrorContains(t, err, "Nothing was changed")
	require.Subset(t, survivor.checks(client.CheckFailed), []string{"leader", "egress-default"})
	require.Subset(t, survivor.checks(client.CheckUnknown), []string{"tasks", "docker-hosts", "host-firewall"})

	said := func() string { return strings.Join(log.of(survivor.cfg.Name)[before:], "") }
	require.Eventually(t, func() bool {
		return strings.Contains(said(), "the cluster has no leader;") &&
			strings.Count(said(), "another manager is unreachable") == 2
	}, soon, 100*time.Millisecond)
	require.Equal(t, 1, strings.Count(said(), "the cluster has no leader;"), said())
	require.NotContains(t, said(), "raft:", "its elections fail several times a second")

	start(t, l.cfg)
	app.hasItsFailuresNoted()
}

// TestAManagerAlone lets nobody in when it has lost the others. After its own start it serves from its disk, as after a
// power failure that they have not come back from.
func TestAManagerAlone(t *testing.T) {
	t.Parallel()
	all := three(t, quickElections, withAppHosts)
	l, others := leader(all)
	survivor := others[0]
	logIn := func(b *browser) (*http.Response, string) {
		return b.send("POST", "http://kiosc.test/login/", url.Values{"username": {"admin"}, "password": {password}})
	}
	in := newBrowser(t, l)
	answer, body := logIn(in)
	require.Equal(t, 302, answer.StatusCode, body)
	token := survivor.token()
	var tokens []client.Token
	require.NoError(t, survivor.ask("GET /kioscadmin/api/tokens/list/admin", nil, &tokens))
	require.Len(t, tokens, 1)
	require.NoError(t, survivor.ask("DELETE /kioscadmin/api/tokens/delete/admin/"+tokens[0].ID, nil, nil))
	_, host := demoApp(t, l)
	code := in.led(in.led(host + "/"))
	for _, n := range others {
		require.NoError(t, n.end())
	}
	answer, body = in.send("GET", code, nil)
	require.Equal(t, 503, answer.StatusCode, body)
	require.Empty(t, answer.Cookies())
	require.NoError(t, l.end())

	survivor = start(t, survivor.cfg)
	in.via = survivor
	answer, body = in.send("GET", "http://kiosc.test/", nil)
	began := time.Now()
	for ; answer.StatusCode != 200; answer, body = in.send("GET", "http://kiosc.test/", nil) {
		require.Equal(t, 503, answer.StatusCode)
		require.Contains(t, body, "has just started and has not caught up")
		require.Less(t, time.Since(began), soon)
		time.Sleep(50 * time.Millisecond)
	}
	require.Equal(t, "true", answer.Header.Get(service.StaleHeader))
	answer, body = in.send("GET", "http://kiosc.test/readyz", nil)
	require.Equal(t, 200, answer.StatusCode, body)
	require.Equal(t, http.StatusUnauthorized, survivor.try(token, "GET", "/project/api/list"),
		"what was taken away doesn't come back")
	answer, body = logIn(newBrowser(t, survivor))
	require.Equal(t, 503, answer.StatusCode, body)
	require.Contains(t, body, "Login is unavailable")
	require.ErrorContains(t, survivor.ask("POST /kioscadmin/api/users/create",
		client.AccountInput{Name: "ben", Password: new(password)}, &client.Account{}), "Nothing was changed")

	// Without the mark it can't know whether it has everything.
	require.NoError(t, survivor.end())
	require.NoError(t, os.Remove(filepath.Join(survivor.cfg.DataDir, "raft", "applied")))
	survivor = start(t, survivor.cfg)
	in.via = survivor
	require.Eventually(t, func() bool {
		answer, body = in.send("GET", "http://kiosc.test/", nil)
		return strings.Contains(body, "may be missing committed changes")
	}, soon, 50*time.Millisecond)
	require.Equal(t, 503, answer.StatusCode)

	start(t, others[1].cfg)
	require.Eventually(t, func() bool {
		answer, _ := in.send("GET", "http://kiosc.test/", nil)
		return answer.StatusCode == 200 && answer.Header.Get(service.StaleHeader) == ""
	}, soon, 50*time.Millisecond, "the login holds")
}

// join starts another manager of the cluster.
func (n *node) join(name string) *node {
	n.Helper()
	cfg := config(n, name)
	cfg.Join, cfg.Token = []string{n.cfg.ClusterListen}, n.joinToken("manager", false)
	return start(n, cfg)
}

// withoutVote is a cluster of a leader and m2, which has lost its vote.
func withoutVote(t *testing.T) (l, m2 *node) {
	t.Helper()
	l = bootstrapped(t)
	m2 = l.join("m2")
	l.wait("both vote", func(s site.ClusterStatus) bool { return voters(s) == 2 })
	require.NoError(t, l.ask("POST /kioscadmin/api/nodes/demote/m2", nil, &site.NodeStatus{}))
	return l, m2
}

// TestARemovalThatBrokeOffIsFinished has the leader look after it that another one has left behind.
func TestARemovalThatBrokeOffIsFinished(t *testing.T) {
	t.Parallel()
	l, gone := withoutVote(t)
	require.NoError(t, l.m.BeginRemoval(gone.id()))
	require.Equal(t, 2, l.m.Members())
	require.Eventually(t, func() bool { return l.m.Members() == 1 }, soon, 50*time.Millisecond)
}

// TestADeadManagerGetsNoVote, although it had caught up until a moment ago: one of two voters would be no majority.
func TestADeadManagerGetsNoVote(t *testing.T) {
	t.Parallel()
	l, dead := withoutVote(t)
	require.NoError(t, dead.end())
	require.ErrorContains(t, l.ask("POST /kioscadmin/api/nodes/promote/m2", nil, &site.NodeStatus{}),
		"It becomes a voter when it has")
	require.True(t, l.status().Quorum)
	start(t, dead.cfg)
	l.wait("it votes once it is back", func(s site.ClusterStatus) bool { return s.Quorum && voters(s) == 2 })
}

// TestAPromotionEndsWithARemoval of a manager that is away, and so never gets its vote.
func TestAPromotionEndsWithARemoval(t *testing.T) {
	t.Parallel()
	l, away := withoutVote(t)
	require.NoError(t, away.end())
	promoted := make(chan error, 1)
	go func() { promoted <- l.ask("POST /kioscadmin/api/nodes/promote/m2", nil, &site.NodeStatus{}) }()
	require.NoError(t, l.ask("DELETE /kioscadmin/api/nodes/delete/m2", nil, nil))
	err := <-promoted
	require.Error(t, err)
	require.NotContains(t, err.Error(), "not caught up")
}

// pausing stops whoever logs a message until the test goes on, by closing goOn.
type pausing struct {
	message string
	logged  chan struct{} // has room for one
	goOn    chan struct{}
}

func (p *pausing) Enabled(context.Context, slog.Level) bool { return true }
func (p *pausing) WithAttrs([]slog.Attr) slog.Handler       { return p }
func (p *pausing) WithGroup(string) slog.Handler            { return p }

func (p *pausing) Handle(_ context.Context, r slog.Record) error {
	if r.Message == p.message {
		select {
		case p.logged <- struct{}{}:
		default:
		}
		<-p.goOn
	}
	return nil
}

// TestAManagerIsRemovedAsItGetsItsVote removes it when the leader has just decided to give it one.
func TestAManagerIsRemovedAsItGetsItsVote(t *testing.T) {
	t.Parallel()
	p := &pausing{"promoted a manager to voter after it caught up", make(chan struct{}, 1), make(chan struct{})}
	cfg := config(t, "m1")
	cfg.Bootstrap, cfg.Logger = true, slog.New(p)
	l := start(t, cfg)
	m2 := l.join("m2")
	<-p.logged
	removed := make(chan error, 1)
	go func() { removed <- l.ask("DELETE /kioscadmin/api/nodes/delete/m2", nil, nil) }()
	select {
	case err := <-m2.done: // before it has its vote
		m2.done <- err
	case <-time.After(time.Second):
	}
	close(p.goOn)
	require.NoError(t, <-removed)
	m2.done <- <-m2.done
	s := l.status()
	require.True(t, s.Quorum)
	require.Equal(t, 1, voters(s))
}

// TestVotesAreTakenOneByOne has two people each take a vote at once. One of four managers is dead, so that either vote
// can be spared, but not both.
func TestVotesAreTakenOneByOne(t *testing.T) {
	t.Parallel()
	l, others := leader(three(t))
	dead := l.join("m4")
	l.wait("all four vote", func(s site.ClusterStatus) bool { return voters(s) == 4 })
	require.NoError(t, dead.end())
	refusals := make(chan error, len(others))
	for _, n := range others {
		go func() {
			refusals <- l.ask("POST /kioscadmin/api/nodes/demote/"+n.cfg.Name, nil, &site.NodeStatus{})
		}()
	}
	ids := []string{others[0].id(), others[1].id()}
	for len(refusals) < len(others) { // both speak at the same time
		for _, id := range ids {
			l.m.Told(id, &wire.PeerStatus{Time: time.Now()})
		}
		<-time.After(time.Millisecond)
	}
	one, other := <-refusals, <-refusals
	require.ErrorContains(t, errors.Join(one, other), "1 of 2 voting managers")
	require.True(t, one == nil || other == nil, "one of them is let")
	require.True(t, l.status().Quorum)
}
