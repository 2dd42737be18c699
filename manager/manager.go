// Package manager wires the components of a manager node together, starts them in order and stops them in reverse.
//
// It owns the data directory and the listeners. Features live in its subpackages.
//
// Invariants:
//   - Everything that New or Run started has stopped when Run returns.
//   - Only one process uses a data directory.
package manager

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/handoff"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
	"kiosc/manager/api"
	"kiosc/manager/auth"
	"kiosc/manager/control/agents"
	"kiosc/manager/control/bundlestore"
	"kiosc/manager/control/diskusage"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/control/imagearchive"
	"kiosc/manager/control/operation"
	"kiosc/manager/control/snapshots"
	"kiosc/manager/control/supply"
	"kiosc/manager/control/tasks"
	"kiosc/manager/control/usage"
	"kiosc/manager/control/visits"
	"kiosc/manager/external/oidc"
	"kiosc/manager/node/backup"
	"kiosc/manager/node/bootstrap"
	"kiosc/manager/node/contentstore"
	"kiosc/manager/node/datadir"
	"kiosc/manager/node/disk"
	"kiosc/manager/node/health"
	"kiosc/manager/node/keys"
	"kiosc/manager/node/liveconfig"
	"kiosc/manager/node/membership"
	"kiosc/manager/node/peers"
	"kiosc/manager/service"
	"kiosc/manager/service/notices"
	"kiosc/manager/service/people"
	"kiosc/manager/web/acme"
	"kiosc/manager/web/adminsocket"
	"kiosc/proxy"
)

const (
	// firstLeader bounds the first start of a cluster. A cluster of one elects itself within two seconds.
	firstLeader = 30 * time.Second
	// transferTimeout bounds the attempt of a leader that stops to make another manager lead at once.
	transferTimeout = 3 * time.Second
	// maxBody bounds the body of a request to Kiosc's own pages and API, in bytes. Apps have no such limit.
	maxBody = 16 << 20
)

// Manager is one running manager.
type Manager struct {
	cfg         Config // as the manager was started
	settings    *liveconfig.Config[Config]
	lock        io.Closer
	own         keys.Own // what this manager proves itself and seals with
	cluster     *wire.Listener
	web         net.Listener
	certificate *proxy.Certificate // nil for plain HTTP
	plain       net.Listener       // nil for none; leads to web
	appOrigin   *proxy.AppOrigin   // nil if apps have subdomains
	appPort     appPort
	admin       net.Listener
	handoff     *handoff.Listener // nil for none, for the reason noHandoff
	noHandoff   string
	metrics     net.Listener // nil for none
	bundles     *bundlestore.Store
	disk        *disk.Monitor
	store       *state.Store
	content     *contentstore.Service
	archive     *imagearchive.Archive
	node        *consensus.Node
	health      *health.Health
	peers       *peers.Peers
	hub         *agents.Hub
	operations  *operation.Executor
	dispatcher  *dispatch.Dispatcher
	snapshots   *snapshots.Controller // must exist before the dispatcher
	nodes       *membership.Controller
	rotator     *keys.Rotator
	acme        *acme.Manager // nil where no CA issues the web port's certificate
	service     *service.Services
	backups     *backup.Service
	notices     *notices.Sender
	tasks       *tasks.Runner
	visits      *visits.Tracker
	reads       *visits.Reads
	usage       *usage.Collector
	diskUsage   *diskusage.Collector
	openID      *oidc.Client // nil for none
	api         *api.API
	directories []people.DirectoryWithRules
	traced      func(proxy.Trace) // nil where nobody traces requests
	closers     []func()          // of the directories and of traces

	// FirstPassword is the generated password of the first admin; empty after the first start.
	FirstPassword string
	// FirstStart reports that this start has created the cluster and its first admin.
	FirstStart bool
}

