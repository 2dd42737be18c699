package webui

import (
	"io"
	"strconv"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/environment/summary"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/deploy"
)

const packagesPath = "/containers/packages/"

// packageList is the exact content of an environment.
type packageList struct {
	deploy.PackageList
	// Summary has the interpreter and the number of packages. Problem says why the list cannot be read.
	Summary, Problem msg.Text
}

// packagesPage is the Packages tab, which shows one revision.
type packagesPage struct {
	appFrame
	List    packageList
	Current bool
}

var packagesTemplate = parse("detail_frame.html", "detail_packages.html", "package_parts.html")

// Render writes the page.
func (p packagesPage) Render(w io.Writer) error { return packagesTemplate.Execute(w, p) }

func (ui *UI) showPackages(v *request) error {
	view, err := ui.codeOwner(v)
	if err != nil {
		return err
	}
	revision, err := strconv.ParseUint(v.Query("revision", "0"), 10, 63)
	if err != nil {
		return state.ErrNoRevision
	}
	var p packagesPage
	if p.List, err = ui.packageList(v, view.Container.ID, revision); err != nil {
		return err
	}
	p.Current = revision == 0 || revision == view.Container.Revision
	if p.appFrame, err = ui.appFrame(v, view, packagesPath); err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) packageList(v *request, container string, revision uint64) (l packageList, err error) {
	l.PackageList, err = ui.svc.Deploy.Packages(v.UserContext(), v.Actor, container, revision)
	if code := fault.CodeOf(err); code == fault.Conflict || code == fault.Unavailable { // the content store
		l.Problem, err = msg.OfError(err), nil
	}
	if l.Summary = msg.Plural(len(l.Packages), "%d package", "%d packages"); l.Version != "" {
		l.Summary = msg.New("%s with %s", summary.Interpreter(l.Language, l.Version), l.Summary)
	}
	return l, err
}

// buildWarnings stay on the overview until the settings change.
func (ui *UI) buildWarnings(a auth.Actor, view apps.ContainerView) []msg.Text {
	if d := view.Deployment; d == nil || d.Outcome != state.OutcomeSucceeded || !d.Current {
		return nil
	}
	return ui.svc.Deploy.BuildWarnings(a, view.ID)
}
