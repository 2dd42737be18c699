package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/people"
)

func (a *API) registerRoles(api fiber.Router) {
	a.route(api, "/roles/list/:project<guid>", projectMedia, reading(a.listMembers)).
		get(about{
			summary: "List a project's members, highest role first",
			right:   auth.ViewMembers,
			query:   []query{pageQuery},
			out:     listOf[client.Member](),
		})
	a.route(api, "/roles/create/:project<guid>", projectMedia, methods{fiber.MethodPost: a.createRole}).
		post(about{
			summary: "Add a member; only owners can add delegates",
			right:   auth.UpdateMembers,
			in:      client.RoleInput{},
			needs:   []string{"role", "user"},
			out:     client.RoleAssignment{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/roles/update/:assignment<guid>", projectMedia,
		methods{fiber.MethodPut: a.updateRole, fiber.MethodPatch: a.updateRole}).
		put(about{
			summary: "Change a member's role",
			right:   auth.UpdateMembers,
			in:      client.RoleInput{},
			needs:   []string{"role"},
			out:     client.RoleAssignment{},
		}).
		patch(about{
			summary: "Change a member's role",
			right:   auth.UpdateMembers,
			in:      client.RoleInput{},
			needs:   []string{"role"},
			out:     client.RoleAssignment{},
		})
	a.route(api, "/roles/destroy/:assignment<guid>", projectMedia, methods{fiber.MethodDelete: a.deleteRole}).
		del(about{summary: "Remove a member, or leave a project",
			right: auth.UpdateMembers, status: fiber.StatusNoContent})
	a.route(api, "/roles/owner-transfer/:project<guid>", projectMedia, methods{fiber.MethodPost: a.transferOwnership}).
		post(about{
			summary: "Transfer ownership of a project",
			right:   auth.UpdateOwner,
			in:      client.TransferInput{},
			needs:   []string{"new_owner"},
			out:     client.Message{},
		})
}

func memberOf(m state.Member) (out client.Member, err error) {
	out = client.Member{
		Active:        m.User.Active,
		Role:          string(m.Role),
		ByGroup:       orNull(string(m.ByGroup)),
		Inherited:     orNull(string(m.Inherited)),
		InheritedFrom: orNull(m.From.ID),
	}
	if m.Own != nil {
		out.Assignment = &m.Own.ID
	}
	out.User, err = userOf(people.Found(m.User))
	return out, err
}

func (a *API) listMembers(c *fiber.Ctx, actor auth.Actor) error {
	members, err := a.service.Projects.Members(actor, id(c, "project"))
	if err != nil {
		return err
	}
	return list(c, members, memberOf)
}

func renderRole(c *fiber.Ctx, status int, r state.RoleAssignment) error {
	return render(c, status, client.RoleAssignment{Role: string(r.Role), User: r.User, Project: r.Project, UUID: r.ID})
}

func (a *API) createRole(c *fiber.Ctx, actor auth.Actor) error {
	project := id(c, "project")
	in, err := strictBody[client.RoleInput](c, "role", "user")
	if err != nil {
		return err
	}
	members, err := a.service.Projects.Members(actor, project)
	if err != nil {
		return err
	}
	for _, m := range members {
		if m.User.ID == in.User && m.Own != nil {
			return fault.Field("user", "The user already has a role in this project. Update that role instead.")
		}
	}
	made, err := a.service.Projects.SetRole(c.UserContext(), actor, project, in.User, state.Role(in.Role))
	if err != nil {
		return err
	}
	return renderRole(c, fiber.StatusCreated, made)
}

// assignment is the role assignment in the address.
func (a *API) assignment(c *fiber.Ctx, actor auth.Actor) (r state.RoleAssignment, err error) {
	return a.service.Projects.Assignment(actor, id(c, "assignment"))
}

func (a *API) updateRole(c *fiber.Ctx, actor auth.Actor) error {
	r, err := a.assignment(c, actor)
	if err != nil {
		return err
	}
	role, err := read(c, func(in *input) state.Role {
		in.fixed("user", r.User, "A role assignment cannot be moved to another user. Remove it, and create one for "+
			"the other user.")
		in.fixed("project", r.Project, "A role assignment cannot be moved to another project.")
		in.fixed("sodar_uuid", r.ID, errOwnID)
		return state.Role(in.text("role"))
	}, "role")
	if err != nil {
		return err
	}
	if r, err = a.service.Projects.SetRole(c.UserContext(), actor, r.Project, r.User, role); err != nil {
		return err
	}
	return renderRole(c, fiber.StatusOK, r)
}

func (a *API) deleteRole(c *fiber.Ctx, actor auth.Actor) error {
	r, err := a.assignment(c, actor)
	if err != nil {
		return err
	}
	if r.User == actor.User.ID {
		err = a.service.Projects.Leave(c.UserContext(), actor, r.Project)
	} else {
		err = a.service.Projects.RemoveRole(c.UserContext(), actor, r.Project, r.User)
	}
	return gone(c, err)
}

// transferOwnership takes the new owner's user name, as SODAR does.
func (a *API) transferOwnership(c *fiber.Ctx, actor auth.Actor) error {
	in, err := strictBody[client.TransferInput](c, "new_owner")
	if err != nil {
		return err
	}
	name, role := in.NewOwner, state.Role(valueOr(in.OldRole, ""))
	if err := a.service.Projects.TransferOwnershipTo(c.UserContext(), actor, id(c, "project"), name, role); err != nil {
		return err
	}
	return message(c, fiber.StatusOK, "Ownership transferred to "+name)
}
