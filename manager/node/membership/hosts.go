package membership

import (
	"slices"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/state"
	"kiosc/manager/service/site"
)

// Hosts implements site.Cluster.
func (n *Controller) Hosts() ([]site.NodeStatus, error) {
	var agents []state.Node
	placed := make(map[string][]site.PlacedContainer)
	err := n.store.View(func(tx *state.Tx) (err error) {
		if agents, err = tx.Agents(); err != nil {
			return err
		}
		for i := range agents {
			if placed[agents[i].ID], err = n.placed(tx, &agents[i]); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(agents, compareNames)
	leader, _ := n.last(n.node.Leader())
	hosts := make([]site.NodeStatus, len(agents))
	for i, agent := range agents {
		if hosts[i], err = n.statusBy(agent, leader); err != nil {
			return nil, err
		}
		hosts[i].Placed = placed[agent.ID]
	}
	return hosts, nil
}

// placed lists the containers that are placed on a Docker host.
func (n *Controller) placed(tx *state.Tx, host *state.Node) (list []site.PlacedContainer, err error) {
	all, err := tx.InstancesOn(host.ID)
	if err != nil {
		return nil, err
	}
	projects := make(map[string]string) // titles
	statuses := appstatus.NewReader(tx, n.cfg.Hub)
	for _, c := range all {
		title, ok := projects[c.Project]
		if !ok {
			project, _, err := tx.Project(c.Project)
			if err != nil {
				return nil, err
			}
			title, projects[c.Project] = project.Title, project.Title
		}
		status, err := statuses.OfInstance(&c)
		if err != nil {
			return nil, err
		}
		one := site.PlacedContainer{ID: c.ID, Title: c.Spec.Title, Project: title, State: c.Status.Shown(),
			AppStatus: status.Text(), Active: c.Status.Active()}
		if one.Active {
			one.Starting = c.Status.State == state.Running && c.Closed != nil
			one.ReservedCPUs, one.ReservedBytes = float64(c.Spec.ReservedMilliCPUs)/1000, c.Spec.ReservedMemory
		}
		if c.Status.Pending() || host.Health == state.Down || host.Availability == state.Draining {
			one.Note = withPercent(n.cfg.Dispatcher.Progress(c.ID))
		}
		list = append(list, one)
	}
	return list, nil
}
