package webui

import (
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/projects"
)

// publicChoices are the roles that all users can have in a project.
var publicChoices = []option{{"", "none"}, {string(state.Guest), "guest: can view and open apps"},
	{string(state.Viewer), "viewer: can view only the project and its members"}}

// projectFields are the fields of a project's form. Categories are those that the visitor may put it into.
func projectFields(kind state.Type, categories []option, existing, superuser, links bool) []field {
	fields := []field{
		{Name: "title", Label: "Title", Required: true, Max: state.MaxProjectTitle},
		{Name: "description", Label: "Description", Max: state.MaxProjectDescription, Help: "A one-sentence summary."},
		{
			Name:     "readme",
			Label:    "Readme",
			Kind:     "area",
			Rows:     8,
			Max:      state.MaxReadme,
			Markdown: true,
			Help:     "Markdown text for the project's overview page.",
		},
	}
	if kind == state.TypeProject {
		fields = append(fields, field{
			Name:    "public_access",
			Label:   "Role of all logged-in users",
			Kind:    "select",
			Options: publicChoices,
			Help:    "Applies to everyone with an account on this site, and never to people without one.",
		})
	}
	if kind == state.TypeProject && existing && links {
		fields = append(fields, field{Name: "contributor_links", Label: "Contributors can share apps", Kind: "check",
			Help: "Contributors can create share links for people without an account, as the owner and delegates can."})
	}
	if kind == state.TypeProject && existing {
		fields = append(fields,
			field{Name: "ip_restrict", Label: "Restrict access by IP address", Kind: "check",
				Help: "Members other than the owner and delegates can use the project and its apps only from the " +
					"networks below."},
			field{
				Name:  "ip_allow_list",
				Label: "Allowed networks",
				Kind:  "area",
				Rows:  3,
				Help:  "IP addresses or networks such as 10.1.2.3 or 10.1.0.0/16, one per line.",
			})
		if superuser {
			fields = append(fields, field{
				Name:  "project_access_block",
				Label: "Block access",
				Kind:  "check",
				Help:  "Only superusers can use the project and its apps.",
			})
		}
	}
	if len(categories) > 0 {
		fields = append(fields, field{Name: "parent", Label: "Category", Kind: "select", Names: true,
			Options: categories})
	}
	return fields
}

// kinds are the choices of what to create.
var kinds = []option{{string(state.TypeProject), "project: contains apps"},
	{string(state.TypeCategory), "category: groups projects and other categories"}}

func (ui *UI) createProjectPage(v *request) (p formPage, parent string, err error) {
	p = formPage{
		frame:  ui.frame(v, "Create project or category"),
		Trail:  []crumb{{"Projects", "/"}},
		Action: "/project/create",
		Submit: "Create",
		Cancel: "/",
	}
	if v.Params("project") != "" {
		view, err := ui.viewedFor(v, auth.CreateProject)
		if err != nil {
			return p, "", err
		}
		if view.Type != state.TypeCategory {
			return p, "", fault.New(fault.NotFound, "Projects can only be created in a category.")
		}
		parent = view.ID
		p.Trail = append(trailOf(view), crumb{msg.Verbatim(view.Title), "/project/" + view.ID})
		p.Action, p.Cancel = "/project/create/"+view.ID, "/project/"+view.ID
	} else if !ui.svc.Projects.CreatesAtTop(v.Actor) {
		return p, "", fault.New(fault.Forbidden, "Only superusers can create top-level projects and categories. "+
			"Select a category.")
	}
	p.Fields = append([]field{{
		Name:    "type",
		Label:   "Type",
		Kind:    "select",
		Options: kinds,
		Value:   string(state.TypeProject),
	}},
		projectFields(state.TypeProject, nil, false, false, false)...)
	if v.Actor.User.Superuser {
		owner := field{
			Name:  "owner",
			Label: "Owner",
			Kind:  "user",
			Help:  "Username or email address; leave it empty to be the owner yourself.",
		}
		known, err := ui.svc.Projects.Known(v.Actor)
		if err != nil {
			return p, parent, err
		}
		for _, u := range known {
			owner.Options = append(owner.Options, option{u.Name, msg.Verbatim(u.FullName)})
		}
		p.Fields = append(p.Fields, owner)
	}
	return p, parent, nil
}

