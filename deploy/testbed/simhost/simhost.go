// Package simhost simulates Docker hosts: agents that speak the real protocol with real managers and have no Docker.
// What one is ordered to do is done at once. It is for measuring large clusters, and for what real hosts do rarely.
package simhost

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"kiosc/cluster/datamount"
	"kiosc/cluster/pki"
	"kiosc/cluster/wire"
)

// timeout bounds the beginning of a session; very many may begin at once.
const timeout = 2 * time.Minute

// Host is one simulated Docker host.
type Host struct {
	Name string
	// Ordered is called for each order, before it is done, from any goroutine; nil for nothing.
	Ordered func(*wire.Order)
	// Stalls, if set, reports whether an order never finishes, while the host continues to respond.
	Stalls func(*wire.Order) bool
	// Usage is what the host says that its containers have used, from any goroutine; nil for a host that is too old
	// to say it.
	Usage func() []wire.UsageSample
	// Of is the host whose data directory this one has a copy of; nil for one that joins by itself. Process and Engine
	// are the ids of the agent's process and of its Docker Engine; empty for an agent that is too old to say them.
	Of              *Host
	Process, Engine string
	// Exposed is the reason why apps can reach the host's ports; empty if they can't.
	Exposed string
	// Ack, if set, can change each response to a lease. It is called from any goroutine.
	Ack func(*wire.LeaseAck)
	// IgnoresEntrypoint simulates an agent that is too old for the entrypoint and init fields.
	IgnoresEntrypoint bool
	// IgnoresPrivate simulates an agent that is too old to isolate private instances.
	IgnoresPrivate bool
	// IgnoresEgress simulates an agent that is too old for egress policies, and closes the stream on their messages.
	IgnoresEgress bool
	// Egress returns the status of enforcement, which is verified if Egress is nil. Addresses returns the host's own.
	// Both are called from any goroutine.
	Egress    func() wire.EgressStatus
	Addresses func() []string
	// Received, if set, is called for each message of an order stream, before it is handled.
	Received func(msg any)
	// SupportsBundles makes it report bundles and transfers, whose jobs the test must simulate. LacksBundles, if set,
	// reports whether it asks for those of an order again.
	SupportsBundles bool
	LacksBundles    func(*wire.Order) bool
	// LacksImage, if set, makes it ask for the image of an order.
	LacksImage func(*wire.Order) bool
	// Away tells whether the host's Docker Engine doesn't answer, from any goroutine; nil for never.
	Away func() bool
	// Disk is the room for Docker's data, and Fails why the host can't do an order; empty where it can. They are called
	// from any goroutine; nil for a host that is too old to tell, and for never.
	Disk func() wire.DiskSpace
	// OtherDisk is reported along with Disk.
	OtherDisk wire.DiskSpace
	Fails     func(*wire.Order) string
	// DataSources are what the host lets data mounts give to apps; nil for a host that is too old for them.
	DataSources []datamount.Source
	// Keeps tells whether the host doesn't remove what it is told to, from any goroutine; nil for never.
	Keeps func() bool
	// Resources is what the host says that its Docker Engine has, and Removed what becomes of what is to be removed of
	// it; false for a host that is lost there. They are called from any goroutine, and nil for a host that is too old
	// for it.
	Resources func(sizes bool) *wire.Resources
	Removed   func(id string) (wire.PruneResult, bool)
	// Volumes are the host's volumes; nil for an agent that is too old to report them.
	Volumes *Volumes
	// Accept is called for each visitor's connection to a container, in a goroutine of its own; nil for a host that
	// refuses them.
	Accept func(stream *wire.Stream)

	mu         sync.Mutex
	identity   identity
	containers map[string]wire.Observed
	seq        uint64
	orders     *wire.Stream             // the newest
	sessions   map[string]*wire.Session // by the manager's address

	writing sync.Mutex
}

// identity is what an agent keeps in its data directory.
type identity struct {
	credentials *pki.Credentials
	managers    []wire.ManagerAddress
}

