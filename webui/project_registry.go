package webui

import (
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/images"
)

func (ui *UI) registerRegistries(app *fiber.App) {
	app.Get("/containers/registries/:project", ui.page(ui.registries))
	app.Post("/containers/registries/:project", ui.page(ui.setRegistry))
	app.Get("/containers/registries/remove/:project", ui.page(ui.buttonOn("/containers/registries/:project")))
	app.Post("/containers/registries/remove/:project", ui.page(ui.removeRegistry))
}

// registryRow is a registry in the list. Its password is nowhere.
type registryRow struct {
	Host, User, SetBy string
	SetAt             when
}

type registriesPage struct {
	frame
	Head    projectHead
	Project string
	Rows    []registryRow
	Fields  []field
	// Error is why the form came back; empty for none.
	Error msg.Text
}

var registriesTemplate = parse("registries.html")

// Render writes the page.
func (p registriesPage) Render(w io.Writer) error { return registriesTemplate.Execute(w, p) }

func (ui *UI) registriesPage(v *request) (p registriesPage, err error) {
	project, err := id(v.Ctx, "project")
	if err != nil {
		return p, err
	}
	list, err := ui.svc.Images.Registries(v.Actor, project)
	if err != nil {
		return p, err
	}
	about, err := ui.svc.Projects.Get(v.Actor, project)
	if err != nil {
		return p, err
	}
	p = registriesPage{
		frame:   ui.frame(v, "Registries"),
		Head:    headOf(about),
		Project: project,
		Fields: []field{
			{Name: "host", Label: "Registry", Required: true, Max: state.MaxRegistryHost,
				Help: "The host as it appears in image names, such as registry.example.org:5000, or docker.io for " +
					"Docker Hub."},
			{Name: "user", Label: "User", Required: true, Max: state.MaxRegistryUser},
			{
				Name:     "password",
				Label:    "Password or access token",
				Kind:     "password",
				Required: true,
				Max:      state.MaxRegistryPassword,
				Help:     "Stored encrypted and never shown again; a read-only token is sufficient.",
			}},
	}
	for _, r := range list {
		p.Rows = append(p.Rows, registryRow{Host: r.Host, User: r.User, SetBy: r.SetBy, SetAt: ui.date(r.SetAt)})
	}
	return p, nil
}

func (ui *UI) registries(v *request) error {
	p, err := ui.registriesPage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) setRegistry(v *request) error {
	p, err := ui.registriesPage(v)
	if err != nil {
		return err
	}
	in := images.RegistryInput{
		Host:     strings.Clone(v.FormValue("host")),
		User:     strings.Clone(v.FormValue("user")),
		Password: strings.Clone(v.FormValue("password")),
	}
	set, err := ui.svc.Images.SetRegistry(v.UserContext(), v.Actor, p.Project, in)
	if err != nil {
		status, fields, message, show := formError(v.Ctx, err)
		if !show {
			return err
		}
		p.Error, p.Fields[0].Value, p.Fields[1].Value = message, in.Host, in.User
		for i := range p.Fields {
			p.Fields[i].Errors = fields[p.Fields[i].Name]
		}
		return render(v.Ctx, status, p)
	}
	ui.setFlash(v.Ctx, flash{Text: msg.New("The credentials for %s were saved and apply to the next pull.", set.Host)})
	return v.Redirect("/containers/registries/" + p.Project)
}

func (ui *UI) removeRegistry(v *request) error {
	project, err := id(v.Ctx, "project")
	if err != nil {
		return err
	}
	host := strings.Clone(v.FormValue("host"))
	if err := ui.svc.Images.RemoveRegistry(v.UserContext(), v.Actor, project, host); err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: msg.New("The credentials for %s were removed.", host)})
	return v.Redirect("/containers/registries/" + project)
}
