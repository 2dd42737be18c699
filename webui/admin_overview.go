package webui

import (
	"fmt"
	"io"
	"slices"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/site"
)

const overviewPath = "/kioscadmin/overview"

// concern is something that an administrator should look at, with the page for it.
type concern struct {
	Text msg.Text
	Href string
}

// stat is a number of the overview. Note says what it is a part of, or what else belongs to it.
type stat struct {
	Label, Value, Note msg.Text
	Href               string
}

type overviewPage struct {
	adminFrame
	Concerns []concern
	Stats    []stat
	Recovery *recoveryPanel
	// Steps lead through what a new site needs.
	Steps []firstStep
	// Nodes are the Docker hosts.
	Nodes []nodeRow
	// AppOrigin is the origin that the browser checks; empty for none.
	AppOrigin string
}

var overviewTemplate = parse("admin_overview.html", "admin_steps.html", "admin_parts.html", "admin.html")

// Render writes the page.
func (p overviewPage) Render(w io.Writer) error { return overviewTemplate.Execute(w, p) }

// shownFailures is how many failed apps the overview names.
const shownFailures = 5

// overview says in one look whether all is well.
func (ui *UI) overview(v *request) error {
	status, err := ui.svc.Site.ClusterStatus(v.Actor)
	if err != nil {
		return err
	}
	var containers []*apps.Entry
	failures, err := ui.svc.Apps.Page(v.Actor, apps.WithAwakeVersions, func(all []*apps.Entry) []*apps.Entry {
		containers = all
		failed, updates := failuresOf(all)
		return slices.Concat(failed[:min(len(failed), shownFailures)], updates[:min(len(updates), shownFailures)])
	})
	if err != nil {
		return err
	}
	p := overviewPage{adminFrame: ui.adminFrame(v, "overview")}
	p.addNodes(status)
	for _, n := range status.Nodes {
		if n.Role != managerRole {
			p.Nodes = append(p.Nodes, ui.nodeRow(n))
		}
	}
	tasks, err := ui.svc.Site.Tasks(v.UserContext(), v.Actor)
	switch {
	case fault.CodeOf(err) == fault.Unavailable:
		p.Concerns = append(p.Concerns, concern{"The cluster has no leader, so no changes can be made. Check that " +
			"a majority of the managers is running.", nodesPath})
	case err != nil:
		return err
	}
	undecided, err := ui.svc.People.DecisionsNeeded(v.Actor)
	if err != nil {
		return err
	}
	for _, c := range append(site.Concerns(status, tasks), site.AccountConcerns(undecided)...) {
		p.Concerns = append(p.Concerns, concern{c.Text, c.Page})
	}
	blocked, err := ui.svc.Images.BlockedByPush(v.Actor)
	if err != nil {
		return err
	}
	damaged, err := ui.svc.Images.DamageConcerns(v.Actor)
	if err != nil {
		return err
	}
	for _, c := range append(site.PushConcerns(blocked), damaged...) {
		p.Concerns = append(p.Concerns, concern{c.Text, c.Page})
	}
	p.addApps(containers, failures)
	gaps, err := ui.setupGaps(v, tasks)
	if err != nil {
		return err
	}
	p.Concerns = append(p.Concerns, gaps...)
	recovery, err := ui.svc.Site.Recovery(v.UserContext(), v.Actor)
	if err != nil {
		return err
	}
	p.addRecovery(recovery)
	ui.addAppOrigin(v.Ctx, &p)
	if p.Steps, err = ui.firstSteps(v.Actor, status, containers); err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// addNodes adds the managers and Docker hosts.
func (p *overviewPage) addNodes(status site.ClusterStatus) {
	const href = nodesPath
	all, ready := make(map[string]int), make(map[string]int)
	var cpus, reservedCPUs float64
	var memory, reserved int64
	for _, n := range status.Nodes {
		all[n.Role]++
		if n.Health == string(state.Ready) {
			ready[n.Role]++
		}
		cpus, reservedCPUs = cpus+float64(n.CPUs), reservedCPUs+n.ReservedCPUs
		memory, reserved = memory+n.MemoryBytes, reserved+n.ReservedBytes
	}
	managers, hosts := string(state.ManagerNode), string(state.AgentNode)
	p.Stats = append(p.Stats,
		stat{"Managers", msg.Verbatim(fmt.Sprint(ready[managers])), msg.New("of %d ready", all[managers]), href},
		stat{"Docker hosts", msg.Verbatim(fmt.Sprint(ready[hosts])), msg.New("of %d ready", all[hosts]), href},
		stat{"CPUs reserved", cpuNumber(reservedCPUs), msg.New("of %s", cpuNumber(cpus)), href},
		stat{"Memory reserved", msg.Bytes(reserved), msg.New("of %s", msg.Bytes(memory)), href})
}

// failuresOf returns the failed apps, and those that still serve after a failed update.
func failuresOf(all []*apps.Entry) (failed, updates []*apps.Entry) {
	for _, e := range all {
		switch {
		case e.AppStatus == appstatus.Failed:
			failed = append(failed, e)
		case e.UpdateFailed:
			updates = append(updates, e)
		}
	}
	return failed, updates
}

func failureText(c *apps.ContainerView) msg.Text {
	if c.InstanceFailed {
		return msg.New("An instance of %s / %s failed. %s", c.ProjectTitle, c.Spec().Title,
			state.Summarize(c.Rollout.Reason))
	}
	if c.AppStatus != appstatus.Failed {
		return msg.New("The deployment of %s / %s failed. %s", c.ProjectTitle, c.Spec().Title,
			state.Summarize(c.Rollout.Reason))
	}
	return msg.New("%s / %s failed. %s", c.ProjectTitle, c.Spec().Title, state.Summarize(c.Rollout.Reason))
}

// addApps counts the containers, and names the first failures.
func (p *overviewPage) addApps(containers []*apps.Entry, failures []apps.ContainerView) {
	running := 0
	for _, c := range containers {
		if c.AppStatus == appstatus.Running {
			running++
		}
	}
	for i := range failures {
		p.Concerns = append(p.Concerns, concern{failureText(&failures[i]), "/containers/detail/" + failures[i].ID})
	}
	const href = adminAppsPath
	failed, updates := failuresOf(containers)
	if more := len(failed) - shownFailures; more > 0 {
		p.Concerns = append(p.Concerns, concern{msg.Plural(more, "%d more app failed.",
			"%d more apps failed."), href + "?state=failed"})
	}
	if more := len(updates) - shownFailures; more > 0 {
		p.Concerns = append(p.Concerns, concern{msg.Plural(more, "%d more deployment failed.",
			"%d more deployments failed."), href})
	}
	p.Stats = append(p.Stats,
		stat{"Apps", msg.Verbatim(fmt.Sprint(running)), msg.New("of %d running", len(containers)), href},
		stat{"Failed apps", msg.Verbatim(fmt.Sprint(len(failed))), "", href + "?state=failed"})
}
