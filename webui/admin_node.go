package webui

import (
	"cmp"
	"io"
	"slices"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/site"
	"kiosc/manager/service/volumes"
)

// A host's page lists this many volumes and images, and links to the full lists.
const (
	maxHostVolumes = 50
	maxHostImages  = 10
)

// nodeDetail is the part of a node's page that updates live.
type nodeDetail struct {
	nodeRow
	Host      bool // not a manager
	Joined    when
	Managers  []string
	Capacity  []shareView
	Instances []hostInstance
	Volumes   []volumeEntry
	// MoreVolumes counts those that are not listed.
	MoreVolumes int
	// Remaining counts the instances that a drain has yet to move.
	Remaining int
	ImageStep msg.Text
	Drain     drainProgress
}

// hostInstance is an instance on a host's page.
type hostInstance struct {
	site.PlacedContainer
	Color        string
	CPUs, Memory msg.Text // reserved; empty for none
}

func (d nodeDetail) pieces() (from localized, rows, parts []piece) {
	return nodeTemplate, nil, []piece{{"status", "status", d}, {"summary", "summary", d}, {"placed", "placed", d}}
}

func (nodeDetail) showsHosts() {}

func (d nodeDetail) moves() bool { return d.Draining && (d.Remaining > 0 || d.ImageStep != "") }

type nodePage struct {
	adminFrame
	Node   nodeDetail
	Follow followed
	Usage  usagePart
	// Docker has the host's most used and largest images.
	Docker hostPart
}

var nodeTemplate = parse("admin_node.html", "admin_parts.html", "admin.html", "usage.html", "volume_parts.html")

// Render writes the page.
func (p nodePage) Render(w io.Writer) error { return nodeTemplate.Execute(w, p) }

func (ui *UI) showNode(v *request) (err error) {
	var p nodePage
	if p.Node, p.Follow, err = shown[nodeDetail](v, ui.nodeDetail); err != nil {
		return err
	}
	p.adminFrame = ui.adminSubpage(v, "nodes", msg.Verbatim(p.Node.Name))
	if p.Node.Host && !p.Node.Bad {
		p.Usage = ui.usage(v, "node", p.Node.ID, (*apps.Service).NodeUsage)
		host, err := ui.svc.Site.DockerOf(v.UserContext(), v.Actor, p.Node.ID, false)
		if err != nil {
			return err
		}
		containers, err := ui.svc.Apps.Entries(v.Actor, apps.WithVersions)
		if err != nil {
			return err
		}
		slices.SortStableFunc(host.Images, func(a, b site.DockerImage) int {
			return cmp.Or(cmp.Compare(b.Used, a.Used), cmp.Compare(b.Size, a.Size))
		})
		p.Docker = hostPartOf(&host, namesOf(containers), ui.assets)
		p.Docker.MoreImages = max(0, len(host.Images)-maxHostImages)
		p.Docker.Images = p.Docker.Images[:len(host.Images)-p.Docker.MoreImages]
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) nodeDetail(v *request) (lister, error) {
	node, err := id(v.Ctx, "node")
	return func(a auth.Actor) (liveContent, error) {
		n, err := ui.svc.Site.Node(a, node)
		if err != nil {
			return nil, err
		}
		d := nodeDetail{
			nodeRow:   ui.nodeRow(n),
			Host:      n.Role == string(state.AgentNode),
			Joined:    ui.date(n.JoinedAt),
			Managers:  n.Managers,
			Capacity:  capacityOf(&n),
			Instances: hostInstances(&n),
			Remaining: n.Active,
			ImageStep: n.ImageStep,
		}
		if !d.Host {
			return d, nil
		}
		list, err := ui.svc.Volumes.List(a, volumes.Filter{Host: n.ID})
		if err != nil {
			return nil, err
		}
		d.MoreVolumes = max(0, len(list)-maxHostVolumes)
		for i := range len(list) - d.MoreVolumes {
			d.Volumes = append(d.Volumes, ui.volumeEntry(&list[i]))
		}
		if d.Draining {
			d.Drain, err = ui.drains(a, n.ID)
		}
		return d, err
	}, err
}

func capacityOf(n *site.NodeStatus) (list []shareView) {
	add := func(label msg.Text, used, limit float64, text func(float64) msg.Text) {
		if limit > 0 {
			list = append(list, shareView{
				Label:   label,
				Used:    text(used),
				Limit:   text(limit),
				Percent: int(min(100, 100*used/limit)),
				Full:    used >= limit,
			})
		}
	}
	add("CPUs reserved", n.ReservedCPUs, float64(n.CPUs), cpuNumber)
	add("Memory reserved", float64(n.ReservedBytes), float64(n.MemoryBytes), msg.Bytes)
	add("Disk space used", float64(n.DiskSize)-float64(n.DiskFree), float64(n.DiskSize), msg.Bytes)
	return list
}

// placedStatus returns the status of an instance. It is out of date if the host responds without a Docker Engine.
func placedStatus(n *site.NodeStatus, c *site.PlacedContainer) (text msg.Text, color string) {
	status := appstatus.Status(c.AppStatus.String())
	if c.Active && n.Health != string(state.Ready) && status != appstatus.Unreachable {
		return "unknown", "warning"
	}
	return c.AppStatus, statusColor(status)
}

// hostInstances lists the active instances first.
func hostInstances(n *site.NodeStatus) []hostInstance {
	var active, idle []hostInstance
	placed := slices.Clone(n.Placed)
	slices.SortStableFunc(placed, func(a, b site.PlacedContainer) int {
		return cmp.Or(human.Compare(a.Project, b.Project), human.Compare(a.Title, b.Title),
			cmp.Compare(a.Owner, b.Owner))
	})
	for _, c := range placed {
		row := hostInstance{PlacedContainer: c}
		row.AppStatus, row.Color = placedStatus(n, &c)
		if c.ReservedCPUs > 0 {
			row.CPUs = cpuNumber(c.ReservedCPUs)
		}
		if c.ReservedBytes > 0 {
			row.Memory = msg.Bytes(c.ReservedBytes)
		}
		if c.Active {
			active = append(active, row)
		} else {
			idle = append(idle, row)
		}
	}
	return append(active, idle...)
}
