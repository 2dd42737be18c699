package dispatch

import (
	"context"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/control/schedule"
	"kiosc/manager/control/volumetransfer"
	"kiosc/manager/node/disk"
)

// placer decides on the hosts of containers, one after the other, and counts what each decision takes.
type placer struct {
	d     *Dispatcher
	lead  *leadership
	hosts map[string]*schedule.Host
	homes map[string][]string          // of volumes, by container
	data  map[string][]state.DataMount // by container
	tried triedHosts
	ids   []string            // of hosts, to go through them always alike
	only  map[string][]string // by container: the hosts to which its image restricts pick, if there is an entry

	// deleting are, by container, the hosts that have yet to delete an earlier volume with a name that it uses.
	deleting  map[string][]string
	transfers *volumetransfer.Planner

	restricts map[string]bool // by project; see restricted

	suspended map[string][]*state.Unit // by node; see stoppable
	freed     bool                     // see freeMemory

	against  []schedule.Obstacle // what pick has found last, where it has found no host
	unplaced map[schedule.Obstacle]int
}

func (l *leadership) placer(v *view) *placer {
	p := &placer{
		d:         l.d,
		lead:      l,
		hosts:     make(map[string]*schedule.Host, len(v.agents)),
		homes:     make(map[string][]string),
		deleting:  make(map[string][]string),
		data:      v.data,
		only:      make(map[string][]string),
		tried:     v.tried,
		restricts: make(map[string]bool),
		suspended: make(map[string][]*state.Unit),
		unplaced:  make(map[schedule.Obstacle]int),
	}
	for _, n := range v.agents {
		host := l.stream(n.ID).status()
		h := &schedule.Host{Node: n, Usage: v.usage[n.ID], DataSources: host.dataSources}
		h.SupportsEntrypoint, h.SupportsTransfers = host.supportsEntrypoint, host.supportsTransfers
		h.SupportsBundles = host.supportsBundles
		h.Unenforced, h.Unchecked = host.egress.obstacle(n.Name), !host.egress.verified() && !host.egress.failed()
		switch {
		case n.NeverConnected():
			h.Away = msg.New("%s has never connected.", n.Name)
		case !host.otherEngine.IsZero():
			h.Away = msg.New("%s reconnected with a different Docker Engine.", n.Name)
		case !host.ready:
			h.Away = msg.New("%s is not connected.", n.Name)
		case !host.dockerAway.IsZero():
			h.Away = msg.New("The Docker Engine on %s does not respond.", n.Name)
		case host.disk.Level > disk.Enough:
			h.Full = msg.New("%s has only %s of free disk space.", n.Name, msg.Bytes(host.disk.Free))
		}
		_, h.Shaky = l.failures.avoided(n.ID)
		p.hosts[n.ID] = h
		p.ids = append(p.ids, n.ID)
	}
	p.transfers = l.transfers.Plan(p.hosts, p.ids, p.restricted)
	return p
}

// pick finds a host for c, other than the one that it is on and those that could not start it.
func (p *placer) pick(c *state.Instance) (id string, reason msg.Text) {
	failed := p.tried.of(c.ID, c.Status.Generation)
	var hosts []schedule.Host
	only, restricted := p.only[c.ID]
	for _, id := range p.ids {
		if restricted && !slices.Contains(only, id) {
			continue
		}
		if id != c.Node && !slices.Contains(failed, id) && !slices.Contains(p.transfers.StaleHosts(c), id) {
			h := p.transfers.Readmit(c, *p.hosts[id])
			h.Shaky = h.Shaky || slices.Contains(p.deleting[c.ID], id)
			hosts = append(hosts, h)
		}
	}
	want := p.want(c)
	want.Siblings = p.siblings(c)
	p.lead.supply.Prefer(c, &want)
	if id, reason = schedule.Pick(want, hosts); id == "" {
		p.against = schedule.Why(want, hosts)
	}
	if len(hosts) == 0 && len(p.ids) > 0 {
		reason = "There is no other Docker host."
	}
	if len(want.Homes) > 1 {
		reason = p.splitVolumesText(want.Homes)
	}
	return id, reason
}

// siblings reads the current state, which includes the placements of this pass.
func (p *placer) siblings(c *state.Instance) (byNode map[string]int) {
	err := p.d.store.View(func(tx *state.Tx) (err error) {
		byNode, err = tx.Siblings(c)
		return err
	})
	if err != nil {
		p.d.logger.Error("placing an instance without regard to other replicas", "container", c.ID, "error", err)
	}
	if c.Spec.Replicated() && byNode != nil {
		for _, node := range p.lead.supply.Arriving(c) {
			byNode[node]++
		}
	}
	return byNode
}

// wait tells people why there is no host for c, after pick has said so.
func (p *placer) wait(c *state.Instance, reason msg.Text) {
	for _, obstacle := range p.against {
		p.unplaced[obstacle]++
	}
	p.d.setProgress(c, p.transfers.Explain(c, reason), -1)
}

