package agents

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/pki"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
)

// inviteTimeout limits the wait for an agent's transfer connection.
const inviteTimeout = 30 * time.Second

type ticket struct{ node, secret string }

// invitation passes an agent's transfer connection to the caller that waits for it.
type invitation struct {
	conn chan net.Conn
	done chan struct{}
}

// Run runs a job on a Docker host, over a connection of its own.
func (h *Hub) Run(ctx context.Context, node string, call transfer.Call) error {
	t := ticket{node, rand.Text()[:wire.TicketLength]}
	in := invitation{make(chan net.Conn, 1), make(chan struct{})}
	h.invitations.Store(t, in)
	defer close(in.done)
	defer h.invitations.Delete(t)
	conn, err := h.invite(ctx, t, in)
	if err != nil {
		return err
	}
	return call.Run(ctx, conn, h.cfg.Limiter)
}

func (h *Hub) invite(ctx context.Context, t ticket, in invitation) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, inviteTimeout)
	defer cancel()
	head := wire.TransferHeader{Manager: h.cfg.Self, Ticket: t.secret, Term: transfer.Term(ctx)}
	stream, err := h.Reach(ctx, t.node, wire.Transfer, head)
	if err != nil {
		return nil, err
	}
	defer stream.Kill()
	defer context.AfterFunc(ctx, stream.Kill)()
	switch refusal, err := wire.ReadAs[*wire.Refusal](stream); {
	case err == nil:
		return nil, msg.Error(msg.New("the Docker host cannot start a transfer: %s", refusal.Reason))
	case errors.Is(err, wire.ErrReset):
		return nil, transfer.ErrUnsupported
	case !errors.Is(err, io.EOF):
		return nil, waitingError(err)
	}
	select {
	case conn := <-in.conn:
		return conn, nil
	case <-ctx.Done():
		return nil, waitingError(ctx.Err())
	}
}

// ServeTransfer passes an agent's transfer connection to the job that has invited it, and waits for the job's end.
func (h *Hub) ServeTransfer(ctx context.Context, conn *tls.Conn, peer pki.Peer) {
	defer conn.NetConn().Close()
	secret := make([]byte, wire.TicketLength)
	conn.SetReadDeadline(time.Now().Add(inviteTimeout))
	if _, err := io.ReadFull(conn, secret); err != nil {
		return
	}
	conn.SetReadDeadline(time.Time{})
	found, invited := h.invitations.LoadAndDelete(ticket{peer.NodeID, string(secret)})
	if !invited {
		h.logger.Warn("an agent opened an unsolicited transfer connection", "node", peer.NodeID)
		return
	}
	in := found.(invitation)
	in.conn <- wire.Gathering(conn)
	select {
	case <-in.done:
	case <-ctx.Done():
	}
}