// New opens the data directory and the listeners and brings the state up, so that every mistake in the settings shows
// here. The caller must call Run, which also closes everything.
func New(ctx context.Context, cfg Config) (_ *Manager, err error) {
	m := &Manager{cfg: cfg}
	defer func() {
		if err != nil {
			m.close()
		}
	}()
	if m.lock, err = datadir.Lock(cfg.DataDir); err != nil {
		return nil, err
	}
	if err := m.openDirectories(); err != nil {
		return nil, err
	}
	if err := m.openOpenID(); err != nil {
		return nil, err
	}
	if err := m.openTracer(); err != nil {
		return nil, err
	}
	if err := m.listenWeb(); err != nil {
		return nil, err
	}
	var first *pki.CA
	m.own, first, err = bootstrap.Identify(ctx, bootstrap.Config{
		DataDir:   cfg.DataDir,
		Bootstrap: cfg.Bootstrap,
		Join:      cfg.Join,
		Token:     cfg.Token,
		Name:      cfg.Name,
		Version:   cfg.Version,
		Address:   m.advertised(),
		CertLife:  cfg.CertLife,
		Logger:    cfg.Logger,
	})
	if err != nil {
		return nil, err
	}
	if m.cluster, err = wire.Listen(cfg.ClusterListen, m.own.Credentials, cfg.Logger); err != nil {
		return nil, listenError(cfg.ClusterListen, err)
	}
	if err := m.openState(first != nil); err != nil {
		return nil, err
	}
	m.handoff, m.noHandoff = agents.ListenHandoff(!cfg.NoHandoff, m.path(datadir.HandoffFile), m.node.ID(), cfg.Logger)
	if err := m.assemble(); err != nil {
		return nil, err
	}
	if first != nil {
		wait, cancel := context.WithTimeout(ctx, firstLeader)
		defer cancel()
		if err := m.node.WaitLeader(wait); err != nil {
			return nil, err
		}
		if err := m.initialize(wait, first); err != nil {
			return nil, err
		}
	}
	if m.admin, err = adminsocket.Listen(m.path(datadir.SocketFile)); err != nil {
		return nil, err
	}
	if cfg.MetricsListen != "" {
		if m.metrics, err = net.Listen("tcp", cfg.MetricsListen); err != nil {
			return nil, listenError(cfg.MetricsListen, err)
		}
	}
	if err := m.listenAppsAsConfigured(); err != nil {
		return nil, err
	}
	return m, nil
}

// assemble puts together what works on the state.
func (m *Manager) assemble() error {
	cfg := m.cfg
	m.operations = operation.New(operation.Config{
		Node:    m.node,
		Call:    m.peers.Call,
		CatchUp: func(ctx context.Context) error { return m.hub.CatchUp(ctx) }, // the hub is created later
		Logger:  cfg.Logger,
	})
	m.content = contentstore.New(contentstore.Config{
		Node:       m.node,
		Keys:       m.own.Keys,
		Disk:       m.disk,
		ClusterID:  m.own.Credentials.Peer().ClusterID,
		DataDir:    cfg.DataDir,
		Operations: m.operations,
		Settings:   func() contentstore.Settings { return m.now().Store },
		Call:       m.peers.Call,
		Logger:     cfg.Logger,
	})
	m.assembleDispatch()
	m.health = health.New(m.node)
	m.rotator = keys.New(keys.Config{
		Own:     m.own,
		Node:    m.node,
		Call:    m.peers.Call,
		Agents:  m.hub,
		Dropped: m.cluster.Recheck,
		Logger:  cfg.Logger,
	})
	m.nodes = membership.New(membership.Config{
		Node:        m.node,
		Health:      m.health,
		Peers:       m.peers,
		Hub:         m.hub,
		Dispatcher:  m.dispatcher,
		Credentials: m.own.Credentials,
		Keys:        m.own.Keys,
		CA:          m.rotator.CA,
		CertLife:    cfg.CertLife,
		Logger:      cfg.Logger,
		Self:        state.Node{Name: cfg.Name, Version: cfg.Version, Address: m.advertised()},
		Disk:        m.disk,
		Warnings:    m.warnings,
		Settings:    m.settings.Hashes,
		Fixed:       cfg.Fixed,
		TaskRuns:    func() map[string]wire.TaskRun { return m.tasks.Repeated() },
		LastUsage:   func() map[string]time.Time { return m.usage.Heard() },
	})
	m.openACME()
	m.usage = usage.New(usage.Config{Store: m.store, Reach: m.hub.Reach, Leader: m.node.Leader, Self: m.node.ID(),
		Call: m.peers.Call, Every: cfg.UsageInterval, Logger: cfg.Logger})
	m.diskUsage = &diskusage.Collector{Node: m.node, Reach: m.hub.Reach, Logger: cfg.Logger}
	m.peers.Handle(peers.Handlers{Take: m.node.Take, Call: m.called, Open: m.hub.Open,
		Told: func(from string, msg any) {
			m.nodes.Told(from, msg)
			m.hub.Told(from, msg)
			m.dispatcher.Told(msg)
			m.tasks.Told(from, msg)
		}, Left: m.hub.Left})
	m.cluster.Refuse(m.nodes.Refuse)
	m.visits = visits.NewTracker(m.node, m.store.LastAccessOf, cfg.Logger)
	m.reads = visits.NewReads(m.node, m.store, cfg.Logger)
	m.tasks = tasks.New(tasks.Config{Node: m.node, Operations: m.operations, Peers: m.peers,
		Self: m.own.Credentials.Peer().NodeID, Schedules: cfg.Schedules, Settle: settle, Logger: cfg.Logger})
	m.backups = &backup.Service{
		Node:      m.node,
		Keys:      m.own.Keys,
		Disk:      m.disk,
		Content:   m.content,
		ClusterID: m.own.Credentials.Peer().ClusterID,
		Version:   cfg.Version,
		DataDir:   cfg.DataDir,
		Logger:    cfg.Logger,
		Scheduled: cfg.Backups,
	}
	m.service = m.newServices()
	m.notices = m.newNotices()
	return m.registerTasks()
}

