package manager

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"

	"kiosc/cluster/wire"
	"kiosc/manager/external/metrics"
	"kiosc/manager/node/datadir"
	"kiosc/proxy"
)

// parts are what runs beside each other and stops together. A part that fails has all others stop, too.
type parts struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	failed  chan<- error // has room for the first failure
}

func newParts(failed chan<- error) *parts {
	p := &parts{failed: failed}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

func (p *parts) run(f func(context.Context) error) {
	p.running.Go(func() {
		if err := f(p.ctx); err != nil && p.ctx.Err() == nil {
			select {
			case p.failed <- err:
			default:
			}
		}
	})
}

// stop returns when all parts have ended.
func (p *parts) stop() {
	p.cancel()
	p.running.Wait()
}

// Run serves until ctx ends or something can't go on, then stops everything and closes the data directory. A stop is in
// order: load balancers hear of it first, then requests end, and what these need ends last.
func (m *Manager) Run(ctx context.Context) error {
	defer m.close()
	app, front, err := m.front()
	if err != nil {
		return err
	}
	failed := make(chan error, 1)
	web, reports, rest := newParts(failed), newParts(failed), newParts(failed)
	m.runRest(rest, front)
	reports.run(m.visits.Run)
	reports.run(m.reads.Run)
	reports.run(m.service.People.RecordUses)
	web.run(func(ctx context.Context) error {
		m.awaitCluster(ctx)
		return front.Serve(ctx, m.web)
	})
	if m.plain != nil {
		web.run(func(ctx context.Context) error { return m.servePlain(ctx, app) })
	}
	context.AfterFunc(web.ctx, m.api.Close)
	web.run(m.serveAdmin)

	select {
	case <-ctx.Done():
		err = m.withdraw(front, failed)
	case err = <-failed:
		m.health.Stop()
	}
	web.stop()
	reports.stop()         // with their last words to the leader
	m.transferLeadership() // again, as this manager may have been elected meanwhile
	rest.stop()
	if err := app.Shutdown(); err != nil {
		m.cfg.Logger.Warn("the web server did not stop cleanly", "error", err)
	}
	if errors.Is(err, wire.ErrRemoved) {
		if err := os.WriteFile(m.path(datadir.RemovedFile), nil, 0o600); err != nil {
			m.cfg.Logger.Error("cannot record the removal of this manager", "error", err)
		}
	}
	return err
}

// runRest runs what requests need, and what goes on without any.
func (m *Manager) runRest(rest *parts, front *proxy.Server) {
	m.cluster.Handle(wire.ALPNAgent, m.hub.Serve)
	m.cluster.Handle(wire.ALPNTransfer, m.hub.ServeTransfer)
	m.cluster.Handle(wire.ALPNJoin, m.nodes.ServeJoin)
	m.cluster.Handle(wire.ALPNPeer, m.peers.Serve)
	for _, part := range []func(context.Context) error{
		m.cluster.Serve, m.disk.Run, m.content.Run, m.peers.Run, m.nodes.Run, m.nodes.Removed,
		m.nodes.Report, m.nodes.Yield, m.rotator.Run, m.hub.Keep, m.catchUp, m.followSettings, m.node.Failed,
		m.operations.Run, m.snapshots.WatchRestic, m.backups.Probe} {
		rest.run(part)
	}
	rest.run(func(ctx context.Context) error { m.node.Lead(ctx, m.lead); return nil })
	if m.handoff != nil {
		rest.run(m.handoff.Serve)
	}
	if m.certificate != nil {
		rest.run(func(ctx context.Context) error { m.certificate.Watch(ctx); return nil })
	}
	if m.openID != nil {
		rest.run(m.openID.Run)
	}
	if m.metrics != nil {
		all := metrics.New(m.store, m.cfg.Version, m.cfg.Logger, m.node, m.health, m.hub, m.nodes, m.service.People,
			m.dispatcher, m.tasks, front, m.disk, m.diskUsage, m.content, m.snapshots, m.recovery(),
			m.maintenanceMetrics())
		rest.run(func(ctx context.Context) error { return all.Serve(ctx, m.metrics) })
	}
}

// catchUp brings this manager to what the cluster has confirmed. Only then it has the state for certain.
func (m *Manager) catchUp(ctx context.Context) error {
	if err := m.node.CatchUp(ctx); err != nil {
		return err
	}
	return m.checkKeys()
}

const (
	// firstContact is how long visitors of a manager that has just been started wait for it to find a leader, and
	// firstState for the state that this one has. Usually both are there within a second.
	firstContact = 5 * time.Second
	firstState   = 15 * time.Second
)

// awaitCluster lets the first connections wait until this manager has caught up: load balancers that don't ask whether
// it is ready send requests as soon as it listens.
func (m *Manager) awaitCluster(ctx context.Context) {
	within := func(limit time.Duration, wait func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return wait(ctx)
	}
	err := within(firstContact, m.node.WaitLeader)
	if err == nil {
		err = within(firstState, m.node.CatchUp)
	}
	if err != nil {
		m.cfg.Logger.Debug("serving before this manager has caught up", "error", err)
	}
}

// withdraw has others take over while this manager still serves: another one leads, and load balancers are given the
// time to see that this one is no longer ready. It returns early with the error of a part that fails.
func (m *Manager) withdraw(front *proxy.Server, failed <-chan error) error {
	m.cfg.Logger.Info("stopping", "delay", m.cfg.ShutdownDelay, "timeout", m.cfg.ShutdownTimeout)
	m.health.Stop()
	front.Drain()
	delay := time.NewTimer(m.cfg.ShutdownDelay)
	defer delay.Stop()
	m.transferLeadership()
	select {
	case <-delay.C:
		return nil
	case err := <-failed:
		return err
	}
}

// transferLeadership makes another manager lead at once, where this one leads and there is another: without it, nothing
// could be written until the others have noticed.
func (m *Manager) transferLeadership() {
	ctx, cancel := context.WithTimeout(context.Background(), transferTimeout)
	defer cancel()
	if len(m.managers()) < 2 {
		return
	}
	if err := m.node.TransferLeadership(ctx); err != nil {
		m.cfg.Logger.Debug("no other manager could take over", "error", err)
	}
}
