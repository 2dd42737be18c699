package agents

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/handoff"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

const (
	// maxLogStreams bounds the Docker containers of one node whose logs come in at once.
	maxLogStreams = 4096
	// maxFileStreams bounds the small files that one node fetches at once.
	maxFileStreams = 64
	// helloTimeout bounds how long a new agent may take to introduce itself, and the question whether it is the node.
	helloTimeout = 15 * time.Second
	// writeTimeout bounds each message to an agent.
	writeTimeout = 30 * time.Second
	// registerEvery is the wait before a description that could not be stored is tried again.
	registerEvery = 2 * time.Second
)

// session is one connection with one agent, from its Hello on.
type session struct {
	hub    *Hub
	tunnel *wire.Session
	peer   pki.Peer
	key    []byte // its public key's KeySum
	node   string
	hello  *wire.Hello
	began  time.Time // when it became the node's
	logger *slog.Logger
	trust  trust
	// handoff is nil where this manager takes no sockets; tunnelled is why the agent hands none over.
	handoff   *handoff.Invitation
	tunnelled atomic.Pointer[string]

	silent, stopping bool // guarded by hub.mu
	requests         int  // in progress, without endless streams; guarded by hub.visits.mu

	outbox  chan any   // messages that wait to be written to control
	writing sync.Mutex // one writer on control at a time
	control *wire.Stream
}

// outboxSize bounds the messages that wait for one agent. One that reads too slowly is cut off, and hears all when it
// is back.
const outboxSize = 16

// send queues a message for the agent, without waiting.
func (s *session) send(msg any) {
	select {
	case s.outbox <- msg:
	default:
		s.tunnel.Close()
	}
}

// admit reads the agent's Hello and lets it in if it is a node of the cluster.
func (s *session) admit(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	kind, _, control, err := s.tunnel.Accept(ctx)
	if err != nil {
		return fmt.Errorf("waiting for the control stream: %w", s.orHungUp(err))
	}
	if kind != wire.Control {
		return fmt.Errorf("the first stream has kind %d", kind)
	}
	s.control = control
	control.SetReadDeadline(time.Now().Add(helloTimeout))
	if s.hello, err = wire.ReadAs[*wire.Hello](control); err != nil {
		return fmt.Errorf("reading the agent's hello: %w", s.orHungUp(err))
	}
	control.SetReadDeadline(time.Time{})
	version, ok := wire.Negotiate(s.hello.Versions)
	if !ok {
		return s.refuse(fmt.Sprintf("This manager uses protocol version %d, but the agent uses %v. Upgrade the older "+
			"one to a compatible version of Kiosc.", wire.Version, s.hello.Versions))
	}
	if err := s.awaitNode(ctx); err != nil {
		return err
	}
	if err := s.hub.claimNode(ctx, s); err != nil {
		return s.refuse(err.Error())
	}
	welcome := &wire.Welcome{
		Version:   version,
		ClusterID: s.peer.ClusterID,
		NodeID:    s.node,
		Managers:  s.hub.cfg.Managers(),
	}
	if s.handoff != nil {
		welcome.Handover = s.handoff.Offer
	}
	return s.write(welcome)
}

// errHungUp is what an agent does that stops, or that has reached this manager by two addresses.
var errHungUp = errors.New("the agent closed the connection")

func (s *session) orHungUp(err error) error {
	select {
	case <-s.tunnel.Done():
		return fmt.Errorf("%w: %w", errHungUp, err)
	default:
		return err
	}
}

func (s *session) refuse(reason string) error {
	return errors.Join(errors.New("refused: "+reason), s.write(&wire.Refusal{Reason: reason}))
}

// awaitNode makes sure that the node belongs to the cluster. One that has just joined may be known to other managers
// first.
func (s *session) awaitNode(ctx context.Context) error {
	nodes, stop := s.hub.store.Watch(state.TopicNodes)
	defer stop()
	for {
		var there, revoked bool
		err := s.hub.store.View(func(tx *state.Tx) (err error) {
			_, there, err = tx.Node(s.node)
			revoked = tx.Revoked(s.node)
			return err
		})
		switch {
		case err != nil:
			return err
		case revoked:
			return errors.Join(wire.ErrRemoved, s.write(&wire.Refusal{Reason: wire.ErrRemoved.Error(), Final: true}))
		case there:
			return nil
		}
		select {
		case <-nodes:
		case <-ctx.Done():
			return s.refuse("This manager does not know the node. If it has just joined, try again in a few seconds.")
		}
	}
}

