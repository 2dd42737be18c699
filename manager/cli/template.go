package cli

import (
	"context"
	"encoding/json"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/cluster/spec"
	"kiosc/manager/client"
)

// template adds the path by which users name a template.
type template struct {
	client.Template
	titles []string
	raw    json.RawMessage // for --json
}

func (t *template) id() string     { return t.UUID }
func (t *template) path() []string { return t.titles }

func newTemplate() *cobra.Command {
	cmd := &cobra.Command{Use: "template", Short: "Manage templates"}
	cmd.AddCommand(newTemplateList(), newTemplateShow(), newTemplateCreate(), newTemplateUpdate(), newTemplateCopy(),
		newTemplateRemove())
	return cmd
}

// listTemplates asks for all templates that may be seen, with their projects.
func (c *connection) listTemplates(ctx context.Context) ([]*template, error) {
	list, err := c.Templates(ctx)
	if err != nil {
		return nil, err
	}
	raw := c.responseItems()
	projects, err := c.projectPaths(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]*template, len(raw))
	for i := range raw {
		one := &template{Template: list[i], raw: raw[i]}
		one.titles = append(append(one.titles, projects[orEmpty(one.Project)]...), one.Title)
		all[i] = one
	}
	return all, nil
}

func newTemplateList() *cobra.Command {
	var builtIn bool
	cmd := overREST(&cobra.Command{
		Use: "ls", Short: "List site and project templates",
		Example: "  kiosc template ls\n  kiosc template ls --built-in",
		Args:    cobra.NoArgs,
	}, func(cmd *cobra.Command, c *connection, _ []string) error {
		list := c.listTemplates
		if builtIn {
			list = func(ctx context.Context) ([]*template, error) { return c.listBuiltIns(ctx, "") }
		}
		all, err := list(cmd.Context())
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
	cmd.Flags().BoolVar(&builtIn, "built-in", false, "list the built-in templates instead")
	return cmd
}

func showTemplate(w io.Writer, t client.Template) error {
	return table(w, "FIELD | VALUE", append([][]string{{"UUID", t.UUID}}, specRows(t.Spec)...))
}

// onTemplate makes a command on the template that its first argument names.
func onTemplate(cmd *cobra.Command, run func(*cobra.Command, *connection, *template, []string) error) *cobra.Command {
	return overREST(cmd, func(cmd *cobra.Command, c *connection, args []string) error {
		t, err := c.findTemplate(cmd.Context(), args[0], "")
		if err != nil {
			return err
		}
		return run(cmd, c, t, args[1:])
	})
}

func newTemplateShow() *cobra.Command {
	return onTemplate(&cobra.Command{
		Use: "show TEMPLATE", Short: "Show a template's settings",
		Example: "  kiosc template show Jupyter",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, t *template, _ []string) error {
		return output(cmd, c, showTemplate)(c.Template(cmd.Context(), t.UUID))
	})
}

func newTemplateCreate() *cobra.Command {
	fields := specFlags{template: true}
	cmd := overREST(&cobra.Command{
		Use: "create [PROJECT]", Short: "Create a project or site template",
		Long: "Creates a template in a project. Without PROJECT, it creates a site template (administrators only).\n" +
			"\n" + specFlagsHelp,
		Example: "  kiosc template create Mice --title Jupyter --repository jupyter/base-notebook --container-port " +
			"8888\n" +
			"  kiosc app show Mice/App --json | kiosc template create Mice --from - --title \"Like App\"",
		Args: cobra.MaximumNArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		var in client.SpecInput
		if err := fields.apply(cmd, &in, nil); err != nil {
			return err
		}
		if len(args) == 0 {
			return output(cmd, c, showTemplate)(c.CreateSiteTemplate(cmd.Context(), in))
		}
		p, err := c.findProject(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return output(cmd, c, showTemplate)(c.CreateProjectTemplate(cmd.Context(), p.UUID, in))
	})
	fields.add(cmd)
	return cmd
}

func newTemplateUpdate() *cobra.Command {
	fields := specFlags{template: true}
	cmd := onTemplate(&cobra.Command{
		Use: "update TEMPLATE", Short: "Edit a template",
		Long: "Changes the specified fields. Apps that were created from the template are not affected.\n" +
			"\n" + specFlagsHelp,
		Example: "  kiosc template update Jupyter --tag 2026-11",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, t *template, _ []string) error {
		in, err := fields.update(cmd, t.Spec, t.DateModified)
		if err != nil {
			return err
		}
		return output(cmd, c, showTemplate)(c.UpdateTemplate(cmd.Context(), t.UUID, in))
	})
	fields.add(cmd)
	return cmd
}

func newTemplateCopy() *cobra.Command {
	return onTemplate(&cobra.Command{
		Use: "copy TEMPLATE [PROJECT]", Short: "Copy a template",
		Long:    "Copies a template to a project. Without PROJECT, it duplicates the template in place.",
		Example: "  kiosc template copy Jupyter Mice",
		Args:    cobra.RangeArgs(1, 2),
	}, func(cmd *cobra.Command, c *connection, t *template, args []string) error {
		if len(args) == 0 {
			return output(cmd, c, showTemplate)(c.DuplicateTemplate(cmd.Context(), t.UUID))
		}
		p, err := c.findProject(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		in := client.CopyTemplateInput{Source: t.UUID}
		return output(cmd, c, showTemplate)(c.CopyTemplate(cmd.Context(), p.UUID, in))
	})
}

func newTemplateRemove() *cobra.Command {
	return onTemplate(&cobra.Command{
		Use: "rm TEMPLATE", Short: "Delete a template",
		Long:    "Deletes a template. Apps that were created from it are not affected.",
		Example: "  kiosc template rm Mice/Jupyter",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, t *template, _ []string) error {
		return c.DeleteTemplate(cmd.Context(), t.UUID)
	})
}
