package manager_test

import (
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/consensus"
	"kiosc/manager"
	"kiosc/manager/service/site"
)

// pending sends a request, and checks that it gets no response for the moment.
func (n *node) pending(request string) <-chan error {
	n.Helper()
	result := make(chan error, 1)
	go func() { result <- n.ask(request, struct{}{}, new([]byte)) }()
	select {
	case err := <-result:
		require.FailNow(n, "the request did not wait", "%s: %v", request, err)
	case <-time.After(300 * time.Millisecond):
	}
	return result
}

func TestLeaderRequests_WaitForAnElection(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		request string
		voters  int
	}{
		"demote":  {"POST /kioscadmin/api/nodes/demote/m2", 1},
		"promote": {"POST /kioscadmin/api/nodes/promote/m2", 2},
		"remove":  {"DELETE /kioscadmin/api/nodes/delete/m2", 1},
		"task":    {"POST /kioscadmin/api/tasks/run/prune-timeline", 2},
		"verify":  {"POST /kioscadmin/api/store/verify", 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m1 := bootstrapped(t)
			m2 := m1.join("m2")
			m1.wait("both vote", func(s site.ClusterStatus) bool { return voters(s) == 2 })
			require.NoError(t, m2.end())
			m1.wait("it has no leader", func(s site.ClusterStatus) bool { return !s.Quorum })
			result := m1.pending(c.request)
			m2.cfg.RaftMultiplier = consensus.MaxMultiplier // m1 wins, so the request needs no session with m2
			start(t, m2.cfg)
			if err := <-result; name == "verify" && err != nil { // the managers may not have compared their stores yet
				require.ErrorContains(t, err, "content store")
			} else {
				require.NoError(t, err)
			}
			m1.wait("the votes", func(s site.ClusterStatus) bool { return s.Quorum && voters(s) == c.voters })
		})
	}
}

// TestDemotion_SurvivesALeaderChange holds the request at the leader until its target has become the leader.
func TestDemotion_SurvivesALeaderChange(t *testing.T) {
	t.Parallel()
	p := &pausing{"promoted a manager to voter after it caught up", make(chan struct{}, 1), make(chan struct{})}
	m1 := bootstrapped(t, func(cfg *manager.Config) { cfg.Logger = slog.New(p) })
	resume := sync.OnceFunc(func() { close(p.goOn) })
	defer resume()
	m2 := m1.join("m2")
	<-p.logged
	p.goOn <- struct{}{}
	m2.wait("both vote", func(s site.ClusterStatus) bool { return voters(s) == 2 })
	m1.join("m3")
	<-p.logged // votes change one at a time
	result := m1.pending("POST /kioscadmin/api/nodes/demote/m2")
	require.NoError(t, m1.m.TransferLeadership(t.Context()))
	id := m2.id()
	m1.wait("m2 leads", func(s site.ClusterStatus) bool { return s.Leader == id })
	resume()
	require.NoError(t, <-result)
	m1.wait("m2 has no vote", func(s site.ClusterStatus) bool {
		return s.Quorum && slices.ContainsFunc(s.Nodes, func(n site.NodeStatus) bool { return n.ID == id && !n.Voter })
	})
}
