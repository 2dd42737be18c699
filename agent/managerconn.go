package agent

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"kiosc/cluster/wire"
)

const (
	dialTimeout  = 10 * time.Second
	helloTimeout = 20 * time.Second
	// infoTimeout is how much of that Docker gets to say what it is.
	infoTimeout = 5 * time.Second
)

// refusal is what a manager has said to this agent's hello. A final one doesn't change.
type refusal struct {
	reason string
	final  bool
}

func (r *refusal) Error() string { return "the manager rejected this agent: " + r.reason }

// errTwice says that there is a session with the manager already, by another address.
var errTwice = errors.New("a session with this manager already exists")

// managerConn is one session with one manager.
type managerConn struct {
	agent   *Agent
	address string // at which it was dialled
	session *wire.Session
	control *wire.Stream
	offer   *wire.HandoffOffer // nil for none
	renewed chan *wire.RenewAnswer
	drained chan struct{} // closed when the shutdown no longer waits for this manager
	hears   atomic.Bool   // how this agent stands by the CAs that the manager has told it

	writing sync.Mutex
}

// session has one session with the manager at address, from the dialling to its end. It calls admitted after the hello.
func (a *Agent) session(ctx context.Context, address string, admitted func()) error {
	session, err := a.connect(ctx, address)
	if err != nil {
		return err
	}
	defer session.Close()
	stop := context.AfterFunc(ctx, func() { session.Close() })
	defer stop()
	l := &managerConn{
		agent:   a,
		address: address,
		session: session,
		renewed: make(chan *wire.RenewAnswer, 1),
		drained: make(chan struct{}),
	}
	id := session.Peer().NodeID
	if !a.conns.claim(id, l) {
		return errTwice
	}
	defer a.conns.release(id, l)
	if err := l.hello(ctx); err != nil {
		return err
	}
	a.conns.up(id, l)
	admitted()
	a.logger.Info("connected to a manager", "manager", address)
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer session.Close()
	defer cancel()
	running.Go(func() {
		// Visitors' connections to containers, and a leader's orders and requests for figures.
		_ = session.ServeStreams(ctx, maxProxied, l.serve)
	})
	running.Go(func() { l.serveHandoff(ctx) })
	running.Go(func() { l.announceShutdown(ctx) })
	return l.listen()
}

func (a *Agent) connect(ctx context.Context, address string) (*wire.Session, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	session, err := wire.Dial(ctx, address, a.cfg.Credentials, wire.ALPNAgent)
	if err != nil {
		return nil, fmt.Errorf("starting a session with the manager %s: %w", address, err)
	}
	return session, nil
}

// hello introduces the agent. Docker may be away: its description then comes with a later session.
func (l *managerConn) hello(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	a := l.agent
	info := l.engineInfo(ctx)
	exposed := a.firewall.exposed(ctx)
	info.Exposed, info.ExposedMsg = exposed.String(), exposed
	control, err := l.session.Open(ctx, wire.Control, nil)
	if err != nil {
		return fmt.Errorf("opening the control stream: %w", err)
	}
	l.control = control
	control.SetDeadline(time.Now().Add(helloTimeout))
	err = wire.Write(control, &wire.Hello{
		Versions:     []uint16{wire.Version},
		Name:         a.cfg.Name,
		Build:        a.cfg.Build,
		Engine:       info,
		Labels:       a.cfg.Labels,
		TakesCAs:     true,
		Process:      a.process,
		HandsOver:    true,
		Architecture: runtime.GOARCH,
	})
	if err != nil {
		return fmt.Errorf("sending the hello message: %w", err)
	}
	answer, err := wire.Read(control)
	if err != nil {
		return fmt.Errorf("waiting for the manager's welcome message: %w", err)
	}
	switch m := answer.(type) {
	case *wire.Welcome:
		if own := a.cfg.Credentials.Peer().ClusterID; m.ClusterID != own {
			return fmt.Errorf("the manager belongs to cluster %s, but this agent belongs to %s", m.ClusterID, own)
		}
		l.offer = m.Handover
		a.conns.learn(l.session.Peer().NodeID, m.Managers)
	case *wire.Refusal:
		return &refusal{m.Reason, m.Final}
	default:
		return fmt.Errorf("the manager sent the unexpected response %T to the hello message", answer)
	}
	control.SetDeadline(time.Time{})
	return nil
}

// engineInfo is without content where Docker is away, or slow.
func (l *managerConn) engineInfo(ctx context.Context) wire.EngineInfo {
	ctx, cancel := context.WithTimeout(ctx, infoTimeout)
	defer cancel()
	info, err := l.agent.engine.Info(ctx)
	if err != nil {
		l.agent.logger.Debug("cannot read Docker's system information", "error", err)
	}
	return info
}

// listen takes what the manager says on the control stream.
func (l *managerConn) listen() error {
	for {
		msg, err := wire.Read(l.control)
		if err != nil {
			return fmt.Errorf("reading from the manager: %w", err)
		}
		switch m := msg.(type) {
		case *wire.Managers:
			l.agent.conns.learn(l.session.Peer().NodeID, m.Managers)
		case *wire.CAs:
			l.hears.Store(true)
			if err := l.agent.trust.tell(m); err != nil {
				return err
			}
		case *wire.RenewAnswer:
			select {
			case l.renewed <- m:
			default: // nobody has asked
			}
		default:
			return fmt.Errorf("unexpected message %T from a manager", msg)
		}
	}
}

func (l *managerConn) write(msg any) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.control.SetWriteDeadline(time.Now().Add(writeTimeout))
	return wire.Write(l.control, msg)
}

func (l *managerConn) serve(ctx context.Context, kind wire.Kind, raw []byte, stream *wire.Stream) {
	var to wire.ProxyHeader
	var head wire.OrdersHeader
	var usage wire.UsageHeader
	var resources wire.ResourcesHeader
	var invitation wire.TransferHeader
	switch {
	case kind == wire.Proxy && wire.DecodeHeader(raw, &to) == nil:
		l.agent.serveProxy(ctx, stream, to)
	case kind == wire.Orders && wire.DecodeHeader(raw, &head) == nil:
		l.agent.serveOrders(ctx, l.session, stream, head)
	case kind == wire.Usage && wire.DecodeHeader(raw, &usage) == nil:
		l.agent.serveUsage(ctx, stream, usage)
	case kind == wire.DockerResources && wire.DecodeHeader(raw, &resources) == nil:
		l.agent.serveResources(ctx, stream, resources)
	case kind == wire.Sizes:
		l.agent.serveSizes(ctx, stream)
	case kind == wire.Prune:
		l.agent.serveRemoval(ctx, stream)
	case kind == wire.ImageCheck:
		l.agent.serveImageCheck(ctx, stream)
	case kind == wire.Transfer && wire.DecodeHeader(raw, &invitation) == nil:
		l.agent.serveTransfer(ctx, stream, invitation)
	default:
		stream.Kill()
	}
}
