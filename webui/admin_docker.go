package webui

import (
	"io"
	"regexp"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/site"
)

func (ui *UI) registerDocker(app *fiber.App) {
	app.Get("/kioscadmin/overview/not-in-kiosc", ui.page(ui.adminForeign))
	app.Get("/kioscadmin/overview/docker", ui.page(ui.adminDocker))
	app.Get("/kioscadmin/docker/remove/:node", ui.page(ui.showPrune))
	app.Post("/kioscadmin/docker/remove/:node", ui.page(ui.prune))
}

// foreignRow is a Docker container that isn't a container of Kiosc.
type foreignRow struct {
	ID, Name, Image string
	State, Note     msg.Text
	Self            bool // Kiosc itself
}

// hostPart is what one Docker host has; Error says why nothing is known of it.
type hostPart struct {
	Assets   *assets
	ID, Node string
	Error    msg.Text
	Foreign  []foreignRow
	Networks []networkRow
	Images   []imageRow
	Volumes  []volumeRow
	Layers   []layerRow
	// MoreImages counts the images that are not in Images.
	MoreImages int
	// ImagesSize and VolumesSize are what all of them take.
	ImagesSize, VolumesSize msg.Text
	// PruneImages and PruneVolumes say that there are unused ones to be removed at once.
	PruneImages, PruneVolumes bool
}

type networkRow struct {
	ID, Name, Driver, Subnet, Gateway string
	Project                           option // that it is of; empty for none
	Ours                              bool
	Users                             dockerUsers
}

// removableRow is of what can be removed.
type removableRow struct {
	Users      dockerUsers
	Size, Note msg.Text
	CanRemove  bool
}

type imageRow struct {
	ID, FullID, Tags string
	removableRow
}

type volumeRow struct {
	Name, Mountpoint string
	Ours             bool
	removableRow
}

type layerRow struct {
	client.NodeLayer
	Usage msg.Text
}

type adminDockerPage struct {
	adminFrame
	Hosts []hostPart
}

var (
	adminForeignTemplate = parse("admin_foreign.html", "admin.html")
	adminDockerTemplate  = parse("admin_docker.html", "admin_parts.html", "admin.html")
)

type adminForeignPage adminDockerPage

// Render writes the page.
func (p adminForeignPage) Render(w io.Writer) error { return adminForeignTemplate.Execute(w, p) }

// Render writes the page.
func (p adminDockerPage) Render(w io.Writer) error { return adminDockerTemplate.Execute(w, p) }

// notes tell what a Docker container is that isn't a container of this Kiosc.
var notes = map[client.Ownership]msg.Text{
	client.OwnershipOrphan:  "Orphaned; will be removed automatically",
	client.OwnershipSibling: "Belongs to another Kiosc cluster",
	client.OwnershipSelf:    "Runs a manager or an agent",
}

// imageText is an image's name, or what Docker shows where its name has gone to another one.
func imageText(image string) string {
	if strings.HasPrefix(image, "sha256:") {
		return site.ShortDockerID(image)
	}
	return image
}

