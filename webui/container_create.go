package webui

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/templates"
)

func (ui *UI) registerCreate(app *fiber.App) {
	app.Get("/containers/create/", ui.page(ui.chooseProject))
	app.Get("/containers/create/:project", ui.page(ui.showCreate))
	app.Post("/containers/create/:project", ui.page(ui.create))
	app.Get("/containers/update/:container", ui.page(ui.showUpdate))
	app.Post("/containers/update/:container", ui.page(ui.update))
}

// field is one field of a form with what was entered.
type field struct {
	Name  string
	Label msg.Text
	Value string
	Help  msg.Text
	// Kind is "text" (also when empty), "password", "number", "area", "select" of Options, "file", or "check", whose
	// Value is empty while it isn't checked.
	Kind     string
	Options  []option
	Rows     int // of an area
	Max      int // length in characters; 0 for any
	Required bool
	Markdown bool // has a preview
	Errors   []msg.Text
	// Named says that the label is a name that people gave, and Names that the labels of the options are, but for the
	// one without a value. Names are never translated.
	Named, Names bool
	// List is the id of an element with suggestions; empty for none.
	List string
	// Section and Default are for specPage: the part of the form, and the value of a new object.
	Section, Default string
}

// MaxLength is Max as browsers count: some characters, such as an emoji, as two. What is too long all the same is
// refused with a message.
func (f field) MaxLength() int { return 2 * f.Max }

// option is a choice of a field.
type option struct {
	Value string
	Label msg.Text
}

// crumb is a page above the one that is shown.
type crumb struct {
	Label msg.Text
	Href  string
}

// specPage is the form for a container or a template.
type specPage struct {
	frame
	Trail  []crumb
	Fields []field
	// Action is where the form goes, and Cancel the page that leads away from it.
	Action, Cancel string
	// Hint tells what sending the form brings about besides; empty for nothing.
	Hint msg.Text
	// Error is why the form came back; empty for none.
	Error msg.Text
	// Seen is the version that the form is based on; empty for a new object.
	Seen string
	// Picker offers templates to fill the fields from; no options for none.
	Picker field
	// Message asks for the revision's message, if it has a name.
	Message field
	// Filled tells what a template has filled in; empty for nothing.
	Filled msg.Text
	// CanStart offers "Save and start".
	CanStart bool
	// Folded opens only the sections with errors.
	Folded bool
	// Supplied has the template's values, which open no section. Deployed means that the app runs deployed code.
	Supplied supplied
	Deployed bool
	// SuggestPort means that a link has named the image, but no port.
	SuggestPort bool
	// Links are what the command may fetch files of the project by, and Data the data mounts that it can name.
	Links []option
	Data  []client.ProjectDataMount
	// From is the id of the template that the fields were filled from; empty for none.
	From string
	// CopyOf is the ID of the container that the fields were filled from; empty for none.
	CopyOf string
	// Project is where the container is or will be; empty for a template. Images are repositories to choose from.
	Project string
	Images  []string
}

var specTemplate = parse("spec.html")

// Render writes the page.
func (p specPage) Render(w io.Writer) error { return specTemplate.Execute(w, p) }

// sendBack shows the form again with what is wrong; an error that has its own page is returned.
func (p specPage) sendBack(v *request, err error) error {
	status, fields, message, show := formError(v.Ctx, err)
	if !show {
		return err
	}
	p.Error, p.Message.Errors = message, fields[p.Message.Name]
	for i := range p.Fields {
		p.Fields[i].Errors = append(fields[p.Fields[i].Name], p.Fields[i].Errors...)
	}
	return render(v.Ctx, status, p)
}

var errNotAllowed = fault.New(fault.Forbidden, "Your role in this project does not allow this action. Ask the "+
	"project's owner for access.")

// notAllowed says why the visitor has no such right in a project: it may be archived.
func (ui *UI) notAllowed(v *request, project string, right auth.Right) error {
	if err := ui.svc.Projects.Refusal(v.Actor, project, right); fault.CodeOf(err) == fault.Forbidden {
		return err
	}
	return errNotAllowed // in a category that is only shown for what is in it
}

// createPage makes the page for somebody who may create containers in the project of the address.
func (ui *UI) createPage(v *request) (p specPage, project string, err error) {
	if project, err = id(v.Ctx, "project"); err != nil {
		return p, "", err
	}
	view, err := ui.svc.Projects.Get(v.Actor, project)
	if err != nil {
		return p, "", err
	}
	if !view.Rights[auth.CreateContainer] {
		return p, "", ui.notAllowed(v, project, auth.CreateContainer)
	}
	list := "/containers/" + project
	p = specPage{
		frame:    ui.frame(v, "Create app"),
		Trail:    append(trailOf(view), crumb{msg.Verbatim(view.Title), list}),
		Action:   "/containers/create/" + project,
		Cancel:   list,
		From:     strings.Clone(v.FormValue("template")),
		CopyOf:   strings.Clone(v.FormValue("from")),
		CanStart: view.Rights[auth.StartContainer],
	}
	err = ui.offer(v, &p, project)
	return p, project, err
}