// join returns the identity that the host has, or else joins the cluster.
func (h *Host) join(ctx context.Context, address string, token pki.JoinToken) (identity, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.Of != nil {
		h.identity = h.Of.identity
	}
	if h.identity.credentials != nil {
		return h.identity, nil
	}
	key, csr, err := pki.NewKey()
	if err != nil {
		return h.identity, err
	}
	request := &wire.JoinRequest{
		Versions: []uint16{wire.Version},
		Secret:   token.Secret,
		Role:     string(pki.RoleAgent),
		Name:     h.Name,
		CSR:      csr,
	}
	var answer *wire.JoinAnswer
	for answer == nil {
		if answer, err = wire.AskToJoin(ctx, []string{address}, token, request); err != nil && ctx.Err() != nil {
			return h.identity, err
		}
	}
	joined, err := pki.JoinIdentity(key, answer.Certificate, answer.CA)
	if err != nil {
		return h.identity, err
	}
	h.identity = identity{pki.NewCredentials(joined), answer.Managers}
	return h.identity, nil
}

// Run joins the cluster, unless it has before, and keeps a session with each manager until ctx ends. ready is called
// once all sessions stand or have failed.
func (h *Host) Run(ctx context.Context, address string, token pki.JoinToken, ready func()) error {
	own, err := h.join(ctx, address, token)
	if err != nil {
		return err
	}
	var open, sessions sync.WaitGroup
	failed := make(chan error, len(own.managers))
	for _, m := range own.managers {
		open.Add(1)
		sessions.Add(1)
		go func() {
			defer sessions.Done()
			up := sync.OnceFunc(open.Done)
			defer up()
			if err := h.session(ctx, m.Address, own.credentials, up); err != nil && ctx.Err() == nil {
				failed <- fmt.Errorf("%s with %s: %w", h.Name, m.Address, err)
			}
		}()
	}
	open.Wait()
	ready()
	sessions.Wait()
	select {
	case err := <-failed:
		return err
	default:
		return nil
	}
}

func (h *Host) session(ctx context.Context, address string, credentials *pki.Credentials, up func()) error {
	dialing, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	link, err := wire.Dial(dialing, address, credentials, wire.ALPNAgent)
	if err != nil {
		return err
	}
	return h.Serve(ctx, link, address, up)
}

// Serve is an agent's session with a manager, over a connection that stands, until either side ends it. The manager's
// address is what File, Log and OpenLog find the session by. up is called once the manager has let the host in.
func (h *Host) Serve(ctx context.Context, link *wire.Session, address string, up func()) error {
	defer link.Close()
	defer context.AfterFunc(ctx, func() { link.Close() })()
	opening, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	control, err := link.Open(opening, wire.Control, nil)
	if err != nil {
		return err
	}
	engine := wire.EngineInfo{
		ID:          h.Engine,
		Version:     "simulated",
		CPUs:        16,
		MemoryBytes: 64 << 30,
		NetworkMode: "docker-shared",
		Exposed:     h.Exposed,
	}
	if err := wire.Write(control, &wire.Hello{
		Versions: []uint16{wire.Version},
		Name:     h.Name,
		Build:    "bench",
		Engine:   engine,
		Process:  h.Process,
	}); err != nil {
		return err
	}
	msg, err := wire.Read(control)
	if err != nil {
		return err
	}
	if refused, is := msg.(*wire.Refusal); is {
		return fmt.Errorf("refused: %s", refused.Reason)
	}
	h.mu.Lock()
	if h.sessions == nil {
		h.sessions = make(map[string]*wire.Session)
	}
	h.sessions[address] = link
	h.mu.Unlock()
	up()
	go func() { // ends with the session
		for {
			if _, err := wire.Read(control); err != nil {
				link.Close()
				return
			}
		}
	}()
	for {
		kind, raw, stream, err := link.Accept(ctx)
		if err != nil {
			return err
		}
		var usage wire.UsageHeader
		var resources wire.ResourcesHeader
		switch {
		case kind == wire.DockerResources && h.Resources != nil && wire.DecodeHeader(raw, &resources) == nil:
			go h.tell(stream, h.Resources(resources.Sizes))
		case kind == wire.Prune && h.Removed != nil:
			go h.pruneResources(stream)
		case kind == wire.Proxy && h.Accept != nil:
			go h.Accept(stream)
		case kind == wire.Orders:
			go h.obey(stream)
		case kind == wire.Usage && h.Usage != nil && wire.DecodeHeader(raw, &usage) == nil:
			go h.sendUsage(stream, usage.Every)
		default:
			stream.Kill()
		}
	}
}

