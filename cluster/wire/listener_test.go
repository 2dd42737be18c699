package wire

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
)

// greet tells the client that it was let in.
func greet(_ context.Context, conn *tls.Conn, peer pki.Peer) {
	defer conn.Close()
	conn.Write([]byte("hello " + peer.NodeID))
}

func ask(t *testing.T, l *Listener, config *tls.Config) (string, error) {
	t.Helper()
	dialer := &tls.Dialer{Config: config}
	conn, err := dialer.DialContext(limited(t), "tcp", l.Addr().String())
	if err != nil {
		return "", err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(patience))
	text, err := io.ReadAll(conn)
	if err == nil && len(text) == 0 {
		err = io.EOF
	}
	return string(text), err
}

func TestListener_ChecksCertificates(t *testing.T) {
	noLeaks(t)
	ca, other := newCA(t), newCA(t)
	l := serve(t, identity(t, ca, pki.RoleManager, "m1"), map[string]Handler{
		ALPNAgent: greet,
		ALPNRaft:  greet,
		ALPNJoin:  greet,
	})
	agent, manager := identity(t, ca, pki.RoleAgent, "a1"), identity(t, ca, pki.RoleManager, "m2")
	stranger := identity(t, other, pki.RoleAgent, "a1")
	trusting := stranger.Identity()
	trusting.CAs = []*x509.Certificate{ca.Certificate}
	strangerTrusting := pki.NewCredentials(trusting)
	nameless := func(alpn string) *tls.Config {
		c := agent.ClientConfig(alpn)
		c.GetClientCertificate = nil
		return c
	}
	old := agent.ClientConfig(ALPNAgent)
	old.MinVersion, old.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	for name, c := range map[string]struct {
		config *tls.Config
		want   string // empty for refused
	}{
		"agent on the agent protocol":        {agent.ClientConfig(ALPNAgent), "hello a1"},
		"manager on Raft's protocol":         {manager.ClientConfig(ALPNRaft), "hello m2"},
		"agent on Raft's protocol":           {agent.ClientConfig(ALPNRaft), ""},
		"manager on the agent protocol":      {manager.ClientConfig(ALPNAgent), ""},
		"nobody on the agent protocol":       {nameless(ALPNAgent), ""},
		"nobody on Raft's protocol":          {nameless(ALPNRaft), ""},
		"nobody on the join protocol":        {nameless(ALPNJoin), "hello "},
		"another CA's agent":                 {strangerTrusting.ClientConfig(ALPNAgent), ""},
		"a client that trusts another CA":    {stranger.ClientConfig(ALPNAgent), ""},
		"a protocol that doesn't exist":      {agent.ClientConfig("h2"), ""},
		"TLS 1.2":                            {old, ""},
		"joining with the right fingerprint": {pki.JoinConfig(ALPNJoin, pki.Fingerprint(ca.Certificate)), "hello "},
		"joining with a wrong fingerprint":   {pki.JoinConfig(ALPNJoin, pki.Fingerprint(other.Certificate)), ""},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := ask(t, l, c.config)
			if c.want == "" {
				require.Error(t, err)
				require.Empty(t, got)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.want, got)
		})
	}
}

func TestAnAgentCanNotPassAsManager(t *testing.T) {
	noLeaks(t)
	ca := newCA(t)
	l := serve(t, identity(t, ca, pki.RoleAgent, "a1"), map[string]Handler{ALPNAgent: greet})
	_, err := ask(t, l, identity(t, ca, pki.RoleAgent, "a2").ClientConfig(ALPNAgent))
	require.Error(t, err)
}

func TestARefusedNodeIsKeptOut(t *testing.T) {
	noLeaks(t)
	ca := newCA(t)
	l := serve(t, identity(t, ca, pki.RoleManager, "m1"), map[string]Handler{ALPNAgent: greet})
	l.Refuse(func(p pki.Peer, certificate *x509.Certificate) error {
		require.Contains(t, certificate.URIs[0].String(), p.NodeID)
		switch p.NodeID {
		case "removed":
			return ErrRemoved
		case "early":
			return errors.New("not known yet")
		}
		return nil
	})
	_, err := ask(t, l, identity(t, ca, pki.RoleAgent, "a1").ClientConfig(ALPNAgent))
	require.NoError(t, err)
	for node, want := range map[string]*Refusal{
		"removed": {Reason: ErrRemoved.Error(), Final: true},
		"early":   {Reason: "not known yet"},
	} {
		credentials := identity(t, ca, pki.RoleAgent, node)
		sessionPair, err := Dial(t.Context(), l.Addr().String(), credentials, ALPNAgent)
		require.NoError(t, err)
		defer sessionPair.Close()
		control, err := sessionPair.Open(t.Context(), Control, nil)
		require.NoError(t, err)
		require.NoError(t, Write(control, &Hello{}))
		answer, err := Read(control)
		require.NoError(t, err)
		require.Equal(t, want, answer)
		_, err = ask(t, l, credentials.ClientConfig(ALPNRaft))
		require.Error(t, err)
	}
}