// offer adds what the containers of a project can name: its files, data mounts, images and templates.
func (ui *UI) offer(v *request, p *specPage, project string) error {
	var links, data, images error
	p.Project = project
	p.Links, links = ui.fileLinks(v, project)
	p.Data, data = ui.svc.Data.OfferedData(v.Actor, project)
	p.Images, images = ui.svc.Images.UsedImages(v.Actor)
	return errors.Join(links, data, images, ui.picker(v, p))
}

func (ui *UI) showCreate(v *request) error {
	p, _, err := ui.createPage(v)
	if err != nil {
		return err
	}
	if len(v.Request().URI().QueryString()) == 0 {
		return ui.showStart(v, p, false)
	}
	spec := ui.svc.Apps.NewSpec()
	if err := errors.Join(ui.fill(v, &p, &spec), ui.prefill(v, &p, &spec)); err != nil {
		return err
	}
	// A template needs no review, unless it lacks secret values. Values from a link do.
	p.Folded = p.Filled == "" && len(spec.SecretKeys) == 0
	p.SuggestPort = v.Query("repository") != "" && v.Query("container_port")+p.From+p.CopyOf == ""
	return ui.showFilled(v, p, &spec)
}

// fill takes the definition over from the template that the address names, if it names one.
func (ui *UI) fill(v *request, p *specPage, spec *spec.Spec) error {
	from := v.Query("template")
	if from == "" {
		return nil
	}
	template, err := ui.svc.Templates.TemplateFor(v.Actor, strings.Clone(from), p.Project, nil)
	if err != nil {
		return err
	}
	*spec, p.From, p.Picker.Value = template.Spec, template.ID, template.ID
	return nil
}

