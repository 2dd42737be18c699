package webui

import (
	"cmp"
	"io"
	"slices"
	"strconv"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/versions"
)

const (
	versionsPath        = "/containers/versions/"  // of an app
	projectVersionsPath = "/containers/published/" // of a project
	publishPath         = "/containers/publish/"
	withdrawPath        = "/containers/withdraw/"
)

func (ui *UI) registerVersions(app *fiber.App) {
	app.Get(versionsPath+":container", ui.page(ui.appVersions))
	app.Get(projectVersionsPath+":project", ui.page(ui.projectVersions))
	app.Get(publishPath+":container", ui.page(ui.showPublish))
	app.Post(publishPath+":container", ui.page(ui.publish))
	app.Get(withdrawPath+":container", ui.page(ui.withdraw))
	app.Post(withdrawPath+":container", ui.page(ui.withdraw))
	ui.registerPublic(app)
	ui.registerArchives(app)
	ui.registerPermanentURL(app)
}

// publishedRow is a published or a withdrawn version.
type publishedRow struct {
	ID, Name, Title string
	// App is empty for an imported version without an app.
	App       string
	Revision  uint64
	Published when
	By        string
	Path, URL string
	State     liveState
	Public    bool
	Check     checkView
	// Unprotected says what the content store cannot restore, and what to do.
	Unprotected msg.Text
	// Withdrawn is empty for a version that can be opened.
	Withdrawn            when
	Reason               string
	CanOpen, CanWithdraw bool
	CanExport            bool
}

// checkView is a version's last check. At is empty before the first one.
type checkView struct {
	At            when
	Label, Reason msg.Text
	Class         string
}

func (ui *UI) checkView(check *state.VersionCheck) checkView {
	c := checkView{At: ui.date(check.At), Reason: msg.Stored(check.Reason, check.ReasonMsg)}
	switch check.Result {
	case state.CheckPassed:
		c.Label, c.Class = "Responded", "text-success-emphasis"
	case state.CheckFailed:
		c.Label, c.Class = "Did not respond", "text-danger-emphasis"
	case state.CheckSkipped:
		c.Label, c.Class = "Could not be checked", "text-warning-emphasis"
	}
	return c
}

// versionList is a list of versions. InProject adds their titles and apps.
type versionList struct {
	Versions  []publishedRow
	InProject bool
}

func (ui *UI) versionList(v *request, views []versions.View) (list versionList, err error) {
	for i := range views {
		row, err := ui.publishedRow(v, &views[i])
		if fault.CodeOf(err) == fault.NotFound {
			continue // withdrawn in the meantime
		} else if err != nil {
			return list, err
		}
		list.Versions = append(list.Versions, row)
	}
	return list, nil
}

func (ui *UI) publishedRow(v *request, version *versions.View) (publishedRow, error) {
	row := publishedRow{
		ID:          version.ID,
		Name:        version.Name,
		Title:       version.Title,
		App:         version.App,
		Revision:    version.Revision,
		Published:   ui.date(version.PublishedAt),
		Path:        version.Path(),
		URL:         cmp.Or(ui.opts.Site, v.BaseURL()) + version.Path(),
		Public:      version.Public && ui.svc.Sharing.AllowsPublic(),
		Check:       ui.checkView(&version.Check),
		Unprotected: version.Damage.Text(),
	}
	if t := version.Tombstone; t != nil {
		row.Withdrawn, row.Reason = ui.date(t.At), t.Reason
		return row, nil
	}
	view, err := ui.svc.Apps.Container(v.Actor, version.ID)
	row.By, row.State = version.Container.Version.User, ui.liveState(view)
	row.CanOpen, row.CanWithdraw = view.Rights[auth.ProxyContainer], view.Rights[auth.WithdrawVersion]
	row.CanExport = view.Rights[auth.ExportVersion]
	return row, err
}

// appVersionsPage is the Versions tab.
type appVersionsPage struct {
	appFrame
	versionList
	CanPublish bool
	ImportURL  string
	// Published is the name of the version that the user has just published.
	Published string
	// Requested is the operation instead, if it has not published the version.
	Requested []operationPart
}

type projectVersionsPage struct {
	frame
	versionList
	Head      projectHead
	Project   string
	CanImport bool
}

var (
	appVersionsTemplate     = parse("detail_published.html", "detail_frame.html", "published_parts.html")
	projectVersionsTemplate = parse("published.html", "published_parts.html")
)

// Render writes the page.
func (p appVersionsPage) Render(w io.Writer) error { return appVersionsTemplate.Execute(w, p) }

// Render writes the page.
func (p projectVersionsPage) Render(w io.Writer) error { return projectVersionsTemplate.Execute(w, p) }

