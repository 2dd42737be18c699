package webui

import (
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
)

func (ui *UI) registerMove(app *fiber.App) {
	app.Get("/containers/move/:container", ui.page(ui.showMove))
	app.Post("/containers/move/:container", ui.page(ui.moveContainer))
}

func (ui *UI) moveForm(v *request) (p formPage, container string, err error) {
	if container, err = id(v.Ctx, "container"); err != nil {
		return p, "", err
	}
	plan, err := ui.svc.Apps.PlanMove(v.Actor, container)
	if err != nil {
		return p, "", err
	}
	trail, err := ui.containerTrail(v, plan.Container.Project)
	if err != nil {
		return p, "", err
	}
	c, detail := &plan.Container, "/containers/detail/"+container
	p = formPage{
		frame:  ui.frame(v, "Move to another project"),
		Trail:  append(trail, crumb{msg.Verbatim(c.Spec.Title), detail}),
		Text:   "The app keeps its URL, settings, secrets, revisions and log. The other project's members get access.",
		Lost:   []msg.Text{"Small files and registry credentials stay in this project, and the image is resolved again."},
		Action: "/containers/move/" + container,
		Submit: "Move",
		Cancel: detail,
	}
	if plan.Links > 0 {
		p.Lost = append(p.Lost, msg.Plural(plan.Links, "%d link is revoked.", "%d links are revoked."))
	}
	if len(c.Spec.Volumes) > 0 {
		p.Warning = "Volumes stay in this project, so the app starts without its saved files. To take them along, " +
			"download each volume and import it in the other project. If that project has an unused volume with the " +
			"same name, the app takes it over."
	}
	if c.Status.Active() {
		p.Lost = append(p.Lost, "Stop the app before you move it.")
	}
	if len(plan.Targets) == 0 {
		p.Text, p.Lost, p.Warning = "You need to be at least a contributor in another project to move an app.", nil, ""
		p.NoSubmit = true
		return p, container, nil
	}
	target := field{Name: "project", Label: "Project", Kind: "select", Required: true}
	all, err := ui.svc.Projects.Entries(v.Actor)
	if err != nil {
		return p, "", err
	}
	for _, project := range inTreeOrder(all, "") {
		if plan.Targets[project.ID] {
			target.Options = append(target.Options, option{project.ID, msg.Verbatim(project.FullTitle)})
		}
	}
	target.Options = slices.Insert(target.Options, 0, option{"", "Select a project."})
	p.Fields = []field{target}
	return p, container, nil
}

func (ui *UI) showMove(v *request) error {
	p, _, err := ui.moveForm(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) moveContainer(v *request) error {
	p, container, err := ui.moveForm(v)
	if err != nil {
		return err
	}
	p.read(v.Ctx)
	moved, err := ui.svc.Apps.Move(v.UserContext(), v.Actor, container, strings.Clone(v.FormValue("project")))
	if err != nil {
		return p.refused(v.Ctx, err)
	}
	ui.setFlash(v.Ctx, flash{Text: msg.New("%s was moved.", moved.Spec.Title)})
	return v.Redirect(p.Cancel)
}