// assembleDispatch puts together what works with Docker hosts.
func (m *Manager) assembleDispatch() {
	cfg := m.cfg
	m.hub = agents.New(agents.Config{
		Node:      m.node,
		Store:     m.store,
		Mesh:      m.peers,
		Self:      m.node.ID(),
		Limiter:   transfer.NewLimiter(func() int64 { return m.now().TransferLimit }),
		Managers:  m.managers,
		Renew:     func(peer pki.Peer, csr []byte) ([]byte, error) { return m.nodes.Renew(peer, csr) },
		Grace:     func() time.Duration { return max(m.now().NodeGrace, dispatch.MinGrace) },
		FileHost:  cfg.Site.Files.Host(),
		FileRead:  func(instance string, f *state.File) error { return m.service.Files.NoteAppRead(instance, f) },
		Scarce:    func() bool { return m.nodes.Scarce() },
		Logger:    cfg.Logger,
		Handoff:   m.handoff,
		NoHandoff: m.noHandoff,
	})
	m.assembleArchive()
	m.assembleSnapshots()
	m.dispatcher = dispatch.New(dispatch.Config{
		Node:       m.node,
		Self:       m.node.ID(),
		Store:      m.store,
		Agents:     m.hub,
		Transfers:  m.hub,
		Supply:     supply.Sources{Images: m.archive.Load, Bundles: m.bundles, Dependencies: m.newInstaller()},
		Snapshots:  m.snapshots,
		Tell:       m.peers.Tell,
		Key:        m.own.Keys,
		LastSeen:   func(node string) dispatch.LastContact { return m.nodes.HostSeen(node) },
		Scarce:     func() bool { return m.nodes.Scarce() },
		Settings:   cfg.dispatchSettings(),
		AppsAtRoot: cfg.Web.Apps != nil,
		FileHost:   cfg.Site.Files.Host(),
		Logger:     cfg.Logger,
	})
}

// initialize makes what a new cluster has, which begins with this manager.
func (m *Manager) initialize(ctx context.Context, ca *pki.CA) error {
	m.FirstStart = true
	password := m.cfg.AdminPassword
	if password == "" {
		m.FirstPassword = people.NewPassword()
		password = m.FirstPassword
	}
	return bootstrap.Initialize(ctx, m.node, m.own, ca, password)
}

// checkKeys refuses to go on with the key of another cluster than that of the state.
func (m *Manager) checkKeys() error { return m.own.CheckState(m.store) }

// managers lists where all managers are.
func (m *Manager) managers() []wire.ManagerAddress { return membership.Addresses(m.node) }

func (m *Manager) path(name string) string { return filepath.Join(m.cfg.DataDir, name) }

func listenError(addr string, err error) error {
	return fmt.Errorf("cannot listen on %s: %w; choose another address or stop the process that uses it", addr, err)
}

