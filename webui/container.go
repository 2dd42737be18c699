package webui

import (
	"io"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

func (ui *UI) registerContainers(app *fiber.App) {
	app.Get(detailPath+":container", ui.page(ui.detail))
	app.Get(logsPath+":container", ui.page(ui.logs))
	app.Get(appVolumesPath+":container", ui.page(ui.mounts))
	app.Get(appSettingsPath+":container", ui.page(ui.appSettings))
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
	from, rows, parts = c.containerTable.pieces()
	return from, rows, append(parts, piece{"quota", "quota", c.Quota})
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

var containersTemplate = parse("containers.html", "usage.html")

// Render writes the page.
func (p containersPage) Render(w io.Writer) error { return containersTemplate.Execute(w, p) }

func (ui *UI) containers(v *request) error {
	about, err := ui.viewed(v)
	if err != nil {
		return err
	}
	if about.Type == state.TypeCategory {
		return v.Redirect("/project/" + about.ID)
	}
	ui.recallView(v)
	list, follow, err := shown[projectContainers](v, ui.containersOf)
	if err != nil {
		return err
	}
	p := containersPage{
		frame:             ui.frame(v, msg.New("Apps of %s", about.Title)),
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
		table, err := ui.appList(a, appListing{project: project, address: "/containers/" + project, query: q,
			view: tableView})
		if err != nil {
			return nil, err
		}
		quota, err := ui.svc.Projects.Quota(a, project)
		return projectContainers{table, limited(quota)}, err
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
		Title:         view.Spec().Title,
		CSRF:          csrf,
		CanOpen:       view.Rights[auth.ProxyContainer],
		Running:       view.Status().State == state.Running && !view.Status().Silent && !view.Rollout.Starting,
		AppURL:        openURL(view, view.ID),
		CanUpdate:     view.Rights[auth.EditContainer],
		CanDelete:     view.Rights[auth.DeleteContainer],
		DeleteAllowed: view.Allowed[state.Delete],
		Deletion:      deletionQuestion(view),
	}
	for _, b := range buttons {
		if view.Rights[auth.RightFor(b.Action)] && (b.Action != state.UpdateImage || view.Container.Version == nil) {
			b.Allowed, b.Question = view.Allowed[b.Action], discardQuestion(view, b.Action)
			c.Actions = append(c.Actions, b)
		}
	}
	return c
}

// containerTrail are the pages above a container's.
func (ui *UI) containerTrail(v *request, project string) ([]crumb, error) {
	view, err := ui.svc.Projects.Get(v.Actor, project)
	return append(trailOf(view), crumb{msg.Verbatim(view.Title), "/containers/" + project}), err
}

func memoryText(bytes int64) msg.Text {
	if bytes == 0 {
		return "none"
	}
	return msg.Bytes(bytes)
}
