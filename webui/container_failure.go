package webui

import (
	"slices"
	"strings"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/locale"
	"kiosc/manager/service/apps"
)

// problem is a failure as cause and remedy.
type problem struct {
	state.Diagnosis
	// Last has the app's last output, if it has run and the user may read the log.
	Last string
	// Outlook reports on automatic retries.
	Outlook msg.Text
	// Links lead to where the cause can be removed.
	Links []option
}

// alerts are the messages at the top of the overview. They follow live updates.
type alerts struct {
	Problem *problem
	// Deployment is a failed one from which the app has recovered. Deploying describes a pending one.
	Deployment *problem
	Deploying  msg.Text
	// Build has the warnings about the installed packages.
	Build []msg.Text
	// Fixed replaces Problem if the settings have changed since the failure.
	Fixed bool
	// Notice is about the Docker host, or says why the app cannot be started.
	Notice msg.Text
	// Unprotected says what the content store cannot restore, and what to do.
	Unprotected msg.Text
	// Pin explains a pinned image.
	Pin         msg.Text
	VolumeOffer *option
	// Outages link to the app's volumes that are unavailable.
	Outages []option
	// Port explains why a running app accepts no connections. PortForm is the URL for changing the port, if permitted.
	Port     msg.Text
	PortForm string
}

// fieldLinks are the labels of the links for Diagnosis.Field.
var fieldLinks = map[string]msg.Text{
	"repository":   "Change image",
	"command":      "Change command",
	"memory_limit": "Change memory limit",
	"volume_limit": "Change volume size limit",
	"layer_limit":  "Change writable layer size limit",
	"constraints":  "Change placement constraints",
	"data_mounts":  "Change data mounts",
}

// lastLines is how many lines of a failed app are shown, and lookedAt among how many of the log they are looked for.
const (
	lastLines = 5
	lookedAt  = 50
)

func (ui *UI) alertsOf(a auth.Actor, view apps.ContainerView) (all alerts, err error) {
	all = alerts{Notice: view.Notice, Pin: pinNotice(view), VolumeOffer: volumeOffer(view),
		Unprotected: view.Damage.Text()}
	if _, all.Outages, err = ui.appVolumes(a, view); err != nil {
		return all, err
	}
	if all.Port = view.Rollout.PortProblem(); all.Port != "" && view.Rights[auth.EditContainer] {
		all.PortForm = "/containers/update/" + view.Container.ID + "#f-container_port"
	}
	all.Deploying = deployingText(view)
	switch failed := deploymentProblem(view); {
	case failed != nil && view.Rollout.Deployment && view.Status().State == state.Failed:
		all.Problem = failed
		return all, nil
	case failed != nil && view.Rollout.Deployment || !hasFailed(view):
		all.Deployment = failed
		return all, nil
	}
	if all.Fixed, err = ui.editedSinceFailure(a, view); err != nil || all.Fixed {
		return all, err
	}
	all.Problem, err = ui.problemOf(a, view)
	return all, err
}

// hasFailed reports whether a start or rollout has failed, or the app has exited unexpectedly.
func hasFailed(view apps.ContainerView) bool {
	if view.Rollout.Outcome == state.OutcomeFailed && view.Rollout.Reason != "" { // even if other instances run
		return true
	}
	return !view.Status().Pending() && (view.AppStatus == appstatus.Failed || view.Status().State == state.Failed)
}

// editedSinceFailure reports whether a failed app would now start with other settings. An active app needs no such
// check: the edit restarts it, which clears the failure.
func (ui *UI) editedSinceFailure(a auth.Actor, view apps.ContainerView) (bool, error) {
	failedAt := view.Status().StatusAt
	if view.Status().ActionAt.After(failedAt) { // a repeated failure does not change the state
		failedAt = view.Status().ActionAt
	}
	if view.Status().Active() || !view.Page().ShowsHistory || !view.Container.ModifiedAt.After(failedAt) {
		return false, nil
	}
	history, err := ui.svc.Apps.History(a, view.ID)
	if err != nil {
		return false, err
	}
	tried := slices.IndexFunc(history, func(v apps.Version) bool { return !v.Time.After(failedAt) })
	if tried < 0 { // pruned
		tried = len(history) - 1
	}
	diskStop := view.Instance.StoppedForDisk()
	return slices.ContainsFunc(history.Differences(history[tried].Number, history[0].Number),
		func(d apps.Difference) bool {
			if diskStop { // size limits change without a restart
				return d.Field == "volume_limit" || d.Field == "layer_limit" || d.Field == "volumes"
			}
			return !slices.ContainsFunc(spec.Fields, func(f spec.Field) bool { return f.Name == d.Field && f.Live })
		}), nil
}

