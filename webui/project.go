package webui

import (
	"io"
	"slices"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/projects"
)

// projectsPath is the address of the list of projects.
const projectsPath = "/project/"

func (ui *UI) registerProjects(app *fiber.App) {
	for _, path := range []string{"/", projectsPath} {
		app.Get(path, ui.page(ui.projects))
		ui.registerFollowed(app, path, ui.allProjects)
	}
	app.Get("/project/create", ui.page(ui.showCreateProject))
	app.Post("/project/create", ui.page(ui.createProject))
	app.Get("/project/create/:project", ui.page(ui.showCreateProject))
	app.Post("/project/create/:project", ui.page(ui.createProject))
	app.Get("/project/update/:project", ui.page(ui.showUpdateProject))
	app.Post("/project/update/:project", ui.page(ui.updateProject))
	app.Post("/project/archive/:project", ui.page(ui.archiveProject))
	app.Get("/project/archive/:project", ui.page(ui.buttonOn("/project/:project")))
	app.Get("/project/delete/:project", ui.page(ui.showDeleteProject))
	app.Post("/project/delete/:project", ui.page(ui.deleteProject))
	app.Post("/project/preview", ui.page(ui.previewReadme))
	ui.registerMembers(app)
	ui.registerInvites(app)
	ui.registerAccessRequests(app)
	ui.registerNetwork(app)
	app.Get("/project/:project", ui.page(ui.project))
	ui.registerFollowed(app, "/project/:project", ui.inProject)
}

// projectHead is what every page of a project or category begins with.
type projectHead struct {
	ID, Title  string
	Category   bool
	Trail      []crumb
	Archived   bool
	Upstream   bool
	Deleting   bool
	Public     msg.Text // the role that everybody has; empty for none
	Background string   // the description
}

func headOf(view projects.View) projectHead {
	return projectHead{
		ID:         view.ID,
		Title:      view.Title,
		Category:   view.Type == state.TypeCategory,
		Trail:      trailOf(view),
		Archived:   view.Archived,
		Upstream:   view.Upstream,
		Deleting:   view.Deleting,
		Public:     msg.Enum(view.PublicAccess),
		Background: view.Description,
	}
}

// trailOf leads to a project, and not to itself.
func trailOf(view projects.View) []crumb {
	trail := []crumb{{"Projects", projectsPath}}
	for _, above := range view.Above {
		trail = append(trail, crumb{msg.Verbatim(above.Title), "/project/" + above.ID})
	}
	return trail
}

// projectRow is a line of a list of projects.
type projectRow struct {
	projects.View
	// Indent has an element for each level that the line is moved in by.
	Indent   []struct{}
	Category bool
	// Counted says that the visitor may know how many containers there are.
	Counted bool
	Href    string
}

// statusCount is the number of apps with one status.
type statusCount struct {
	Text  msg.Text
	Color string
}

// StatusCounts returns the counts that are not zero.
func (r projectRow) StatusCounts() (counts []statusCount) {
	for _, status := range appstatus.All {
		switch n := r.Counts[status]; {
		case n == 0:
		case status == appstatus.Running: // a key of its own, for the grammar of other languages
			counts = append(counts, statusCount{msg.New("%d running", n), statusColor(status)})
		default:
			counts = append(counts, statusCount{msg.New("%d %s", n, status.Text()), statusColor(status)})
		}
	}
	return counts
}

// inTreeOrder returns the entries below a category, or all for an empty ID. Each category is followed by its contents.
func inTreeOrder(all []*projects.Entry, category string) []*projects.Entry {
	ordered := make([]*projects.Entry, 0, len(all))
	var add func(siblings []*projects.Entry)
	add = func(siblings []*projects.Entry) {
		slices.SortStableFunc(siblings, func(a, b *projects.Entry) int { return human.Compare(a.Title, b.Title) })
		for _, e := range siblings {
			ordered = append(ordered, e)
			add(slices.Clone(e.Children))
		}
	}
	add(slices.DeleteFunc(slices.Clone(all), func(e *projects.Entry) bool {
		return e.Parent == nil && category != "" || e.Parent != nil && e.Parent.ID != category
	}))
	return ordered
}

