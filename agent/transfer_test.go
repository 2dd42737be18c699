package agent

import (
	"context"
	"crypto/tls"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
	"kiosc/cluster/wire"
)

func TestTransfer_EndsWithItsLeadersTerm(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	m := w.newFakeManager("a")
	connected, closed := make(chan struct{}, 2), make(chan error, 2)
	m.listener.Handle(wire.ALPNTransfer, func(_ context.Context, conn *tls.Conn, _ pki.Peer) {
		defer conn.Close()
		connected <- struct{}{}
		// Shorter than the agent's own wait for a job, which would also close the connection.
		conn.SetReadDeadline(time.Now().Add(20 * time.Second))
		_, err := io.Copy(io.Discard, conn)
		closed <- err
	})
	w.start(w.config("", m.addr))
	session := m.session()
	invite := func(term uint64) (*wire.Refusal, error) {
		stream, err := session.conn.Open(t.Context(), wire.Transfer,
			wire.TransferHeader{Manager: m.id, Ticket: strings.Repeat("x", wire.TicketLength), Term: term})
		require.NoError(t, err)
		defer stream.Kill()
		return wire.ReadAs[*wire.Refusal](stream)
	}

	session.lead(5).inventory()
	_, err := invite(5)
	require.ErrorIs(t, err, io.EOF)
	receive(t, "the transfer connection", connected)

	session.lead(6).inventory()
	require.NoError(t, receive(t, "the end of the former leader's transfer", closed))
	refusal, err := invite(5)
	require.NoError(t, err)
	require.Contains(t, refusal.Reason, "no longer the leader")
}
