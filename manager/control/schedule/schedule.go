// Package schedule chooses the Docker host for an instance. It holds the placement rules, keeps no state and does no
// I/O.
package schedule

import (
	"cmp"
	"fmt"
	"slices"

	"kiosc/cluster/datamount"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

// Host is a Docker host as it stands now.
type Host struct {
	Node  state.Node
	Usage state.Usage
	// Away is a sentence that says why the host can't be given orders now; empty where it can.
	Away msg.Text
	// Full says likewise why the host can't have containers that are not on it yet.
	Full msg.Text
	// DataSources are what its administrators let data mounts give to apps.
	DataSources []datamount.Source
	// SupportsEntrypoint is false if its agent would ignore the entrypoint and init fields.
	SupportsEntrypoint bool
	// SupportsTransfers is false if its agent can neither send nor receive volumes and images.
	SupportsTransfers bool
	// SupportsBundles is false if its agent would start an app without its files.
	SupportsBundles bool
	// Unenforced says why it may not run projects with a restricted egress policy; empty if it may. Unchecked means
	// that this is not known yet.
	Unenforced msg.Text
	Unchecked  bool
	// Shaky hosts, on which other starts have failed, are taken where no other can have the container.
	Shaky bool
}

// Want is a container that is to be placed.
type Want struct {
	Spec *spec.Spec
	// Node is the host that it is on, if any.
	Node string
	// Homes are the nodes that its volumes are on: it can run on no other.
	Homes []string
	// Data are the data mounts that it names: it runs where they all are.
	Data []state.DataMount
	// Siblings counts the other replicas of its app by node.
	Siblings map[string]int
	// ImageHosts are the nodes that have its image. LocalBuild means that others would pull its name, and may get another.
	ImageHosts []string
	LocalBuild bool
	// Pushed means that its image can come only through a transfer.
	Pushed bool
	// Bundles means that it has uploaded code or frozen volumes.
	Bundles bool
	// Restricted means that its project's egress policy is not open.
	Restricted bool
}

// maxReasons is how many hosts are named one by one; a longer list is of no use to people.
const maxReasons = 10

// Pick returns the best host that c may run on: that with the fewest of its siblings, then with its image unless that
// host is much busier, then with the smallest share of CPU or memory reserved, whichever is greater, then with the
// fewest active containers per CPU, then the one whose ID sorts first, so that the decision can be repeated. A shaky
// one is taken only if there is no other. If there is none at all, reason explains why, host by host.
func Pick(c Want, hosts []Host) (id string, reason msg.Text) {
	if len(hosts) == 0 {
		return "", "No Docker host has joined yet."
	}
	var fitting []Host
	var against []msg.Text
	for _, h := range hosts {
		if why := Against(c, h); why != "" {
			against = append(against, why)
			continue
		}
		fitting = append(fitting, h)
	}
	if len(fitting) == 0 {
		if n := len(against) - maxReasons; n > 0 {
			against = append(against[:maxReasons], msg.New("%d more hosts are also unsuitable.", n))
		}
		return "", msg.New("No Docker host can run the app at the moment. %s", msg.Join(" ", against...))
	}
	image := imageRank(c, fitting)
	best := slices.MinFunc(fitting, func(a, b Host) int {
		return cmp.Or(
			cmp.Compare(shakiness(a), shakiness(b)),
			cmp.Compare(c.Siblings[a.Node.ID], c.Siblings[b.Node.ID]),
			cmp.Compare(image(a), image(b)),
			cmp.Compare(reserved(a), reserved(b)),
			cmp.Compare(crowd(a), crowd(b)),
			cmp.Compare(a.Node.ID, b.Node.ID),
		)
	})
	return best.Node.ID, ""
}

// Obstacle is a kind of reason for which a Docker host can't have a container.
type Obstacle string

// Obstacles are all of them.
var Obstacles = []Obstacle{Missing, Volumes, Down, Away, Full, Drained, Constraint, Data, CPUs, Memory, OldAgent,
	Egress, Unchecked}

const (
	Missing    Obstacle = "no-host" // there is none at all
	Volumes    Obstacle = "volumes"
	Down       Obstacle = "down"
	Away       Obstacle = "away"
	Full       Obstacle = "disk"
	Drained    Obstacle = "drained"
	Constraint Obstacle = "constraint"
	Data       Obstacle = "data-mount"
	CPUs       Obstacle = "cpus"
	Memory     Obstacle = "memory"
	OldAgent   Obstacle = "old-agent"
	Egress     Obstacle = "egress"
	Unchecked  Obstacle = "egress-unchecked"
)

// Why lists what is against the hosts, each kind once. It is for a container that Pick has found none for.
func Why(c Want, hosts []Host) (kinds []Obstacle) {
	if len(hosts) == 0 {
		return []Obstacle{Missing}
	}
	for _, h := range hosts {
		if kind, _ := against(c, h); !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// Against is a sentence that says why c may not run on the host; empty where it may.
func Against(c Want, h Host) msg.Text {
	_, text := against(c, h)
	return text
}

func against(c Want, h Host) (kind Obstacle, text msg.Text) {
	n := h.Node
	elsewhere := func(home string) bool { return home != n.ID }
	switch {
	case slices.ContainsFunc(c.Homes, elsewhere):
		return Volumes, msg.New("%s does not have the app's volumes.", n.Name)
	case n.Health == state.Down:
		return Down, msg.New("%s is down.", n.Name)
	case h.Away != "":
		return Away, h.Away
	case h.Full != "" && c.Node != n.ID && len(c.Homes) == 0: // only an app on this host can free its volumes
		return Full, h.Full
	case n.Availability == state.Draining:
		return Drained, msg.New("%s is being drained.", n.Name)
	case c.Restricted && h.Unenforced != "" && h.Unchecked:
		return Unchecked, h.Unenforced
	case c.Restricted && h.Unenforced != "":
		return Egress, h.Unenforced
	case (c.Spec.Entrypoint != "" || c.Spec.Init) && !h.SupportsEntrypoint:
		return OldAgent, msg.New("%s needs a newer agent for the entrypoint and init settings.", n.Name)
	case c.Pushed && !h.SupportsTransfers:
		return OldAgent, msg.New("%s needs a newer agent for pushed images.", n.Name)
	case c.Bundles && !h.SupportsBundles:
		return OldAgent, msg.New("%s needs a newer agent for deployed code and published versions.", n.Name)
	}
	for _, text := range c.Spec.Constraints {
		constraint, err := spec.ParseConstraint(text)
		if err != nil || !n.Meets(constraint) {
			return Constraint, msg.New("%s does not meet the constraint %s.", n.Name, text)
		}
	}
	for _, m := range c.Data {
		allows := func(s datamount.Source) bool { return m.Source.Within(s) }
		switch {
		case !m.On(&n):
			return Data, msg.New("%s does not have the data mount %s.", n.Name, m.Name)
		case !slices.ContainsFunc(h.DataSources, allows):
			return Data, msg.New("%s does not allow the data mount %s.", n.Name, m.Name)
		}
	}
	if total := int64(n.CPUs) * 1000; c.Spec.ReservedMilliCPUs > 0 &&
		h.Usage.MilliCPUs+c.Spec.ReservedMilliCPUs > total {
		return CPUs, msg.New("%s has %s of %d CPUs available, but %s are required.", n.Name,
			msg.Number(human.CPUs(max(0, total-h.Usage.MilliCPUs))), n.CPUs,
			msg.Number(human.CPUs(c.Spec.ReservedMilliCPUs)))
	}
	if c.Spec.ReservedMemory > 0 && h.Usage.MemoryBytes+c.Spec.ReservedMemory > n.MemoryBytes {
		return Memory, msg.New("%s has %s of %s of memory available, but %s are required.", n.Name,
			gib(max(0, n.MemoryBytes-h.Usage.MemoryBytes)), gib(n.MemoryBytes), gib(c.Spec.ReservedMemory))
	}
	return "", ""
}

// Without takes c's own share out of the usage of the host that it is on, to decide whether it may stay there.
func Without(c Want, h Host) Host {
	if h.Node.ID == c.Node {
		h.Usage.Active--
		h.Usage.MilliCPUs -= c.Spec.ReservedMilliCPUs
		h.Usage.MemoryBytes -= c.Spec.ReservedMemory
	}
	return h
}

func shakiness(h Host) int {
	if h.Shaky {
		return 1
	}
	return 0
}

// reserved is the greater of the shares of CPU and memory that are reserved.
func reserved(h Host) float64 {
	return max(share(h.Usage.MilliCPUs, int64(h.Node.CPUs)*1000), share(h.Usage.MemoryBytes, h.Node.MemoryBytes))
}

// crowd is the number of active containers per CPU.
func crowd(h Host) float64 { return share(int64(h.Usage.Active), int64(h.Node.CPUs)) }

func share(part, whole int64) float64 { return float64(part) / float64(max(1, whole)) }

func gib(bytes int64) string { return fmt.Sprintf("%.1f GiB", float64(bytes)/(1<<30)) }