// openState begins Raft with an empty state, which it fills from its snapshot and log. Only the first manager of a new
// cluster makes a Raft cluster; any other without a log waits for the leader to send it one.
func (m *Manager) openState(first bool) (err error) {
	if err := os.Remove(m.path(datadir.StateFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("clearing the state file: %w", err)
	}
	if m.store, err = state.Open(m.path(datadir.StateFile)); err != nil {
		return err
	}
	m.settings = liveconfig.New(liveconfig.Options[Config]{
		Store:   m.store,
		Initial: &m.cfg,
		With:    m.cfg.With,
		Hashes:  func(c *Config) map[string]uint32 { return c.Settings },
		Logger:  m.cfg.Logger,
	})
	m.disk = disk.New(m.cfg.DataDir, m.cfg.DiskMark, m.store.Size, m.cfg.Logger)
	m.peers = peers.New(peers.Config{
		Credentials: m.own.Credentials,
		Build:       m.cfg.Version,
		Address:     m.advertised(),
		Managers:    m.managers,
		First:       func() []any { return []any{m.nodes.Status(), m.hub.Agents()} },
		Logger:      m.cfg.Logger,
	})
	m.node, err = consensus.Open(consensus.Config{
		Dir:           m.path(datadir.RaftDir),
		NodeID:        m.own.Credentials.Peer().NodeID,
		Store:         m.store,
		Layer:         wire.NewRaftLayer(m.cluster, m.own.Credentials, m.advertised()),
		Where:         m.peers.Where,
		Logger:        m.cfg.Logger,
		Bootstrap:     first,
		Log:           m.cfg.RaftLog,
		Forward:       m.peers,
		Room:          m.disk.Check,
		Multiplier:    m.cfg.RaftMultiplier,
		NoCommitHints: m.cfg.NoCommitHints,
	})
	if err != nil {
		return err
	}
	return m.checkKeys()
}

// advertised is where other nodes reach this manager.
func (m *Manager) advertised() string {
	if m.cfg.Advertise != "" {
		return m.cfg.Advertise
	}
	address := m.cfg.ClusterListen
	if m.cluster != nil {
		address = m.cluster.Addr().String()
	}
	return wire.Reachable(address)
}

// Service is this manager's use cases.
func (m *Manager) Service() *service.Services { return m.service }

// StateReads returns the number of keys that this manager has read from its state, for tests.
func (m *Manager) StateReads() int64 { return m.store.Reads() }

// ContentStore is this manager's access to the content store.
func (m *Manager) ContentStore() *contentstore.Service { return m.content }

// Addr is where browsers reach this manager; ClusterAddr where agents do.
func (m *Manager) Addr() string        { return m.web.Addr().String() }
func (m *Manager) ClusterAddr() string { return m.cluster.Addr().String() }

// AgentToken is the token with which agents join.
func (m *Manager) AgentToken(ctx context.Context) (string, error) {
	return m.service.Site.JoinToken(ctx, auth.Operator(), string(pki.RoleAgent), false)
}

// ReclaimAgent lets an agent in this process take its former place after a restore. See membership.Controller.
func (m *Manager) ReclaimAgent(ctx context.Context, name, dir string) error {
	return m.nodes.ReclaimAgent(ctx, name, dir)
}

// MetricsAddr is where Prometheus reads; empty for nowhere.
func (m *Manager) MetricsAddr() string {
	if m.metrics == nil {
		return ""
	}
	return m.metrics.Addr().String()
}

// lead is what this manager does while it leads. It returns when ctx has ended and everything it started has.
func (m *Manager) lead(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, part := range []func(context.Context){
		m.operations.Lead, m.snapshots.Lead, m.diskUsage.Lead,
		m.nodes.Supervise, m.rotator.Lead, m.tasks.Lead, m.usage.Run, m.keepLogLimits, m.notices.Lead} {
		running.Add(1)
		go func() {
			defer running.Done()
			part(ctx)
		}()
	}
	m.dispatcher.Change(m.now().dispatchSettings())
	if m.rotator.AwaitKeys(ctx) { // or starts would fail for secrets that can't be opened
		m.dispatcher.Run(ctx)
	}
}

func (m *Manager) close() {
	var errs []error
	for _, c := range m.closers {
		c()
	}
	if m.admin != nil {
		errs = append(errs, m.admin.Close())
	}
	if m.handoff != nil {
		errs = append(errs, m.handoff.Close())
	}
	if m.metrics != nil {
		errs = append(errs, m.metrics.Close())
	}
	if m.web != nil {
		errs = append(errs, m.web.Close())
	}
	errs = append(errs, m.appPort.close())
	if m.plain != nil {
		errs = append(errs, m.plain.Close())
	}
	if m.node != nil {
		errs = append(errs, m.node.Close())
	}
	if m.cluster != nil {
		errs = append(errs, m.cluster.Close())
	}
	if m.store != nil {
		errs = append(errs, m.store.Close())
	}
	if m.lock != nil {
		errs = append(errs, m.lock.Close())
	}
	for _, err := range errs {
		if err != nil && !errors.Is(err, net.ErrClosed) {
			m.cfg.Logger.Warn("closing", "error", err)
		}
	}
}

// called serves what other managers call.
func (m *Manager) called(ctx context.Context, from, method string, body []byte) ([]byte, error) {
	switch {
	case tasks.Serves(method):
		return m.tasks.Call(ctx, method, body)
	case agents.Serves(method):
		return m.hub.Call(ctx, method, body)
	case contentstore.Serves(method):
		return m.content.Serve(ctx, method, body)
	case method == peers.MethodLook:
		return m.peers.Look(ctx, body)
	case method == operation.Method:
		return m.operations.Serve(body)
	case method == keys.Method:
		return m.rotator.Serve(from, body)
	case method == snapshots.Method:
		return m.snapshots.Serve(ctx, body)
	case method == usage.Method:
		return m.usage.Serve(body)
	}
	return m.nodes.Call(ctx, from, method, body)
}
