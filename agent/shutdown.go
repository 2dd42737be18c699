package agent

import (
	"context"
	"time"

	"kiosc/cluster/wire"
)

// drain has the managers route requests to other replicas, and waits for the requests in progress. The agent still
// accepts connections meanwhile, because an app may have no other instance.
func (a *Agent) drain() {
	a.logger.Info("stopping after pending app requests have finished", "timeout", a.cfg.ShutdownTimeout)
	deadline := time.Now().Add(a.cfg.ShutdownTimeout)
	close(a.stopping)
	for _, conn := range a.conns.all() {
		select {
		case <-conn.drained:
		case <-time.After(time.Until(deadline)):
		}
	}
	// This covers streams, relayed requests and older managers.
	a.traffic.settle(time.Until(deadline))
	if waiting := a.traffic.waited.Load() + a.traffic.poll(); waiting > 0 {
		a.logger.Warn("closing the remaining connections to apps", "waiting", waiting)
	}
}

// announceShutdown notifies the manager when the agent begins to stop, and waits for its response.
func (l *managerConn) announceShutdown(ctx context.Context) {
	defer close(l.drained)
	select {
	case <-l.agent.stopping:
	case <-ctx.Done():
		return
	}
	stream, err := l.session.Open(ctx, wire.Shutdown, nil)
	if err != nil {
		return // the session has ended
	}
	defer stream.Kill()
	_ = stream.Wait()
}
