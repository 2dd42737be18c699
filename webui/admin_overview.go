package webui

import (
	"fmt"
	"io"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/site"
)

const overviewPath = "/kioscadmin/overview"

// stat is a number of the overview. Note says what it is a part of, or what else belongs to it.
type stat struct {
	Label, Value, Note msg.Text
	Href               string
}

type overviewPage struct {
	adminFrame
	Problems []checkRow
	Folded   []checkGroup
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

// overview says in one look whether all is well.
func (ui *UI) overview(v *request) error {
	report, err := ui.svc.Checks.Run(v.UserContext(), v.Actor)
	if err != nil {
		return err
	}
	p := overviewPage{adminFrame: ui.adminFrame(v, "overview")}
	p.addChecks(report.Results)
	p.addNodes(report.Cluster)
	for _, n := range report.Cluster.Nodes {
		if n.Role != managerRole {
			p.Nodes = append(p.Nodes, ui.nodeRow(n))
		}
	}
	p.addApps(report.Apps)
	p.addRecovery(report.Recovery)
	ui.addAppOrigin(v.Ctx, &p)
	if p.Steps, err = ui.firstSteps(v.Actor, report.Cluster, report.Apps); err != nil {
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

// addApps counts the apps.
func (p *overviewPage) addApps(containers []*apps.Entry) {
	count := make(map[appstatus.Status]int)
	for _, c := range containers {
		count[c.AppStatus]++
	}
	const href = adminAppsPath
	p.Stats = append(p.Stats,
		stat{"Apps", msg.Verbatim(fmt.Sprint(count[appstatus.Running])), msg.New("of %d running", len(containers)),
			href},
		stat{"Failed apps", msg.Verbatim(fmt.Sprint(count[appstatus.Failed])), "", href + "?state=failed"})
}