func TestRecheck_EndsTheConnectionsOfNodesThatAreRefusedNow(t *testing.T) {
	noLeaks(t)
	ca := newCA(t)
	one := identity(t, ca, pki.RoleManager, "m1")
	l := serve(t, one, map[string]Handler{ALPNAgent: func(_ context.Context, conn *tls.Conn, _ pki.Peer) {
		io.Copy(conn, conn)
		conn.Close()
	}})
	layer := NewRaftLayer(l, one, "m1:1")
	echo := func(conn *tls.Conn) error {
		conn.SetDeadline(time.Now().Add(patience))
		if _, err := conn.Write([]byte("x")); err != nil {
			return err
		}
		_, err := io.ReadFull(conn, make([]byte, 1))
		return err
	}
	dial := func(c *pki.Credentials, protocol string) *tls.Conn {
		conn, err := tls.Dial("tcp", l.Addr().String(), c.ClientConfig(protocol))
		require.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	stays, goes := dial(identity(t, ca, pki.RoleAgent, "stays"), ALPNAgent),
		dial(identity(t, ca, pki.RoleAgent, "goes"), ALPNAgent)
	require.NoError(t, echo(stays))
	require.NoError(t, echo(goes))
	manager := dial(identity(t, ca, pki.RoleManager, "goes"), ALPNRaft)
	accepted, err := layer.Accept()
	require.NoError(t, err)
	defer accepted.Close()
	l.Recheck() // nobody is refused yet
	l.Refuse(func(p pki.Peer, _ *x509.Certificate) error {
		if p.NodeID == "goes" {
			return errors.New("it is known no longer")
		}
		return nil
	})
	require.NoError(t, echo(goes))
	l.Recheck()
	require.Error(t, echo(goes))
	require.NoError(t, echo(stays))
	manager.SetDeadline(time.Now().Add(patience))
	_, err = manager.Read(make([]byte, 1))
	require.Error(t, err)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
}

func TestRaftLayer(t *testing.T) {
	noLeaks(t)
	ca := newCA(t)
	one := identity(t, ca, pki.RoleManager, "m1")
	l := serve(t, one, nil)
	layer := NewRaftLayer(l, one, "m1.example.org:7443")
	require.Equal(t, "m1.example.org:7443", layer.Addr().String(), "what the others dial")
	other := &RaftLayer{credentials: identity(t, ca, pki.RoleManager, "m2")}
	_, err := other.Dial("m3", l.Addr().String(), patience)
	require.ErrorContains(t, err, "is m1, not m3", "its answers would count as those of m3")
	out, err := other.Dial("m1", l.Addr().String(), patience)
	require.NoError(t, err)
	defer out.Close()
	in, err := layer.Accept()
	require.NoError(t, err)
	defer in.Close()
	_, err = out.Write([]byte("vote"))
	require.NoError(t, err)
	got := make([]byte, 4)
	_, err = io.ReadFull(in, got)
	require.NoError(t, err)
	require.Equal(t, "vote", string(got))

	require.NoError(t, layer.Close())
	require.NoError(t, layer.Close())
	_, err = layer.Accept()
	require.Error(t, err)
}

// slowClose interrupts Accept before it has released the port, as a TCP listener does.
type slowClose struct {
	net.Listener
	closing, released chan struct{}
}

func (l slowClose) Accept() (net.Conn, error) {
	<-l.closing
	return nil, net.ErrClosed
}

func (l slowClose) Close() error {
	close(l.closing)
	<-l.released
	return nil
}

func TestServe_ReleasesThePortBeforeItReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		port := slowClose{closing: make(chan struct{}), released: make(chan struct{})}
		ctx, cancel := context.WithCancel(t.Context())
		returned := make(chan error, 1)
		go func() { returned <- (&Listener{Listener: port}).Serve(ctx) }()
		cancel()
		synctest.Wait()
		early := len(returned) > 0
		close(port.released)
		require.False(t, early)
		require.NoError(t, <-returned)
	})
}