func (s *session) write(msg any) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.control.SetWriteDeadline(time.Now().Add(writeTimeout))
	return wire.Write(s.control, msg)
}

// run serves the session until it ends. It returns after everything it started has.
func (s *session) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { s.tunnel.Close() })
	defer stop()
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { s.empty(ctx) })
	running.Go(func() { s.accept(ctx, &running) })
	running.Go(func() { s.register(ctx) })
	err := s.listen()
	cancel()
	s.tunnel.Close()
	return err
}

// empty writes what is in the outbox until ctx ends.
func (s *session) empty(ctx context.Context) {
	for {
		select {
		case msg := <-s.outbox:
			if s.write(msg) != nil {
				s.tunnel.Close()
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// listen handles what the agent says on the control stream.
func (s *session) listen() error {
	for {
		msg, err := wire.Read(s.control)
		if err != nil {
			return fmt.Errorf("reading from the agent: %w", err)
		}
		switch m := msg.(type) {
		case *wire.RenewRequest:
			if err := s.renew(m); err != nil {
				return err
			}
		case *wire.Trusting:
			s.noteTrust(m)
		case *wire.HandoffFailed:
			s.tunnelled.Store(&m.Reason)
		default:
			return fmt.Errorf("unexpected message %T from an agent", msg)
		}
	}
}

func (s *session) renew(request *wire.RenewRequest) (err error) {
	answer := &wire.RenewAnswer{}
	if answer.Certificate, err = s.hub.cfg.Renew(s.peer, request.CSR); err != nil {
		s.logger.Error("cannot renew an agent's certificate", "error", err)
		answer.Refused = "The manager could not renew the certificate. See its log for details."
	} else {
		s.logger.Info("renewed an agent's certificate", "name", s.hello.Name)
	}
	return s.write(answer)
}

// register brings the node's description in the state up to date, as soon as that is possible. The architecture has
// to wait for its feature level.
func (s *session) register(ctx context.Context) {
	for ctx.Err() == nil {
		level, _ := s.hub.store.FeatureLevel() // description reports the error
		changed, err := s.description()
		if err == nil && changed != nil {
			_, err = s.hub.node.Propose(ctx, &state.NodeRegistered{Node: *changed})
		}
		if err == nil && (level >= state.Level7 || s.hello.Architecture == "") {
			return
		}
		if err != nil && fault.CodeOf(err) != fault.Unavailable {
			s.logger.Warn("cannot store an agent's node description", "error", err)
			return
		}
		_ = backoff.Sleep(ctx, registerEvery)
	}
}

// errOtherEngine says that an agent has another Docker Engine than its node is known to have. Its description counts
// once the leader has made that engine the node's.
var errOtherEngine = fault.New(fault.Unavailable, "The agent's Docker Engine differs from the one registered for "+
	"this node.")

// description is the node as its agent describes it, nil where the state says the same.
func (s *session) description() (*state.Node, error) {
	var old state.Node
	var there bool
	var level state.FeatureLevel
	err := s.hub.store.View(func(tx *state.Tx) (err error) {
		old, there, err = tx.Node(s.node)
		level = tx.FeatureLevel()
		return err
	})
	if err != nil || !there {
		return nil, err
	}
	news, h := old, s.hello
	if old.EngineID != "" && h.Engine.ID != "" && h.Engine.ID != old.EngineID {
		return nil, errOtherEngine
	}
	news.Name, news.Version, news.Labels = h.Name, h.Build, h.Labels
	if h.Engine.Version != "" {
		news.DockerVersion, news.NetworkMode = h.Engine.Version, h.Engine.NetworkMode
		news.CPUs, news.MemoryBytes, news.Exposed, news.ExposedMsg = h.Engine.CPUs, h.Engine.MemoryBytes,
			h.Engine.Exposed, h.Engine.ExposedMsg
	}
	if old.EngineID == "" && level >= 1 {
		news.EngineID = h.Engine.ID
	}
	if level >= state.Level7 {
		news.Architecture = h.Architecture
	}
	if news.EngineID == old.EngineID && news.Name == old.Name && news.Version == old.Version &&
		news.DockerVersion == old.DockerVersion && news.CPUs == old.CPUs &&
		news.NetworkMode == old.NetworkMode && news.Exposed == old.Exposed && news.MemoryBytes == old.MemoryBytes &&
		news.Architecture == old.Architecture && maps.Equal(news.Labels, old.Labels) {
		return nil, nil
	}
	return &news, nil
}
