package webui

import (
	"io"

	"github.com/gofiber/fiber/v2"
	"github.com/valyala/fasthttp"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/service/site"
)

const dockerTab = "/kioscadmin/overview/docker"

// things reads which images and volumes are named.
func things(args *fasthttp.Args) (t site.PruneSelection) {
	for _, raw := range args.PeekMulti(site.KindImage) {
		t.Images = append(t.Images, string(raw))
	}
	for _, raw := range args.PeekMulti(site.KindVolume) {
		t.Volumes = append(t.Volumes, string(raw))
	}
	return t
}

// showPrune asks whether what the address names is to be removed, or all unused images or volumes.
func (ui *UI) showPrune(v *request) error {
	node, err := id(v.Ctx, "node")
	if err != nil {
		return err
	}
	named := things(v.Request().URI().QueryArgs())
	named.UnusedImages, named.UnusedVolumes = v.Query("unused") == "images", v.Query("unused") == "volumes"
	plan, err := ui.svc.Site.RemoveFromDocker(v.UserContext(), v.Actor, node, named, false)
	if err != nil {
		return ui.backToDocker(v, err)
	}
	p := formPage{
		frame:  ui.frame(v, msg.New("Remove from %s", plan.Name)),
		Trail:  []crumb{{"Docker resources", dockerTab}},
		Action: "/kioscadmin/docker/remove/" + plan.Node,
		Submit: "Remove",
		Danger: true,
		Cancel: dockerTab,
	}
	var notes, refused []msg.Text
	var going []site.DockerRemoved
	for _, one := range plan.Results {
		name, size := msg.New("The volume %s", one.Name), site.SizeText(one.Size)
		lost := msg.New("the volume %s (%s)", one.Name, size)
		if one.Kind == site.KindImage {
			name, lost = msg.New("The image %s", one.Name), msg.New("the image %s (%s)", one.Name, size)
		}
		if one.Detail != "" {
			refused = append(refused, msg.New("%s: %s", name, one.Detail))
			continue
		}
		going = append(going, one)
		p.Lost = append(p.Lost, lost)
		p.Fields = append(p.Fields, field{Kind: "hidden", Name: one.Kind, Value: one.ID})
		if one.Note != "" {
			notes = append(notes, msg.New("%s: %s", name, one.Note))
		}
	}
	p.Error = msg.Join(" ", refused...)
	if len(going) == 0 {
		p.Text, p.NoSubmit = "There is nothing to remove.", true
		return render(v.Ctx, fiber.StatusOK, p)
	}
	p.Text = msg.New("The following will be removed from the Docker host %s, %s:", plan.Name, freed(going))
	if len(notes) > 0 {
		p.Warning = msg.New("%s This cannot be undone.", msg.Join(" ", notes...))
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// freed tells how much room there will be. Images may share layers with others, which stay.
func freed(all []site.DockerRemoved) msg.Text {
	var sum int64
	images, unknown := false, false
	for _, one := range all {
		images = images || one.Kind == site.KindImage
		if one.Size == nil {
			unknown = true
			continue
		}
		sum += *one.Size
	}
	text := msg.Bytes(sum)
	switch {
	case unknown && sum == 0:
		return "freeing an unknown amount of disk space"
	case unknown:
		return msg.New("freeing %s plus an unknown amount", text)
	case images:
		return msg.New("freeing up to %s", text)
	}
	return msg.New("freeing %s", text)
}

// removedRow is what became of an image or a volume.
type removedRow struct {
	Kind         msg.Text
	Name         string
	Size, Result msg.Text
	Bad          bool
}

type adminRemovedPage struct {
	adminFrame
	Node string
	Rows []removedRow
}

var adminRemovedTemplate = parse("admin_removed.html", "admin.html")

// Render writes the page.
func (p adminRemovedPage) Render(w io.Writer) error { return adminRemovedTemplate.Execute(w, p) }

// prune removes what was confirmed. Where something is refused, it tells what became of each.
func (ui *UI) prune(v *request) error {
	node, err := id(v.Ctx, "node")
	if err != nil {
		return err
	}
	out, err := ui.svc.Site.RemoveFromDocker(v.UserContext(), v.Actor, node, things(v.Request().PostArgs()), true)
	if err != nil {
		return ui.backToDocker(v, err)
	}
	p := adminRemovedPage{adminFrame: ui.adminFrame(v, "docker"), Node: out.Name}
	bad := false
	for _, one := range out.Results {
		row := removedRow{
			Kind:   site.KindLabel(one.Kind),
			Name:   one.Name,
			Size:   site.SizeText(one.Size),
			Result: "Removed.",
			Bad:    !one.Removed,
		}
		if one.Detail != "" {
			row.Result = one.Detail
		}
		bad = bad || row.Bad
		p.Rows = append(p.Rows, row)
	}
	if bad {
		return render(v.Ctx, fiber.StatusOK, p)
	}
	text := msg.New("%s was removed from %s.", out.Results[0].Name, out.Name)
	if n := len(out.Results); n > 1 {
		text = msg.New("%d images and volumes were removed from %s.", n, out.Name)
	}
	ui.setFlash(v.Ctx, flash{Text: text})
	return v.Redirect(dockerTab)
}

// backToDocker leads back to the list with what is wrong, where that is for people to read there.
func (ui *UI) backToDocker(v *request, err error) error {
	switch fault.CodeOf(err) {
	case fault.Invalid, fault.Unavailable:
		_, text := answer(err)
		ui.setFlash(v.Ctx, flash{Bad: true, Text: text})
		return v.Redirect(dockerTab)
	}
	return err
}