func (p *placer) want(c *state.Instance) schedule.Want {
	return schedule.Want{
		Spec:       &c.Spec,
		Node:       c.Node,
		Homes:      p.homes[c.ID],
		Data:       p.data[c.ID],
		Bundles:    p.lead.supply.HasBundles(c),
		Restricted: p.restricted(c.Project),
	}
}

// unfit says why the host that c is on can't have it any more; empty where it can. A restart, which may bring a new
// definition, leaves a host for that alone, and not because it is being drained.
func (p *placer) unfit(c *state.Instance, host schedule.Host) msg.Text {
	if c.Status.Action == state.Restart {
		host.Node.Availability = state.Active
	}
	if slices.Contains(p.transfers.StaleHosts(c), c.Node) {
		return msg.New("%s has an outdated copy of the app's volume.", host.Node.Name)
	}
	want := p.want(c)
	return schedule.Against(want, schedule.Without(want, p.transfers.Readmit(c, host)))
}

// reserve counts a decision.
func (p *placer) reserve(c *state.Instance, id string) {
	h := p.hosts[id]
	h.Usage.Active++
	h.Usage.MilliCPUs += c.Spec.ReservedMilliCPUs
	h.Usage.MemoryBytes += c.Spec.ReservedMemory
}

// advance brings the action of a container one step further.
func (p *placer) advance(ctx context.Context, c *state.Instance) error {
	if located, err := p.locateVolumes(ctx, c); !located {
		return err
	}
	host := p.hosts[c.Node]
	starts := c.Status.Action == state.Start || c.Status.Action == state.Restart
	switch {
	case c.Node == "" && !p.locateImage(c):
		return nil
	case c.Node == "":
		p.restrict(c, p.lead.supply.Targets(c).Chosen())
		return p.place(ctx, c, "")
	case host == nil || host.Node.Health == state.Down:
		return p.failOver(ctx, c)
	case starts && slices.Contains(p.tried.of(c.ID, c.Status.Generation), c.Node):
		return p.retryElsewhere(ctx, c, host.Node.Name)
	case host.Away == "" && p.unenforced(c, host):
		if starts && !host.Unchecked {
			return p.place(ctx, c, host.Unenforced)
		}
	case p.hasBetterHost(c, host):
		return p.place(ctx, c, "")
	case starts && host.Away == "":
		if others, copying := p.lead.supply.Alternatives(c); p.restrict(c, others) {
			return p.place(ctx, c, "")
		} else if copying {
			break
		}
		// Sticky, because the image is there, as long as the host will have it.
		if why := p.unfit(c, *host); why != "" {
			return p.place(ctx, c, why)
		}
	}
	return p.order(ctx, c, host)
}

// hasBetterHost tells whether another host is better for a start than its own, which can't do it well at the moment:
// there is little room, other starts have failed there, or Docker doesn't answer and has not begun with it.
func (p *placer) hasBetterHost(c *state.Instance, host *schedule.Host) bool {
	waits := host.Away != "" && !p.lead.stream(c.Node).status().dockerAway.IsZero() && c.ReportSeq == 0
	if c.Status.Action != state.Start || !waits && (host.Away != "" || host.Full == "" && !host.Shaky) {
		return false
	}
	id, _ := p.pick(c)
	return id != "" && !p.hosts[id].Shaky
}

// retryElsewhere tries a start on another host, because that of c could not do it for reasons of its own. Where there
// is no other, the start has failed.
func (p *placer) retryElsewhere(ctx context.Context, c *state.Instance, from string) error {
	id, reason := p.pick(c)
	if id == "" && slices.Contains(p.against, schedule.Unchecked) {
		p.wait(c, reason)
		return nil
	}
	if id == "" {
		return p.fail(ctx, c, msg.New("The start failed on the Docker host %s (%s). %s", from, p.tried[c.ID].cause,
			reason))
	}
	at := time.Now().UTC()
	text := "The Docker host " + from + " cannot start the app. Retrying on " +
		p.hosts[id].Node.Name + "."
	_, err := p.d.node.Propose(ctx, &state.ContainerReported{
		Container:  c.ID,
		Node:       c.Node,
		Generation: c.Status.Generation,
		Seq:        c.ReportSeq + 1,
		State:      state.Initial,
		Time:       at,
		Lines:      []state.LogEntry{{Time: at, Level: state.Warning, Process: state.ProcessTask, Text: text}},
	})
	if err != nil {
		return err
	}
	return p.place(ctx, c, "")
}

