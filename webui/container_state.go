package webui

import (
	"cmp"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/locale"
	"kiosc/manager/service/apps"
)

// liveState is what changes of a container while people look at it. Its JSON is what the pages' scripts, and those
// that people wrote for the original Kiosc, read.
type liveState struct {
	State state.State `json:"state"`
	// Color is Bootstrap's name of the colour.
	Color string   `json:"state_color"`
	Shown msg.Text `json:"state_shown"`
	// Bell tells that the state isn't what the last action should have made of it; null where it is.
	Bell *msg.Text `json:"state_bell"`
	// Reason says why the app has failed, or ended without anybody's wish; empty for neither.
	Reason      msg.Text `json:"reason"`
	ContainerID string   `json:"container_id"`
	ContainerIP string   `json:"container_ip"`
	// LastDockerLog is null for never.
	LastDockerLog *string `json:"date_last_docker_log"`
	Retries       int     `json:"retries"`
	// Answering is false while the container runs and doesn't answer at its heartbeat URL.
	Answering bool `json:"answering"`
	// Starting means that the app runs, but its port accepts no connections yet.
	Starting bool `json:"starting"`
	// LastAction is what was wanted last; ImageID and the others are as the details show them.
	LastAction msg.Text `json:"last_action"`
	// Since is when the shown state began, in RFC 3339; empty where nobody knows.
	Since    string `json:"since"`
	since    time.Time
	ImageID  string   `json:"image_id"`
	Node     string   `json:"node"`
	HostPort string   `json:"host_port"`
	Step     msg.Text `json:"step"`
	Percent  int      `json:"percent"` // -1 where it can't be told
	// Queued says that the visitor waits until there is room for an own instance.
	Queued bool `json:"queued"`
	// Ongoing says that the state will change without anybody doing something.
	Ongoing bool           `json:"ongoing"`
	Allowed []state.Action `json:"allowed"`
}

// dynamicDetails is liveState with the log.
type dynamicDetails struct {
	liveState
	Logs string `json:"logs"`
}

// appStatusColors are Bootstrap's colors for statuses.
var appStatusColors = map[appstatus.Status]string{
	appstatus.NotStarted:   "primary",
	appstatus.Running:      "success",
	appstatus.Suspended:    "success",
	appstatus.OnDemand:     "success",
	appstatus.Stopped:      "secondary",
	appstatus.NotAnswering: "warning",
	appstatus.Unreachable:  "warning",
	appstatus.Failed:       "danger",
}

func statusColor(s appstatus.Status) string { return cmp.Or(appStatusColors[s], "dark") }

func (ui *UI) liveState(view apps.ContainerView) liveState {
	l := liveState{
		State:       view.Status().State,
		Shown:       view.AppStatus.Text(),
		Color:       statusColor(view.AppStatus),
		ContainerID: view.Instance.DockerID,
		ContainerIP: view.Instance.IP,
		Reason:      msg.Stored(view.Status().Reason, view.Status().ReasonMsg),
		Step:        view.Step,
		Percent:     view.Percent,
		Starting:    view.Rollout.Starting,
		Allowed:     []state.Action{},
	}
	l.Ongoing = view.Status().Pending() || view.Status().State == state.Pulling ||
		view.Status().State == state.Restarting && view.AppStatus != appstatus.Failed ||
		view.Status().State == state.Deleting || l.Starting
	if l.Starting {
		l.Step = "Waiting for the app to respond"
	}
	if view.Waits {
		l.Queued, l.Ongoing, l.Step = true, true, "You are next in the queue."
		if view.Ahead > 0 {
			l.Step = msg.Plural(view.Ahead, "%d user is ahead of you in the queue.",
				"%d users are ahead of you in the queue.")
		}
	}
	l.ImageID, l.Node = view.Instance.ImageID, view.NodeName
	if view.Instance.HostPort != 0 {
		l.HostPort = strconv.Itoa(view.Instance.HostPort)
	}
	l.Retries, l.Answering = view.Status().Retries, view.Status().State != state.Running || !view.Status().Silent
	if !view.Unreachable { // the stored times say nothing about the host
		l.since = stateSince(&view.Workload)
	}
	if !l.since.IsZero() {
		l.Since = l.since.UTC().Format(time.RFC3339)
	}
	if view.Status().Action != "" {
		l.LastAction = msg.New("%s (%d/%d)", msg.Enum(view.Status().Action), view.Status().Retries,
			view.Spec().MaxRetries)
	}
	if text := stateWarning(view); text != "" {
		l.Bell = &text
	}
	if !view.LastDockerLog.IsZero() {
		text := view.LastDockerLog.In(ui.opts.Zone).Format("2006-01-02 15:04")
		l.LastDockerLog = &text
	}
	for _, a := range []state.Action{state.Start, state.Unpause, state.Pause, state.Restart, state.UpdateImage,
		state.Stop, state.Delete} {
		if view.Allowed[a] {
			l.Allowed = append(l.Allowed, a)
		}
	}
	return l
}

