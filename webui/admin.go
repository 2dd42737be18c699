package webui

import (
	"cmp"
	"io"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/manager/service/site"
)

func (ui *UI) registerAdmin(app *fiber.App) {
	app.Get(overviewPath, ui.page(ui.overview))
	app.Get("/kioscadmin/overview/tasks", ui.page(ui.adminTasks))
	app.Post("/kioscadmin/task/:task", ui.page(ui.runTask))
	ui.registerChecks(app)
	ui.registerQuotas(app)
	ui.registerImageAllowList(app)
	ui.registerSiteNetwork(app)
	ui.registerDataMounts(app)
	ui.registerSettings(app)
	ui.registerAnnouncements(app)
	ui.registerLogo(app)
	ui.registerNodes(app)
	ui.registerBackups(app)
	ui.registerTopology(app)
	ui.registerDocker(app)
	ui.registerUsers(app)
	ui.registerRemote(app)
	ui.registerTimeline(app)
}

// adminTab is a section of the administration.
type adminTab struct {
	Group msg.Text
	Path  string
	Label msg.Text
	Icon  string
	Href  string // by default, Path below the overview
}

// adminFrame is the frame of the administration's pages.
type adminFrame struct {
	frame
	// Heading is the page's title. If it is empty, the page renders its own.
	Heading msg.Text
	// Subject is the translated title of a subpage.
	Subject string
}

// adminTabs are in the order of the sidebar.
var adminTabs = []adminTab{
	{Path: "overview", Label: "Overview", Icon: "speedometer2", Href: overviewPath},
	{Group: "Access", Path: "users", Label: "Users", Icon: "people"},
	{Group: "Access", Path: "remote", Label: "Remote sites", Icon: "globe"},
	{Group: "Access", Path: "public-versions", Label: "Public versions", Icon: "share"},
	{Group: "Access", Path: "timeline", Label: "Timeline", Icon: "clock-history", Href: "/timeline/site"},
	{Group: "Workloads", Path: "containers", Label: "Apps", Icon: "box"},
	{Group: "Workloads", Path: "statistics", Label: "Usage statistics", Icon: "bar-chart"},
	{Group: "Workloads", Path: "volumes", Label: "Volumes", Icon: "database"},
	{Group: "Workloads", Path: "operations", Label: "Operations", Icon: "hourglass-split"},
	{Group: "Workloads", Path: "not-in-kiosc", Label: "Unmanaged Docker containers", Icon: "question-square"},
	{Group: "Cluster", Path: "nodes", Label: "Nodes", Icon: "hdd-rack"},
	{Group: "Cluster", Path: "topology", Label: "Topology", Icon: "diagram-3"},
	{Group: "Cluster", Path: "docker", Label: "Docker resources", Icon: "boxes"},
	{Group: "Cluster", Path: "backups", Label: "Backups", Icon: "archive"},
	{Group: "Cluster", Path: "tasks", Label: "Periodic tasks", Icon: "calendar-check"},
	{Group: "Policies", Path: "quotas", Label: "Quotas", Icon: "pie-chart"},
	{Group: "Policies", Path: "images", Label: "Allowed images", Icon: "shield-check"},
	{Group: "Policies", Path: "network", Label: "Network", Icon: "shield-lock"},
	{Group: "Policies", Path: "data-mounts", Label: "Data mounts", Icon: "folder-symlink"},
	{Group: "Site", Path: "announcements", Label: "Announcements", Icon: "megaphone"},
	{Group: "Site", Path: "logo", Label: "Logo", Icon: "image"},
	{Group: "Site", Path: "settings", Label: "Settings", Icon: "gear"},
}

func adminSidebar(tab string) *sidebar {
	bar := &sidebar{Label: "Administration", Title: "Administration"}
	for _, t := range adminTabs {
		bar.add(t.Group, navLink{t.Label, cmp.Or(t.Href, "/kioscadmin/overview/"+t.Path), t.Icon, t.Path == tab})
	}
	return bar
}

func (ui *UI) adminFrame(v *request, tab string) adminFrame {
	f := adminFrame{frame: ui.frame(v, "")}
	f.Sidebar = adminSidebar(tab)
	for _, t := range adminTabs {
		if t.Path == tab {
			f.Heading, f.Title = t.Label, f.Language.Text(t.Label)+" – "+f.Language.Text("Administration")
		}
	}
	return f
}

// adminSubpage is the frame of a page below a section. The page renders its own heading.
func (ui *UI) adminSubpage(v *request, tab string, title msg.Text) adminFrame {
	f := ui.adminFrame(v, tab)
	f.Heading, f.Subject = "", f.Language.Text(title)
	f.Title = f.Subject + " – " + f.Language.Text("Administration")
	return f
}

// taskRow is a periodic task in the list.
type taskRow struct {
	Name           string
	About          msg.Text
	Schedule, Took string
	Next, Last     when // empty for never
	Running        when // since when; empty for not
	Result         msg.Text
	Who            msg.Text // manager, and who asked for it
	Failed         bool
}

type adminTasksPage struct {
	adminFrame
	Rows []taskRow
}

var adminTasksTemplate = parse("admin_tasks.html", "admin.html")

// Render writes the page.
func (p adminTasksPage) Render(w io.Writer) error { return adminTasksTemplate.Execute(w, p) }

func (ui *UI) adminTasks(v *request) error {
	all, err := ui.svc.Site.Tasks(v.UserContext(), v.Actor)
	if err != nil {
		return err
	}
	p := adminTasksPage{adminFrame: ui.adminFrame(v, "tasks")}
	for _, t := range all {
		p.Rows = append(p.Rows, ui.taskRow(t))
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) taskRow(t site.TaskStatus) taskRow {
	row := taskRow{Name: t.Name, About: t.About, Schedule: t.Schedule}
	if t.Next != nil {
		row.Next = ui.moment(*t.Next)
	}
	if t.RunningSince != nil {
		row.Running = ui.moment(*t.RunningSince)
	}
	if t.Last == nil {
		return row
	}
	row.Last, row.Took, row.Result, row.Who = ui.moment(t.Last.At), human.Took(t.Last.Duration), t.Last.Summary,
		msg.Verbatim(t.Last.Manager)
	if t.Last.Error != "" {
		row.Result, row.Failed = t.Last.Error, true
	}
	if t.Last.User != "" {
		row.Who = msg.New("%s, started by %s", t.Last.Manager, t.Last.User)
	}
	return row
}

// runTask has the leader run a task and says how it went.
func (ui *UI) runTask(v *request) error {
	name := v.Params("task")
	out, err := ui.svc.Site.RunTask(v.UserContext(), v.Actor, name)
	message := flash{Text: msg.New("The task %s is running. Reload this page to see the result.", name)}
	switch {
	case fault.CodeOf(err) == fault.Conflict || fault.CodeOf(err) == fault.Unavailable:
		_, text := answer(err)
		message = flash{Bad: true, Text: text}
	case err != nil:
		return err
	case out.Last != nil && out.Last.Error != "":
		message = flash{Bad: true, Text: msg.New("The task %s failed: %s", name, out.Last.Error)}
	case out.Last != nil:
		message.Text = msg.New("The task %s finished: %s", name, out.Last.Summary)
	}
	ui.setFlash(v.Ctx, message)
	return v.Redirect("/kioscadmin/overview/tasks")
}
