package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"
)

// project is what the commands read of a project or category.
type project struct {
	UUID         string          `json:"sodar_uuid"`
	Type         string          `json:"type"`
	FullTitle    string          `json:"full_title"`
	Description  string          `json:"description"`
	PublicAccess string          `json:"public_access"`
	Archived     bool            `json:"archive"`
	Upstream     bool            `json:"is_remote"`
	Roles        map[string]role `json:"roles"` // by the UUID of the assignment; none for who may not see the members
}

// role is what the commands read of a role in a project.
type role struct {
	User string `json:"user"` // UUID
}

// members is how many users have a role, of the project's own or in a category above.
func (p project) members() string {
	users := make(map[string]bool)
	for _, r := range p.Roles {
		users[r.User] = true
	}
	if len(users) == 0 {
		return "-"
	}
	return fmt.Sprint(len(users))
}

func (p project) id() string     { return p.UUID }
func (p project) path() []string { return strings.Split(p.FullTitle, titleSeparator) }

// notes are what is out of the ordinary.
func (p project) notes() string {
	var notes []string
	if p.PublicAccess != "" {
		notes = append(notes, "everybody: "+strings.TrimPrefix(p.PublicAccess, "project "))
	}
	if p.Archived {
		notes = append(notes, "archived")
	}
	if p.Upstream {
		notes = append(notes, "from upstream")
	}
	return orDash(strings.Join(notes, ", "))
}

func newProject() *cobra.Command {
	cmd := &cobra.Command{Use: "project", Short: "Manage projects and categories"}
	cmd.AddCommand(newProjectList(), newProjectShow(), newProjectCreate(), newProjectUpdate(), newProjectRemove())
	return cmd
}

func newProjectList() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "ls", Short: "List projects and categories",
		Example: "  kiosc project ls",
		Args:    cobra.NoArgs,
	}, func(cmd *cobra.Command, c *client, _ []string) error {
		return printFrom(cmd, c, "/project/api/list", func(w io.Writer, all []project) error {
			var rows [][]string
			for _, p := range all {
				rows = append(rows, []string{p.FullTitle, short(p.UUID), strings.ToLower(p.Type), p.members(),
					p.notes()})
			}
			return table(w, "PROJECT | UUID | TYPE | MEMBERS | NOTES", rows)
		})
	})
}

func newProjectShow() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "show PROJECT", Short: "Show a project or category",
		Example: "  kiosc project show \"Lab / Mice\"\n  kiosc project show Mice --json",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *client, args []string) error {
		p, err := c.findProject(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return printFrom(cmd, c, "/project/api/retrieve/"+p.UUID, showProject)
	})
}

func showProject(w io.Writer, p project) error {
	return table(w, "", [][]string{
		{"Project", p.FullTitle},
		{"UUID", p.UUID},
		{"Type", strings.ToLower(p.Type)},
		{"Description", orDash(p.Description)},
		{"Members", p.members()},
		{"Notes", p.notes()},
	})
}

// projectFields are the flags of a project's fields.
type projectFields struct {
	title, category, description, readme, access string
	archive                                      bool
}

const projectFieldsHelp = "--public-access is a role that everybody who can log in has there: guest, viewer or none."

func (f *projectFields) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.category, "in", "", "category that the project is in; empty for the top")
	flags.StringVar(&f.description, "description", "", "a sentence about the project")
	flags.StringVar(&f.readme, "readme", "", "text of the project's page, in Markdown")
	flags.StringVar(&f.access, "public-access", "none", "role of everybody who can log in")
}

// body has the fields of those flags that were given.
func (f *projectFields) body(cmd *cobra.Command, c *client) (map[string]any, error) {
	in := make(map[string]any)
	for flag, value := range map[string]any{"title": f.title, "description": f.description, "readme": f.readme,
		"archive": f.archive} {
		if cmd.Flags().Changed(flag) {
			in[flag] = value
		}
	}
	if cmd.Flags().Changed("public-access") {
		if in["public_access"] = nil; f.access != "none" {
			in["public_access"] = fullRole(f.access)
		}
	}
	if !cmd.Flags().Changed("in") {
		return in, nil
	}
	if in["parent"] = nil; f.category != "" {
		parent, err := c.findProject(cmd.Context(), f.category)
		if err != nil {
			return nil, err
		}
		in["parent"] = parent.UUID
	}
	return in, nil
}

