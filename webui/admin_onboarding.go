package webui

import (
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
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

// firstSteps are those of a new site; nil once all are done.
func (ui *UI) firstSteps(a auth.Actor, status site.ClusterStatus, containers int) ([]firstStep, error) {
	if containers >= grown {
		return nil, nil
	}
	all, err := ui.svc.Projects.List(a)
	if err != nil {
		return nil, err
	}
	ownPassword, err := ui.hasOwnPassword(a)
	if err != nil {
		return nil, err
	}
	hosts, hasProject, shared := 0, false, false
	for _, n := range status.Nodes {
		if n.Role == string(state.AgentNode) {
			hosts++
		}
	}
	members := projectsPath
	for _, p := range all {
		if p.Type != state.TypeProject {
			continue
		}
		hasProject, members = true, "/project/members/"+p.ID
		if shared, err = ui.isShared(a, p); err != nil || shared {
			break
		}
	}
	steps := []firstStep{
		{"Choose a password of your own", "/account/", ownPassword},
		{"Let a Docker host join: kiosc join-token agent", "/manual/hosts", hosts > 0},
		{"Create the first project", "/project/create", hasProject},
		{"Add its first member", members, shared},
		{"Create the first app", "/containers/create/", containers > 0},
	}
	for _, step := range steps {
		if !step.Done {
			return steps, err
		}
	}
	return nil, err
}

// setupGaps lists missing backups and TLS. Both can be deliberate, so they cause no notifications.
func (ui *UI) setupGaps(v *request, tasks []site.TaskStatus) (gaps []concern, err error) {
	unprotected, err := ui.svc.Site.StoreGaps(v.Actor)
	if err != nil {
		return nil, err
	}
	for _, gap := range unprotected {
		gaps = append(gaps, concern{gap.Text, gap.Page})
	}
	backedUp, err := ui.svc.Site.BackedUp(v.Actor, tasks)
	if !backedUp && tasks != nil { // without a leader, the schedule is unknown
		gaps = append(gaps, concern{"No backups are scheduled, and none was created in the last 7 days.",
			"/manual/backups"})
	}
	if !ui.opts.Secure(v.Ctx) && !strings.HasPrefix(ui.opts.Site, "https://") {
		gaps = append(gaps, concern{"This site does not use TLS (HTTPS), so passwords and app data are sent " +
			"unencrypted.", "/manual/https"})
	}
	return gaps, err
}

// isShared tells whether anybody but the owner has a role in a project.
func (ui *UI) isShared(a auth.Actor, p projects.View) (bool, error) {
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
