package webui

import (
	"cmp"
	"html/template"
	"io"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/timeline"
)

func (ui *UI) registerContainers(app *fiber.App) {
	app.Get("/containers/detail/:container", ui.page(ui.detail))
	app.Get("/containers/qr/:container", ui.data(ui.qrCode))
	app.Get("/containers/ajax/get-dynamic-details/:container", ui.data(ui.dynamicDetails))
	app.Get("/containers/:project", ui.page(ui.containers))
	ui.registerFollowed(app, "/containers/:project", ui.containersOf)
}

// projectContainers are a project's containers and what it has a quota of.
type projectContainers struct {
	containerTable
	Quota []shareView
}

func (c projectContainers) pieces() (from localized, rows, parts []piece) {
	return containersTemplate, c.rowPieces(), []piece{{"pages", "pages", c.Pager}, {"quota", "quota", c.Quota}}
}

type containersPage struct {
	frame
	projectContainers
	Follow    followed
	Head      projectHead
	Project   string
	CanCreate bool
	Usage     usagePart
}

// detailRow is one line of the details. Key is set for what changes while somebody looks at it.
type detailRow struct {
	Label msg.Text
	Key   string
	Value msg.Text
	Time  when   // in place of Value
	By    string // who has done at Time what the row tells; empty for nobody or unknown
	Block bool   // shown as it is typed, over several lines
	Href  string // where Value leads; empty for nowhere
}

type detailPage struct {
	frame
	ID, Name, Description, Project string
	Trail                          []crumb
	// Notice tells of the Docker host: down, or drained; empty for nothing.
	Notice msg.Text
	State  liveState
	// Since is when the state began; empty where nobody knows.
	Since    when
	Failure  failure
	Controls controls
	// Address is where colleagues find the app; empty where the visitor can't open it.
	Address     string
	About       []detailRow
	Definition  definitionPart
	Technical   []detailRow
	Usage       usagePart
	CanViewLogs bool
	// Versions are the last changes of the definition, and Events the last events of the app, for those who may see
	// them.
	Versions []versionRow
	Events   []eventRow
	// App is the id of the container that people see; ID may be that of an instance.
	App string
	// Instances says what instances the container has, and Own that each visitor has an own one.
	Instances msg.Text
	Own       bool
	// Face is how people recognise the app, and CanPicture says that the visitor may give it a picture.
	Face       face
	CanPicture bool
	// CanCopy and CanMakeTemplate say that the definition can be taken over into another container, or a template.
	CanCopy, CanMakeTemplate bool
	// ShortAddress leads to the app by its title; empty where Address is.
	ShortAddress string
	// CanShare says that the visitor may make links to the app, and that the site has any.
	CanShare bool
	Log      template.HTML
	Zone     string // of the log's times
	Search   logSearch
	// LogCursor is where the log goes on after Log.
	LogCursor uint64
	Lines     int
	Choices   []int
}

// controls are the buttons of a container. Only what the visitor has the right to is in it.
type controls struct {
	ID, Title, CSRF string
	CanOpen         bool
	Running         bool
	AppURL          string
	Actions         []control
	CanUpdate       bool
	CanDelete       bool
	DeleteAllowed   bool
	Deletion        msg.Text // what is asked before it
}

// control is a button for an action that the visitor has the right to. It is hidden where the state doesn't allow it,
// so that a live page can show it once it does.
type control struct {
	Action  state.Action
	Label   msg.Text
	Icon    string
	Allowed bool
	// Question must be confirmed first, unless it is empty.
	Question msg.Text
}

var (
	containersTemplate = parse("containers.html", "usage.html")
	detailTemplate     = parse("detail.html", "usage.html", "log.html", "definition.html", "versions.html",
		"events.html")
)

// Render writes the page.
func (p containersPage) Render(w io.Writer) error { return containersTemplate.Execute(w, p) }

// Render writes the page.
func (p detailPage) Render(w io.Writer) error { return detailTemplate.Execute(w, p) }

