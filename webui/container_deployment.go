package webui

import (
	"slices"
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

// deploymentProblem explains a failed deployment until the settings change, to users who may read the log.
func deploymentProblem(view apps.ContainerView) *problem {
	d := view.Deployment
	if d == nil || d.Outcome != state.OutcomeFailed || !d.Current || !view.Rights[auth.ViewLogs] {
		return nil
	}
	p := &problem{
		Diagnosis: state.Diagnosis{Cause: "Deployment failed", Remedy: d.Reason},
		Last:      strings.Join(d.Log, "\n"),
		Outlook:   "Fix the app, then deploy it again.",
		Links:     []option{{logsPath + view.ID, "View logs"}},
	}
	if view.Spec().Installs() && !strings.Contains(d.Reason.String(), "dependency file") { // else the reason says so
		p.Outlook = msg.Join(" ", p.Outlook,
			"If a package is missing, add it to renv.lock (R) or requirements.txt (Python).")
	}
	if page := view.Page(); page.CanEdit && page.CodeTab {
		p.Links = slices.Insert(p.Links, 0, option{codePath + view.ID, "Deploy new code"})
	}
	if d.Restored != 0 {
		p.Outlook = msg.Join(" ", msg.New("Revision %d was restored.", d.Restored), p.Outlook)
		p.Links = append(p.Links, option{revisionsPath + view.ID, "View revisions"})
	}
	p.Links = append(p.Links, option{"/manual/troubleshooting#deployment-failed", "Troubleshooting"})
	return p
}

// redeploy says how "Deploy new code" ranks against "Open" in the app's header. It is empty if it is not offered there.
type redeploy string

const (
	redeployFirst redeploy = "first" // the previous code can still be opened
	redeployOnly  redeploy = "only"
)

// redeployOf applies while a failed deployment is the app's last action.
func redeployOf(view apps.ContainerView) redeploy {
	switch page := view.Page(); {
	case !page.CanEdit || !page.CodeTab || !view.Rollout.Deployment || deploymentProblem(view) == nil:
		return ""
	case view.Deployment.Restored == 0 && view.Status().State != state.Running:
		return redeployOnly
	}
	return redeployFirst
}

func deployingText(view apps.ContainerView) msg.Text {
	switch d := view.Deployment; {
	case d == nil || d.Outcome != state.OutcomePending || !view.Rights[auth.ViewLogs] ||
		view.Container.Deployment.Failing():
		return ""
	case d.Serving != 0:
		return msg.New("Revision %d is being deployed. Revision %d serves until it responds.", d.Revision, d.Serving)
	default:
		return msg.New("Revision %d is being deployed.", d.Revision)
	}
}