// open begins to ask the manager at an address.
func (h *Host) open(ctx context.Context, manager string, kind wire.Kind, head any) (*wire.Stream, error) {
	h.mu.Lock()
	link := h.sessions[manager]
	h.mu.Unlock()
	if link == nil {
		return nil, errors.New("there is no session with " + manager)
	}
	stream, err := link.Open(ctx, kind, head)
	if err == nil {
		stream.SetDeadline(time.Now().Add(timeout))
	}
	return stream, err
}

// File asks the manager at an address for a small file, as for one of the host's containers.
func (h *Host) File(ctx context.Context, manager string, head wire.FileHeader) (*wire.FileAnswer, []byte, error) {
	stream, err := h.open(ctx, manager, wire.File, head)
	if err != nil {
		return nil, nil, err
	}
	defer stream.Kill()
	msg, err := wire.Read(stream)
	answer, ok := msg.(*wire.FileAnswer)
	if err != nil || !ok || answer.Error != "" {
		return answer, nil, err
	}
	if err := wire.Write(stream, &wire.FileWanted{}); err != nil {
		return answer, nil, err
	}
	content, err := io.ReadAll(stream)
	return answer, content, err
}

// sendUsage ends with the stream.
func (h *Host) sendUsage(stream *wire.Stream, every time.Duration) {
	defer stream.Kill()
	for wire.Write(stream, &wire.UsageReport{Containers: h.Usage()}) == nil {
		time.Sleep(every)
	}
}

// tell ends with what it tells.
func (h *Host) tell(stream *wire.Stream, resources *wire.Resources) {
	defer stream.Close()
	if err := wire.Write(stream, resources); err != nil {
		stream.Kill()
	}
}

// pruneResources ends with the last outcome, or where the host is lost. What it has told by then arrives.
func (h *Host) pruneResources(stream *wire.Stream) {
	defer stream.Close()
	msg, err := wire.Read(stream)
	req, ok := msg.(*wire.PruneRequest)
	if err != nil || !ok {
		stream.Kill()
		return
	}
	var ids []string
	for _, one := range req.Images {
		ids = append(ids, one.ID)
	}
	for _, id := range append(ids, req.Volumes...) {
		out, there := h.Removed(id)
		if !there || wire.Write(stream, &out) != nil {
			return
		}
	}
}

// obey follows one stream of orders. It ends with the stream.
func (h *Host) obey(stream *wire.Stream) {
	defer stream.Kill()
	h.mu.Lock()
	h.orders = stream
	h.mu.Unlock()
	err := h.write(stream, h.inventory())
	for err == nil {
		var msg any
		if msg, err = wire.Read(stream); err != nil {
			return
		}
		if h.Received != nil {
			h.Received(msg)
		}
		switch m := msg.(type) {
		case *wire.Egress, *wire.HostAddresses:
			if h.IgnoresEgress {
				return
			}
		case *wire.Order:
			if h.Ordered != nil {
				h.Ordered(m)
			}
			if h.Stalls == nil || !h.Stalls(m) {
				err = h.write(stream, h.do(m))
			}
		case *wire.Lease:
			ack := &wire.LeaseAck{Seq: m.Seq, DockerAway: h.away(), Egress: h.egress()}
			if h.Disk != nil {
				ack.Disk, ack.OtherDisk = h.Disk(), h.OtherDisk
			}
			if h.Ack != nil {
				h.Ack(ack)
			}
			err = h.write(stream, ack)
		case *wire.Remove:
			h.remove(m.DockerIDs)
			err = h.write(stream, h.inventory())
		case *wire.InventoryRequest:
			err = h.write(stream, h.inventory())
		}
	}
}

// write writes one message at a time, to whichever stream.
func (h *Host) write(stream *wire.Stream, msg any) error {
	h.writing.Lock()
	defer h.writing.Unlock()
	return wire.Write(stream, msg)
}

// TakeInventory tells the leader what the host has, as hosts do after they lost touch with Docker.
func (h *Host) TakeInventory() error { return h.Send(h.inventory()) }

// Send writes a message to the leader's order stream.
func (h *Host) Send(msg any) error {
	h.mu.Lock()
	stream := h.orders
	h.mu.Unlock()
	if stream == nil {
		return errors.New("no leader follows the host yet")
	}
	return h.write(stream, msg)
}

func (h *Host) away() bool { return h.Away != nil && h.Away() }

func (h *Host) egress() *wire.EgressStatus {
	switch {
	case h.IgnoresEgress:
		return nil
	case h.Egress != nil:
		return new(h.Egress())
	}
	return &wire.EgressStatus{Verified: true}
}

