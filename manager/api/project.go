package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/people"
	"kiosc/manager/service/projects"
)

var projectMedia = media{"application/vnd.bihealth.sodar-core.projectroles+json", []string{"1.0", "1.1", "2.0"}}

func (a *API) registerProjects(app *fiber.App) {
	api := app.Group("/project/api")
	a.registerSearch(api)
	a.route(api, "/list", projectMedia, reading(a.listProjects)).
		get(about{
			summary: "List the projects and categories that the caller may find",
			query:   []query{pageQuery},
			out:     listOf[projectJSON](),
		})
	a.route(api, "/retrieve/:project<guid>", projectMedia, reading(a.showProject)).
		get(about{summary: "Show a project or category", right: auth.FindProject, out: projectJSON{}})
	a.route(api, "/create", projectMedia, methods{fiber.MethodPost: a.createProject}).
		post(about{
			summary: "Create a project or category",
			right:   auth.CreateProject,
			in:      projectInput{},
			needs:   []string{"title", "type"},
			out:     projectJSON{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/update/:project<guid>", projectMedia,
		methods{fiber.MethodPut: a.updateProject, fiber.MethodPatch: a.updateProject}).
		put(about{
			summary: "Change a project or category",
			right:   auth.UpdateProject,
			in:      projectInput{},
			needs:   []string{"title"},
			out:     projectJSON{},
		}).
		patch(about{
			summary: "Change a project or category",
			right:   auth.UpdateProject,
			in:      projectInput{},
			out:     projectJSON{},
		})
	a.route(api, "/destroy/:project<guid>", projectMedia, methods{fiber.MethodDelete: a.deleteProject}).
		del(about{
			summary: "Delete a project with its content, or an empty category",
			right:   auth.DeleteProject,
			status:  fiber.StatusNoContent,
			also: map[int]string{fiber.StatusAccepted: "It will be gone once Docker hosts have removed its " +
				"containers"},
		})
	a.registerRoles(api)
	a.registerInvites(api)
	a.registerUsers(api)
	a.registerSettings(api)
	api.All("/*", notFound)
}

// projectJSON is a project or category in SODAR's form.
type projectJSON struct {
	Title        string  `json:"title"`
	Type         string  `json:"type"`
	Parent       *string `json:"parent"`
	Description  string  `json:"description"`
	Readme       string  `json:"readme"`
	PublicAccess *string `json:"public_access"`
	// PublicGuest is what versions before 2.0 have instead of PublicAccess. Kiosc returns both in every version.
	PublicGuest bool `json:"public_guest_access"`
	// ContributorLinks is Kiosc's own, and only there where it is true.
	ContributorLinks bool   `json:"contributor_links,omitempty"`
	Archive          bool   `json:"archive"`
	FullTitle        string `json:"full_title"`
	// Roles are by the id of the assignment; empty for who may not see the members.
	Roles    map[string]roleJSON `json:"roles"`
	Children []string            `json:"children"`
	// Upstream says that the project comes from an upstream site, and is changed there only.
	Upstream bool   `json:"is_remote"`
	UUID     string `json:"sodar_uuid"`
}

// projectInput is what a request may say of a project.
type projectInput struct {
	Title        string  `json:"title"`
	Type         string  `json:"type"` // PROJECT or CATEGORY
	Parent       *string `json:"parent"`
	Description  *string `json:"description"`
	Readme       *string `json:"readme"`
	PublicAccess *string `json:"public_access"`
	PublicGuest  bool    `json:"public_guest_access"`
	Archive      bool    `json:"archive"`
	// ContributorLinks lets contributors make links to apps.
	ContributorLinks bool    `json:"contributor_links"`
	Owner            *string `json:"owner"` // of a new one; the caller otherwise
}

// roleJSON is a role assignment.
type roleJSON struct {
	Role      string `json:"role"`
	User      any    `json:"user"` // id; in a project before version 2.0 the userJSON
	Project   string `json:"project,omitempty"`
	Inherited bool   `json:"inherited"`
	UUID      string `json:"sodar_uuid"`
}

func (a *API) project(c *fiber.Ctx, actor auth.Actor, v projects.View) (out projectJSON, err error) {
	out = projectJSON{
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
		Roles:            map[string]roleJSON{},
		Children:         append([]string{}, v.Children...),
		Upstream:         v.Upstream,
		UUID:             v.ID,
	}
	old := beforeTwo(c)
	if !v.Rights[auth.ViewMembers] {
		return out, nil
	}
	assignments, err := a.service.Projects.Assignments(actor, v.ID)
	if err != nil {
		return out, err
	}
	users := make(map[string]userJSON)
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
		role := roleJSON{Role: string(r.Role), User: r.User, Inherited: r.Project != v.ID, UUID: r.ID}
		if old {
			role.User = users[r.User]
		}
		out.Roles[r.ID] = role
	}
	return out, nil
}

func (a *API) listProjects(c *fiber.Ctx, actor auth.Actor) error {
	views, err := a.service.Projects.List(actor)
	if err != nil {
		return err
	}
	return list(c, views, func(v projects.View) (projectJSON, error) { return a.project(c, actor, v) })
}

func (a *API) showProject(c *fiber.Ctx, actor auth.Actor) error {
	return a.renderProject(c, actor, id(c, "project"), fiber.StatusOK)
}

func (a *API) renderProject(c *fiber.Ctx, actor auth.Actor, project string, status int) error {
	view, err := a.service.Projects.Get(actor, project)
	if err != nil {
		return err
	}
	out, err := a.project(c, actor, view)
	if err != nil {
		return err
	}
	return render(c, status, out)
}

// projectInput reads what a client may say of a project.
func (in *input) project() (p projects.Input) {
	in.optional("title", &p.Title)
	in.optional("description", &p.Description)
	in.optional("readme", &p.Readme)
	if _, given := in.raw["parent"]; given {
		parent := in.nullableText("parent")
		p.Parent = &parent
	}
	if _, given := in.raw["public_access"]; given {
		role := state.Role(in.nullableText("public_access"))
		p.PublicAccess = &role
	} else if guest := in.boolean("public_guest_access"); guest != nil {
		role := map[bool]state.Role{true: state.Guest}[*guest]
		p.PublicAccess = &role
	}
	p.Archived = in.boolean("archive")
	p.ContributorLinks = in.boolean("contributor_links")
	return p
}

// optional reads a text that is left alone where the field is missing.
func (in *input) optional(field string, text **string) {
	if _, given := in.raw[field]; given {
		value := in.nullableText(field)
		*text = &value
	}
}

// boolean is nil for a missing field.
func (in *input) boolean(field string) (b *bool) {
	in.value(field, &b, "Must be a valid boolean.")
	return b
}

func (a *API) createProject(c *fiber.Ctx, actor auth.Actor) error {
	in, err := decode(c)
	if err != nil {
		return err
	}
	in.require("title", "type")
	project := in.project()
	project.Type, project.Owner = state.Type(in.text("type")), in.nullableText("owner")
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
	change := in.project()
	view, err := a.service.Projects.Get(actor, project)
	if err != nil {
		return err
	}
	in.fixed("type", string(view.Type), "The type of a project can't be changed.")
	in.fixed("sodar_uuid", project, errOwnID)
	if _, given := in.raw["owner"]; given {
		owner, err := a.owner(actor, project)
		if err != nil {
			return err
		}
		in.fixed("owner", owner, "The owner can't be changed here. Transfer the ownership instead: POST "+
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
	return message(c, fiber.StatusAccepted, "The project is being deleted; it will be gone once Docker hosts have "+
		"removed its containers.")
}

// orNull is nil for an empty text.
func orNull(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}
