package webui

import (
	"cmp"
	"io"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/projects"
	"kiosc/manager/service/templates"
)

func (ui *UI) registerTemplates(app *fiber.App) {
	for _, at := range []string{"/containertemplates/site", "/containertemplates/project"} {
		app.Get(at+"/detail/:template", ui.page(ui.templateDetail))
		app.Get(at+"/update/:template", ui.page(ui.showTemplateUpdate))
		app.Post(at+"/update/:template", ui.page(ui.templateUpdate))
		app.Get(at+"/delete/:template", ui.page(ui.showTemplateDelete))
		app.Post(at+"/delete/:template", ui.page(ui.templateDelete))
		app.Get(at+"/duplicate/:template", ui.page(ui.buttonOn(at+"/detail/:template")))
		app.Post(at+"/duplicate/:template", ui.page(ui.templateDuplicate))
	}
	app.Get("/containertemplates/site", ui.page(ui.templates))
	app.Get("/containertemplates/site/create", ui.page(ui.showTemplateCreate))
	app.Post("/containertemplates/site/create", ui.page(ui.templateCreate))
	app.Get("/containertemplates/project/create/:project", ui.page(ui.showTemplateCreate))
	app.Post("/containertemplates/project/create/:project", ui.page(ui.templateCreate))
	app.Get("/containertemplates/project/copy/:project", ui.page(ui.buttonOn("/containertemplates/project/:project")))
	app.Post("/containertemplates/project/copy/:project", ui.page(ui.templateCopy))
	app.Get("/containertemplates/project/:project", ui.page(ui.templates))
}

// templateURL is an address about a template, such as its details or its update.
func templateURL(t *state.Template, what string) string {
	return templateAddress(t.Project, t.ID, what)
}

// templateAddress is templateURL of the template with an id, which is in a project or the site's.
func templateAddress(project, id, what string) string {
	if project == "" {
		return "/containertemplates/site/" + what + "/" + id
	}
	return "/containertemplates/project/" + what + "/" + id
}

// templatesURL is the list that has the templates of a project, or of the site.
func templatesURL(project string) string {
	if project == "" {
		return "/containertemplates/site"
	}
	return "/containertemplates/project/" + project
}

// templateOptions are templates to choose from, as the original names them.
func templateOptions(list []templates.TemplateView) (options []option) {
	for _, t := range list {
		label := msg.New("[Site-wide] %s", t.Name())
		switch {
		case t.BuiltIn:
			label = msg.New("[Built-in] %s", t.Name())
		case t.Project != "":
			label = msg.New("[Project-wide] %s", t.Name())
		}
		options = append(options, option{t.ID, label})
	}
	return options
}

// templateRow is a template in a list, with what the visitor may do with it.
type templateRow struct {
	Title, Image                      string
	Created                           when
	Detail, Update, Delete, Duplicate string   // addresses; empty for what the visitor may not do
	Deletion                          msg.Text // what is asked before it
	Runtime                           msg.Text // its role in deployments
}

func (ui *UI) templateRow(t templates.TemplateView) templateRow {
	row := templateRow{
		Title:   t.Title,
		Image:   t.Image(),
		Created: ui.date(t.CreatedAt),
		Detail:  templateURL(&t.Template, "detail"),
	}
	if t.CanEdit {
		row.Update = templateURL(&t.Template, "update")
	}
	if t.CanDelete {
		row.Delete, row.Deletion = templateURL(&t.Template, "delete"), templateQuestion(&t.Template)
	}
	if t.CanDuplicate {
		row.Duplicate = templateURL(&t.Template, "duplicate")
	}
	return row
}

type templatesPage struct {
	frame
	// Head is of the project; nil for the templates of the site.
	Head *projectHead
	Rows []templateRow
	// Create and Copy are addresses; empty for what the visitor may not do.
	Create, Copy string
	Sources      field // to copy from
	// BuiltIn is empty for a project.
	BuiltIn []templateCard
}

type templatePage struct {
	frame
	Trail       []crumb
	Name        string
	Description msg.Text
	BuiltIn     bool
	// Use is the URL that creates a container from the template; empty if the user cannot.
	Use        string
	Row        templateRow
	Rows       []detailRow
	Definition definitionPart
	Runtime    *runtimePart
}

var (
	templatesTemplate = parse("templates.html", "cards.html")
	templateTemplate  = parse("template.html", "definition.html")
)

// Render writes the page.
func (p templatesPage) Render(w io.Writer) error { return templatesTemplate.Execute(w, p) }

// Render writes the page.
func (p templatePage) Render(w io.Writer) error { return templateTemplate.Execute(w, p) }

