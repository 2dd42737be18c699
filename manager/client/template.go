package client

import "context"

// Template is a container template.
type Template struct {
	UUID         string  `json:"sodar_uuid"`
	DateCreated  Time    `json:"date_created"`
	DateModified Time    `json:"date_modified"`
	Project      *string `json:"project"`               // nil for a site template
	Source       *string `json:"containertemplatesite"` // the site template that it was copied from
	Spec
}

// CopyTemplateInput selects the template to copy.
type CopyTemplateInput struct {
	Source string `json:"source"`
}

// Templates lists the templates that the caller may see, site templates first.
func (c *Client) Templates(ctx context.Context) ([]Template, error) {
	return call[[]Template](ctx, c, get("/containertemplates/api/list"))
}

// SiteTemplates lists the site templates. Labels filter by "name" or "name=value".
func (c *Client) SiteTemplates(ctx context.Context, labels ...string) ([]Template, error) {
	return call[[]Template](ctx, c, get("/containertemplates/api/site").param("label", labels))
}

// ProjectTemplates lists a project's templates. Labels filter by "name" or "name=value".
func (c *Client) ProjectTemplates(ctx context.Context, project string, labels ...string) ([]Template, error) {
	return call[[]Template](ctx, c, get("/containertemplates/api/project/{project}", project).param("label", labels))
}

// Template returns a template.
func (c *Client) Template(ctx context.Context, template string) (Template, error) {
	return call[Template](ctx, c, get("/containertemplates/api/detail/{template}", template))
}

// CreateSiteTemplate creates a site template. Title is required.
func (c *Client) CreateSiteTemplate(ctx context.Context, in SpecInput) (Template, error) {
	return call[Template](ctx, c, post("/containertemplates/api/site/create").json(in))
}

// CreateProjectTemplate creates a template in a project. Title is required.
func (c *Client) CreateProjectTemplate(ctx context.Context, project string, in SpecInput) (Template, error) {
	return call[Template](ctx, c, post("/containertemplates/api/project/create/{project}", project).json(in))
}

// UpdateTemplate changes the settings that are set.
func (c *Client) UpdateTemplate(ctx context.Context, template string, in SpecUpdate) (Template, error) {
	return call[Template](ctx, c, patch("/containertemplates/api/update/{template}", template).json(in))
}

// ReplaceTemplate is UpdateTemplate, but resets all other settings to their defaults.
func (c *Client) ReplaceTemplate(ctx context.Context, template string, in SpecUpdate) (Template, error) {
	return call[Template](ctx, c, put("/containertemplates/api/update/{template}", template).json(in))
}

// CopyTemplate copies a template into a project.
func (c *Client) CopyTemplate(ctx context.Context, project string, in CopyTemplateInput) (Template, error) {
	return call[Template](ctx, c, post("/containertemplates/api/project/copy/{project}", project).json(in))
}

// DuplicateTemplate copies a template within its project or the site.
func (c *Client) DuplicateTemplate(ctx context.Context, template string) (Template, error) {
	return call[Template](ctx, c, post("/containertemplates/api/duplicate/{template}", template))
}

// DeleteTemplate deletes a template.
func (c *Client) DeleteTemplate(ctx context.Context, template string) error {
	return c.exec(ctx, del("/containertemplates/api/delete/{template}", template))
}
