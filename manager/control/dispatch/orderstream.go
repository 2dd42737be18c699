package dispatch

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/datamount"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
	"kiosc/manager/control/agents"
)

const (
	// openTimeout bounds the opening of a stream of orders by one route.
	openTimeout = 5 * time.Second
	// writeTimeout bounds each message to an agent.
	writeTimeout = 30 * time.Second
	// inventoryTimeout bounds how long a host may take to list what it has.
	inventoryTimeout = 60 * time.Second
	// maxReports bounds the reports of one agent that wait to be stored.
	maxReports = 256
)

// reconnects are the delays between attempts to reach an agent. A new route ends one early.
var reconnects = backoff.Policy{First: 100 * time.Millisecond, Max: 2 * time.Second}

// orderStream is the leader's stream of orders with one agent, opened again whenever it breaks.
type orderStream struct {
	d      *Dispatcher
	lead   *leadership
	node   string
	cancel context.CancelFunc

	writing sync.Mutex // one writer at a time
	egress  egressSent
	checks  checkCounter
	claims  claims
	// volumesSkipped is set if an inventory arrived below the feature level that stores its volumes.
	volumesSkipped atomic.Bool
	// relieved is when suspended apps were last stopped for the host's memory. Only the leader's pass uses it.
	relieved time.Time

	mu        sync.Mutex
	stream    *wire.Stream // nil while there is none
	direct    bool         // no other manager relays the stream
	addresses addressReport
	sent      map[string]sentOrder // container → the last order sent on this stream
	host      hostStatus
	listed    map[wire.VolumeRef]bool // the volumes of the last inventory
	removals  int                     // how often in a row the inventory had what doesn't belong
	removal   time.Time               // when the host was last told to remove it
	// unconfirmed are the repositories of the deleted volumes for which an inventory has been requested.
	unconfirmed []string
	// failedDeletions are the volume deletions that wait for another attempt, by ID.
	failedDeletions map[string]failedDeletion
}

// hostStatus is how a host stands, as its stream of orders shows.
type hostStatus struct {
	session uint64    // counts the streams
	ready   bool      // the inventory is in; orders may go out
	seen    time.Time // when the host was last heard
	// dockerAway is since when its Docker Engine has not answered; zero where it does.
	dockerAway time.Time
	disk       wire.DiskSpace // for Docker's data
	lease      time.Time      // until when the last lease lasts that it has answered; zero for none
	// dataSources are what the host lets data mounts give to apps, by its last inventory on this very stream: another
	// version of the agent, which may not know data mounts, comes with another one.
	dataSources []datamount.Source
	// These come from the same inventory.
	supportsEntrypoint, supportsTransfers, supportsBundles bool
	// ignoresPrivate is set if the last inventory came from an agent that is too old to isolate private instances.
	ignoresPrivate bool
	egress         enforcement
	// These come from the last wire.LeaseAck.
	memory   wire.Memory
	exposed  *msg.Text
	warnings []msg.Text
	topics   []string
	// clockOffset is how far the host's clock is from the leader's. It is nil for an older agent.
	clockOffset *time.Duration
	// otherEngine is since when it has another Docker Engine than it is known to have, which doesn't count yet; zero
	// for not.
	otherEngine time.Time
}

// run talks with the agent until ctx ends, by whatever route there is.
func (s *orderStream) run(ctx context.Context) {
	failures := 0
	for attempt := 0; ctx.Err() == nil; attempt++ {
		routes, changed := s.d.cfg.Agents.Routes(s.node)
		began := time.Now()
		if len(routes) > 0 {
			route := routes[attempt%len(routes)]
			err := s.serve(ctx, route)
			s.d.logger.Debug("an order stream was closed", "node", s.node, "through", route, "reason", err)
		}
		if failures++; time.Since(began) > reconnects.Max {
			failures = 1
		}
		select {
		case <-changed:
		case <-time.After(backoff.Jitter(reconnects.Delay(failures))):
		case <-ctx.Done():
		}
	}
}

// serve opens the stream and returns when it has ended.
func (s *orderStream) serve(ctx context.Context, route string) error {
	opening, cancelOpening := context.WithTimeout(ctx, openTimeout)
	defer cancelOpening()
	header := wire.OrdersHeader{Term: s.lead.term, Leader: s.d.cfg.Self}
	stream, err := s.d.cfg.Agents.OpenVia(opening, route, s.node, wire.Orders, header)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(ctx, stream.Kill)
	defer stop()
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	s.begin(stream, route == agents.Direct)
	defer s.end()
	reports := make(chan *wire.Report, maxReports)
	acks := make(chan uint64, maxLeaseAcks)
	for _, part := range []func(){
		func() { s.recheckEngine(ctx) },
		func() { s.storeReports(ctx, reports) },
		func() { s.sendLeases(ctx, acks) },
		func() { s.followEgress(ctx) },
	} {
		running.Go(func() {
			defer stream.Kill()
			part()
		})
	}
	return s.listen(ctx, stream, reports, acks)
}