func (ui *UI) showCreateProject(v *request) error {
	p, _, err := ui.createProjectPage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (p *formPage) projectInput() projects.Input {
	title, description, readme := p.value("title"), p.value("description"), p.value("readme")
	public := state.Role(p.value("public_access"))
	return projects.Input{Title: &title, Description: &description, Readme: &readme, PublicAccess: &public}
}

func (ui *UI) createProject(v *request) error {
	p, parent, err := ui.createProjectPage(v)
	if err != nil {
		return err
	}
	p.read(v.Ctx)
	in := p.projectInput()
	in.Type, in.Parent = state.Type(p.value("type")), &parent
	if who := p.value("owner"); who != "" {
		owner, err := ui.svc.People.Named(v.Actor, who)
		if err != nil {
			return p.refused(v.Ctx, err)
		}
		in.Owner = owner.ID
	}
	made, err := ui.svc.Projects.Create(v.UserContext(), v.Actor, in)
	if err != nil {
		return p.refused(v.Ctx, err)
	}
	ui.setFlash(v.Ctx, flash{Text: "Created."})
	return v.Redirect("/project/" + made.ID)
}

func (ui *UI) updateProjectPage(v *request) (p formPage, view projects.View, err error) {
	view, err = ui.viewedFor(v, auth.UpdateProject)
	if err != nil {
		return p, view, err
	}
	categories, err := ui.categoriesFor(v, view)
	if err != nil {
		return p, view, err
	}
	p = formPage{
		frame:  ui.frame(v, "Settings"),
		Trail:  append(trailOf(view), crumb{msg.Verbatim(view.Title), "/project/" + view.ID}),
		Fields: projectFields(view.Type, categories, true, v.Actor.User.Superuser, ui.svc.Sharing.LinkDays() > 0),
		Action: "/project/update/" + view.ID,
		Submit: "Save",
		Cancel: "/project/" + view.ID,
	}
	values := map[string]string{"title": view.Title, "description": view.Description, "readme": view.Readme,
		"public_access": string(view.PublicAccess), "parent": view.Parent}
	if view.ContributorLinks {
		values["contributor_links"] = "true"
	}
	if limits := view.Access; limits != nil {
		values["ip_allow_list"] = strings.Join(limits.AllowList, "\n")
		for name, set := range map[string]bool{"ip_restrict": limits.Restricted,
			"project_access_block": limits.Blocked} {
			if set {
				values[name] = "true"
			}
		}
	}
	for i := range p.Fields {
		p.Fields[i].Value = values[p.Fields[i].Name]
	}
	return p, view, nil
}

// categoriesFor are the categories that the visitor may move a project to, and where it is; none where there is no
// other.
func (ui *UI) categoriesFor(v *request, view projects.View) (choices []option, err error) {
	all, err := ui.svc.Projects.Entries(v.Actor)
	if err != nil {
		return nil, err
	}
	if ui.svc.Projects.CreatesAtTop(v.Actor) || view.Parent == "" {
		choices = append(choices, option{"", "none (top level)"})
	}
	for _, c := range all {
		if c.Category && !c.In(view.ID) && (c.Can(auth.CreateProject) || c.ID == view.Parent) {
			choices = append(choices, option{c.ID, msg.Verbatim(c.FullTitle)})
		}
	}
	if len(choices) < 2 {
		return nil, nil
	}
	return choices, nil
}

func (ui *UI) showUpdateProject(v *request) error {
	p, _, err := ui.updateProjectPage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) updateProject(v *request) error {
	p, view, err := ui.updateProjectPage(v)
	if err != nil {
		return err
	}
	p.read(v.Ctx)
	in := p.projectInput()
	for _, f := range p.Fields {
		switch f.Name {
		case "parent":
			in.Parent = &f.Value
		case "contributor_links":
			in.ContributorLinks = new(f.Value != "")
		case "ip_restrict":
			in.Access = &state.ProjectAccess{
				Blocked:    p.value("project_access_block") != "" || !v.Actor.User.Superuser && view.Access != nil && view.Access.Blocked,
				Restricted: f.Value != "",
				AllowList:  notation.List(p.value("ip_allow_list")),
			}
		}
	}
	if _, err := ui.svc.Projects.Update(v.UserContext(), v.Actor, view.ID, in); err != nil {
		return p.refused(v.Ctx, err)
	}
	ui.setFlash(v.Ctx, flash{Text: "Saved."})
	return v.Redirect("/project/" + view.ID)
}

func (ui *UI) archiveProject(v *request) error {
	project, err := id(v.Ctx, "project")
	if err != nil {
		return err
	}
	archive := v.FormValue("archive") == "true"
	if _, err := ui.svc.Projects.Update(v.UserContext(), v.Actor, project,
		projects.Input{Archived: &archive}); err != nil {
		return err
	}
	text := msg.Text("The project is archived and read-only. Running apps stay available.")
	if !archive {
		text = "The project is no longer archived."
	}
	ui.setFlash(v.Ctx, flash{Text: text})
	return v.Redirect("/project/" + project)
}

func (ui *UI) deleteProjectPage(v *request) (p formPage, view projects.View, err error) {
	view, err = ui.viewedFor(v, auth.DeleteProject)
	if err != nil {
		return p, view, err
	}
	d, err := ui.svc.Projects.Deletion(v.Actor, view.ID)
	if err != nil {
		return p, view, err
	}
	p = formPage{
		frame:  ui.frame(v, msg.New("Delete %s", view.Title)),
		Trail:  append(trailOf(view), crumb{msg.Verbatim(view.Title), "/project/" + view.ID}),
		Action: "/project/delete/" + view.ID,
		Submit: "Delete",
		Danger: true,
		Cancel: "/project/" + view.ID,
	}
	if len(d.Children) > 0 {
		p.Text, p.NoSubmit = "The category is not empty. Delete or move its contents first:", true
		for _, title := range d.Children {
			p.Lost = append(p.Lost, msg.Verbatim(title))
		}
		return p, view, nil
	}
	p.Text = "The following will be deleted permanently:"
	for _, title := range d.Containers {
		p.Lost = append(p.Lost, msg.New("the app %s with its log", title))
	}
	for _, name := range d.Volumes.Unsaved() {
		p.Lost = append(p.Lost, msg.New("the volume %s with its data", name))
	}
	p.Warning = keptVolumesText(d.Volumes)
	if d.Files > 0 {
		p.Lost = append(p.Lost, msg.New("small files and folders: %d (%s)", d.Files, msg.Bytes(d.FileBytes)))
	}
	p.Lost = append(p.Lost, msg.New("member roles: %d", d.Members))
	if d.Invites > 0 {
		p.Lost = append(p.Lost, msg.New("pending invitations: %d", d.Invites))
	}
	p.Fields = []field{{Name: "title", Label: "Type the title to confirm", Required: true}}
	return p, view, nil
}

func (ui *UI) showDeleteProject(v *request) error {
	p, _, err := ui.deleteProjectPage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) deleteProject(v *request) error {
	p, view, err := ui.deleteProjectPage(v)
	if err != nil {
		return err
	}
	p.read(v.Ctx)
	if !p.NoSubmit && p.value("title") != view.Title {
		return p.refused(v.Ctx, fault.Field("title", "The title does not match."))
	}
	if err := ui.svc.Projects.Delete(v.UserContext(), v.Actor, view.ID); err != nil {
		return p.refused(v.Ctx, err)
	}
	ui.setFlash(v.Ctx,
		flash{Text: msg.New("%s was deleted. Its Docker hosts will stop and remove its apps.", view.Title)})
	return v.Redirect("/")
}