// withCategories inserts the categories that a filter or a page break has removed, so that indentation stays correct.
func withCategories(page []*projects.Entry, top string) (rows []*projects.Entry) {
	shown := map[string]bool{top: true}
	var add func(e *projects.Entry)
	add = func(e *projects.Entry) {
		if e != nil && !shown[e.ID] {
			add(e.Parent)
			rows, shown[e.ID] = append(rows, e), true
		}
	}
	for _, e := range page {
		add(e)
	}
	return rows
}

// projectsIn returns a page of what is below a category, whose own depth is given, or of all projects.
func (ui *UI) projectsIn(a auth.Actor, category string, depth int, q listQuery) (l projectList, err error) {
	views, err := ui.svc.Projects.Page(a, func(all []*projects.Entry) []*projects.Entry {
		l.onlyOpens = onlyOpens(all)
		all, l.Pages = pageOf(q.findingBy("Title or description"), projectsPath+category, inTreeOrder(all, category),
			func(e *projects.Entry) []string { return []string{e.FullTitle, e.Description()} })
		return withCategories(all, category)
	})
	l.Rows = rowsOf(views, depth)
	return l, err
}

func rowsOf(views []projects.View, below int) (rows []projectRow) {
	for _, v := range views {
		row := projectRow{
			View:     v,
			Indent:   make([]struct{}, min(max(len(v.Above)-below, 0), 8)),
			Category: v.Type == state.TypeCategory,
			Counted:  isCounted(v),
			Href:     "/project/" + v.ID,
		}
		rows = append(rows, row)
	}
	return rows
}

func isCounted(v projects.View) bool {
	return v.Type != state.TypeCategory && v.Rights[auth.ViewContainer]
}

// roleIn is what the visitor is in a project, in words.
func roleIn(view projects.View, a auth.Actor) msg.Text {
	switch {
	case view.Role != "":
		return msg.Enum(view.Role)
	case a.User.Superuser:
		return "superuser"
	}
	return "none"
}

// projectList is a list of projects, or of the apps in one.
type projectList struct {
	Rows  []projectRow
	Pages pager
	// Apps are the first of a project's apps, if the user may open them.
	Apps *containerTable

	onlyOpens bool
}

func (l projectList) pieces() (from localized, rows, parts []piece) {
	if l.Apps != nil {
		from, rows, _ = l.Apps.pieces() // the overview has no pager
		return from, rows, nil
	}
	for _, row := range l.Rows {
		rows = append(rows, piece{row.ID, "projectrow", row})
	}
	return homeTemplate, rows, []piece{{"pages", "pages", l.Pages}}
}

func (l projectList) moves() bool { return l.Apps != nil && l.Apps.moves() }

type homePage struct {
	frame
	projectList
	Follow    followed
	CanCreate bool
	Steps     []firstStep
}

type projectPage struct {
	frame
	projectList // what a category has
	Follow      followed
	Project     projectHead
	Readme      readmeView
	Role        msg.Text
	CanCreate   bool
	CanUpdate   bool
	CanDelete   bool
	// CanNotice says that the visitor can have notices of the project.
	CanNotice bool
	// CanCreateApp and CanAddMembers offer the next steps in an empty project.
	CanCreateApp, CanAddMembers bool
	// Restriction describes the egress policy; empty if it is open.
	Restriction msg.Text
}

var (
	homeTemplate    = parse("home.html", "admin_steps.html")
	projectTemplate = parse("project.html")
)

// Render writes the page.
func (p homePage) Render(w io.Writer) error { return homeTemplate.Execute(w, p) }

// Render writes the page.
func (p projectPage) Render(w io.Writer) error { return projectTemplate.Execute(w, p) }

