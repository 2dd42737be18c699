package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/people"
	"kiosc/manager/service/projects"
)

var projectMedia = media{"application/vnd.bihealth.sodar-core.projectroles+json", []string{"1.0", "1.1", "2.0"}}

func (a *API) registerProjects(app *fiber.App) {
	api := app.Group("/project/api")
	a.registerSearch(api)
	a.route(api, "/list", projectMedia, reading(a.listProjects)).
		get(about{
			summary: "List the projects and categories that are visible to you",
			query:   []query{pageQuery},
			out:     listOf[client.Project](),
		})
	a.route(api, "/retrieve/:project<guid>", projectMedia, reading(a.showProject)).
		get(about{summary: "Show a project or category", right: auth.FindProject, out: client.Project{}})
	a.route(api, "/create", projectMedia, methods{fiber.MethodPost: a.createProject}).
		post(about{
			summary: "Create a project or category",
			right:   auth.CreateProject,
			in:      client.ProjectInput{},
			needs:   []string{"title", "type"},
			out:     client.Project{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/update/:project<guid>", projectMedia,
		methods{fiber.MethodPut: a.updateProject, fiber.MethodPatch: a.updateProject}).
		put(about{
			summary: "Update a project or category",
			right:   auth.UpdateProject,
			in:      client.ProjectInput{},
			needs:   []string{"title"},
			out:     client.Project{},
		}).
		patch(about{
			summary: "Update a project or category",
			right:   auth.UpdateProject,
			in:      client.ProjectInput{},
			out:     client.Project{},
		})
	a.route(api, "/destroy/:project<guid>", projectMedia, methods{fiber.MethodDelete: a.deleteProject}).
		del(about{
			summary: "Delete a project and its contents, or an empty category",
			right:   auth.DeleteProject,
			status:  fiber.StatusNoContent,
			also: map[int]string{fiber.StatusAccepted: "The deletion completes when the Docker hosts have removed " +
				"the project's containers"},
		})
	a.registerRoles(api)
	a.registerInvites(api)
	a.registerAccessRequests(api)
	a.registerUsers(api)
	a.registerSettings(api)
	a.registerEgress(api)
	api.All("/*", notFound)
}

func (a *API) project(c *fiber.Ctx, actor auth.Actor, v projects.View,
	children []*projects.Entry) (out client.Project, err error) {
	out = client.Project{
		Title:            v.Title,
		Type:             string(v.Type),
		Parent:           orNull(v.Parent),
		Description:      v.Description,
		Readme:           v.Readme,
		PublicAccess:     orNull(string(v.PublicAccess)),
		PublicGuest:      v.PublicAccess == state.Guest,
		Archive:          v.Archived,
		ContributorLinks: v.ContributorLinks,
		FullTitle:        v.FullTitle,
		Roles:            map[string]client.RoleAssignment{},
		Children:         []string{},
		Upstream:         v.Upstream,
		UUID:             v.ID,
	}
	for _, child := range children {
		out.Children = append(out.Children, child.ID)
	}
	old := beforeTwo(c)
	if !v.Rights[auth.ViewMembers] {
		return out, nil
	}
	assignments, err := a.service.Projects.Assignments(actor, v.ID)
	if err != nil {
		return out, err
	}
	users := make(map[string]client.User)
	if old {
		members, err := a.service.Projects.Members(actor, v.ID)
		if err != nil {
			return out, err
		}
		for _, m := range members {
			users[m.User.ID], _ = userOf(people.Found(m.User))
		}
	}
	for _, r := range assignments {
		role := client.RoleAssignment{Role: string(r.Role), User: r.User, Inherited: r.Project != v.ID, UUID: r.ID}
		if old {
			role.User = users[r.User]
		}
		out.Roles[r.ID] = role
	}
	return out, nil
}

func (a *API) listProjects(c *fiber.Ctx, actor auth.Actor) error {
	p, children := pagingOf(c), make(map[string][]*projects.Entry)
	views, err := a.service.Projects.Page(actor, func(all []*projects.Entry) []*projects.Entry {
		part := cut[*projects.Entry](p)(all)
		for _, e := range part {
			children[e.ID] = e.Children
		}
		return part
	})
	if err != nil {
		return err
	}
	return sendPart(p, views, func(v projects.View) (client.Project, error) {
		return a.project(c, actor, v, children[v.ID])
	})
}

// childrenOf returns the visible contents of a category.
func (a *API) childrenOf(actor auth.Actor, v projects.View) ([]*projects.Entry, error) {
	if v.Type != state.TypeCategory {
		return nil, nil
	}
	all, err := a.service.Projects.Entries(actor)
	for _, e := range all {
		if e.ID == v.ID {
			return e.Children, err
		}
	}
	return nil, err
}

func (a *API) showProject(c *fiber.Ctx, actor auth.Actor) error {
	return a.renderProject(c, actor, id(c, "project"), fiber.StatusOK)
}

func (a *API) renderProject(c *fiber.Ctx, actor auth.Actor, project string, status int) error {
	view, err := a.service.Projects.Get(actor, project)
	if err != nil {
		return err
	}
	children, err := a.childrenOf(actor, view)
	if err != nil {
		return err
	}
	out, err := a.project(c, actor, view, children)
	if err != nil {
		return err
	}
	return render(c, status, out)
}

// project decodes a client.ProjectInput.
func (in *input) project() projects.Input {
	if _, given := in.raw["public_access"]; given {
		in = in.without("public_guest_access")
	}
	p := bind[client.ProjectInput](in, "title")
	access := (*state.Role)(p.PublicAccess)
	if p.PublicGuest.IsSet {
		access = new(map[bool]state.Role{true: state.Guest}[p.PublicGuest.Value])
	}
	return projects.Input{
		Title:            ifSet(p.Title),
		Type:             state.Type(p.Type),
		Parent:           p.Parent,
		Description:      p.Description,
		Readme:           p.Readme,
		PublicAccess:     access,
		Archived:         ifSet(p.Archive),
		ContributorLinks: ifSet(p.ContributorLinks),
		Owner:            valueOr(p.Owner, ""),
		Egress:           projects.EgressChange{Policy: ifSet(p.Egress), Locked: ifSet(p.EgressLocked)},
	}
}

func (a *API) createProject(c *fiber.Ctx, actor auth.Actor) error {
	in, err := decode(c)
	if err != nil {
		return err
	}
	in.require("title", "type")
	project := in.project()
	if err := in.err(); err != nil {
		return err
	}
	made, err := a.service.Projects.Create(c.UserContext(), actor, project)
	if err != nil {
		return err
	}
	return a.renderProject(c, actor, made.ID, fiber.StatusCreated)
}

func (a *API) updateProject(c *fiber.Ctx, actor auth.Actor) error {
	project := id(c, "project")
	in, err := decode(c)
	if err != nil {
		return err
	}
	if c.Method() == fiber.MethodPut {
		in.require("title")
	}
	change := in.without("type", "owner").project()
	view, err := a.service.Projects.Get(actor, project)
	if err != nil {
		return err
	}
	in.fixed("type", string(view.Type), "The type of a project cannot be changed.")
	in.fixed("sodar_uuid", project, errOwnID)
	if _, given := in.raw["owner"]; given {
		owner, err := a.owner(actor, project)
		if err != nil {
			return err
		}
		in.fixed("owner", owner, "The owner cannot be changed here. Transfer ownership instead: POST "+
			"/project/api/roles/owner-transfer/"+project)
	}
	if err := in.err(); err != nil {
		return err
	}
	if _, err := a.service.Projects.Update(c.UserContext(), actor, project, change); err != nil {
		return err
	}
	return a.renderProject(c, actor, project, fiber.StatusOK)
}

// owner is the id of a project's owner; empty for who may not see the members.
func (a *API) owner(actor auth.Actor, project string) (string, error) {
	members, err := a.service.Projects.Members(actor, project)
	if fault.CodeOf(err) == fault.Forbidden {
		return "", nil
	}
	for _, m := range members {
		if m.Own != nil && m.Own.Role == state.Owner {
			return m.User.ID, nil
		}
	}
	return "", err
}

func (a *API) deleteProject(c *fiber.Ctx, actor auth.Actor) error {
	project := id(c, "project")
	if err := a.service.Projects.Delete(c.UserContext(), actor, project); err != nil {
		return err
	}
	_, err := a.service.Projects.Get(actor, project)
	if fault.CodeOf(err) == fault.NotFound {
		c.Status(fiber.StatusNoContent)
		return nil
	}
	if err != nil {
		return err
	}
	return message(c, fiber.StatusAccepted, "The project is being deleted. The deletion completes when the Docker "+
		"hosts have removed its containers.")
}

// orNull is nil for an empty text.
func orNull(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}
