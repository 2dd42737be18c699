package agent

import (
	"context"
	"crypto/tls"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
	"kiosc/cluster/wire"
)

// trust tells the agent of CAs and requires that it trusts those in want then, as it says and as its directory has
// them. It may first have more to say of what it was told before.
func (s *talk) trust(dir string, want []*pki.CA, cas ...*pki.CA) {
	s.w.Helper()
	tell := &wire.CAs{}
	for _, ca := range cas {
		tell.Certificates = append(tell.Certificates, ca.Certificate.Raw)
	}
	require.NoError(s.w, wire.Write(s.control, tell))
	var sums [][]byte
	for _, ca := range want {
		sum := pki.Fingerprint(ca.Certificate)
		sums = append(sums, sum[:])
	}
	for {
		got := receive(s.w.T, "the agent's word on its trust", s.trusts)
		if slices.EqualFunc(got.CAs, sums, slices.Equal) {
			require.True(s.w, got.Until.After(time.Now()))
			break
		}
	}
	kept, err := pki.LoadIdentity(dir)
	require.NoError(s.w, err)
	require.Len(s.w, kept.CAs, len(want))
	for i, ca := range want {
		require.True(s.w, kept.CAs[i].Equal(ca.Certificate), i)
	}
}

func TestRenew_FollowsTheClusterToAnotherCA(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	a, b := w.newFakeManager("a"), w.newFakeManager("b")
	know(a, b)
	cfg := w.config("", a.addr)
	w.start(cfg)
	withA, withB := a.session(), b.session()
	require.True(t, withA.hello.TakesCAs)
	old := w.ca
	next, err := pki.NextCA(old.Certificate, time.Now())
	require.NoError(t, err)
	both := func(cas ...*pki.CA) []*pki.CA { return cas }

	withA.trust(cfg.Dir, both(old, next), old, next)
	withB.trust(cfg.Dir, both(old, next), old, next)

	// The first managers to know of the switch may meet others that still issue by the old CA.
	a.set(func() { a.issues = next })
	withA.trust(cfg.Dir, both(next, old), next, old)
	b.set(func() { b.issues = next })
	withB.trust(cfg.Dir, both(next, old), old, next) // b is behind
	withA.trust(cfg.Dir, both(next), next)
	withB.trust(cfg.Dir, both(next), next)
	withB.trust(cfg.Dir, both(next), old, next)

	require.Equal(t, 1, a.connected(), "the sessions go on")
	require.Equal(t, 1, b.connected())
	require.Empty(t, a.sessions)
	require.Empty(t, b.sessions)
}

// TestRenew_TakesNoCertificateOfAWrongClock has a manager whose clock is ahead.
func TestRenew_TakesNoCertificateOfAWrongClock(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	a := w.newFakeManager("a")
	a.ahead = 10 * 24 * time.Hour
	cfg := w.config("", a.addr)
	cfg.Credentials = pki.NewCredentials(w.identity(pki.RoleAgent, "due", time.Now().Add(-pki.DefaultLife*3/4)))
	w.start(cfg)
	eventually(t, "a word about it", func() bool { return w.logs.count("clock differs from the manager's") > 0 })
	require.True(t, cfg.Credentials.Identity().Valid(time.Now()))
	a.set(func() { a.ahead = 0 })
	eventually(t, "a new certificate", func() bool { return cfg.Credentials.Identity().RenewAt().After(time.Now()) })
}

func TestRenew_AnAgentThatMissedTheRotationSaysWhatToDo(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	next, err := pki.NextCA(w.ca.Certificate, time.Now())
	require.NoError(t, err)
	cfg := w.config("")
	w.ca = next
	cfg.Managers = []string{w.newFakeManager("a").addr}
	w.start(cfg)
	eventually(t, "a word about it", func() bool {
		return w.logs.count("rotated its certificate authority") > 0 && w.logs.count("kiosc join-token agent") > 0
	})
}

// TestRejoin_WithATokenOfThePresentCA has an agent come back that missed the rotation, under its id.
func TestRejoin_WithATokenOfThePresentCA(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	next, err := pki.NextCA(w.ca.Certificate, time.Now())
	require.NoError(t, err)
	cfg := w.config("")
	require.NoError(t, cfg.Credentials.Identity().Save(cfg.Dir))
	w.ca = next
	a := w.newFakeManager("a")
	a.listener.Handle(wire.ALPNJoin, func(_ context.Context, conn *tls.Conn, _ pki.Peer) {
		defer conn.Close()
		request, err := wire.ReadAs[*wire.JoinRequest](conn)
		if err != nil {
			return
		}
		peer, err := next.Former(request.Former, request.CSR, func(string) []byte {
			return pki.KeySum(cfg.Credentials.Identity().Certificate.Leaf)
		})
		if err != nil {
			wire.Write(conn, &wire.JoinAnswer{Refused: err.Error()})
			return
		}
		certificate, _ := next.Issue(request.CSR, peer.Role, peer.NodeID, peer.ClusterID, time.Now(), 0)
		wire.Write(conn, &wire.JoinAnswer{
			NodeID:      peer.NodeID,
			ClusterID:   peer.ClusterID,
			Certificate: certificate,
			CA:          next.Certificate.Raw,
			Managers:    a.list(),
		})
	})
	cfg.Managers, cfg.Token = []string{a.addr}, pki.NewJoinToken(pki.RoleAgent, next.Certificate).String()
	w.start(cfg)
	require.Equal(t, cfg.Credentials.Peer().NodeID, a.session().conn.Peer().NodeID)
	kept, err := pki.LoadIdentity(cfg.Dir)
	require.NoError(t, err)
	require.True(t, kept.Trusts(next.Certificate))
}

func TestTrust_AManagerThatIsBehindTakesNothingBack(t *testing.T) {
	old, err := pki.NewCA("cluster", time.Now())
	require.NoError(t, err)
	next, err := pki.NextCA(old.Certificate, time.Now())
	require.NoError(t, err)
	told := trust{changed: make(chan struct{}, 1)}
	require.NoError(t, told.tell(&wire.CAs{Certificates: [][]byte{next.Certificate.Raw}}))
	require.NoError(t, told.tell(&wire.CAs{Certificates: [][]byte{old.Certificate.Raw, next.Certificate.Raw}}))
	cas, _ := told.told()
	require.Equal(t, [][]byte{next.Certificate.Raw}, cas, "the agent has yet to follow the first one")
}