func (ui *UI) containers(v *request) error {
	about, err := ui.viewed(v)
	if err != nil {
		return err
	}
	if about.Type == state.TypeCategory {
		return v.Redirect("/project/" + about.ID)
	}
	list, follow, err := shown[projectContainers](v, ui.containersOf)
	if err != nil {
		return err
	}
	p := containersPage{
		frame:             ui.frame(v, msg.New("Containers of %s", about.Title)),
		projectContainers: list,
		Follow:            follow,
		Head:              headOf(about),
		Project:           about.ID,
		CanCreate:         about.Rights[auth.CreateContainer],
	}
	if len(list.Rows) > 0 {
		p.Usage = ui.usage(v, "project", about.ID, (*apps.Service).ProjectUsage)
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// containersOf lists the containers of the address's project.
func (ui *UI) containersOf(v *request) (lister, error) {
	project, err := id(v.Ctx, "project")
	q := queryOf(v)
	return func(a auth.Actor) (liveContent, error) {
		views, err := ui.svc.Apps.Containers(a, project)
		if err != nil {
			return nil, err
		}
		quota, err := ui.svc.Projects.Quota(a, project)
		return projectContainers{ui.tableOf(views, "/containers/"+project, q, true), limited(quota)}, err
	}, err
}

// buttons are the controls in the order in which pages show them.
var buttons = []control{
	{Action: state.Start, Label: "Start", Icon: "play-fill"},
	{Action: state.Unpause, Label: "Unpause", Icon: "play-fill"},
	{Action: state.Pause, Label: "Pause", Icon: "pause-fill"},
	{Action: state.Restart, Label: "Restart", Icon: "arrow-clockwise"},
	{Action: state.UpdateImage, Label: "Update image", Icon: "download"},
	{Action: state.Stop, Label: "Stop", Icon: "stop-fill"},
}

func controlsOf(view apps.ContainerView, csrf string) controls {
	c := controls{
		ID:            view.ID,
		Title:         view.Title,
		CSRF:          csrf,
		CanOpen:       view.Rights[auth.ProxyContainer],
		Running:       view.State == state.Running && !view.Silent && !view.Rollout.Starting,
		AppURL:        openURL(view, view.ID),
		CanUpdate:     view.Rights[auth.EditContainer],
		CanDelete:     view.Rights[auth.DeleteContainer],
		DeleteAllowed: view.Allowed[state.Delete],
		Deletion:      deletionQuestion(view),
	}
	for _, b := range buttons {
		if view.Rights[auth.RightFor(b.Action)] {
			b.Allowed, b.Question = view.Allowed[b.Action], discardQuestion(view, b.Action)
			c.Actions = append(c.Actions, b)
		}
	}
	return c
}

// lineChoices are how many log lines the details may show.
var lineChoices = []int{100, 500, apps.DefaultShownLines, 5000, apps.MaxShownLines}

func (ui *UI) detail(v *request) error {
	view, err := ui.container(v)
	if err != nil {
		return err
	}
	trail, err := ui.containerTrail(v, view.Project)
	if err != nil {
		return err
	}
	p := detailPage{
		ID:          view.ID,
		App:         view.Container.ID,
		Name:        view.Title,
		Description: view.Description,
		Project:     view.Project,
		Trail:       trail,
		State:       ui.liveState(view),
		Notice:      view.Notice,
		CanViewLogs: view.Rights[auth.ViewLogs],
		CanShare:    view.Rights[auth.ShareApp] && ui.svc.Sharing.LinkDays() > 0,
		Lines:       shownLines(v.Ctx),
		Choices:     lineChoices,

		Face:            face{view.Container.ID, view.Title, view.Container.Picture},
		CanPicture:      view.Rights[auth.EditContainer],
		CanCopy:         view.Rights[auth.CreateContainer],
		CanMakeTemplate: view.Rights[auth.CreateTemplate],
	}
	p.About, p.Definition, p.Technical = ui.aboutRows(view), ui.definitionOf(&view.Spec), ui.technicalRows(view)
	switch {
	case view.InPool():
		p.describeInstance(languageOf(v.Ctx), view)
	case view.IsPool():
		p.describePool(view)
		fallthrough
	default:
		if err := ui.addRevisions(v, &p, view); err != nil {
			return err
		}
	}
	p.frame = ui.frameAbout(v, p.Name+" ("+languageOf(v.Ctx).Text(stateText(view))+")")
	p.Controls, p.Since = controlsOf(view, p.CSRF), ui.date(p.State.since)
	if p.Failure, err = ui.failureOf(v.Actor, view); err != nil {
		return err
	}
	if err := ui.addEvents(v, &p, view); err != nil {
		return err
	}
	if p.Controls.CanOpen {
		site := cmp.Or(ui.opts.Site, v.BaseURL())
		p.Address = site + appURL(view.ID, view.Path)
		p.ShortAddress = site + shortPath(view.ID, view.Title)
	}
	p.Usage = ui.usage(v, "container", view.ID, (*apps.Service).ContainerUsage)
	if err := ui.addLog(v, &p, view); err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// addLog adds what the visitor wants of the log, and may read.
func (ui *UI) addLog(v *request, p *detailPage, view apps.ContainerView) error {
	if !p.CanViewLogs {
		return nil
	}
	p.Search, p.Zone = ui.searchOf(v, view), time.Now().In(ui.opts.Zone).Format("MST")
	entries, place, err := ui.svc.Apps.Logs(v.Actor, view.ID, p.Search.filter, p.Lines)
	lines := ui.logLines(entries, p.Search.Text, p.Search.filter.At)
	p.Log, p.LogCursor = template.HTML(strings.Join(lines, "")), place
	return err
}

// What the page of a container shows of its past: changes and events, and how many events of the project are looked at
// for these.
const (
	shownVersions = 5
	shownEvents   = 5
	scannedEvents = 1000
)

// addRevisions adds the container's latest revisions.
func (ui *UI) addRevisions(v *request, p *detailPage, view apps.ContainerView) error {
	if !p.CanViewLogs {
		return nil
	}
	all, err := ui.svc.Apps.History(v.Actor, view.ID)
	rows := ui.versionRows(view, all[:min(len(all), shownVersions+1)]) // the extra one is only compared with
	p.Versions = rows[:min(len(rows), shownVersions)]
	return err
}

// addEvents adds the container's latest events, which can reveal as much as its log.
func (ui *UI) addEvents(v *request, p *detailPage, view apps.ContainerView) error {
	if !p.CanViewLogs || !view.Rights[auth.ViewTimeline] {
		return nil
	}
	events, err := ui.svc.Timeline.List(v.Actor, view.Project,
		timeline.Filter{Object: p.App, Limit: shownEvents, Scan: scannedEvents})
	for _, e := range events {
		p.Events = append(p.Events, ui.eventRow(p.Language, e))
	}
	return err
}

// containerTrail are the pages above a container's.
func (ui *UI) containerTrail(v *request, project string) ([]crumb, error) {
	view, err := ui.svc.Projects.Get(v.Actor, project)
	return append(trailOf(view), crumb{msg.Verbatim(view.Title), "/containers/" + project}), err
}

// aboutRows are what people look for on the page of a container.
func (ui *UI) aboutRows(view apps.ContainerView) []detailRow {
	live := ui.liveState(view)
	rows := []detailRow{
		{Label: "Image", Value: msg.Verbatim(view.Image())},
		{Label: "Host", Key: "node", Value: msg.Verbatim(live.Node)},
		{Label: "Last used", Time: ui.date(view.LastAccess), By: view.LastVisitor},
		{Label: "Last action", Key: "last_action", Value: live.LastAction},
		{Label: "Created", Time: ui.date(view.CreatedAt)},
		{Label: "Modified", Time: ui.date(view.Container.ModifiedAt)},
	}
	if notice := storageNotice(view); notice != "" {
		rows = append(rows, detailRow{Label: "Storage", Value: notice})
	}
	if t := view.From; t != nil {
		rows = append(rows, detailRow{Label: "Template", Value: msg.Verbatim(t.Title), Href: templateURL(t, "detail")})
	}
	return rows
}

// technicalRows are what operators and scripts look for.
func (ui *UI) technicalRows(view apps.ContainerView) []detailRow {
	live := ui.liveState(view)
	return []detailRow{
		{Label: "ID", Value: msg.Verbatim(view.ID)},
		{Label: "Image ID", Key: "image_id", Value: msg.Verbatim(live.ImageID)},
		{Label: "Image digest", Value: msg.Verbatim(view.Used.Digest)},
		{Label: "Docker container", Key: "container_id", Value: msg.Verbatim(view.Instance.DockerID)},
		{Label: "Host port", Key: "host_port", Value: msg.Verbatim(live.HostPort)},
		{Label: "IP address", Key: "container_ip", Value: msg.Verbatim(view.Instance.IP)},
		{Label: "Last output", Time: ui.date(view.LastDockerLog)},
	}
}

func memoryText(bytes int64) msg.Text {
	if bytes == 0 {
		return "none"
	}
	return msg.Bytes(bytes)
}
