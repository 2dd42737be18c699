package webui

import (
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/datamount"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/service/data"
)

const (
	dataMountsPath = "/kioscadmin/overview/data-mounts"
	dataMountPath  = "/kioscadmin/data-mounts/"
)

func (ui *UI) registerDataMounts(app *fiber.App) {
	app.Get(dataMountsPath, ui.page(ui.dataMounts))
	app.Get(dataMountPath+"create", ui.page(ui.showNewDataMount))
	app.Post(dataMountPath+"create", ui.page(ui.createDataMount))
	app.Get(dataMountPath+"update/:mount", ui.page(ui.showDataMount))
	app.Post(dataMountPath+"update/:mount", ui.page(ui.updateDataMount))
	app.Post(dataMountPath+"give/:mount", ui.page(ui.giveDataMount))
	app.Post(dataMountPath+"take/:mount", ui.page(ui.takeDataMount))
	app.Post(dataMountPath+"remove/:mount", ui.page(ui.removeDataMount))
	for _, action := range []string{"give", "take", "remove"} {
		app.Get(dataMountPath+action+"/:mount", ui.page(ui.buttonOn(dataMountPath+"update/:mount")))
	}
}

// dataMountsPage lists the data mounts, for administrators.
type dataMountsPage struct {
	adminFrame
	Rows []data.DataMountView
}

// dataMountPage is the form for a data mount. One that there is also has its projects and containers.
type dataMountPage struct {
	adminFrame
	Action   string
	Fields   []field
	Error    msg.Text
	Mount    *data.DataMountView // nil for a new one
	Projects []dataProjectRow
	// Others are the projects that it can be given to.
	Others field
	// Removal and TakingAll are what is asked before these.
	Removal, TakingAll msg.Text
}

// dataProjectRow is a project that has a data mount, with what is asked before it is taken from there.
type dataProjectRow struct {
	client.DataMountProject
	Taking msg.Text
}

var (
	dataMountsTemplate = parse("admin_data.html", "admin.html")
	dataMountTemplate  = parse("admin_datamount.html", "admin.html")
)

// Render writes the page.
func (p dataMountsPage) Render(w io.Writer) error { return dataMountsTemplate.Execute(w, p) }

// Render writes the page.
func (p dataMountPage) Render(w io.Writer) error { return dataMountTemplate.Execute(w, p) }

func (ui *UI) dataMounts(v *request) error {
	all, err := ui.svc.Data.DataMounts(v.Actor)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, dataMountsPage{ui.adminFrame(v, "data-mounts"), all})
}

func dataMountFields(in client.DataMountInput) []field {
	writable := ""
	if in.Writable {
		writable = "true"
	}
	return []field{
		{Name: "source", Label: "Source", Required: true, Max: datamount.MaxSource, Value: in.Source,
			Help: "A directory on the Docker hosts (/srv/data) or an NFS export (nfs.example.org:/export/data) that " +
				"their agents allow in KIOSC_DATA_SOURCES."},
		{Name: "description", Label: "Description", Max: state.MaxDataMountDescription, Value: in.Description,
			Help: "Shown to users who create apps."},
		{Name: "writable", Label: "Allow write access", Kind: "check", Value: writable},
		{Name: "hosts", Label: "Docker hosts", Kind: "area", Rows: 3, Value: strings.Join(in.Hosts, "\n"),
			Help: "One host name or placement constraint per line, such as node.labels.storage == isilon; leave " +
				"empty for all hosts."},
		{Name: "options", Label: "Options", Max: state.MaxDataMountOptions, Value: in.Options,
			Help: "Optional NFS mount options, such as vers=4.2,hard."},
	}
}

// newDataMountPage makes the form for a data mount that there isn't yet.
func (ui *UI) newDataMountPage(v *request) (dataMountPage, error) {
	return dataMountPage{
		adminFrame: ui.adminSubpage(v, "data-mounts", "Add data mount"),
		Action:     dataMountPath + "create",
		Fields: append([]field{{Name: "name", Label: "Name", Required: true, Max: spec.MaxVolumeName,
			Help: "The permanent name by which apps refer to it, such as genomes."}},
			dataMountFields(client.DataMountInput{})...),
	}, v.Actor.CheckAdmin()
}