func (s *orderStream) begin(stream *wire.Stream, direct bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stream, s.sent, s.host.ready, s.removals = stream, make(map[string]sentOrder), false, 0
	s.host.dataSources, s.host.supportsEntrypoint, s.host.supportsBundles = nil, false, false
	s.direct = direct
	s.host.session++
}

func (s *orderStream) end() {
	s.mu.Lock()
	s.stream, s.host.ready, s.host.egress = nil, false, enforcement{}
	s.host.memory = wire.Memory{}
	s.mu.Unlock()
	s.d.wake()
}

// listen handles what the agent says, in order. Storing reports is not waited for, so that signs of life aren't late.
func (s *orderStream) listen(ctx context.Context, stream *wire.Stream, reports chan<- *wire.Report,
	acks chan<- uint64) error {
	listed := false // the host has sent its inventory
	for {
		patience := inventoryTimeout
		if listed {
			patience = 3 * leaseEvery(s.d.grace())
		}
		stream.SetReadDeadline(time.Now().Add(patience))
		msg, err := wire.Read(stream)
		if err != nil {
			return fmt.Errorf("reading from the agent: %w", err)
		}
		s.heard()
		switch m := msg.(type) {
		case *wire.Inventory:
			if err := s.handleInventory(ctx, m); err != nil {
				return err
			}
			listed = true
			passAck(acks, 0)
		case *wire.Report:
			select {
			case reports <- m:
			case <-ctx.Done():
				return ctx.Err()
			}
		case *wire.Progress:
			s.handleProgress(m)
		case *wire.LeaseAck:
			if err := s.noteDocker(m.DockerAway); err != nil {
				return err
			}
			s.setDisk(m.Disk, m.OtherDisk)
			s.setCondition(m)
			s.claims.answer(m)
			passAck(acks, m.Seq)
			if err := errors.Join(s.updateEnforcement(m.Egress), s.noteBlocked(m.Blocked)); err != nil {
				return err
			}
		default:
			return fmt.Errorf("unexpected message %T from an agent", msg)
		}
	}
}

var errNoStream = errors.New("the host has no order stream")

func (s *orderStream) write(msg any) error {
	s.mu.Lock()
	stream := s.stream
	s.mu.Unlock()
	if stream == nil {
		return errNoStream
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	stream.SetWriteDeadline(time.Now().Add(writeTimeout))
	return wire.Write(stream, msg)
}

// status is how the host stands now.
func (s *orderStream) status() hostStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.host
}

func (s *orderStream) isReady() bool { return s.status().ready }

func (s *orderStream) heard() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.host.seen = time.Now()
}

func (s *orderStream) setLease(until time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.host.lease = until
}

func (s *orderStream) setReady() {
	s.mu.Lock()
	changed := !s.host.ready
	s.host.ready = true
	s.mu.Unlock()
	if changed {
		s.d.wake()
	}
}

func (s *orderStream) setDockerAway(away bool) {
	s.mu.Lock()
	changed := s.host.dockerAway.IsZero() == away
	switch {
	case changed && away:
		s.host.dockerAway = time.Now()
	case changed:
		s.host.dockerAway = time.Time{}
	}
	s.mu.Unlock()
	if changed {
		s.d.wake()
	}
}

// noteDocker handles a host's word on whether its Docker Engine answers. That it does again counts once the host has
// listed what is there.
func (s *orderStream) noteDocker(away bool) error {
	if !away && !s.status().dockerAway.IsZero() {
		return s.write(&wire.InventoryRequest{})
	}
	s.setDockerAway(away)
	return nil
}

func (s *orderStream) setCapabilities(inv *wire.Inventory) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.host.dataSources, s.host.supportsEntrypoint = inv.DataSources, inv.SupportsEntrypoint
	s.host.ignoresPrivate, s.host.supportsTransfers = !inv.SupportsPrivate, inv.SupportsTransfers
	s.host.supportsBundles = inv.SupportsBundles
}

func (s *orderStream) setCondition(ack *wire.LeaseAck) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.host.exposed, s.host.warnings, s.host.memory = ack.Exposed, ack.Warnings, ack.Memory
	s.host.topics, s.host.clockOffset = ack.WarningTopics, nil
	if !ack.Time.IsZero() {
		s.host.clockOffset = new(time.Since(ack.Time).Abs())
	}
}

// setDisk keeps the disk in the worse condition. If the threshold is a percentage, that may have more free space.
func (s *orderStream) setDisk(r, other wire.DiskSpace) {
	s.mu.Lock()
	before := s.host.disk.Level
	mark := s.d.settings.get().HostMark
	s.host.disk = mark.Judge(before, r.Free, r.Total)
	if other = mark.Judge(before, other.Free, other.Total); other.Total > 0 && other.Level > s.host.disk.Level {
		s.host.disk = other
	}
	changed := s.host.disk.Level != before
	s.mu.Unlock()
	if changed {
		s.d.wake()
	}
}
