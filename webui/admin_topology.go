package webui

import (
	"cmp"
	"io"
	"math"
	"slices"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/site"
)

const topologyPath = "/kioscadmin/overview/topology"

func (ui *UI) registerTopology(app *fiber.App) {
	app.Get(topologyPath, ui.page(ui.showTopology))
	ui.registerFollowed(app, topologyPath, ui.topology)
}

// topology is all Docker hosts with their containers.
type topology struct {
	// Totals are what all hosts have together.
	Totals msg.Text
	Hosts  []hostPicture
}

// hostPicture is a Docker host with its containers.
type hostPicture struct {
	ID, Name            string
	Health, Usage, Free msg.Text
	Bad, Draining       bool
	Warnings            int
	// Of is what the boxes are as wide as.
	Of msg.Text
	// Boxes are the containers that have reserved something of it. Others run without, and Idle don't run.
	Boxes, Others, Idle []containerBox
}

// containerBox is a container in the picture of its host.
type containerBox struct {
	ID, Title string
	About     msg.Text
	Moving    bool // its state is about to change, or unknown
	// X and Width are percent of the host.
	X, Width float64
}

func (t topology) pieces() (from localized, rows, parts []piece) {
	for _, host := range t.Hosts {
		rows = append(rows, piece{host.ID, "host", host})
	}
	return topologyTemplate, rows, []piece{{"totals", "totals", t.Totals}}
}

func (topology) showsHosts() {}

type topologyPage struct {
	adminFrame
	topology
	ByCPU  bool
	Follow followed
}

var topologyTemplate = parse("admin_topology.html", "admin.html")

// Render writes the page.
func (p topologyPage) Render(w io.Writer) error { return topologyTemplate.Execute(w, p) }

func (ui *UI) showTopology(v *request) error {
	hosts, follow, err := shown[topology](v, ui.topology)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, topologyPage{ui.adminFrame(v, "topology"), hosts, byCPU(v), follow})
}

func byCPU(v *request) bool { return v.Query("by") == "cpu" }

// topology draws all Docker hosts.
func (ui *UI) topology(v *request) (lister, error) {
	of := ofMemory
	if byCPU(v) {
		of = ofCPUs
	}
	return func(a auth.Actor) (liveContent, error) {
		hosts, err := ui.svc.Site.Topology(a)
		if err != nil {
			return nil, err
		}
		slices.SortStableFunc(hosts, func(a, b site.NodeStatus) int { return human.Compare(a.Name, b.Name) })
		t := topology{Totals: of.totals(hosts)}
		for i := range hosts {
			t.Hosts = append(t.Hosts, of.picture(&hosts[i]))
		}
		return t, nil
	}, nil
}

// resource is what containers reserve of a host.
type resource struct {
	name     msg.Text
	capacity func(*site.NodeStatus) float64
	taken    func(*site.NodeStatus) float64
	part     func(*site.PlacedContainer) float64
	text     func(float64) msg.Text
}

var (
	ofMemory = resource{
		name:     "memory",
		capacity: func(n *site.NodeStatus) float64 { return float64(n.MemoryBytes) },
		taken:    func(n *site.NodeStatus) float64 { return float64(n.ReservedBytes) },
		part:     func(c *site.PlacedContainer) float64 { return float64(c.ReservedBytes) },
		text:     msg.Bytes[float64],
	}
	ofCPUs = resource{
		name:     "CPUs",
		capacity: func(n *site.NodeStatus) float64 { return float64(n.CPUs) },
		taken:    func(n *site.NodeStatus) float64 { return n.ReservedCPUs },
		part:     func(c *site.PlacedContainer) float64 { return c.ReservedCPUs },
		text: func(n float64) msg.Text {
			count := cpuNumber(math.Round(n*1000) / 1000)
			if math.Ceil(n) == 1 {
				return msg.New("%s CPU", count)
			}
			return msg.New("%s CPUs", count)
		},
	}
)

// totals tells of all hosts together.
func (r resource) totals(hosts []site.NodeStatus) msg.Text {
	var capacity, taken float64
	away, drained := 0, 0
	for i := range hosts {
		n := &hosts[i]
		if n.Health != string(state.Ready) {
			away++
			continue
		}
		if n.Availability == string(state.Draining) {
			drained++
			continue
		}
		capacity, taken = capacity+r.capacity(n), taken+r.taken(n)
	}
	text := msg.Plural(len(hosts), "%d Docker host.", "%d Docker hosts.")
	if away > 0 {
		text = msg.New("%s %d not ready.", text, away)
	}
	if drained > 0 {
		text = msg.New("%s %d draining.", text, drained)
	}
	text = msg.New("%s %s of %s free on active hosts.", text, r.text(max(0, capacity-taken)), r.text(capacity))
	return text
}

// leastBox is how wide a box is at least, in percent of its host, so that it can be seen.
const leastBox = 1.5

// picture draws a host.
func (r resource) picture(n *site.NodeStatus) hostPicture {
	capacity, taken := r.capacity(n), r.taken(n)
	h := hostPicture{
		ID:       n.ID,
		Name:     n.Name,
		Health:   healthLabel(n.Health),
		Bad:      n.Health != string(state.Ready),
		Draining: n.Availability == string(state.Draining),
		Warnings: len(n.Warnings),
		Usage:    msg.New("%s of %s reserved", r.text(taken), r.text(capacity)),
		Free:     msg.New("%s free", r.text(max(0, capacity-taken))),
		Of:       r.name,
	}
	placed := slices.Clone(n.Placed)
	slices.SortStableFunc(placed, func(a, b site.PlacedContainer) int {
		return cmp.Or(cmp.Compare(r.part(&b), r.part(&a)), human.Compare(a.Title, b.Title))
	})
	for i := range placed {
		c := &placed[i]
		words, color := placedStatus(n, c)
		box := containerBox{
			ID:     c.ID,
			Title:  c.Title,
			About:  msg.New("%s / %s, %s", c.Project, c.Title, words),
			Moving: c.Active && color != "success" && words != appstatus.Paused.Text(),
		}
		switch part := r.part(c); {
		case !c.Active:
			h.Idle = append(h.Idle, box)
		case part == 0 || capacity == 0:
			h.Others = append(h.Others, box)
		default:
			box.About = msg.New("%s / %s, %s, %s reserved", c.Project, c.Title, words, r.text(part))
			box.Width = max(leastBox, part/capacity*100)
			h.Boxes = append(h.Boxes, box)
		}
	}
	lineUp(h.Boxes)
	return h
}

// lineUp puts boxes beside each other. Where they are wider than the host, as many small ones are, each gives way.
func lineUp(boxes []containerBox) {
	whole := 0.0
	for _, b := range boxes {
		whole += b.Width
	}
	whole = max(whole, 100)
	x := 0.0
	for i := range boxes {
		wide := boxes[i].Width / whole * 100
		boxes[i].X, boxes[i].Width = rounded(x), rounded(wide)
		x += wide
	}
}

func rounded(percent float64) float64 { return math.Round(percent*100) / 100 }
