package webui

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/site"
)

const (
	nodesPath   = "/kioscadmin/overview/nodes"
	managerRole = string(state.ManagerNode)
)

func (ui *UI) registerNodes(app *fiber.App) {
	app.Get(nodesPath, ui.page(ui.adminNodes))
	ui.registerFollowed(app, nodesPath, ui.drainProgress)
	app.Get(site.NodePage+":node", ui.page(ui.showNode))
	ui.registerFollowed(app, site.NodePage+":node", ui.nodeDetail)
	app.Post("/kioscadmin/node/drain/:node", ui.page(ui.drainNode))
	app.Post("/kioscadmin/node/activate/:node", ui.page(ui.activateNode))
}

// nodeRow is a manager or a Docker host.
type nodeRow struct {
	ID, Name       string
	Health         msg.Text
	Version        string
	Contact        when     // empty for never
	Disk, DiskSize msg.Text // free and in all, with a manager's data or Docker's; empty where not known
	Bad            bool
	Warnings       []msg.Text
	// Of managers.
	Role         msg.Text
	Address, Lag string
	// Of Docker hosts.
	Docker                   string
	CPUs, Memory, Containers msg.Text
	Labels                   []string
	Draining                 bool
	// DrainBy is when a drain disconnects the remaining users.
	DrainBy when
}

type adminNodesPage struct {
	adminFrame
	Managers, Agents []nodeRow
	Drain            drainProgress
	Follow           followed
}

var adminNodesTemplate = parse("admin_nodes.html", "admin_parts.html", "admin.html", "volume_parts.html")

// Render writes the page.
func (p adminNodesPage) Render(w io.Writer) error { return adminNodesTemplate.Execute(w, p) }

func (ui *UI) adminNodes(v *request) error {
	status, err := ui.svc.Site.ClusterStatus(v.Actor)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(status.Nodes, func(n site.NodeStatus) bool { return n.ID == v.Query("node") }) {
		return v.Redirect(site.NodePage + v.Query("node"))
	}
	p := adminNodesPage{adminFrame: ui.adminFrame(v, "nodes")}
	if p.Drain, p.Follow, err = shown[drainProgress](v, ui.drainProgress); err != nil {
		return err
	}
	for _, n := range status.Nodes {
		if n.Role == managerRole {
			p.Managers = append(p.Managers, ui.nodeRow(n))
		} else {
			p.Agents = append(p.Agents, ui.nodeRow(n))
		}
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) nodeRow(n site.NodeStatus) nodeRow {
	row := nodeRow{
		ID:         n.ID,
		Name:       n.Name,
		Health:     healthLabel(n.Health),
		Version:    n.Version,
		Bad:        n.Health != string(state.Ready),
		Address:    n.Address,
		Lag:        fmt.Sprint(n.Lag),
		Role:       "Non-voter",
		Draining:   n.Availability == string(state.Draining),
		DrainBy:    ui.optionalDate(n.DrainBy),
		Docker:     n.DockerVersion,
		Warnings:   n.Warnings,
		CPUs:       msg.New("%s of %d reserved", cpuNumber(n.ReservedCPUs), n.CPUs),
		Containers: msg.New("%d of %d active", n.Active, n.Containers),
		Memory:     msg.New("%s of %s reserved", msg.Bytes(n.ReservedBytes), msg.Bytes(n.MemoryBytes)),
	}
	if n.DiskSize > 0 {
		row.Disk, row.DiskSize = msg.Bytes(n.DiskFree), msg.Bytes(n.DiskSize)
	}
	if n.LastContact != nil {
		row.Contact = ui.moment(*n.LastContact)
	}
	switch {
	case n.Leader:
		row.Role = "Leader"
	case n.Voter:
		row.Role = "Voter"
	}
	if row.Bad && n.Active > 0 {
		row.Containers = msg.New("%d (state unknown)", n.Containers)
	}
	for _, k := range slices.Sorted(maps.Keys(n.Labels)) {
		row.Labels = append(row.Labels, k+"="+n.Labels[k])
	}
	return row
}

func cpuNumber(n float64) msg.Text { return msg.Number(fmt.Sprintf("%g", n)) }

// drainVisitors is how long visitors of apps may stay on a host that is drained by the page; the command line has
// others.
const drainVisitors = time.Hour

func (ui *UI) drainNode(v *request) error {
	return ui.changeNode(v, func(node string) (site.NodeStatus, error) {
		return ui.svc.Site.DrainNode(v.UserContext(), v.Actor, node, drainVisitors)
	}, func(name string) msg.Text {
		return msg.New("Draining the Docker host %s.", name)
	})
}

func (ui *UI) activateNode(v *request) error {
	return ui.changeNode(v, func(node string) (site.NodeStatus, error) {
		return ui.svc.Site.ActivateNode(v.UserContext(), v.Actor, node)
	}, func(name string) msg.Text {
		return msg.New("The Docker host %s is active again.", name)
	})
}

func (ui *UI) changeNode(v *request, change func(node string) (site.NodeStatus, error),
	done func(name string) msg.Text) error {
	node, err := id(v.Ctx, "node")
	if err != nil {
		return err
	}
	out, err := change(node)
	switch code := fault.CodeOf(err); {
	case err == nil:
		ui.setFlash(v.Ctx, flash{Text: done(out.Name)})
	case code == fault.Conflict || code == fault.Unavailable || code == fault.NotFound:
		_, text := answer(err)
		ui.setFlash(v.Ctx, flash{Bad: true, Text: text})
	default:
		return err
	}
	if page := site.NodePage + node; ui.returnTo(v.Ctx) == page {
		return v.Redirect(page)
	}
	return v.Redirect(nodesPath)
}

// healthLabel returns the health in a site.NodeStatus for translation.
func healthLabel(health string) msg.Text {
	return msg.OneOf(health, msg.Text(state.Ready), msg.Text(state.Down), "unready", "new", "no-docker")
}

// DrainQuestion is the confirmation before a drain.
func (n nodeRow) DrainQuestion() msg.Text {
	return msg.New("Drain %s? Its instances and volumes move to other Docker hosts. Connected users have one hour to "+
		"finish. Files saved outside volumes are lost.", n.Name)
}
