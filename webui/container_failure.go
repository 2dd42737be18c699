package webui

import (
	"cmp"
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/locale"
	"kiosc/manager/service/apps"
)

// failure is what people see of an app that has ended without anybody's wish.
type failure struct {
	Reason msg.Text // empty for no failure
	// Last are the last lines that the app has written; empty where it hasn't run, or the visitor may not read them.
	Last string
	// Outlook says whether Kiosc goes on to try; empty where it never does.
	Outlook msg.Text
	// Remedies lead to where the cause can be removed.
	Remedies []option
	// Pin explains a pinned image. It shares the failure's live region, so it disappears with "Update image".
	Pin msg.Text
	// VolumeOffer is in that region too, so it appears after the first start.
	VolumeOffer *option
	// Volumes link to the app's volumes, and Outages to those that are unavailable.
	Volumes, Outages []option
	// Port explains why a running app accepts no connections. PortForm is the URL for changing the port, if permitted.
	Port     msg.Text
	PortForm string
}

// remedy is what helps against failures whose reason has a part in it.
type remedy struct {
	part string
	// ran says that the app has run, so that its last lines may tell more.
	ran   bool
	right auth.Right
	label msg.Text
	page  string // with the id of the container or project
}

// remedies are by what the agents, and package state, give as reasons.
var remedies = []remedy{
	{"there is no image ", false, auth.EditContainer, "Change the image",
		"/containers/update/{container}#f-repository"},
	{"project's registries", false, auth.ManageCredentials, "Set the login for the registry",
		"/containers/registries/{project}"},
	{"no access to the image ", false, auth.EditContainer, "Change the image",
		"/containers/update/{container}#f-repository"},
	{"ran out of memory", true, auth.EditContainer, "Change the memory limit",
		"/containers/update/{container}#f-memory_limit"},
	{"past its limit", false, auth.EditContainer, "Change the volume size limit",
		"/containers/update/{container}#f-volume_limit"},
	{"past their limit", false, auth.EditContainer, "Change the writable layer size limit",
		"/containers/update/{container}#f-layer_limit"},
	{"ended with exit code", true, auth.EditContainer, "Change command or environment",
		"/containers/update/{container}#f-command"},
	{"executable file not found", false, auth.EditContainer, "Change the command",
		"/containers/update/{container}#f-command"},
}

// lastLines is how many lines of a failed app are shown, and lookedAt among how many of the log they are looked for.
const (
	lastLines = 5
	lookedAt  = 50
)

func (ui *UI) failureOf(a auth.Actor, view apps.ContainerView) (f failure, err error) {
	text := msg.Text("The app has failed.")
	if view.State != state.Failed {
		text = "The app has ended by itself."
	}
	f.Pin, f.VolumeOffer = pinNotice(view), volumeOffer(view)
	if f.Volumes, f.Outages, err = ui.appVolumes(a, view); err != nil {
		return f, err
	}
	if f.Port = view.Rollout.PortProblem(); f.Port != "" && view.Rights[auth.EditContainer] {
		f.PortForm = "/containers/update/" + view.Container.ID + "#f-container_port"
	}
	switch {
	case view.Rollout.Outcome == state.OutcomeFailed && view.Rollout.Reason != "": // even if other instances run
	case view.Pending() || view.State != state.Failed && (view.State != state.Exited || !view.Differs()):
		return f, nil
	case !view.Rights[auth.ViewLogs]:
		f.Reason = msg.Join(" ", text, ui.svc.Apps.WhomToAsk(view.Container.ID, a.User.Name))
		return f, nil
	}
	f.Reason, f.Outlook = cmp.Or(view.Rollout.Reason, msg.New("%s Its log may tell why.", text)),
		outlook(&view.Workload)
	if view.Instance.RestartFailed() {
		f.Outlook = "The restart failed. The app still runs with its previous settings and image."
	}
	ran := false
	for _, r := range remedies {
		if !strings.Contains(f.Reason.String(), r.part) {
			continue
		}
		ran = ran || r.ran
		if view.Rights[r.right] {
			page := strings.NewReplacer("{container}", view.Container.ID, "{project}", view.Project).Replace(r.page)
			f.Remedies = append(f.Remedies, option{page, r.label})
		}
	}
	if ran {
		f.Last, err = ui.lastWords(a, view.ID)
	}
	return f, err
}

// outlook tells whether an app that isn't there is started again.
func outlook(c *state.Workload) msg.Text {
	switch {
	case !c.Differs() || c.Expected() != state.Running || c.MaxRetries == 0:
		return ""
	case c.GivenUp == c.Generation:
		return msg.Plural(c.Retries, "Kiosc has started it again %d time, and has given up.",
			"Kiosc has started it again %d times, and has given up.")
	}
	return msg.New("Kiosc starts it again by itself: %d of %d tries are left.", c.MaxRetries-c.Retries, c.MaxRetries)
}

// lastWords are the last lines that a container's app has written.
func (ui *UI) lastWords(a auth.Actor, container string) (string, error) {
	entries, _, err := ui.svc.Apps.Logs(a, container, apps.LogFilter{}, lookedAt)
	if err != nil {
		return "", err
	}
	var lines []string
	for _, e := range entries {
		if e.Process == state.ProcessDocker {
			lines = append(lines, e.Message())
		}
	}
	return strings.Join(lines[max(0, len(lines)-lastLines):], "\n"), nil
}

// detailState is liveState with what the page of a container shows besides.
type detailState struct {
	liveState
	// Failure is a piece of HTML.
	Failure string `json:"failure"`
}

func (ui *UI) detailState(l locale.Language, a auth.Actor, view apps.ContainerView) (s detailState, err error) {
	s.liveState = ui.liveState(view).in(l)
	f, err := ui.failureOf(a, view)
	if err != nil {
		return s, err
	}
	var html strings.Builder
	err = detailTemplate.part(&html, l, "failure", f)
	s.Failure = html.String()
	return s, err
}