func (ui *UI) adminForeign(v *request) error {
	all, err := ui.svc.Site.Docker(v.UserContext(), v.Actor, false)
	if err != nil {
		return err
	}
	p := adminForeignPage{adminFrame: ui.adminFrame(v, "not-in-kiosc")}
	for _, host := range all {
		part := hostPart{ID: host.ID, Node: host.Name, Error: host.Error}
		for _, c := range host.Containers {
			if c.Ownership != client.OwnershipKnown {
				part.Foreign = append(part.Foreign, foreignRow{
					ID:    site.ShortDockerID(c.ID),
					Name:  c.Name,
					Image: imageText(c.Image),
					State: msg.Enum(state.State(c.State)),
					Note:  notes[c.Ownership],
					Self:  c.Ownership == client.OwnershipSelf,
				})
			}
		}
		p.Hosts = append(p.Hosts, part)
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) adminDocker(v *request) error {
	all, err := ui.svc.Site.Docker(v.UserContext(), v.Actor, true)
	if err != nil {
		return err
	}
	containers, err := ui.svc.Apps.Entries(v.Actor, apps.WithVersions)
	if err != nil {
		return err
	}
	names := namesOf(containers)
	p := adminDockerPage{adminFrame: ui.adminFrame(v, "docker")}
	for _, host := range all {
		p.Hosts = append(p.Hosts, hostPartOf(&host, names, ui.assets))
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func hostPartOf(host *site.DockerHost, names dockerNames, assets *assets) hostPart {
	part := hostPart{Assets: assets, ID: host.ID, Node: host.Name, Error: host.Error}
	for _, n := range host.Networks {
		row := networkRow{
			ID:      site.ShortDockerID(n.ID),
			Name:    n.Name,
			Driver:  n.Driver,
			Subnet:  n.Subnet,
			Gateway: n.Gateway,
			Ours:    n.Ours,
			Users:   names.users(n.UsedBy, n.Used),
		}
		if n.Ours {
			row.Project = names.find(n.Name)
		}
		part.Networks = append(part.Networks, row)
	}
	var images, volumes int64
	for _, i := range host.Images {
		part.Images = append(part.Images, imageRow{
			ID:           site.ShortDockerID(i.ID),
			FullID:       i.ID,
			Tags:         strings.Join(i.Tags, ", "),
			removableRow: removable(names.users(i.UsedBy, i.Used), &i.Size, i.RemovalOf),
		})
		part.PruneImages = part.PruneImages || i.Prunable
		images += i.Size
	}
	for _, w := range host.Volumes {
		part.Volumes = append(part.Volumes, volumeRow{Name: w.Name, Mountpoint: w.Mountpoint, Ours: w.Ours,
			removableRow: removable(names.users(w.UsedBy, w.Used), w.Size, w.RemovalOf)})
		part.PruneVolumes = part.PruneVolumes || w.Prunable
		if w.Size != nil {
			volumes += *w.Size
		}
	}
	for _, layer := range host.Layers {
		row := layerRow{layer, msg.Bytes(layer.Size)}
		if layer.Limit > 0 {
			row.Usage = msg.New("%s of %s", row.Usage, msg.Bytes(layer.Limit))
		}
		part.Layers = append(part.Layers, row)
	}
	part.ImagesSize, part.VolumesSize = msg.Bytes(images), msg.Bytes(volumes)
	return part
}

func removable(users dockerUsers, size *int64, r site.Removal) removableRow {
	row := removableRow{Users: users, Size: "unknown", Note: r.Note, CanRemove: r.Can}
	if size != nil {
		row.Size = msg.Bytes(*size)
	}
	return row
}

// dockerNames are pages of containers and projects, by the ids that names of theirs in Docker have.
type dockerNames map[string]option

func namesOf(containers []*apps.Entry) dockerNames {
	names := make(dockerNames)
	for _, c := range containers {
		names[c.ID] = option{"/containers/detail/" + c.ID, msg.New("%s / %s", c.ProjectTitle, c.Title)}
		names[c.Project] = option{"/containers/" + c.Project, msg.Verbatim(c.ProjectTitle)}
	}
	return names
}

var anyID = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// find is the page of what Docker calls by a name; empty for nothing of this Kiosc.
func (names dockerNames) find(name string) option { return names[anyID.FindString(name)] }

// dockerUsers are the first Docker containers that use something, and how many more there are.
type dockerUsers struct {
	Named []option // Value is empty where there is no page
	More  msg.Text
}

func (names dockerNames) users(called []string, n int) (u dockerUsers) {
	for _, name := range called {
		one := names.find(name)
		if one.Value == "" {
			one.Label = msg.Verbatim(name)
		}
		u.Named = append(u.Named, one)
	}
	switch more := n - len(called); {
	case more > 0 && len(called) == 0:
		u.More = msg.Plural(n, "%d Docker container", "%d Docker containers")
	case more > 0:
		u.More = msg.New("and %d more", more)
	}
	return u
}
