package webui

import (
	"slices"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/projects"
	"kiosc/manager/service/site"
	"kiosc/manager/service/timeline"
)

// firstStep is something that a new site needs. Whether it is done is looked up, and not remembered.
type firstStep struct {
	Text msg.Text
	Href string
	Done bool
}

// grown is how many containers a site has that needs no such advice.
const grown = 10

// Every new site has a demo project with a demo app. They do not count as the administrator's own.
func isDemoProject(p *projects.Entry) bool { return p.FullTitle == "Demo" }

func isDemoApp(c *apps.Entry) bool { return c.ProjectTitle == "Demo" && c.Title == "Demo app" }

// homeSteps returns the first steps for an administrator's home page, while the site has nothing but the demo.
func (ui *UI) homeSteps(a auth.Actor, list projectList) ([]firstStep, error) {
	if !a.Administers() || len(list.Rows) != 1 {
		return nil, nil
	}
	all, err := ui.svc.Projects.Entries(a)
	if err != nil || len(all) != 1 || !isDemoProject(all[0]) {
		return nil, err
	}
	status, err := ui.svc.Site.ClusterStatus(a)
	if err != nil {
		return nil, err
	}
	containers, err := ui.svc.Apps.Entries(a, apps.WithoutVersions)
	if err != nil {
		return nil, err
	}
	return ui.firstSteps(a, status, containers)
}

// firstSteps are those of a new site; nil once all are done.
func (ui *UI) firstSteps(a auth.Actor, status site.ClusterStatus,
	containers []*apps.Entry) ([]firstStep, error) {
	if len(containers) >= grown {
		return nil, nil
	}
	all, err := ui.svc.Projects.Entries(a)
	if err != nil {
		return nil, err
	}
	ownPassword, err := ui.hasOwnPassword(a)
	if err != nil {
		return nil, err
	}
	hasProject, shared, members := false, false, projectsPath
	for _, p := range all {
		if p.Category {
			continue
		}
		if !hasProject {
			hasProject, members = !isDemoProject(p), "/project/members/"+p.ID
		}
		if !shared {
			if shared, err = ui.isShared(a, p); err != nil {
				return nil, err
			}
		}
	}
	hasHost := slices.ContainsFunc(status.Nodes, func(n site.NodeStatus) bool { return n.Role != managerRole })
	hasApp := slices.ContainsFunc(containers, func(c *apps.Entry) bool { return !isDemoApp(c) })
	steps := []firstStep{
		{"Change your password", "/account/", ownPassword},
		{"Add a Docker host", "/manual/hosts", hasHost},
		{"Create a project", "/project/create", hasProject},
		{"Create an app", "/containers/create/", hasApp},
		{"Add a colleague to a project", members, shared},
	}
	if !slices.ContainsFunc(steps, func(s firstStep) bool { return !s.Done }) {
		return nil, nil
	}
	return steps, nil
}

// isShared tells whether anybody but the owner has a role in a project.
func (ui *UI) isShared(a auth.Actor, p *projects.Entry) (bool, error) {
	members, err := ui.svc.Projects.Members(a, p.ID)
	return len(members) > 1, err
}

// hasOwnPassword tells whether somebody has chosen the password, and not only been given one.
func (ui *UI) hasOwnPassword(a auth.Actor) (bool, error) {
	if a.User.Auth() != state.AuthLocal {
		return true, nil
	}
	changes, err := ui.svc.Timeline.List(a, "", timeline.Filter{User: a.User.Name, Name: "password_change", Limit: 1})
	return len(changes) > 0, err
}
