package checks

import (
	"slices"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/apps"
)

// namedFailures is how many failed apps, and how many failed deployments, get a result of their own.
const namedFailures = 5

func (v *survey) failedApps() error {
	var failed, updates []*apps.Entry // the latter still serve
	views, err := v.Config.Apps.Page(operator, apps.WithAwakeVersions, func(all []*apps.Entry) []*apps.Entry {
		v.Report.Apps = all
		for _, e := range all {
			if e.AppStatus == appstatus.Failed {
				failed = append(failed, e)
			} else if e.UpdateFailed {
				updates = append(updates, e)
			}
		}
		return slices.Concat(failed[:min(len(failed), namedFailures)], updates[:min(len(updates), namedFailures)])
	})
	for i := range views {
		c := &views[i]
		v.fail("failed-apps", "/containers/detail/"+c.ID, failureText(c)).Subject = c.Spec().Title
	}
	const appsPage = adminPages + "containers"
	if more := len(failed) - namedFailures; more > 0 {
		v.fail("failed-apps", appsPage+"?state=failed", msg.Plural(more, "%d more app failed.", "%d more apps failed."))
	}
	if more := len(updates) - namedFailures; more > 0 {
		v.fail("failed-apps", appsPage, msg.Plural(more, "%d more deployment failed.", "%d more deployments failed."))
	}
	return err
}

func failureText(c *apps.ContainerView) msg.Text {
	reason := state.Summarize(c.Rollout.Reason)
	switch {
	case c.InstanceFailed:
		return msg.New("An instance of %s / %s failed. %s", c.ProjectTitle, c.Spec().Title, reason)
	case c.AppStatus != appstatus.Failed:
		return msg.New("The deployment of %s / %s failed. %s", c.ProjectTitle, c.Spec().Title, reason)
	}
	return msg.New("%s / %s failed. %s", c.ProjectTitle, c.Spec().Title, reason)
}
