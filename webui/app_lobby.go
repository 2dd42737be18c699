package webui

import (
	"io"
	"maps"
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

func (ui *UI) registerLobby(app *fiber.App) {
	app.Get(lobbyPath+":container", byLink(ui.page(ui.lobby)))
	app.Post(lobbyPath+":container", byLink(ui.page(ui.openApp)))
}

// lobbyLines is how many log lines the lobby shows of an app that failed to start.
const lobbyLines = 20

// lobbyPage is shown while an app starts.
type lobbyPage struct {
	frame
	ID, Name, Project, ProjectTitle string
	State                           liveState
	// Values is a query with what the visitor has chosen for the app's parameters; empty for nothing.
	Values string
	// Next is where the app is opened, below AppPrefix.
	Next      string
	AppPrefix string
	Failed    bool
	CanLogs   bool
	Log       string
	// Ask says who can help; empty for those who can read the log.
	Ask msg.Text
}

var lobbyTemplate = parse("lobby.html")

// Render writes the page.
func (p lobbyPage) Render(w io.Writer) error { return lobbyTemplate.Execute(w, p) }

func (ui *UI) lobby(v *request) error {
	view, err := ui.visited(v)
	if err != nil {
		return err
	}
	if !view.Rights[auth.ProxyContainer] {
		return errNotAllowed
	}
	values, err := valuesFrom(v, view)
	if err != nil {
		return err
	}
	next := withoutValues(view, nextInApp(view, v.Query("next")))
	if asked, err := ui.askForValues(v, view, next, values); asked || err != nil {
		return err
	}
	other := len(view.Parameters) > 0 && values != nil && !maps.Equal(values, view.Instance.Values)
	if view.State == state.Running && !view.Pending() && !view.Silent && !view.Rollout.Starting && !other {
		return v.Redirect(next)
	}
	p := lobbyPage{frame: ui.frameAbout(v, view.Title), ID: view.Container.ID, Name: view.Title, Project: view.Project,
		ProjectTitle: view.ProjectTitle, State: ui.liveState(view), Next: next, AppPrefix: appURL(view.Container.ID, ""),
		Values: queryOfValues(values),
		Failed: view.State == state.Failed && !view.Pending(), CanLogs: view.Rights[auth.ViewLogs]}
	if !p.CanLogs {
		p.Ask = ui.svc.Apps.WhomToAsk(view.Container.ID, v.Actor.User.Name)
	}
	if view.State == state.Running && (view.Silent || view.Rollout.Starting) && !view.Pending() {
		p.State.Ongoing, p.State.Step = true, "waiting for the app to answer"
	}
	if p.Failed && p.CanLogs {
		entries, _, err := ui.svc.Apps.Logs(v.Actor, view.ID, apps.LogFilter{}, lobbyLines)
		if err != nil {
			return err
		}
		p.Log = strings.Join(ui.format(entries), "\n")
	}
	return render(v.Ctx, fiber.StatusOK, p)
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
	values, err := valuesFrom(v, view)
	if err != nil {
		return err
	}
	if _, err := ui.svc.Apps.Open(v.UserContext(), v.Actor, container, values); err != nil {
		return err
	}
	if wantsJSON(v.Ctx) {
		view, err := ui.svc.Apps.Visited(v.Actor, container)
		if err != nil {
			return err
		}
		return v.JSON(ui.liveState(view).in(languageOf(v.Ctx)))
	}
	return v.Redirect("/containers/proxy/lobby/" + container + "?next=" + url.QueryEscape(v.FormValue("next")))
}

// nextInApp is where an app is opened: at next if that is an address of this very app, else at the container's path.
func nextInApp(view apps.ContainerView, next string) string {
	prefix := appURL(view.Container.ID, "")
	local := localPath(next, "")
	inApp, within := strings.CutPrefix(local, prefix)
	if !within {
		return openURL(view, view.Container.ID)
	}
	path, query, asked := strings.Cut(inApp, "?")
	if path != "" && escapePath(path) == "" {
		return openURL(view, view.Container.ID)
	}
	if asked {
		return prefix + escapePath(path) + "?" + query
	}
	return prefix + escapePath(path)
}