// dataMountPage makes the page of the data mount in the address.
func (ui *UI) dataMountPage(v *request) (p dataMountPage, err error) {
	m, err := ui.svc.Data.DataMount(v.Actor, strings.Clone(v.Params("mount")))
	if err != nil {
		return p, err
	}
	p = dataMountPage{
		adminFrame: ui.adminSubpage(v, "data-mounts", msg.Verbatim(m.Name)),
		Action:     dataMountPath + "update/" + m.Name,
		Fields:     dataMountFields(m.DataMountInput),
		Mount:      &m,
		Others:     field{Name: "project", Label: "Project", Kind: "select", Names: true},
		TakingAll:  msg.New("Revoke access to %s for all projects without an individual grant?", m.Name),
		Removal:    msg.New("Remove the data mount %s? Its data is not deleted.", m.Name),
	}
	given := make(map[string]bool) // projects by their ids and titles
	for _, project := range m.Projects {
		given[project.ID], given[project.FullTitle] = true, true
		row := dataProjectRow{project, msg.New("Revoke access to %s for %s?", m.Name, project.FullTitle)}
		if !m.AllProjects {
			row.Taking = msg.New("%s%s", row.Taking,
				losing(m.Containers, func(title string) bool { return title == project.FullTitle }))
		}
		p.Projects = append(p.Projects, row)
	}
	p.Removal = msg.New("%s%s", p.Removal, losing(m.Containers, func(string) bool { return true }))
	p.TakingAll = msg.New("%s%s", p.TakingAll, losing(m.Containers, func(title string) bool { return !given[title] }))
	all, err := ui.svc.Projects.Entries(v.Actor)
	for _, project := range all {
		if !project.Category && !given[project.ID] && !m.AllProjects {
			p.Others.Options = append(p.Others.Options, option{project.ID, msg.Verbatim(project.FullTitle)})
		}
	}
	return p, err
}

// losing says which containers lose a data mount that they name, by the titles of their projects.
func losing(containers []data.DataUser, in func(project string) bool) msg.Text {
	var titles []string
	for _, c := range containers {
		if in(c.ProjectTitle) {
			titles = append(titles, c.ProjectTitle+state.TitleSeparator+c.Title)
		}
	}
	if len(titles) == 0 {
		return ""
	}
	return msg.New(" These apps use it. They keep running, but cannot be started again: %s.",
		strings.Join(titles, ", "))
}

func (ui *UI) showNewDataMount(v *request) error {
	p, err := ui.newDataMountPage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) showDataMount(v *request) error {
	p, err := ui.dataMountPage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) createDataMount(v *request) error {
	p, err := ui.newDataMountPage(v)
	if err != nil {
		return err
	}
	return ui.saveDataMount(v, p, strings.TrimSpace(strings.Clone(v.FormValue("name"))),
		"The data mount was added. Next, grant projects access to it.")
}

func (ui *UI) updateDataMount(v *request) error {
	p, err := ui.dataMountPage(v)
	if err != nil {
		return err
	}
	return ui.saveDataMount(v, p, p.Mount.Name, "Saved. The changes apply when an app next starts.")
}

// saveDataMount takes over what was entered, and leads to the page of the data mount.
func (ui *UI) saveDataMount(v *request, p dataMountPage, name string, done msg.Text) error {
	entered := make(map[string]string)
	for i := range p.Fields {
		p.Fields[i].Value = strings.ReplaceAll(strings.Clone(v.FormValue(p.Fields[i].Name)), "\r\n", "\n")
		entered[p.Fields[i].Name] = p.Fields[i].Value
	}
	m, err := ui.svc.Data.SetDataMount(v.UserContext(), v.Actor, name, client.DataMountInput{
		Source:      entered["source"],
		Description: entered["description"],
		Writable:    entered["writable"] != "",
		Hosts:       strings.Split(entered["hosts"], "\n"),
		Options:     entered["options"],
	})
	if err != nil {
		status, fields, message, show := formError(v.Ctx, err)
		if !show {
			return err
		}
		p.Error = message
		for i := range p.Fields {
			p.Fields[i].Errors = fields[p.Fields[i].Name]
		}
		return render(v.Ctx, status, p)
	}
	ui.setFlash(v.Ctx, flash{Text: done})
	return v.Redirect(dataMountPath + "update/" + m.Name)
}

// giftOf is the project in a form; empty for all, which a field of its own stands for.
func giftOf(v *request) (project string, err error) {
	if v.FormValue("all") != "" {
		return "", nil
	}
	if project = strings.Clone(v.FormValue("project")); project == "" {
		err = errNoPage
	}
	return project, err
}

func (ui *UI) giveDataMount(v *request) error {
	name := strings.Clone(v.Params("mount"))
	project, err := giftOf(v)
	if err == nil {
		err = ui.svc.Data.GiveDataMount(v.UserContext(), v.Actor, name, project)
	}
	if err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: msg.New("Access to %s was granted.", name)})
	return v.Redirect(dataMountPath + "update/" + name)
}

// takeDataMount is forced: the question before it has named the containers.
func (ui *UI) takeDataMount(v *request) error {
	name := strings.Clone(v.Params("mount"))
	project, err := giftOf(v)
	if err == nil {
		err = ui.svc.Data.TakeDataMount(v.UserContext(), v.Actor, name, project, true)
	}
	if err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: msg.New("Access to %s was revoked.", name)})
	return v.Redirect(dataMountPath + "update/" + name)
}

func (ui *UI) removeDataMount(v *request) error {
	name := strings.Clone(v.Params("mount"))
	if err := ui.svc.Data.RemoveDataMount(v.UserContext(), v.Actor, name, true); err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: msg.New("The data mount %s was removed.", name)})
	return v.Redirect(dataMountsPath)
}