func (h *Host) inventory() *wire.Inventory {
	if h.away() {
		return &wire.Inventory{Away: true}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	all := &wire.Inventory{Engine: h.Engine, DataSources: h.DataSources, Volumes: h.Volumes.list()}
	all.SupportsEntrypoint, all.SupportsPrivate = !h.IgnoresEntrypoint, !h.IgnoresPrivate
	all.SupportsBundles, all.SupportsTransfers = h.SupportsBundles, h.SupportsBundles
	if all.Egress = h.egress(); h.Addresses != nil {
		all.Addresses = h.Addresses()
	}
	for _, o := range h.containers {
		all.Containers = append(all.Containers, o)
	}
	return all
}

// Have gives the host a Docker container that nobody has ordered.
func (h *Host) Have(o wire.Observed) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.containers == nil {
		h.containers = make(map[string]wire.Observed)
	}
	h.containers[o.Container] = o
}

// HaveAlso is Have, which leaves other Docker containers of the same container where they are.
func (h *Host) HaveAlso(o wire.Observed) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.containers == nil {
		h.containers = make(map[string]wire.Observed)
	}
	h.containers["also "+o.DockerID] = o
}

// Lose takes a container's Docker container from the host, as nobody has ordered.
func (h *Host) Lose(container string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.containers, container)
}

// Has tells whether the host has a Docker container of a container.
func (h *Host) Has(container string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, has := h.containers[container]
	return has
}

func (h *Host) remove(dockerIDs []string) {
	if h.Keeps != nil && h.Keeps() {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.containers, func(_ string, o wire.Observed) bool {
		return slices.Contains(dockerIDs, o.DockerID)
	})
}

func (h *Host) do(m *wire.Order) *wire.Report {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.seq = max(h.seq, m.Reported)
	if h.LacksBundles != nil && h.LacksBundles(m) {
		h.seq++
		return &wire.Report{Seq: h.seq, Container: m.Container, Generation: m.Generation, State: "pulling",
			NeedsBundles: true}
	}
	if h.LacksImage != nil && h.LacksImage(m) {
		h.seq++
		return &wire.Report{Seq: h.seq, Container: m.Container, Generation: m.Generation, State: "pulling",
			NeedsImage: true, FailureMsg: "the pull has failed"}
	}
	if h.Fails != nil {
		if why := h.Fails(m); why != "" {
			h.seq++
			at := time.Now()
			return &wire.Report{
				Seq:        h.seq,
				Container:  m.Container,
				Generation: m.Generation,
				Done:       true,
				State:      "failed",
				HostFault:  true,
				Observed:   wire.Observed{Container: m.Container},
				Lines: []wire.TaskLine{
					{Time: at, Process: "task", Level: "error", Text: "Action failed: " + m.Action},
					{Time: at, Process: "docker", Level: "error", Text: why}},
			}
		}
	}
	o := wire.Observed{
		Container:  m.Container,
		Generation: m.Generation,
		Placement:  m.Placement,
		DockerID:   fmt.Sprint(m.Container, "-", m.Generation),
		ImageID:    "sha256:simulated",
		State:      "running",
		IP:         "10.0.0.2",
		StartedAt:  time.Now(),
	}
	if missing := h.Volumes.missing(m); len(missing) > 0 {
		h.seq++
		return &wire.Report{Seq: h.seq, Container: m.Container, Generation: m.Generation, State: "pulling",
			Observed: wire.Observed{Container: m.Container}, Missing: missing}
	}
	recreated := h.Volumes.follow(m)
	if m.Action == "move" || m.Action == "delete" {
		delete(h.containers, m.Container)
		h.seq++
		return &wire.Report{Seq: h.seq, Container: m.Container, Generation: m.Generation, Done: true, State: "deleted",
			Observed: wire.Observed{Container: m.Container}}
	}
	if m.Action != "start" && m.Action != "restart" {
		o = h.containers[m.Container]
		o.State = cmp.Or(map[string]string{"pause": "paused", "unpause": "running"}[m.Action], "exited")
	}
	if h.containers == nil {
		h.containers = make(map[string]wire.Observed)
	}
	h.containers[m.Container] = o
	h.seq++
	return &wire.Report{
		Seq:        h.seq,
		Container:  m.Container,
		Generation: m.Generation,
		Done:       true,
		State:      o.State,
		Observed:   o,
		Recreated:  recreated,
	}
}
