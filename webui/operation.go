package webui

import (
	"io"
	"net/url"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/operations"
)

const (
	operationPath         = "/operations/detail/"
	cancelOperationPath   = "/operations/cancel/"
	projectOperationsPath = "/operations/project/"
	adminOperationsPath   = "/kioscadmin/overview/operations"
)

func (ui *UI) registerOperations(app *fiber.App) {
	app.Get(operationPath+":operation", ui.page(ui.operation))
	ui.registerFollowed(app, operationPath+":operation", ui.listOneOperation)
	app.Get(cancelOperationPath+":operation", ui.page(ui.buttonOn(operationPath+":operation")))
	app.Post(cancelOperationPath+":operation", ui.page(ui.cancelOperation))
	app.Get(projectOperationsPath+":project", ui.page(ui.projectOperations))
	ui.registerFollowed(app, projectOperationsPath+":project", ui.listProjectOperations)
	app.Get(adminOperationsPath, ui.page(ui.adminOperations))
	ui.registerFollowed(app, adminOperationsPath, ui.listAllOperations)
}

// operationList is a page of a list of operations, or a single one.
type operationList struct {
	Rows  []operationPart
	Pager pager
	// All means that finished operations are included.
	All bool
}

func (l operationList) pieces() (from localized, rows, parts []piece) {
	for _, row := range l.Rows {
		rows = append(rows, piece{row.ID, "operation", row})
	}
	return operationsTemplate, rows, []piece{{"pages", "pages", l.Pager}}
}

// Here is the page to which a cancellation returns.
func (l operationList) Here() string { return l.Pager.Here }

func (l operationList) moves() bool { return anyActive(l.Rows) }

type operationPage struct {
	frame
	Operation operationPart
	Follow    followed
	Here      string
}

type operationsPage struct {
	frame
	operationList
	Follow followed
	Head   projectHead
}

type adminOperationsPage struct {
	adminFrame
	operationList
	Follow followed
}

var (
	operationTemplate       = parse("operation.html")
	operationsTemplate      = parse("operations.html", "operation_list.html")
	adminOperationsTemplate = parse("admin_operations.html", "admin.html", "operation_list.html")
)

// Render writes the page.
func (p operationPage) Render(w io.Writer) error { return operationTemplate.Execute(w, p) }

// Render writes the page.
func (p operationsPage) Render(w io.Writer) error { return operationsTemplate.Execute(w, p) }

// Render writes the page.
func (p adminOperationsPage) Render(w io.Writer) error { return adminOperationsTemplate.Execute(w, p) }

func (ui *UI) operation(v *request) error {
	one, follow, err := shown[operationList](v, ui.listOneOperation)
	if err != nil {
		return err
	}
	o := one.Rows[0]
	return render(v.Ctx, fiber.StatusOK, operationPage{ui.frame(v, o.Title), o, follow, operationPath + o.ID})
}

func (ui *UI) listOneOperation(v *request) (lister, error) {
	operation, err := id(v.Ctx, "operation")
	return func(a auth.Actor) (liveContent, error) {
		o, err := ui.svc.Operations.Get(ui.done, a, operation)
		part := ui.operationPart(&o)
		part.Href, part.Subject, part.Project = "", subjectLink(&o), o.ProjectTitle
		return operationList{Rows: []operationPart{part}}, err
	}, err
}

func (ui *UI) projectOperations(v *request) error {
	about, err := ui.viewed(v)
	if err != nil {
		return err
	}
	if about.Type == state.TypeCategory {
		return v.Redirect("/project/" + about.ID)
	}
	list, follow, err := shown[operationList](v, ui.listProjectOperations)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK,
		operationsPage{ui.frame(v, msg.New("Operations of %s", about.Title)), list, follow, headOf(about)})
}

func (ui *UI) adminOperations(v *request) error {
	list, follow, err := shown[operationList](v, ui.listAllOperations)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, adminOperationsPage{ui.adminFrame(v, "operations"), list, follow})
}

func (ui *UI) listProjectOperations(v *request) (lister, error) {
	project, err := id(v.Ctx, "project")
	return ui.operationLister(v, projectOperationsPath+project, project), err
}

func (ui *UI) listAllOperations(v *request) (lister, error) {
	return ui.operationLister(v, adminOperationsPath, ""), v.Actor.CheckAdmin()
}

func (ui *UI) operationLister(v *request, path, project string) lister {
	f := operations.Filter{All: v.QueryBool("all"), Project: project, Passive: true}
	q := listQuery{page: v.QueryInt("page", 1)}
	if f.All {
		q.keep = url.Values{"all": {"true"}}
	}
	return func(a auth.Actor) (liveContent, error) {
		all, err := ui.svc.Operations.List(ui.done, a, f)
		list := operationList{All: f.All}
		all, list.Pager = pageOf(q, path, all, nil)
		for i := range all {
			row := ui.operationPart(&all[i])
			if row.Subject = subjectLink(&all[i]); project == "" {
				row.Project = all[i].ProjectTitle
			}
			list.Rows = append(list.Rows, row)
		}
		return list, err
	}
}

// subjectLink returns nil for the site and for a deleted object.
func subjectLink(o *operations.Operation) *option {
	switch s := o.Subject; {
	case !o.SubjectExists:
	case s.Type == state.SubjectContainer:
		return &option{detailPath + s.ID, msg.Verbatim(s.Name)}
	case s.Type == state.SubjectVolume:
		return &option{volumeURL(state.VolumeRef{Project: s.Project, Name: s.ID}), msg.Verbatim(s.Name)}
	}
	return nil
}

// cancelPatience is how long the response to a cancellation waits for the outcome, which is usually immediate.
const cancelPatience = time.Second

func (ui *UI) cancelOperation(v *request) error {
	operation, err := id(v.Ctx, "operation")
	if err != nil {
		return err
	}
	o, err := ui.svc.Operations.Cancel(v.UserContext(), v.Actor, operation)
	if err == nil {
		o, err = ui.svc.Operations.Wait(v.UserContext(), v.Actor, operation, cancelPatience)
	}
	message := flash{Text: "The operation was canceled."}
	switch code := fault.CodeOf(err); {
	case code == fault.Conflict || code == fault.Unavailable:
		message = flash{Bad: true, Text: sentenceOf(err)}
	case err != nil:
		return err
	case o.Active():
		message.Text = "The operation is being canceled."
	case o.State != client.OperationCanceled:
		message = flash{Bad: true, Text: "The operation finished before it could be canceled."}
	}
	ui.setFlash(v.Ctx, message)
	return v.Redirect(localPath(v.FormValue("next"), operationPath+operation))
}
