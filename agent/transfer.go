package agent

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
)

// transferHandlers returns the jobs that managers can run on this host.
func (a *Agent) transferHandlers() transfer.Handlers {
	h := make(transfer.Handlers)
	a.handleImageJobs(h)
	a.volumes.Register(h)
	a.bundles.Register(h)
	transfer.Handle(h, a.install)
	transfer.Handle(h, a.buildEnvironment)
	a.handleSnapshotJobs(h)
	transfer.Handle(h, a.restoreSnapshotPath)
	return h
}

// serveTransfer accepts a manager's invitation, and runs its job.
func (a *Agent) serveTransfer(ctx context.Context, invitation *wire.Stream, head wire.TransferHeader) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if head.Term != 0 {
		defer context.AfterFunc(a.during(head.Term), cancel)()
	}
	conn, err := a.dialTransfer(ctx, head)
	if err != nil {
		invitation.SetWriteDeadline(time.Now().Add(writeTimeout))
		err = errors.Join(err, wire.Write(invitation, &wire.Refusal{Reason: err.Error()}))
	}
	invitation.Close()
	if err == nil {
		a.sizes.MakeRoom(ctx) // an export or a move may be the only way to free a full disk
		err = a.transferHandlers().Serve(ctx, conn)
	}
	if err != nil && ctx.Err() == nil {
		a.logger.Warn("a transfer failed", "error", err)
	}
}

func (a *Agent) dialTransfer(ctx context.Context, head wire.TransferHeader) (net.Conn, error) {
	if head.Term != 0 && a.during(head.Term).Err() != nil {
		return nil, errors.New("the manager is no longer the leader")
	}
	address := a.conns.addressOf(head.Manager)
	if address == "" {
		return nil, errors.New("the agent has no direct connection to the manager")
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := wire.DialTLS(ctx, address, a.cfg.Credentials, wire.ALPNTransfer)
	if err != nil {
		return nil, err
	}
	if _, err := io.WriteString(conn, head.Ticket); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return wire.Gathering(conn), nil
}
