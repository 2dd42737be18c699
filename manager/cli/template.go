package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"kiosc/cluster/spec"

	"github.com/spf13/cobra"
)

// template is what the commands read of a template.
type template struct {
	UUID       string `json:"sodar_uuid"`
	Project    string `json:"project"` // UUID; empty for the site's
	Title      string `json:"title"`
	Repository string `json:"repository"`
	Tag        string `json:"tag"`

	titles []string // of its project's path and its own
	fields map[string]json.RawMessage
	raw    json.RawMessage // as it came
}

func (t *template) id() string     { return t.UUID }
func (t *template) path() []string { return t.titles }

const templatesPath = "/containertemplates/api/"

func newTemplate() *cobra.Command {
	cmd := &cobra.Command{Use: "template", Short: "Manage container templates"}
	cmd.AddCommand(newTemplateList(), newTemplateShow(), newTemplateCreate(), newTemplateUpdate(), newTemplateCopy(),
		newTemplateRemove())
	return cmd
}

// listTemplates asks for all templates that may be seen, with their projects.
func (c *client) listTemplates(ctx context.Context) ([]*template, error) {
	var raw []json.RawMessage
	if err := c.get(ctx, templatesPath+"list", &raw); err != nil {
		return nil, err
	}
	projects, err := c.projectPaths(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]*template, len(raw))
	for i := range raw {
		one := &template{raw: raw[i]}
		for _, to := range []any{one, &one.fields} {
			if err := json.Unmarshal(raw[i], to); err != nil {
				return nil, fmt.Errorf("reading the manager's answer: %w", err)
			}
		}
		one.titles = append(append(one.titles, projects[one.Project]...), one.Title)
		all[i] = one
	}
	return all, nil
}

func (c *client) findTemplate(ctx context.Context, name string) (*template, error) {
	all, err := c.listTemplates(ctx)
	if err != nil {
		return nil, err
	}
	return find("template", name, all)
}

func newTemplateList() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "ls", Short: "List the templates of the site and of projects",
		Example: "  kiosc template ls",
		Args:    cobra.NoArgs,
	}, func(cmd *cobra.Command, c *client, _ []string) error {
		all, err := c.listTemplates(cmd.Context())
		if err != nil {
			return err
		}
		var rows [][]string
		raw := make([]json.RawMessage, len(all))
		for i, t := range all {
			raw[i] = t.raw
			rows = append(rows, []string{strings.Join(t.titles, titleSeparator), short(t.UUID),
				orDash(spec.ImageName(t.Repository, t.Tag))})
		}
		if c.asJSON {
			return printList(cmd.OutOrStdout(), raw)
		}
		return table(cmd.OutOrStdout(), "TEMPLATE | UUID | IMAGE", rows)
	})
}

func showTemplate(w io.Writer, raw map[string]json.RawMessage) error {
	var id string
	if err := json.Unmarshal(raw["sodar_uuid"], &id); err != nil {
		return err
	}
	return table(w, "FIELD | VALUE", append([][]string{{"UUID", id}}, specRows(raw)...))
}

// onTemplate makes a command on the template that its first argument names.
func onTemplate(cmd *cobra.Command, run func(*cobra.Command, *client, *template, []string) error) *cobra.Command {
	return overREST(cmd, func(cmd *cobra.Command, c *client, args []string) error {
		t, err := c.findTemplate(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return run(cmd, c, t, args[1:])
	})
}

func newTemplateShow() *cobra.Command {
	return onTemplate(&cobra.Command{
		Use: "show TEMPLATE", Short: "Show a template with all its fields",
		Example: "  kiosc template show Jupyter",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *client, t *template, _ []string) error {
		return printFrom(cmd, c, templatesPath+"detail/"+t.UUID, showTemplate)
	})
}

func newTemplateCreate() *cobra.Command {
	var fields specFlags
	cmd := overREST(&cobra.Command{
		Use: "create [PROJECT]", Short: "Create a template in a project or for the whole site",
		Long: "Creates a template in a project, or without one a template of the site, which superusers may do,\n" +
			"and shows it.\n" + specFlagsHelp,
		Example: "  kiosc template create Mice --title Jupyter --repository jupyter/base-notebook --container-port " +
			"8888\n" +
			"  kiosc container show Mice/App --json | kiosc template create Mice --from - --title \"Like App\"",
		Args: cobra.MaximumNArgs(1),
	}, func(cmd *cobra.Command, c *client, args []string) error {
		in, err := fields.body(cmd, nil)
		if err != nil {
			return err
		}
		address := templatesPath + "site/create"
		if len(args) > 0 {
			p, err := c.findProject(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			address = templatesPath + "project/create/" + p.UUID
		}
		return printSent(cmd, c, http.MethodPost, address, in, showTemplate)
	})
	fields.add(cmd)
	return cmd
}

func newTemplateUpdate() *cobra.Command {
	var fields specFlags
	cmd := onTemplate(&cobra.Command{
		Use: "update TEMPLATE", Short: "Change fields of a template",
		Long: "Changes the fields that are given, and shows the template. Containers that were made of it stay\n" +
			"as they are.\n" + specFlagsHelp,
		Example: "  kiosc template update Jupyter --tag 2026-11",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *client, t *template, _ []string) error {
		in, err := c.changes(cmd, templatesPath+"detail/"+t.UUID, &fields)
		if err != nil {
			return err
		}
		return printSent(cmd, c, http.MethodPatch, templatesPath+"update/"+t.UUID, in, showTemplate)
	})
	fields.add(cmd)
	return cmd
}

func newTemplateCopy() *cobra.Command {
	return onTemplate(&cobra.Command{
		Use: "copy TEMPLATE [PROJECT]", Short: "Copy a template into a project, or beside itself",
		Long:    "Copies a template into a project, or without one into the place where it is, and shows the copy.",
		Example: "  kiosc template copy Jupyter Mice",
		Args:    cobra.RangeArgs(1, 2),
	}, func(cmd *cobra.Command, c *client, t *template, args []string) error {
		if len(args) == 0 {
			return printSent(cmd, c, http.MethodPost, templatesPath+"duplicate/"+t.UUID, nil, showTemplate)
		}
		p, err := c.findProject(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return printSent(cmd, c, http.MethodPost, templatesPath+"project/copy/"+p.UUID,
			map[string]string{"source": t.UUID}, showTemplate)
	})
}

func newTemplateRemove() *cobra.Command {
	return onTemplate(&cobra.Command{
		Use: "rm TEMPLATE", Short: "Delete a template",
		Long:    "Deletes a template. Containers that were made of it stay as they are.",
		Example: "  kiosc template rm Mice/Jupyter",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *client, t *template, _ []string) error {
		return c.send(cmd.Context(), http.MethodDelete, templatesPath+"delete/"+t.UUID, nil, nil)
	})
}