// problemOf explains an app for which hasFailed is true.
func (ui *UI) problemOf(a auth.Actor, view apps.ContainerView) (p *problem, err error) {
	p = &problem{Diagnosis: state.Diagnose(view.Rollout.Reason, "")}
	if p.Ran && view.Rights[auth.ViewLogs] {
		if p.Last, err = ui.lastWords(a, view.ID); err != nil {
			return nil, err
		}
		p.Diagnosis = state.Diagnose(view.Rollout.Reason, p.Last[strings.LastIndexByte(p.Last, '\n')+1:])
	}
	switch {
	case p.Cause != "":
	case view.InstanceFailed:
		p.Cause = "An instance failed"
	case view.Status().State == state.Running && view.AppStatus != appstatus.Failed:
		p.Cause = "Deployment failed"
	case view.Status().State == state.Exited:
		p.Cause = "The app exited"
	default:
		p.Cause = "The app failed"
	}
	if !view.Rights[auth.ViewLogs] {
		p.Outlook = ui.svc.Apps.WhomToAsk(view.Container.ID, a.User.Name)
		return p, nil
	}
	p.Outlook = outlook(&view.Workload)
	if view.RestartFailed {
		p.Outlook = "The restart failed. The app is still running with its previous settings and image."
	}
	if label := fieldLinks[p.Field]; label != "" && view.Rights[auth.EditContainer] {
		p.Links = append(p.Links, option{"/containers/update/" + view.Container.ID + "#f-" + p.Field, label})
	}
	if p.Login && view.Rights[auth.ManageCredentials] {
		p.Links = append(p.Links, option{"/containers/registries/" + view.Project, "Add registry credentials"})
	}
	p.Links = append(p.Links, option{logsPath + view.ID, "View logs"})
	return p, nil
}

// outlook tells whether an app that isn't there is started again.
func outlook(c *state.Workload) msg.Text {
	switch {
	case !c.Status().Differs() || c.Status().Expected() != state.Running || c.Spec().MaxRetries == 0:
		return ""
	case c.Status().GivenUp == c.Status().Generation:
		return msg.Plural(c.Status().Retries, "Kiosc stopped retrying after %d attempt.",
			"Kiosc stopped retrying after %d attempts.")
	case c.Status().Retries >= c.Spec().MaxRetries:
		return "No automatic retries are left."
	}
	return msg.Plural(c.Spec().MaxRetries-c.Status().Retries, "Kiosc will retry automatically (%d attempt left).",
		"Kiosc will retry automatically (%d attempts left).")
}

// lastWords are the last lines that a container's app has written.
func (ui *UI) lastWords(a auth.Actor, container string) (string, error) {
	entries, _, err := ui.svc.Apps.Logs(a, container, apps.LogFilter{}, lookedAt)
	if err != nil {
		return "", err
	}
	var lines []string
	for _, e := range entries {
		if e.Process == state.ProcessDocker && e.Level != state.Severe { // errors are from earlier starts, not output
			lines = append(lines, e.Message())
		}
	}
	return strings.Join(lines[max(0, len(lines)-lastLines):], "\n"), nil
}

// detailState is liveState with what the page of a container shows besides.
type detailState struct {
	liveState
	// Failure is a piece of HTML.
	Failure string       `json:"failure"`
	Primary state.Action `json:"primary"`
	// Redeploy changes the main action after a failed deployment.
	Redeploy redeploy `json:"redeploy,omitempty"`
	// Instances is the number of running instances of a pool, in words.
	Instances string `json:"instances,omitempty"`
	// Revision is the number of the current revision, which changes if a deployment fails.
	Revision uint64 `json:"revision,omitempty"`
	// Blocked is the HTML of the blocked destinations.
	Blocked string `json:"blocked,omitempty"`
	// Operations is the HTML of the active operations.
	Operations string `json:"operations,omitempty"`
}

// detailState has the overview's alerts as its Failure, or only the problem for the loading page.
func (ui *UI) detailState(l locale.Language, a auth.Actor, view apps.ContainerView,
	loading bool) (s detailState, err error) {
	s = detailState{liveState: ui.liveState(view).in(l), Primary: primaryAction(view), Redeploy: redeployOf(view)}
	all, err := ui.alertsOf(a, view)
	if err != nil {
		return s, err
	}
	var html strings.Builder
	if loading {
		err = detailTemplate.part(&html, l, "problem", loadingProblem(view, all))
	} else {
		if !view.Page().ShowsDocker {
			s.Instances = l.Text(view.Location())
		}
		if view.Rights[auth.ViewLogs] {
			s.Revision = view.Revision
		}
		all.Build = ui.buildWarnings(a, view)
		err = detailTemplate.part(&html, l, "alerts", all)
	}
	s.Failure = html.String()
	return s, err
}

// loadingProblem is the problem for the loading page, which has its own headline and says whom to ask.
func loadingProblem(view apps.ContainerView, all alerts) *problem {
	if all.Problem == nil || view.Rollout.Reason == "" && !view.Rights[auth.ViewLogs] {
		return nil
	}
	p := *all.Problem
	if !view.Rights[auth.ViewLogs] {
		p.Outlook = ""
	}
	return &p
}
