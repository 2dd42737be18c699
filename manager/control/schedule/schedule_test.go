package schedule_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/datamount"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/control/schedule"
)

const gib = 1 << 30

func host(id string, change func(*schedule.Host)) schedule.Host {
	h := schedule.Host{
		Node: state.Node{ID: id, Name: "host-" + id, Role: state.AgentNode, CPUs: 4, MemoryBytes: 8 * gib,
			Health: state.Ready, Availability: state.Active},
	}
	if change != nil {
		change(&h)
	}
	return h
}

func active(n int) func(*schedule.Host) { return func(h *schedule.Host) { h.Usage.Active = n } }

func TestPick(t *testing.T) {
	away := func(h *schedule.Host) { h.Away = msg.New("%s is not connected.", h.Node.Name) }
	drained := func(h *schedule.Host) { h.Node.Availability = state.Draining }
	down := func(h *schedule.Host) { h.Node.Health = state.Down }
	gpu := func(h *schedule.Host) { h.Node.SetLabels = map[string]string{"gpu": "true"}; h.Usage.Active = 9 }
	busy := func(h *schedule.Host) { h.Usage.MilliCPUs, h.Usage.MemoryBytes = 3500, 6*gib }
	large := func(h *schedule.Host) { h.Node.CPUs, h.Usage.Active = 64, 8 }
	full := func(h *schedule.Host) { h.Full = msg.New("%s has 1GiB of disk left.", h.Node.Name) }
	shaky := func(h *schedule.Host) { h.Shaky = true }
	genomes := state.DataMount{Name: "genomes", Source: "/srv/genomes", Hosts: []string{"node.name != host-a"}}
	allows := func(sources ...datamount.Source) func(*schedule.Host) {
		return func(h *schedule.Host) { h.DataSources = sources }
	}
	for name, c := range map[string]struct {
		want  state.Instance
		homes []string
		data  []state.DataMount
		hosts []schedule.Host
		id    string
		// parts of the reason
		reasons []string
	}{
		"the least crowded": {
			hosts: []schedule.Host{host("a", active(2)), host("b", active(1)), host("c", active(3))},
			id:    "b",
		},
		"by CPU, not by number":  {hosts: []schedule.Host{host("a", active(2)), host("b", large)}, id: "b"},
		"the first among equals": {hosts: []schedule.Host{host("b", nil), host("a", nil)}, id: "a"},
		"the least reserved":     {hosts: []schedule.Host{host("a", busy), host("b", active(5))}, id: "b"},
		"only connected ones":    {hosts: []schedule.Host{host("a", away), host("b", active(9))}, id: "b"},
		"an exact fit": {
			want:  state.Instance{Spec: spec.Spec{ReservedMilliCPUs: 500, ReservedMemory: 2 * gib}},
			hosts: []schedule.Host{host("a", busy)},
			id:    "a",
		},
		"a label": {
			want:  state.Instance{Spec: spec.Spec{Constraints: []string{"node.labels.gpu == true"}}},
			hosts: []schedule.Host{host("a", nil), host("b", gpu)},
			id:    "b",
		},
		"not a label": {
			want:  state.Instance{Spec: spec.Spec{Constraints: []string{"node.labels.gpu != true"}}},
			hosts: []schedule.Host{host("a", gpu), host("b", active(20))},
			id:    "b",
		},
		"room for CPUs": {
			want:  state.Instance{Spec: spec.Spec{ReservedMilliCPUs: 1000}},
			hosts: []schedule.Host{host("a", busy), host("b", nil)},
			id:    "b",
		},
		"its volumes": {
			homes: []string{"b"},
			hosts: []schedule.Host{host("a", nil), host("b", busy)},
			id:    "b",
		},
		"its data": {
			data:  []state.DataMount{genomes},
			hosts: []schedule.Host{host("a", allows("/srv")), host("b", nil), host("c", allows("/srv/genomes"))},
			id:    "c",
		},
		"none with its data": {
			data: []state.DataMount{genomes},
			hosts: []schedule.Host{host("a", allows("/")), host("b", allows("/srv/images", "/srv/genomes/hg38")),
				host("c", nil)},
			reasons: []string{"host-a does not have the data mount genomes",
				"host-b does not allow the data mount genomes",
				"host-c does not allow the data mount genomes"},
		},
		"not where there is no room": {hosts: []schedule.Host{host("a", full), host("b", active(9))}, id: "b"},
		"but what is there stays": {
			want:  state.Instance{Node: "a"},
			hosts: []schedule.Host{host("a", full)},
			id:    "a",
		},
		"last where starts fail":    {hosts: []schedule.Host{host("a", shaky), host("b", active(9))}, id: "b"},
		"rather there than nowhere": {hosts: []schedule.Host{host("a", shaky), host("b", full)}, id: "a"},
		"volumes on two hosts": {homes: []string{"a", "b"}, hosts: []schedule.Host{host("a", nil), host("b", nil)},
			reasons: []string{"host-a does not have the app's volumes",
				"host-b does not have the app's volumes"}},
		"none that has ever been": {reasons: []string{"No Docker host has joined yet."}},
		"none, host by host": {
			want:  state.Instance{Spec: spec.Spec{Constraints: []string{"node.labels.gpu == true"}}},
			hosts: []schedule.Host{host("a", away), host("b", drained), host("c", down), host("d", nil)},
			reasons: []string{"host-a is not connected", "host-b is being drained", "host-c is down",
				"host-d does not meet the constraint node.labels.gpu == true"},
		},
		"no room": {
			want: state.Instance{Spec: spec.Spec{ReservedMilliCPUs: 1500, ReservedMemory: 3 * gib}},
			hosts: []schedule.Host{host("a", busy),
				host("b", func(h *schedule.Host) { h.Usage.MemoryBytes = 6 * gib })},
			reasons: []string{"host-a has 0.5 of 4 CPUs available, but 1.5 are required.",
				"host-b has 2.0 GiB of 8.0 GiB of memory available, but 3.0 GiB are required."},
		},
	} {
		t.Run(name, func(t *testing.T) {
			want := schedule.Want{Spec: &c.want.Spec, Node: c.want.Node, Homes: c.homes, Data: c.data}
			id, reason := schedule.Pick(want, c.hosts)
			require.Equal(t, c.id, id)
			require.Equal(t, len(c.reasons) == 0, reason == "")
			for _, part := range c.reasons {
				require.Contains(t, reason.String(), part)
			}
		})
	}
}