// place gives c to another host. Where there is none, c stays as it is and people are told why.
func (p *placer) place(ctx context.Context, c *state.Instance, against msg.Text) error {
	if c.Rebalances() {
		return p.cancelMove(ctx, c)
	}
	id, reason := p.pick(c)
	if id == "" {
		if against != "" {
			reason = msg.New("%s %s", reason, against)
		}
		p.wait(c, reason)
		return p.freeMemory(ctx, c)
	}
	valid, err := p.d.node.Propose(ctx, &state.ContainerPlaced{Container: c.ID, Generation: c.Status.Generation,
		Node: id})
	if err != nil || valid != true { // a user or the host was faster
		return err
	}
	p.reserve(c, id)
	from := p.lead.stream(c.Node)
	c.Node, c.Placement = id, c.Placement+1
	if from != nil {
		from.withdraw(c)
	}
	return p.order(ctx, c, p.hosts[id])
}

// failOver takes a container from a host that is down or removed to another one.
func (p *placer) failOver(ctx context.Context, c *state.Instance) error {
	if c.Rebalances() && c.Status.Action != state.Delete {
		return p.cancelMove(ctx, c)
	}
	command := &state.ContainerLost{Container: c.ID, Generation: c.Status.Generation, From: c.Node,
		At: time.Now().UTC()}
	if !c.Status.Pending() || c.Status.Action != state.Delete && c.Status.Action != state.Stop {
		if !p.locateImage(c) {
			return nil
		}
		id, reason := p.pick(c)
		if id == "" {
			p.wait(c, reason)
			return p.freeMemory(ctx, c)
		}
		command.To = id
	}
	if _, err := p.d.node.Propose(ctx, command); err != nil {
		return err
	}
	if command.To != "" {
		p.reserve(c, command.To)
	}
	return nil
}

// evacuate moves a running container away from a host that is down, removed or drains. From a draining one it goes when
// nobody visits it or the deadline is over, and only to another host that has its image.
func (p *placer) evacuate(ctx context.Context, c *state.Instance) error {
	if located, err := p.locateVolumes(ctx, c); !located {
		return err
	}
	host := p.hosts[c.Node]
	if host == nil || host.Node.Health == state.Down {
		return p.failOver(ctx, c)
	}
	if host.Away != "" || p.lead.hasVisitors(c, &host.Node) {
		return nil
	}
	var indispensable bool
	err := p.d.store.View(func(tx *state.Tx) (err error) { // the current state includes the moves of this pass
		indispensable, err = tx.Indispensable(c, time.Now())
		return err
	})
	if err != nil || indispensable {
		return err
	}
	if p.drainTarget(c) == "" {
		return nil
	}
	_, err = p.d.node.Propose(ctx, &state.ContainerMoveRequested{
		Container:  c.ID,
		Generation: c.Status.Generation,
		At:         time.Now().UTC(),
	})
	return err
}

// order sends c's order to its host, if that is connected. An order that can't be sent is tried again; one that can't
// be made has failed.
func (p *placer) order(ctx context.Context, c *state.Instance, host *schedule.Host) error {
	if host.Away != "" {
		p.d.setProgress(c, msg.New("Waiting for its Docker host. %s", host.Away), -1)
		return nil
	}
	if p.unenforced(c, host) {
		p.d.setProgress(c, msg.New("Waiting for its Docker host. %s", host.Unenforced), -1)
		return nil
	}
	err := p.lead.stream(c.Node).sendOrder(c, host.Node.Name)
	if errors.Is(err, errSpec) {
		return p.fail(ctx, c, msg.OfError(err))
	}
	if err != nil {
		p.d.logger.Warn("cannot send an order", "container", c.ID, "node", c.Node, "error", err)
	}
	return nil
}

// fail ends c's action with the reason in its log.
func (p *placer) fail(ctx context.Context, c *state.Instance, reason msg.Text) error {
	p.d.counts.end(c.Status.Action, "failed")
	at := time.Now().UTC()
	line := func(text string) state.LogEntry {
		return state.LogEntry{Time: at, Level: state.Severe, Process: state.ProcessTask, Text: text}
	}
	report := &state.ContainerReported{Container: c.ID, Node: c.Node,
		Generation: c.Status.Generation, Seq: c.ReportSeq + 1, Done: true, State: state.Failed, DockerID: c.DockerID,
		Time:      at,
		Lines:     []state.LogEntry{line(actionFailed + string(c.Status.Action)), line(reason.String())},
		ReasonMsg: reason}
	// The host knows nothing of this restart. Its next report would replace a failed state, and drop the reason.
	if c.Status.Action == state.Restart && c.Status.State == state.Running && p.d.hasLevel(state.ReleaseA3110a68) {
		report.Kept, report.State, report.Began = true, state.Running, c.Status.RunningSince
		report.IP, report.HostPort, report.Closed = c.IP, c.HostPort, c.Closed
		report.Silent, report.Suspension = c.Status.Silent, c.Status.Suspension
		report.Lines = append(report.Lines, state.LogEntry{Time: at, Level: state.Warning, Process: state.ProcessTask,
			Text: "The app keeps running unchanged."})
	}
	_, err := p.d.node.Propose(ctx, report)
	return err
}
