package webui

import (
	"slices"

	"kiosc/cluster/msg"
	"kiosc/manager/service/templates"
)

// runtimePart explains a template's role in deployments.
type runtimePart struct {
	Rows []detailRow
	Note msg.Text
}

// runtimeOf returns nil for a template that is no runtime.
func (ui *UI) runtimeOf(v *request, t *templates.TemplateView) (*runtimePart, error) {
	if !t.IsRuntime() {
		return nil, nil
	}
	list, err := ui.svc.Templates.Runtimes(v.Actor, t.Project)
	at := slices.IndexFunc(list, func(r templates.Runtime) bool { return r.StandsFor(t.ID) })
	if at < 0 {
		return nil, err
	}
	r := list[at]
	if r.ID != t.ID {
		return &runtimePart{
			Rows: []detailRow{
				{Label: "Replaced by", Value: msg.Verbatim(r.Title), Href: templateURL(&r.Template, "detail")},
			},
			Note: "New deployments use the site template instead of this one.",
		}, nil
	}
	part := &runtimePart{Rows: []detailRow{
		{Label: "Name", Value: msg.Verbatim(r.Name)},
		{Label: "Detection", Value: "Automatic, by the detection rule"},
	}}
	if t.Detect == "" {
		part.Rows[1].Value = "Off; users must choose this template"
	}
	for _, replaced := range r.Replaces {
		part.Rows = append(part.Rows,
			detailRow{Label: "Replaces", Value: msg.Verbatim(replaced.Title), Href: templateURL(&replaced, "detail")})
	}
	switch {
	case t.BuiltIn:
		part.Note = "To change this template, for example its image, an administrator copies it to the site " +
			"templates. The copy replaces it in new deployments."
	case t.Project == "":
		part.Note = "Changes apply to apps that are deployed for the first time. A copy in a project replaces this " +
			"template there."
	default:
		part.Note = "Changes apply to apps that are deployed for the first time."
	}
	return part, nil
}

// markRuntimes labels the runtimes on a page of templates.
func (ui *UI) markRuntimes(v *request, p *templatesPage, project string) error {
	list, err := ui.svc.Templates.Runtimes(v.Actor, project)
	byURL := make(map[string]msg.Text)
	for _, r := range list {
		byURL[templateURL(&r.Template, "detail")] = msg.New("For deployed code: %s", r.Name)
		for _, replaced := range r.Replaces {
			byURL[templateURL(&replaced, "detail")] = msg.New("Replaced by %s", r.Title)
		}
	}
	for i, row := range p.Rows {
		p.Rows[i].Runtime = byURL[row.Detail]
	}
	for i, card := range p.BuiltIn {
		p.BuiltIn[i].Runtime = byURL[card.Href]
	}
	return err
}
