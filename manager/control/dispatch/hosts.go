package dispatch

import (
	"slices"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
	"kiosc/manager/node/disk"
)

// maxHosts bounds the hosts that the leader tells of; a message has no room for more.
const maxHosts = 4000

// shownStreams are the leader's streams, as many as it may tell of; none where this manager doesn't lead.
func (d *Dispatcher) shownStreams() []*orderStream {
	l := d.leadership()
	if l == nil {
		return nil
	}
	all := l.all()
	return all[:min(len(all), maxHosts)]
}

// Hosts is how the Docker hosts stand, by node id. Only the leader knows.
func (d *Dispatcher) Hosts() map[string]wire.HostStatus {
	hosts := make(map[string]wire.HostStatus)
	for _, s := range d.shownStreams() {
		host := s.status()
		status := wire.HostStatus{Unseen: time.Since(host.seen), Disk: host.disk, Exposed: host.exposed}
		if host.ready && !host.dockerAway.IsZero() {
			status.DockerAway = time.Since(host.dockerAway)
		}
		status.Images, status.EgressVerified = s.lead.supply.RescueStatus(s.node), host.egress.verified()
		status.EgressProblem, status.Diagnosed = host.egress.Problem, host.clockOffset != nil
		hosts[s.node] = status
	}
	return hosts
}

// Leases are until when Docker hosts may serve visitors if they hear of no manager any more, by node id. Only the
// leader knows.
func (d *Dispatcher) Leases() map[string]time.Time {
	leases := make(map[string]time.Time)
	for _, s := range d.shownStreams() {
		if host := s.status(); !host.lease.IsZero() {
			leases[s.node] = host.lease
		}
	}
	return leases
}

// SnapshotHosts returns, by node ID, whether each Docker host can take snapshots. It omits those that have not said so
// on their current stream. Only the leader knows.
func (d *Dispatcher) SnapshotHosts() map[string]bool {
	capable := make(map[string]bool)
	for _, s := range d.shownStreams() {
		if host := s.status(); host.ready && host.dockerAway.IsZero() && !host.lease.IsZero() {
			capable[s.node] = host.supportsTransfers &&
				!slices.Contains(msg.Strings(host.warnings), transfer.ErrNoRestic.Error())
		}
	}
	return capable
}

// hostClockTolerance is how far a host's clock may be from the leader's, including the delay of its report.
const hostClockTolerance = time.Minute

// HostWarnings are the leader's sentences for operators about Docker hosts, by node id.
func (d *Dispatcher) HostWarnings() map[string]wire.Warnings {
	warnings := make(map[string]wire.Warnings)
	streams := d.shownStreams()
	if len(streams) == 0 {
		return warnings
	}
	needs := d.networkNeeds(len(streams))
	for _, s := range streams {
		if about := s.warnings(needs); len(about.Texts) > 0 {
			warnings[s.node] = about
		}
	}
	return warnings
}

func (s *orderStream) warnings(needs networkNeeds) (w wire.Warnings) {
	host := s.status()
	if host.ready && !host.dockerAway.IsZero() {
		w.Add(wire.TopicHealth, "Its Docker Engine does not respond. Running apps are still served, but no new "+
			"instances start on this host.")
	}
	if !host.otherEngine.IsZero() {
		w.Add(wire.TopicHealth, msg.New("It reconnected with a different Docker Engine that does not have its Docker "+
			"containers. They are considered lost if this lasts for %s.", msg.Duration(s.d.grace())))
	}
	if host.disk.Level > disk.Enough {
		w.Add(wire.TopicDisk, msg.New("The disk with Docker's data is nearly full: %s of %s are free. No new "+
			"instances are placed on this host until you free up disk space.", msg.Bytes(host.disk.Free),
			msg.Bytes(host.disk.Total)))
	}
	if why, avoided := s.lead.failures.avoided(s.node); avoided {
		w.Add(wire.TopicHealth, msg.New("Recent starts failed on this host, so other hosts are preferred for new "+
			"instances. Last error: %s", why))
	}
	if host.ignoresPrivate {
		if private, err := s.privateInstances(); err != nil || len(private) > 0 {
			w.Add(wire.TopicFirewall, "Its agent is too old to isolate per-user and seat instances, so other "+
				"instances of their project can connect to them. Upgrade the agent.")
		}
	}
	if host.clockOffset != nil && *host.clockOffset > hostClockTolerance {
		w.Add(wire.TopicClock, msg.New("Its clock differs from the leader's. The difference is %s.",
			msg.Duration(host.clockOffset.Truncate(time.Minute))))
	}
	w.Add(wire.TopicHealth, s.deletionWarnings()...)
	w.Add(wire.TopicFirewall, host.egress.warnings(needs)...)
	w.AddList(host.warnings, host.topics)
	return w
}
