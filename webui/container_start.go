package webui

import (
	"cmp"
	"io"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/manager/service/templates"
)

// startPage is the first step of creating a container: the choice of a folder, a template or a Docker image.
type startPage struct {
	frame
	Trail []crumb
	// Blank is the URL of the empty form.
	Blank  string
	Drop   dropZone
	Guide  clientGuide
	Groups []cardGroup
	// Others are the templates of other projects.
	Others []templateCard
}

type cardGroup struct {
	Title msg.Text
	Cards []templateCard
}

type templateCard struct {
	Title, Image, Href string
	About, Runtime     msg.Text
}

var startTemplate = parse("create.html", "cards.html", "drop.html", "clients.html")

// Render writes the page.
func (p startPage) Render(w io.Writer) error { return startTemplate.Execute(w, p) }

func cardOf(t templates.TemplateView, href string) templateCard {
	return templateCard{
		Title: t.Title,
		Image: t.Image(),
		Href:  href,
		About: cmp.Or(t.Summary, msg.Verbatim(cut(t.Description, maxCardText))),
	}
}

// maxCardText is more than the two lines of a card can show, in bytes.
const maxCardText = 300

// showStart offers the templates that lead to a form.
func (ui *UI) showStart(v *request, form specPage, openGuide bool) error {
	all, err := ui.offeredTemplates(v, form.Project)
	if err != nil {
		return err
	}
	p := startPage{frame: form.frame, Trail: form.Trail, Blank: form.Action + "?blank=true"}
	p.Drop = dropZone{CSRF: p.CSRF, Project: form.Project}
	p.Guide = ui.clientGuide(v, form.Project)
	p.Guide.Open = openGuide
	p.Groups = []cardGroup{{Title: "Project templates"}, {Title: "Site templates"}, {Title: "Built-in templates"}}
	project, site, builtIn := &p.Groups[0].Cards, &p.Groups[1].Cards, &p.Groups[2].Cards
	for _, t := range all {
		card, group := cardOf(t, form.Action+"?template="+t.ID), &p.Others
		switch {
		case t.BuiltIn:
			group = builtIn
		case t.Project == "":
			group = site
		case t.Project == form.Project:
			group = project
		default:
			card.Title = t.ProjectTitle + " / " + t.Title
		}
		*group = append(*group, card)
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// offeredTemplates lists the templates for a project's forms, the built-in ones last.
func (ui *UI) offeredTemplates(v *request, project string) ([]templates.TemplateView, error) {
	stored, err := ui.svc.Templates.OfferedTemplates(v.Actor, project)
	if err != nil {
		return nil, err
	}
	builtIn, err := ui.svc.Templates.BuiltIns(v.Actor)
	return append(stored, builtIn...), err
}
