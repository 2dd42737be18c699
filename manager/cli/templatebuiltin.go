package cli

import (
	"context"
	"slices"

	"kiosc/manager/client"
)

// builtInPath stands before the titles of built-in templates, like a project.
const builtInPath = "Built-in"

// listBuiltIns returns the built-in templates, for a new container in a project unless that is empty.
func (c *connection) listBuiltIns(ctx context.Context, project string) (all []*template, err error) {
	var list []client.Template
	if project == "" {
		list, err = c.BuiltInTemplates(ctx)
	} else {
		list, err = c.BuiltInTemplatesFor(ctx, project)
	}
	if err != nil {
		return nil, err
	}
	for i, raw := range c.responseItems() {
		all = append(all, &template{Template: list[i], titles: []string{builtInPath, list[i].Title}, raw: raw})
	}
	return all, nil
}

// findTemplate prefers stored templates, so that a name keeps its meaning when a release adds a built-in one. project
// is that of a new container, or empty.
func (c *connection) findTemplate(ctx context.Context, name, project string) (*template, error) {
	all, err := c.listTemplates(ctx)
	if err != nil {
		return nil, err
	}
	matches := func(t *template) bool {
		_, err := find("template", name, []*template{t})
		return err == nil
	}
	if !slices.ContainsFunc(all, matches) {
		// An older manager has no built-in templates. The name is then reported as unknown.
		all, _ = c.listBuiltIns(ctx, project)
	}
	return find("template", name, all)
}