func newProjectCreate() *cobra.Command {
	var fields projectFields
	var category bool
	var owner string
	cmd := overREST(&cobra.Command{
		Use: "create TITLE", Short: "Create a project or category",
		Long:    "Creates a project, or with --category a category, and shows it. " + projectFieldsHelp,
		Example: "  kiosc project create Lab --category\n  kiosc project create Mice --in Lab --owner ana",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *client, args []string) error {
		in, err := fields.body(cmd, c)
		if err != nil {
			return err
		}
		in["title"], in["type"] = args[0], map[bool]string{true: "CATEGORY", false: "PROJECT"}[category]
		if owner != "" {
			u, err := c.findUser(cmd.Context(), owner)
			if err != nil {
				return err
			}
			in["owner"] = u.UUID
		}
		return printSent(cmd, c, http.MethodPost, "/project/api/create", in, showProject)
	})
	fields.add(cmd)
	cmd.Flags().BoolVar(&category, "category", false,
		"create a category, which has projects and other categories in it")
	cmd.Flags().StringVar(&owner, "owner", "", "user who will own it, instead of oneself")
	return cmd
}

func newProjectUpdate() *cobra.Command {
	var fields projectFields
	cmd := overREST(&cobra.Command{
		Use: "update PROJECT", Short: "Change, move or archive a project or category",
		Long:    "Changes what flags are given for, and shows the project. " + projectFieldsHelp,
		Example: "  kiosc project update Mice --title \"Old mice\" --archive\n  kiosc project update Mice --in Lab",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *client, args []string) error {
		p, err := c.findProject(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		in, err := fields.body(cmd, c)
		if err != nil {
			return err
		}
		return printSent(cmd, c, http.MethodPatch, "/project/api/update/"+p.UUID, in, showProject)
	})
	fields.add(cmd)
	cmd.Flags().StringVar(&fields.title, "title", "", "new title")
	cmd.Flags().BoolVar(&fields.archive, "archive", false, "archive the project; --archive=false ends that")
	cmd.MarkFlagsOneRequired("title", "in", "description", "readme", "public-access", "archive")
	return cmd
}

func newProjectRemove() *cobra.Command {
	var force bool
	wait := new(waiting)
	cmd := overREST(&cobra.Command{
		Use: "rm PROJECT", Short: "Delete a project with its content, or an empty category",
		Long: "Deletes a project with its members, templates and timeline, or an empty category. This can't be\n" +
			"undone. A project that has containers or small files is deleted with --force only. It is gone\n" +
			"once the Docker hosts have removed its containers; with --wait the command waits for that.\n" +
			"The volumes that its containers name are deleted, too. Personal and unused volumes stay on their\n" +
			"Docker hosts until an administrator removes them.",
		Example: "  kiosc project rm \"Lab / Old mice\" --force --wait",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *client, args []string) error {
		p, err := c.findProject(cmd.Context(), args[0])
		if err == nil && !force && p.Type == "PROJECT" {
			err = c.isEmpty(cmd.Context(), p)
		}
		if err == nil {
			err = c.send(cmd.Context(), http.MethodDelete, "/project/api/destroy/"+p.UUID, nil, nil)
		}
		if err != nil || wait.Duration == 0 {
			return err
		}
		ctx, cancel := wait.context(cmd)
		defer cancel()
		return poll(ctx, func() (bool, error) {
			err := c.get(ctx, "/project/api/retrieve/"+p.UUID, nil)
			if refusedWith(err, http.StatusNotFound) {
				return true, nil
			}
			return false, err
		})
	})
	cmd.Flags().BoolVar(&force, "force", false, "delete its containers and small files, too")
	wait.add(cmd)
	return cmd
}

// isEmpty refuses to go on with a project that has something that people would miss.
func (c *client) isEmpty(ctx context.Context, p project) error {
	var containers struct {
		Count int `json:"count"`
	}
	if err := c.get(ctx, "/containers/api/"+p.UUID, &containers); err != nil {
		return err
	}
	files, err := c.listFiles(ctx, p.UUID)
	if err != nil && !refusedWith(err, http.StatusNotFound) { // where the site has no small files
		return err
	}
	if containers.Count+len(files) == 0 {
		return nil
	}
	return fmt.Errorf("%s isn't empty (containers: %d, small files: %d); --force deletes all of it, including the "+
		"containers' volumes except personal ones", p.FullTitle, containers.Count, len(files))
}