// showFilled shows the form with a definition, and says at once what of it the project can't have.
func (ui *UI) showFilled(v *request, p specPage, spec *spec.Spec) error {
	p.Fields = ui.specForm(spec, false)
	var refused *fault.Error
	if errors.As(ui.svc.Apps.CheckAllowed(p.Project, spec), &refused) {
		for i := range p.Fields {
			p.Fields[i].Errors = refused.Fields[p.Fields[i].Name]
		}
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// picker offers the templates that the visitor may see, from which refill fills in the form.
func (ui *UI) picker(v *request, p *specPage) error {
	offered, err := ui.offeredTemplates(v, p.Project)
	if err != nil {
		return err
	}
	if p.From != "" && !slices.ContainsFunc(offered, func(t templates.TemplateView) bool { return t.ID == p.From }) {
		if from, err := ui.svc.Templates.Template(v.Actor, p.From); err == nil { // a large site offers only some
			offered = append(offered, from)
		}
	}
	p.Picker = field{
		Name:    "picked",
		Label:   "Template",
		Kind:    "select",
		Value:   p.From,
		Options: []option{{"", "Choose a template"}},
	}
	p.Picker.Options = append(p.Picker.Options, templateOptions(offered)...)
	return nil
}

func (ui *UI) create(v *request) error {
	p, project, err := ui.createPage(v)
	if err != nil {
		return err
	}
	in := apps.ContainerInput{Spec: ui.svc.Apps.NewSpec(), Template: p.From}
	p.Fields = ui.specForm(&in.Spec, false)
	if v.FormValue("fill") != "" {
		return ui.refill(v, p, &in.Spec)
	}
	if original, ok := ui.original(v, &p); ok {
		in.Spec, in.Original = original, original
		if p.CopyOf == "" && len(original.SecretKeys) == 0 {
			p.Supplied = suppliedBy(&original)
		}
	}
	if err := p.read(v, &in.Spec); err != nil {
		return p.sendBack(v, err)
	}
	c, err := ui.svc.Apps.CreateContainer(v.UserContext(), v.Actor, project, in)
	if err != nil {
		return p.sendBack(v, err)
	}
	done := flash{Text: "App created."}
	if v.FormValue("start") != "" {
		done = ui.startSaved(v, c.ID)
	}
	ui.setFlash(v.Ctx, done)
	return v.Redirect("/containers/detail/" + c.ID)
}

// startSaved starts a container for "Save and start", and reports the outcome.
func (ui *UI) startSaved(v *request, id string) flash {
	if _, err := ui.svc.Apps.Act(v.UserContext(), v.Actor, id, state.Start); err != nil {
		_, why := answer(err)
		return flash{Bad: true, Text: msg.New("The app was saved, but could not be started: %s", why)}
	}
	return flash{Text: "App saved and starting."}
}

// updatePage makes the page for somebody who may change the container of the address.
func (ui *UI) updatePage(v *request) (p specPage, view apps.ContainerView, err error) {
	if view, err = ui.container(v); err != nil {
		return p, view, err
	}
	if !view.Rights[auth.EditContainer] {
		return p, view, ui.notAllowed(v, view.Project, auth.EditContainer)
	}
	trail, err := ui.containerTrail(v, view.Project)
	if err != nil {
		return p, view, err
	}
	detail := "/containers/detail/" + view.ID
	p = specPage{
		frame:  ui.frame(v, "Edit app"),
		Action: "/containers/update/" + view.ID,
		Cancel: detail,
		Trail:  append(trail, crumb{msg.Verbatim(view.Spec().Title), detail}),
		Seen:   view.Container.ModifiedAt.Format(time.RFC3339Nano),
		From:   cmp.Or(strings.Clone(v.FormValue("template")), view.Container.Template),
	}
	p.Supplied, p.Deployed = suppliedBy(view.Supplied()), view.Spec().Bundle != ""
	p.Message = messageField(strings.Clone(v.FormValue(apps.FieldMessage)))
	p.CanStart = view.Rights[auth.StartContainer] && view.Workload.Allowed(state.Start)
	if view.Status().State == state.Running || view.Status().State == state.Paused {
		p.CanStart = false
		p.Hint = "Saving restarts the app, and its users may lose unsaved work. Changes to the title, description, " +
			"labels, retries and time limits need no restart."
		p.Hint = msg.Join(" ", p.Hint, view.StorageWarning())
	}
	err = ui.offer(v, &p, view.Project)
	return p, view, err
}

func (ui *UI) showUpdate(v *request) error {
	p, view, err := ui.updatePage(v)
	if err != nil {
		return err
	}
	if err := ui.takeBack(v, &p, &view); err != nil {
		return err
	}
	addOfferedVolumes(v, &p, &view)
	return ui.showFilled(v, p, view.Spec())
}

func (ui *UI) update(v *request) error {
	p, view, err := ui.updatePage(v)
	if err != nil {
		return err
	}
	p.Seen = strings.Clone(v.FormValue("date_modified"))
	seen, err := parseSeen(p.Seen)
	if err != nil {
		return err
	}
	p.Fields = ui.specForm(view.Spec(), false)
	if v.FormValue("fill") != "" {
		return ui.refill(v, p, view.Spec(), "title", "description")
	}
	in := apps.ContainerInput{Spec: *view.Spec(), Template: p.From, Message: p.Message.Value}
	if err := p.read(v, &in.Spec); err != nil {
		return p.sendBack(v, err)
	}
	c, restarted, err := ui.svc.Apps.UpdateContainer(v.UserContext(), v.Actor, view.ID, in, seen)
	if err != nil {
		return p.sendBack(v, err)
	}
	done := flash{Text: "App updated."}
	switch {
	case restarted:
		done.Text = "App updated and restarted."
	case p.CanStart && v.FormValue("start") != "":
		done = ui.startSaved(v, c.ID)
	}
	if c.Revision == view.Container.Revision && strings.TrimSpace(in.Message) != "" {
		done.Text = msg.Join(" ", done.Text, apps.MessageDropped)
	}
	ui.setFlash(v.Ctx, done)
	return v.Redirect("/containers/detail/" + c.ID)
}

// formError tells how to show an error in the form that caused it; show is false for one that has its own page.
func formError(c *fiber.Ctx, err error) (status int, fields map[string][]msg.Text, message msg.Text, show bool) {
	var e *fault.Error
	if !errors.As(err, &e) {
		return 0, nil, "", false
	}
	switch e.Code {
	case fault.Invalid, fault.Conflict:
	case fault.TooMany, fault.Unavailable:
		c.Set(fiber.HeaderRetryAfter, service.RetryAfter)
	default:
		return 0, nil, "", false
	}
	if e.Message == state.AppTitleTaken || e.Message == state.TemplateTitleTaken {
		errors.As(fault.Field("title", e.Message), &e) // replaces the REST API's wording
	}
	return service.Status(err), e.Fields, e.Message, true
}

// parseSeen parses the modification time that an update form is based on.
func parseSeen(text string) (time.Time, error) {
	seen, err := time.Parse(time.RFC3339Nano, text)
	if year := seen.UTC().Year(); err != nil || year < 0 || year > 9999 {
		return seen, errStalePage
	}
	return seen, nil
}