// projects lists the projects. Who can do no more in them than open apps, and asks for no list in particular, gets
// those; administrators of a site without any get its first steps.
func (ui *UI) projects(v *request) error {
	list, follow, err := shown[projectList](v, ui.allProjects)
	if err != nil {
		return err
	}
	switch {
	case v.Path() != "/" || list.Pages.Filtered():
	case len(list.Rows) == 0 && v.Actor.Administers():
		return v.Redirect(overviewPath)
	case list.onlyOpens:
		return v.Redirect(galleryPath)
	}
	steps, err := ui.homeSteps(v.Actor, list)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK,
		homePage{ui.frame(v, "Projects"), list, follow, ui.svc.Projects.CreatesAtTop(v.Actor), steps})
}

// allProjects lists the projects that an actor may see.
func (ui *UI) allProjects(v *request) (lister, error) {
	q := queryOf(v)
	return func(a auth.Actor) (liveContent, error) { return ui.projectsIn(a, "", 0, q) }, nil
}

// inProject lists what is in the category of the address, or the apps of the project.
func (ui *UI) inProject(v *request) (lister, error) {
	project, err := id(v.Ctx, "project")
	q := queryOf(v)
	return func(a auth.Actor) (liveContent, error) {
		view, err := ui.svc.Projects.Head(a, project)
		if err != nil {
			return nil, err
		}
		if view.Type != state.TypeCategory {
			return ui.appsOf(a, view)
		}
		return ui.projectsIn(a, project, len(view.Above)+1, q)
	}, err
}

// overviewApps is the number of tiles in a project's overview.
const overviewApps = 12

func (ui *UI) appsOf(a auth.Actor, project projects.View) (projectList, error) {
	if !project.Rights[auth.ProxyContainer] {
		return projectList{}, nil
	}
	t, err := ui.appList(a, appListing{project: project.ID, view: tilesView, limit: overviewApps})
	return projectList{Apps: &t}, err
}

// viewed is the project of the address.
func (ui *UI) viewed(v *request) (view projects.View, err error) {
	project, err := id(v.Ctx, "project")
	if err != nil {
		return view, err
	}
	if view, err = ui.svc.Projects.Get(v.Actor, project); err == nil {
		v.viewed = &view
	}
	return view, err
}

// viewedFor is the project of the address for a page that only those with a right see.
func (ui *UI) viewedFor(v *request, right auth.Right) (view projects.View, err error) {
	view, err = ui.viewed(v)
	if err == nil && !view.Rights[right] {
		err = ui.notAllowed(v, view.ID, right)
	}
	return view, err
}

// appListParameters belong to the list of a project's apps. Older links have them in the overview's URL.
var appListParameters = []string{"find", "state", "view", "page"}

func (ui *UI) project(v *request) error {
	view, err := ui.viewed(v)
	if err != nil {
		return err
	}
	if view.Type != state.TypeCategory && slices.ContainsFunc(appListParameters, v.Request().URI().QueryArgs().Has) {
		return v.Redirect("/containers/" + view.ID + "?" + rawQuery(v.Ctx))
	}
	list, follow, err := shown[projectList](v, ui.inProject)
	if err != nil {
		return err
	}
	restriction, err := ui.restriction(v, view)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, projectPage{frame: ui.frameAbout(v, view.Title), projectList: list,
		Follow: follow, Project: headOf(view), Readme: readmeOf(view.Readme), Role: roleIn(view, v.Actor),
		CanCreate: view.Type == state.TypeCategory && view.Rights[auth.CreateProject],
		CanUpdate: view.Rights[auth.UpdateProject], CanDelete: view.Rights[auth.DeleteProject],
		CanNotice:    view.Type == state.TypeProject && view.Rights[auth.ViewLogs],
		CanCreateApp: view.Rights[auth.CreateContainer], CanAddMembers: view.Rights[auth.UpdateMembers],
		Restriction: restriction})
}
