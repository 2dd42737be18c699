package webui

import (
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
	if d.Restored != 0 {
		p.Outlook = msg.Join(" ", msg.New("Revision %d was restored.", d.Restored), p.Outlook)
		p.Links = append(p.Links, option{revisionsPath + view.ID, "View revisions"})
	}
	return p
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
