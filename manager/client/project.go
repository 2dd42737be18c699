package client

import "context"

// Project is a project or category.
type Project struct {
	Title            string                    `json:"title"`
	Type             string                    `json:"type"` // PROJECT or CATEGORY
	Parent           *string                   `json:"parent"`
	Description      string                    `json:"description"`
	Readme           string                    `json:"readme"`
	PublicAccess     *string                   `json:"public_access"`       // role of all users
	PublicGuest      bool                      `json:"public_guest_access"` // predecessor of PublicAccess
	ContributorLinks bool                      `json:"contributor_links,omitempty"`
	Archive          bool                      `json:"archive"`
	FullTitle        string                    `json:"full_title"`
	Roles            map[string]RoleAssignment `json:"roles"` // by UUID; empty if the caller may not see members
	Children         []string                  `json:"children"`
	Upstream         bool                      `json:"is_remote"` // synced from an upstream site
	UUID             string                    `json:"sodar_uuid"`
}

// ProjectInput creates or updates a project. Unset and nil fields are not sent.
type ProjectInput struct {
	Title            Optional[string] `json:"title,omitzero"`
	Type             string           `json:"type,omitempty"`   // PROJECT or CATEGORY; cannot be changed
	Parent           *string          `json:"parent,omitempty"` // "" for the top level
	Description      *string          `json:"description,omitempty"`
	Readme           *string          `json:"readme,omitempty"`
	PublicAccess     *string          `json:"public_access,omitempty"`      // a role, or "" for none
	PublicGuest      Optional[bool]   `json:"public_guest_access,omitzero"` // ignored if PublicAccess is set
	Archive          Optional[bool]   `json:"archive,omitzero"`
	ContributorLinks Optional[bool]   `json:"contributor_links,omitzero"` // contributors may create share links
	Owner            *string          `json:"owner,omitempty"`            // of a new project; defaults to the caller
	Egress           Optional[string] `json:"egress,omitzero"`            // as in EgressInput
	EgressLocked     Optional[bool]   `json:"egress_locked,omitzero"`     // superusers only
}

// ProjectSettingsPlugin is the SODAR plugin that all project settings belong to.
const ProjectSettingsPlugin = "projectroles"

// ProjectSetting is a setting of a project.
type ProjectSetting struct {
	Plugin         string  `json:"plugin_name"`
	Project        string  `json:"project"`
	User           *string `json:"user"` // always nil
	Name           string  `json:"name"`
	Type           string  `json:"type"` // BOOLEAN or STRING
	Value          any     `json:"value"`
	UserModifiable bool    `json:"user_modifiable"`
}

// ProjectSettingInput changes a setting of a project.
type ProjectSettingInput struct {
	Plugin string `json:"plugin_name"` // ProjectSettingsPlugin
	Name   string `json:"setting_name"`
	Value  any    `json:"value"`
}

// Projects lists the projects and categories that the caller may find.
func (c *Client) Projects(ctx context.Context) ([]Project, error) {
	return call[[]Project](ctx, c, get("/project/api/list"))
}

// Project returns a project or category.
func (c *Client) Project(ctx context.Context, project string) (Project, error) {
	return call[Project](ctx, c, get("/project/api/retrieve/{project}", project))
}

// CreateProject creates a project or category. Title and Type are required.
func (c *Client) CreateProject(ctx context.Context, in ProjectInput) (Project, error) {
	return call[Project](ctx, c, post("/project/api/create").json(in))
}

// UpdateProject changes the fields that are set.
func (c *Client) UpdateProject(ctx context.Context, project string, in ProjectInput) (Project, error) {
	return call[Project](ctx, c, patch("/project/api/update/{project}", project).json(in))
}

// DeleteProject deletes a project with its content, or an empty category. It returns nil once the project is gone, or a
// message if the deletion continues in the background.
func (c *Client) DeleteProject(ctx context.Context, project string) (*Message, error) {
	return call[*Message](ctx, c, del("/project/api/destroy/{project}", project))
}

// ProjectSetting returns ip_restrict, ip_allow_list or project_access_block.
func (c *Client) ProjectSetting(ctx context.Context, project, name string) (ProjectSetting, error) {
	r := get("/project/api/settings/retrieve/{project}", project)
	return call[ProjectSetting](ctx, c, r.param("plugin_name", ProjectSettingsPlugin).param("setting_name", name))
}

// SetProjectSetting changes a setting of a project.
func (c *Client) SetProjectSetting(ctx context.Context, project string, in ProjectSettingInput) error {
	return c.exec(ctx, post("/project/api/settings/set/{project}", project).json(in))
}