// place reads the project of the address, which is empty for the site.
func (ui *UI) place(v *request) (project string, about projects.View, err error) {
	if v.Params("project") == "" {
		return "", about, nil
	}
	if project, err = id(v.Ctx, "project"); err != nil {
		return "", about, err
	}
	about, err = ui.svc.Projects.Get(v.Actor, project)
	return project, about, err
}

// templateTrail are the pages above a template's.
func templateTrail(t *templates.TemplateView) []crumb {
	if t.Project == "" {
		return []crumb{{"Site templates", templatesURL("")}}
	}
	return []crumb{{"Projects", "/"}, {msg.Verbatim(t.ProjectTitle), "/containers/" + t.Project},
		{"Templates", templatesURL(t.Project)}}
}

func (ui *UI) templates(v *request) error {
	project, about, err := ui.place(v)
	if err != nil {
		return err
	}
	views, canCreate, err := ui.svc.Templates.Templates(v.Actor, project)
	if err != nil {
		return err
	}
	p := templatesPage{frame: ui.frame(v, "Site templates")}
	if project != "" {
		head := headOf(about)
		p.Title, p.Head = p.Language.Text(msg.New("Templates of %s", about.Title)), &head
	}
	for _, t := range views {
		p.Rows = append(p.Rows, ui.templateRow(t))
	}
	if canCreate {
		p.Create = "/containertemplates/site/create"
		if project != "" {
			p.Create = "/containertemplates/project/create/" + project
		}
	}
	if project == "" {
		builtIn, err := ui.svc.Templates.BuiltIns(v.Actor)
		if err != nil {
			return err
		}
		for _, t := range builtIn {
			p.BuiltIn = append(p.BuiltIn, cardOf(t, templateURL(&t.Template, "detail")))
		}
	}
	if err := ui.markRuntimes(v, &p, project); err != nil {
		return err
	}
	if project != "" && canCreate {
		sources, err := ui.offeredTemplates(v, project)
		if err != nil {
			return err
		}
		p.Copy = "/containertemplates/project/copy/" + project
		p.Sources = field{
			Name:    "source",
			Label:   "Copy a template into this project",
			Kind:    "select",
			Options: templateOptions(sources),
		}
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// template reads the template of the address.
func (ui *UI) template(v *request) (t templates.TemplateView, err error) {
	of, err := id(v.Ctx, "template")
	if err != nil {
		return t, err
	}
	return ui.svc.Templates.Template(v.Actor, of)
}

func (ui *UI) templateDetail(v *request) error {
	t, err := ui.template(v)
	if err != nil {
		return err
	}
	p := templatePage{
		frame:       ui.frameAbout(v, t.Title),
		Trail:       templateTrail(&t),
		Name:        t.Title,
		Description: cmp.Or(t.Summary, msg.Verbatim(t.Description)),
		BuiltIn:     t.BuiltIn,
		Row:         ui.templateRow(t),
		Definition:  ui.definitionOf(&t.Spec, nil),
	}
	p.Rows = []detailRow{{Label: "Image", Value: msg.Verbatim(t.Image())}, ui.idleRow(&t.Spec),
		{Label: "ID", Value: msg.Verbatim(t.ID)}}
	if !t.BuiltIn {
		p.Rows = append(p.Rows, detailRow{Label: "Created", Time: ui.date(t.CreatedAt)},
			detailRow{Label: "Modified", Time: ui.date(t.ModifiedAt)})
	}
	if p.Runtime, err = ui.runtimeOf(v, &t); err != nil {
		return err
	}
	if p.Contributes {
		p.Use = "/containers/create/?template=" + t.ID
	}
	if source, err := ui.svc.Templates.Template(v.Actor, t.Source); err == nil {
		p.Rows = append(p.Rows, detailRow{
			Label: "Copy of",
			Value: msg.Verbatim(source.Title),
			Href:  templateURL(&source.Template, "detail"),
		})
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// templateCreatePage makes the page for somebody who may add templates to the place of the address.
func (ui *UI) templateCreatePage(v *request) (p specPage, project string, err error) {
	project, about, err := ui.place(v)
	if err != nil {
		return p, "", err
	}
	if err := ui.svc.Templates.MayCreateTemplate(v.Actor, project); err != nil {
		return p, "", err
	}
	data, err := ui.svc.Data.OfferedData(v.Actor, project)
	p = specPage{frame: ui.frame(v, "Create template"), Cancel: templatesURL(project), Data: data,
		Action: "/containertemplates/site/create", Trail: []crumb{{"Site templates", templatesURL("")}},
		CopyOf: strings.Clone(v.FormValue("from"))}
	if project != "" {
		p.Action, p.Trail = "/containertemplates/project/create/"+project, append(trailOf(about),
			crumb{msg.Verbatim(about.Title), "/project/" + project}, crumb{"Templates", templatesURL(project)})
	}
	return p, project, err
}

func (ui *UI) showTemplateCreate(v *request) error {
	p, _, err := ui.templateCreatePage(v)
	if err != nil {
		return err
	}
	spec := ui.svc.Apps.NewSpec()
	if err := ui.prefill(v, &p, &spec); err != nil {
		return err
	}
	spec.Title, p.From = strings.TrimSuffix(spec.Title, copyOf), ""
	p.Fields = ui.specForm(&spec, true)
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) templateCreate(v *request) error {
	p, project, err := ui.templateCreatePage(v)
	if err != nil {
		return err
	}
	spec := ui.svc.Apps.NewSpec()
	p.Fields = ui.specForm(&spec, true)
	original, ok := ui.original(v, &p)
	if ok {
		spec = original
	}
	if err := p.read(v, &spec); err != nil {
		return p.sendBack(v, err)
	}
	t, err := ui.svc.Templates.CreateTemplate(v.UserContext(), v.Actor, project, spec, original)
	if err != nil {
		return p.sendBack(v, err)
	}
	ui.setFlash(v.Ctx, flash{Text: "Template created."})
	return v.Redirect(templateURL(&t, "detail"))
}

// templateUpdatePage makes the page for somebody who may change the template of the address.
func (ui *UI) templateUpdatePage(v *request) (p specPage, t templates.TemplateView, err error) {
	if t, err = ui.template(v); err != nil {
		return p, t, err
	}
	if !t.CanEdit {
		return p, t, errNotAllowed
	}
	detail := templateURL(&t.Template, "detail")
	data, err := ui.svc.Data.OfferedData(v.Actor, t.Project)
	return specPage{
		frame:  ui.frame(v, "Edit template"),
		Action: templateURL(&t.Template, "update"),
		Cancel: detail,
		Trail:  append(templateTrail(&t), crumb{msg.Verbatim(t.Title), detail}),
		Seen:   t.ModifiedAt.Format(time.RFC3339Nano),
		Fields: ui.specForm(&t.Spec, true),
		Data:   data,
	}, t, err
}

func (ui *UI) showTemplateUpdate(v *request) error {
	p, _, err := ui.templateUpdatePage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) templateUpdate(v *request) error {
	p, t, err := ui.templateUpdatePage(v)
	if err != nil {
		return err
	}
	p.Seen = strings.Clone(v.FormValue("date_modified"))
	seen, err := parseSeen(p.Seen)
	if err != nil {
		return err
	}
	spec := t.Spec
	if err := p.read(v, &spec); err != nil {
		return p.sendBack(v, err)
	}
	updated, err := ui.svc.Templates.UpdateTemplate(v.UserContext(), v.Actor, t.ID, spec, seen)
	if err != nil {
		return p.sendBack(v, err)
	}
	ui.setFlash(v.Ctx, flash{Text: "Template updated."})
	return v.Redirect(templateURL(&updated, "detail"))
}

func (ui *UI) showTemplateDelete(v *request) error {
	t, err := ui.template(v)
	if err != nil {
		return err
	}
	if !t.CanDelete {
		return errNotAllowed
	}
	return ui.ask(v, templateQuestion(&t.Template), templateURL(&t.Template, "detail"))
}

func templateQuestion(t *state.Template) msg.Text {
	return msg.New("Delete the template %s? This cannot be undone. Apps created from it are not affected.",
		t.Title)
}

func (ui *UI) templateDelete(v *request) error {
	t, err := ui.template(v)
	if err != nil {
		return err
	}
	if _, err := ui.svc.Templates.DeleteTemplate(v.UserContext(), v.Actor, t.ID); err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: "Template deleted."})
	return v.Redirect(templatesURL(t.Project))
}

func (ui *UI) templateDuplicate(v *request) error {
	t, err := ui.template(v)
	if err != nil {
		return err
	}
	from, made, err := ui.svc.Templates.DuplicateTemplate(v.UserContext(), v.Actor, t.ID)
	if err != nil {
		return err
	}
	return ui.showCopy(v, from, made)
}

func (ui *UI) templateCopy(v *request) error {
	project, err := id(v.Ctx, "project")
	if err != nil {
		return err
	}
	// The original names site templates site:ID and those of projects project:ID.
	source := strings.Clone(v.FormValue("source"))
	source = strings.TrimPrefix(strings.TrimPrefix(source, "site:"), "project:")
	from, made, err := ui.svc.Templates.CopyTemplate(v.UserContext(), v.Actor, source, project)
	if err != nil {
		return err
	}
	return ui.showCopy(v, from, made)
}

func (ui *UI) showCopy(v *request, from, made state.Template) error {
	ui.setFlash(v.Ctx, flash{
		Text: msg.New("Created the template %s from %s.", made.Title, from.Title),
	})
	return v.Redirect(templateURL(&made, "detail"))
}