// stateWarning is the label beside a state that is not what the last action intended.
func stateWarning(view apps.ContainerView) (label msg.Text) {
	switch {
	// a key of its own, for the grammar of other languages
	case view.Status().Differs() && view.Status().Expected() == state.Running:
		label = "Should be running"
	case view.Status().Differs():
		label = msg.New("Should be %s", msg.Enum(view.Status().Expected()))
	case view.Rollout.Port != nil:
		label, _ = view.Rollout.Port.Diagnosis()
	case view.AppStatus == appstatus.Failed: // the status says it
	case view.InstanceFailed && view.Rights[auth.ViewLogs]:
		label = "An instance failed"
	case view.Status().State == state.Running && view.Rollout.Deployment && view.Rights[auth.ViewLogs]:
		label = "Deployment failed"
	case view.Status().State == state.Running && view.Rollout.Outcome == state.OutcomeFailed &&
		view.Rights[auth.ViewLogs]:
		label = "Deployment failed"
	}
	return label
}

// in translates the words of a state for a script. Templates translate them by themselves.
func (s liveState) in(l locale.Language) liveState {
	s.Shown, s.Reason, s.Step = msg.Verbatim(l.Text(s.Shown)), msg.Verbatim(l.Text(s.Reason)),
		msg.Verbatim(l.Text(s.Step))
	s.LastAction = msg.Verbatim(l.Text(s.LastAction))
	if s.Bell != nil {
		s.Bell = new(msg.Verbatim(l.Text(*s.Bell)))
	}
	return s
}

// stateSince is when the state began in which people see a container; zero where nobody knows.
func stateSince(c *state.Workload) time.Time {
	switch {
	case c.Status().Pending():
		return c.Status().ActionAt
	case c.Status().State == state.Running && !c.Status().RunningSince.IsZero():
		return c.Status().RunningSince
	}
	return c.Status().StatusAt
}

func (ui *UI) dynamicDetails(v *request) error {
	get := ui.container
	if asVisitor(v) {
		get = ui.visited
	}
	view, err := get(v)
	if err != nil {
		return err
	}
	d := dynamicDetails{liveState: ui.liveState(view).in(languageOf(v.Ctx))}
	if n := shownLines(v.Ctx); n > 0 && view.Rights[auth.ViewLogs] {
		entries, _, err := ui.svc.Apps.Logs(v.Actor, view.ID, apps.LogFilter{}, n)
		if err != nil {
			return err
		}
		d.Logs = strings.Join(ui.format(entries), "\n")
	}
	return v.JSON(d)
}

// shownLines is how many log lines somebody wants: as the address says, else as the cookie remembers.
func shownLines(c *fiber.Ctx) int {
	for _, text := range []string{c.Query("log_lines"), c.Cookies("log_lines")} {
		if n, err := strconv.Atoi(text); err == nil {
			return min(max(n, 0), apps.MaxShownLines)
		}
	}
	return apps.DefaultShownLines
}

// format gives log lines as people know them.
func (ui *UI) format(entries []state.LogEntry) []string {
	lines := make([]string, len(entries))
	for i, e := range entries {
		if e.Process == "" {
			e.Process = state.ProcessObject
		}
		lines[i] = e.Format(ui.opts.Zone)
	}
	return lines
}

// appURL is where the proxy serves a container's app, opened at its own path.
func appURL(container, path string) string {
	return appPrefix + container + "/" + escapePath(path)
}

// openURL is where people are led who open an app: below its bar, if it has one.
func openURL(view apps.ContainerView, container string) string {
	if !view.Spec().Bar {
		return appURL(container, view.Spec().Path)
	}
	address := appURL(container, barPath)
	if path := escapePath(view.Spec().Path); path != "" {
		address += "?to=" + url.QueryEscape("/"+path)
	}
	return address
}

// escapePath escapes what can't stand in an address and keeps what is escaped already. A path that would lead out of
// the app's address is dropped.
func escapePath(path string) string {
	u := url.URL{Path: path}
	if plain, err := url.PathUnescape(path); err == nil {
		u = url.URL{Path: plain, RawPath: path}
	}
	for _, part := range strings.FieldsFunc(u.Path, func(r rune) bool { return r == '/' || r == '\\' }) {
		if part == ".." || part == "." {
			return ""
		}
	}
	return strings.TrimLeft(u.EscapedPath(), "/")
}
