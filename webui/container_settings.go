package webui

import (
	"io"
	"slices"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/manager/service/apps"
)

// appSettingsPage is the Settings tab.
type appSettingsPage struct {
	appFrame
	// Basics are the settings that Definition leaves out.
	Basics     []detailRow
	Definition definitionPart
	Face       face
	Technical  []detailRow
}

var appSettingsTemplate = parse("detail_settings.html", "detail_frame.html", "definition.html")

// Render writes the page.
func (p appSettingsPage) Render(w io.Writer) error { return appSettingsTemplate.Execute(w, p) }

func (ui *UI) appSettings(v *request) error {
	view, err := ui.container(v)
	if err != nil {
		return err
	}
	if !view.Page().ShowsInternals {
		return v.Redirect(detailPath + view.ID)
	}
	s := view.Spec()
	var template supplied
	if s.Bundle != "" {
		template = suppliedBy(view.Supplied())
	}
	p := appSettingsPage{
		Basics:     []detailRow{{Label: "Title", Value: msg.Verbatim(s.Title)}},
		Definition: ui.definitionOf(s, template),
		Face:       face{view.Container.ID, view.Spec().Title, view.Container.Picture},
		Technical: []detailRow{
			{Label: "ID", Value: msg.Verbatim(view.ID)},
			{Label: "Created", Time: ui.date(view.CreatedAt)},
			{Label: "Image digest", Value: msg.Verbatim(view.Status().Used.Digest)},
		},
	}
	image := detailRow{Label: "Image", Value: imageOf(&view)}
	if template.has("repository", s.Repository) && template.has("tag", s.Tag) && !view.PushedImage {
		p.Definition.Supplied = slices.Insert(p.Definition.Supplied, 0, image)
	} else {
		p.Basics = append(p.Basics, image)
	}
	p.Basics = append(p.Basics, ui.idleRow(s))
	if s.Bundle != "" {
		p.Technical = append(p.Technical, detailRow{Label: "Code digest", Value: msg.Verbatim(s.Bundle)})
	}
	limits, err := ui.defaultLimitRows(&view)
	if err != nil {
		return err
	}
	p.Basics = append(p.Basics, limits...)
	if view.Page().ShowsDocker {
		p.Technical = append(p.Technical, ui.dockerRows(view)...)
	}
	if p.appFrame, err = ui.appFrame(v, view, appSettingsPath); err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// dockerRows describe the Docker container of an instance.
func (ui *UI) dockerRows(view apps.ContainerView) []detailRow {
	live := ui.liveState(view)
	return []detailRow{
		{Label: "Host", Key: "node", Value: msg.Verbatim(live.Node)},
		{Label: "Docker container", Key: "container_id", Value: msg.Verbatim(live.ContainerID)},
		{Label: "Image ID", Key: "image_id", Value: msg.Verbatim(live.ImageID)},
		{Label: "IP address", Key: "container_ip", Value: msg.Verbatim(live.ContainerIP)},
		{Label: "Host port", Key: "host_port", Value: msg.Verbatim(live.HostPort)},
		{Label: "Last output", Time: ui.date(view.LastDockerLog)},
	}
}