func (ui *UI) appVersions(v *request) error {
	view, err := ui.container(v)
	if err != nil {
		return err
	}
	if view.Container.Version != nil {
		return v.Redirect(versionsPageOf(view.Project, view.Container.Version.Of))
	}
	p := appVersionsPage{CanPublish: view.Rights[auth.PublishVersion]}
	// The operations are read first, so that a version is either among them or in the list.
	if p.appFrame, err = ui.appFrame(v, view, versionsPath); err != nil {
		return err
	}
	all, err := ui.svc.Versions.List(v.Actor, view.ID)
	if err != nil {
		return err
	}
	p.ImportURL = importVersionPath + view.Project + "?app=" + view.ID
	if p.versionList, err = ui.versionList(v, all); err != nil {
		return err
	}
	requested := v.Query("published") // a version has the ID of its operation
	switch i := slices.IndexFunc(p.Versions, func(row publishedRow) bool { return row.ID == requested }); {
	case i < 0:
		if p.Requested, err = ui.requestedOperation(v.Actor, requested, view.ID, p.Operations); err != nil {
			return err
		}
	case p.Versions[i].Withdrawn == "":
		p.Published = p.Versions[i].Name
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) projectVersions(v *request) error {
	about, err := ui.viewed(v)
	if err != nil {
		return err
	}
	all, err := ui.svc.Versions.ListIn(v.Actor, about.ID)
	if err != nil {
		return err
	}
	p := projectVersionsPage{frame: ui.frame(v, "Published versions"), Head: headOf(about), Project: about.ID}
	if p.versionList, err = ui.versionList(v, all); err != nil {
		return err
	}
	p.InProject, p.CanImport = true, ui.svc.Versions.MayImport(v.Actor, about.ID) == nil
	return render(v.Ctx, fiber.StatusOK, p)
}

// versionsPageOf is the page that lists the versions of an app, which is optional.
func versionsPageOf(project, app string) string {
	if app == "" {
		return projectVersionsPath + project
	}
	return versionsPath + app
}

// versionTrail continues a project's trail to the list that has the version.
func (ui *UI) versionTrail(v *request, view *apps.ContainerView) ([]crumb, error) {
	trail, err := ui.containerTrail(v, view.Project)
	version := view.Container.Version
	if err != nil || version == nil {
		return trail, err
	}
	if app, err := ui.svc.Apps.Container(v.Actor, version.Of); err == nil { // an imported version has none
		trail = append(trail, crumb{msg.Verbatim(app.Spec().Title), detailPath + app.ID})
	}
	return append(trail, crumb{"Published versions", versionsPageOf(view.Project, version.Of)}), nil
}

// versionPart is what the overview of a version adds to that of an app.
type versionPart struct {
	publishedRow
	Contents contentsPart
}

// addVersion turns the overview of a container into that of a version.
func (ui *UI) addVersion(v *request, p *detailPage) error {
	version, err := ui.svc.Versions.Get(v.Actor, p.App)
	if err != nil {
		return err
	}
	row, err := ui.publishedRow(v, &version)
	p.Frozen, p.Storage = &versionPart{row, contentsOf(version.Contents)}, ""
	for i := range p.About {
		switch one := &p.About[i]; one.Label {
		case "Revision":
			one.Value, one.Href = msg.Verbatim(strconv.FormatUint(row.Revision, 10)), ""
			if row.Revision == 0 {
				one.Value = "imported"
			} else if row.App != "" {
				one.Href = revisionsPath + row.App
			}
		case "Modified":
			one.Label, one.By = "Published", row.By
		}
	}
	return err
}

// contentsPart lists what a version holds and what it does not.
type contentsPart struct{ Frozen, NotFrozen []contentsRow }

type contentsRow struct{ Text, Size msg.Text }

func contentsOf(c versions.Contents) contentsPart {
	rows := func(items []versions.Item) (rows []contentsRow) {
		for _, item := range items {
			row := contentsRow{Text: item.Text}
			if item.Size > 0 {
				row.Size = msg.Bytes(item.Size)
			}
			rows = append(rows, row)
		}
		return rows
	}
	return contentsPart{rows(c.Frozen), rows(c.NotFrozen)}
}

// versionForm returns the frame of a form about a version, for a user with the permission.
func (ui *UI) versionForm(v *request, right auth.Right) (view apps.ContainerView, p formPage, err error) {
	if view, err = ui.container(v); err != nil {
		return view, p, err
	}
	switch {
	case view.Page().Version == nil || !view.Container.Published():
		return view, p, versions.ErrNoVersion
	case !view.Rights[right]:
		return view, p, errNotAllowed
	}
	p = formPage{Action: v.Path(), Cancel: detailPath + view.ID}
	p.Trail, err = ui.instanceTrail(v, view)
	return view, p, err
}

func (ui *UI) withdraw(v *request) error {
	view, p, err := ui.versionForm(v, auth.WithdrawVersion)
	if err != nil {
		return err
	}
	p.frame = ui.frame(v, msg.New("Withdraw %s", view.Spec().Title))
	p.Text = "The version stops, its links end, and its permanent URL shows that it was withdrawn."
	p.Warning = "This cannot be undone, and the name cannot be used again. Anyone who cites the URL loses access."
	p.Submit, p.Danger = "Withdraw version", true
	p.Fields = []field{{
		Name:  "reason",
		Label: "Reason",
		Kind:  "area",
		Rows:  3,
		Max:   state.MaxWithdrawalReason,
		Help:  "Optional; shown to everyone who could open the version.",
	}}
	if v.Method() != fiber.MethodPost {
		return render(v.Ctx, fiber.StatusOK, p)
	}
	p.read(v.Ctx)
	version, err := ui.svc.Versions.Withdraw(v.UserContext(), v.Actor, view.ID, p.value("reason"))
	if err != nil {
		return p.refused(v.Ctx, err)
	}
	ui.setFlash(v.Ctx, flash{Text: msg.New("Version %s was withdrawn.", version.Name)})
	return v.Redirect(versionsPageOf(version.Project, version.App))
}
