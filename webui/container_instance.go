package webui

import (
	"io"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

func (ui *UI) registerInstances(app *fiber.App) {
	app.Get("/containers/instances/:container", ui.page(ui.instances))
	ui.registerFollowed(app, "/containers/instances/:container", ui.instancesOf)
	app.Get("/containers/own/:container", ui.page(ui.own))
	for _, action := range []state.Action{state.Restart, state.Delete} {
		app.Post("/containers/own/:container/"+string(action), ui.page(ui.actOnOwn(action)))
	}
}

// instanceTable lists the own instances of a container's visitors.
type instanceTable struct{ containerTable }

func (t instanceTable) pieces() (from localized, rows, parts []piece) {
	return instancesTemplate, t.rowPieces(), []piece{{"pages", "pages", t.Pager}}
}

// instancesPage is the Instances tab. It lists a pool, or describes the only instance in Single.
type instancesPage struct {
	appFrame
	instanceTable
	Follow followed
	About  msg.Text
	Single []detailRow
}

// ownPage is where visitors look after their own instance.
type ownPage struct {
	frame
	ID, Name string
	// There is false where the visitor has no instance at the moment.
	There bool
	// Shared means that the instance also serves other users.
	Shared bool
	State  liveState
	Since  when
	// Storage says which files are discarded.
	Storage msg.Text
	Trail   []crumb
}

var (
	instancesTemplate = parse("instances.html", "detail_frame.html")
	ownTemplate       = parse("own.html")
)

// Render writes the page.
func (p instancesPage) Render(w io.Writer) error { return instancesTemplate.Execute(w, p) }

// Render writes the page.
func (p ownPage) Render(w io.Writer) error { return ownTemplate.Execute(w, p) }

func (ui *UI) instances(v *request) error {
	view, err := ui.container(v)
	if err != nil {
		return err
	}
	table, follow, err := shown[instanceTable](v, ui.instancesOf)
	if err != nil {
		return err
	}
	p := instancesPage{instanceTable: table, Follow: follow, About: view.Scaling()}
	if p.appFrame, err = ui.appFrame(v, view, instancesPath); err != nil {
		return err
	}
	if view.Page().ShowsDocker && len(table.Rows) == 0 { // after a change of the mode, the pool is removed gradually
		p.Single = ui.dockerRows(view)
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// instanceTitle is the heading of an instance's page.
func instanceTitle(view apps.ContainerView) msg.Text {
	if view.VisitorName != "" {
		return msg.New("Instance of %s", view.VisitorName)
	}
	return msg.New("Instance %s", instanceName(view))
}

// instanceName tells one instance from others, as logs do, and how many visitors share it.
func instanceName(view apps.ContainerView) msg.Text {
	name := state.InstanceName(view.ID, view.VisitorName)
	switch {
	case view.VisitorName != "" || view.Visitors == 0:
		return name
	case view.Visitors == 1:
		return msg.New("%s, 1 user", name)
	}
	return msg.New("%s, %d users", name, view.Visitors)
}

// instanceTrail are the pages above those about a container's instances.
func (ui *UI) instanceTrail(v *request, view apps.ContainerView) ([]crumb, error) {
	trail, err := ui.versionTrail(v, &view)
	return append(trail, crumb{msg.Verbatim(view.Spec().Title), "/containers/detail/" + view.Container.ID}), err
}

func (ui *UI) instancesOf(v *request) (lister, error) {
	container, err := id(v.Ctx, "container")
	q, language := queryOf(v), languageOf(v.Ctx)
	return func(a auth.Actor) (liveContent, error) {
		views, err := ui.svc.Apps.Instances(a, container)
		if err != nil {
			return nil, err
		}
		for i := range views {
			views[i].Spec().Title, views[i].Spec().Description = views[i].VisitorName, ""
			if views[i].VisitorName == "" {
				views[i].Spec().Title = language.Text(instanceName(views[i]))
			}
		}
		table, err := ui.tableOf(fromViews(views), "/containers/instances/"+container, q, true)
		table.Columns[0].Label = "Instance"
		return instanceTable{table}, err
	}, err
}

func (ui *UI) own(v *request) error {
	container, err := id(v.Ctx, "container")
	if err != nil {
		return err
	}
	view, err := ui.svc.Apps.Visited(v.Actor, container)
	if err != nil {
		return err
	}
	trail, err := ui.instanceTrail(v, view)
	if err != nil {
		return err
	}
	live := ui.liveState(view)
	return render(v.Ctx, fiber.StatusOK, ownPage{
		frame:   ui.frame(v, msg.New("Your instance of %s", view.Spec().Title)),
		ID:      view.Container.ID,
		Name:    view.Spec().Title,
		There:   view.Exclusive() && (view.Status().Action != state.Delete || !view.Status().Pending()),
		Shared:  view.Shared(),
		State:   live,
		Since:   ui.date(live.since),
		Storage: storageNotice(view),
		Trail:   trail,
	})
}

func (ui *UI) actOnOwn(action state.Action) handler {
	return func(v *request) error {
		container, err := id(v.Ctx, "container")
		if err != nil {
			return err
		}
		err = ui.svc.Apps.ActOnOwn(v.UserContext(), v.Actor, container, action)
		told := flash{Text: "Your instance was stopped."}
		if code := fault.CodeOf(err); code == fault.Conflict || code == fault.TooMany {
			told.Bad = true // most often it has ended in the meantime
			_, told.Text = answer(err)
			err = nil
		}
		if err != nil {
			return err
		}
		if action == state.Restart && !told.Bad {
			return v.Redirect("/containers/proxy/lobby/" + container)
		}
		ui.setFlash(v.Ctx, told)
		return v.Redirect("/containers/own/" + container)
	}
}

// visited is the address's container as its visitor has it: with the visitor's own instance, if there are such.
func (ui *UI) visited(v *request) (apps.ContainerView, error) {
	container, err := id(v.Ctx, "container")
	if err != nil {
		return apps.ContainerView{}, err
	}
	return ui.svc.Apps.Visited(v.Actor, container)
}

// noteDenial records a denial of the container in the URL, for pages that fail before they request the data.
func (ui *UI) noteDenial(v *request, access apps.Access, err error) {
	if container, invalid := id(v.Ctx, "container"); invalid == nil {
		ui.svc.Apps.NoteDenial(v.Actor, container, access, err)
	}
}

// asVisitor tells whether a script asks for a container as its visitor has it.
func asVisitor(v *request) bool { return v.Query("as") == "visitor" }
