package webui

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

func (ui *UI) registerLobby(app *fiber.App) {
	app.Get(lobbyPath+":container", ui.towardApp(ui.lobby, lobbyQuery))
	app.Post(lobbyPath+":container", byLink(ui.page(ui.openApp)))
}

// lobbyPage is shown while an app starts.
type lobbyPage struct {
	frame
	ID, Name, Project, ProjectTitle string
	State                           liveState
	// Values is a query with what the visitor has chosen for the app's parameters; empty for nothing.
	Values string
	// Replaces is the seat that the user has agreed to leave, or "false".
	Replaces string
	// Next is where the app is opened, below AppPrefix. Target is Next with the parameter values.
	Next, Target string
	AppPrefix    string
	Failed       bool
	// Started means that the request for this page has started the app.
	Started bool
	// Held keeps the page from starting an app that was stopped for disk space, until its user has read why.
	Held    bool
	Problem *problem
	// Ask says who can help; empty for those who can read the log.
	Ask msg.Text
	// Outages link to the app's volumes that are unavailable.
	Outages []option
}

var lobbyTemplate = parse("lobby.html", "problem.html")

// Render writes the page.
func (p lobbyPage) Render(w io.Writer) error { return lobbyTemplate.Execute(w, p) }

func (ui *UI) lobby(v *request) error {
	view, err := ui.visited(v)
	if err != nil {
		ui.noteDenial(v, apps.Visit, err)
		return err
	}
	if !view.Rights[auth.ProxyContainer] {
		return errNotAllowed
	}
	a, err := ui.arrivalAt(v, view)
	if err != nil {
		return err
	}
	if a.Undecided || len(a.Invalid) > 0 || !a.Confirmed(v.Query("anew")) {
		return ui.askForValues(v, view, a)
	}
	started := ui.startEarly(v, view, a)
	if started {
		if view, err = ui.visited(v); err != nil {
			return err
		}
	}
	alerts, err := ui.alertsOf(v.Actor, view)
	if err != nil {
		return err
	}
	if view.Status().State == state.Running && !view.Status().Pending() && !view.Status().Silent &&
		!view.Rollout.Starting && a.Replaces == "" && len(alerts.Outages) == 0 {
		return v.Redirect(a.target())
	}
	p := lobbyPage{frame: ui.frameAbout(v, view.Spec().Title), ID: view.Container.ID, Name: view.Spec().Title,
		Project: view.Project, ProjectTitle: view.ProjectTitle, State: ui.liveState(view),
		AppPrefix: appURL(view.Container.ID, ""),
		Next:      a.next.String(), Target: a.target(), Replaces: cmp.Or(a.Replaces, "false"), Outages: alerts.Outages,
		Failed: view.Status().State == state.Failed && !view.Status().Pending()}
	if view.Status().State != state.Running {
		p.Problem = loadingProblem(view, alerts)
	}
	p.Held, p.Started = view.Instance.ShowsDiskStop(), started
	if len(a.Requested) > 0 {
		p.Values = spec.QueryOfValues(a.Values)
	}
	if !view.Rights[auth.ViewLogs] {
		p.Ask = ui.svc.Apps.WhomToAsk(view.Container.ID, v.Actor.User.Name)
	}
	if view.Status().State == state.Running && (view.Status().Silent || view.Rollout.Starting) &&
		!view.Status().Pending() {
		p.State.Ongoing, p.State.Step = true, "Waiting for the app to respond"
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// earlyStartTimeout bounds how long the lobby's page waits for startEarly, as it would without a quorum.
const earlyStartTimeout = 250 * time.Millisecond

// startEarly starts a sleeping app while the browser still loads the lobby. Only a user's click on a page of this site
// counts: no prefetch, no link checker and no other site. Otherwise, and after an error, the page sends a POST.
func (ui *UI) startEarly(v *request, view apps.ContainerView, a arrival) (started bool) {
	clicked := v.Get("Sec-Fetch-User") == "?1" && v.Get("Sec-Fetch-Site") == "same-origin" &&
		v.Get("Sec-Purpose") == "" && v.Method() == fiber.MethodGet
	if !clicked || !isAsleep(view) || a.Replaces != "" {
		return false
	}
	ctx, cancel := context.WithTimeout(v.UserContext(), earlyStartTimeout)
	defer cancel()
	if _, err := ui.svc.Apps.Open(ctx, v.Actor, view.Container.ID, a.Requested, "false"); err != nil {
		return false
	}
	ui.noteChange(v.Ctx)
	return true
}

func (ui *UI) openApp(v *request) error {
	container, err := id(v.Ctx, "container")
	if err != nil {
		return err
	}
	view, err := ui.svc.Apps.Visited(v.Actor, container)
	if err != nil {
		return err
	}
	a, err := ui.arrivalAt(v, view)
	if err != nil {
		return err
	}
	// The page always sends anew, because it posts automatically. Any other POST is an explicit request to switch.
	replaces := cmp.Or(v.FormValue("anew"), apps.AnySeat)
	_, err = ui.svc.Apps.Open(v.UserContext(), v.Actor, container, a.Requested, replaces)
	if errors.Is(err, apps.ErrOtherValues) || fault.CodeOf(err) == fault.Invalid && len(a.Invalid) > 0 {
		v.Set("Kiosc-Question", "true") // the page reloads, which shows the form
	}
	if err != nil {
		return err
	}
	if wantsJSON(v.Ctx) {
		view, err := ui.svc.Apps.Visited(v.Actor, container)
		if err != nil {
			return err
		}
		return v.JSON(ui.liveState(view).in(languageOf(v.Ctx)))
	}
	return v.Redirect(lobbyPath + container + "?next=" + url.QueryEscape(a.target()))
}

// nextInApp is where an app is opened: at next if that is an address of this very app, else at the container's path.
// If next is only a query, it is added to that path. A page after pagePrefix replaces the path.
func nextInApp(view apps.ContainerView, next string) appTarget {
	prefix, home := appURL(view.Container.ID, ""), parseAppTarget(openURL(view, view.Container.ID))
	next, query, _ := strings.Cut(next, "?")
	// Browsers send a backslash in a query unescaped, and localPath rejects it.
	if query = strings.ReplaceAll(query, `\`, "%5C"); localPath("/?"+query, "") == "" {
		return home
	}
	if next == "" {
		home.query = query
		return home
	}
	if page, ok := strings.CutPrefix(next, pagePrefix); ok && escapePath(page) != "" {
		home.path, home.query = escapePath(page), query
		if home.bar == "" {
			home.path = prefix + home.path
		}
		return home
	}
	path, within := strings.CutPrefix(localPath(next, ""), prefix)
	if !within || path != "" && escapePath(path) == "" {
		return home
	}
	return parseAppTarget(withQuery(prefix+escapePath(path), query))
}