func TestALongListOfReasonsIsCut(t *testing.T) {
	var hosts []schedule.Host
	for range 100 {
		hosts = append(hosts, host("x", func(h *schedule.Host) { h.Node.Health = state.Down }))
	}
	_, reason := schedule.Pick(schedule.Want{Spec: &spec.Spec{}}, hosts)
	require.Equal(t, 10, strings.Count(reason.String(), "is down"))
	require.Contains(t, reason.String(), "90 more hosts are also unsuitable.")
}

func TestAContainerMayStayWhereItsOwnShareFillsTheHost(t *testing.T) {
	c := schedule.Want{Spec: &spec.Spec{ReservedMilliCPUs: 4000}, Node: "a"}
	full := host("a", func(h *schedule.Host) { h.Usage.MilliCPUs, h.Usage.Active = 4000, 1 })
	require.NotEmpty(t, schedule.Against(c, full))
	require.Empty(t, schedule.Against(c, schedule.Without(c, full)))
}

func TestPick_PushedImageNeedsTransfers(t *testing.T) {
	want := schedule.Want{Spec: &spec.Spec{}, Pushed: true}
	_, reason := schedule.Pick(want, []schedule.Host{host("a", nil)})
	require.Contains(t, reason.String(), "host-a needs a newer agent for pushed images.")
	id, _ := schedule.Pick(want, []schedule.Host{host("a", nil),
		host("b", func(h *schedule.Host) { h.SupportsTransfers, h.Usage.Active = true, 9 })})
	require.Equal(t, "b", id)
}
