package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

// project adds naming and formatting to a project or category.
type project client.Project

// members is how many users have a role, of the project's own or in a category above.
func (p project) members() string {
	users := make(map[string]bool)
	for _, r := range p.Roles {
		users[fmt.Sprint(r.User)] = true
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
	if p.PublicAccess != nil {
		notes = append(notes, "everybody: "+strings.TrimPrefix(*p.PublicAccess, "project "))
	}
	if p.Archive {
		notes = append(notes, "archived")
	}
	if p.Upstream {
		notes = append(notes, "from upstream")
	}
	return orDash(strings.Join(notes, ", "))
}

func newProject() *cobra.Command {
	cmd := &cobra.Command{Use: "project", Short: "Manage projects and categories"}
	cmd.AddCommand(newProjectList(), newProjectShow(), newProjectCreate(), newProjectUpdate(), newProjectEgress(),
		newProjectRemove(), newProjectInvite(), newProjectInvitations(), newProjectUninvite())
	return cmd
}

func newProjectList() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "ls", Short: "List projects and categories",
		Example: "  kiosc project ls",
		Args:    cobra.NoArgs,
	}, func(cmd *cobra.Command, c *connection, _ []string) error {
		return output(cmd, c, func(w io.Writer, all []project) error {
			var rows [][]string
			for _, p := range all {
				rows = append(rows, []string{p.FullTitle, short(p.UUID), strings.ToLower(p.Type), p.members(),
					p.notes()})
			}
			return table(w, "PROJECT | UUID | TYPE | MEMBERS | NOTES", rows)
		})(c.listProjects(cmd.Context()))
	})
}

func newProjectShow() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "show PROJECT", Short: "Show a project or category",
		Example: "  kiosc project show \"Lab / Mice\"\n  kiosc project show Mice --json",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		p, err := c.findProject(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return output(cmd, c, showProject)(c.Project(cmd.Context(), p.UUID))
	})
}

func showProject(w io.Writer, p client.Project) error { return table(w, "", project(p).rows()) }

func (p project) rows() [][]string {
	return [][]string{
		{"Project", p.FullTitle},
		{"UUID", p.UUID},
		{"Type", strings.ToLower(p.Type)},
		{"Description", orDash(p.Description)},
		{"Members", p.members()},
		{"Notes", p.notes()},
	}
}

// showSaved returns a function that prints a project after a change. It reads a changed egress policy back, which fails
// on an older site that has ignored the fields.
func showSaved(cmd *cobra.Command, c *connection, in client.ProjectInput) func(client.Project, error) error {
	return func(p client.Project, err error) error {
		if err != nil {
			return err
		}
		rows, raw := project(p).rows(), slices.Clone(c.response)
		if in.Egress.IsSet || in.EgressLocked.IsSet {
			e, err := c.Egress(cmd.Context(), p.UUID)
			if err != nil {
				return fmt.Errorf("%s was saved, but its egress policy could not be confirmed: %w", p.FullTitle, err)
			}
			rows = append(rows, []string{"Egress", egressText(e)})
		}
		return show(cmd, c, rows, raw, func(w io.Writer, rows [][]string) error { return table(w, "", rows) })
	}
}

// projectFields are the flags of a project's fields.
type projectFields struct {
	title, category, description, readme, access string
	archive, lock                                bool
	egress                                       egressFlag
}

const projectFieldsHelp = "--public-access gives every logged-in user a role in the project. --egress limits " +
	"where its apps can connect to. " + allowListHelp

func (f *projectFields) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.category, "in", "", "parent category; empty for the top level")
	flags.StringVar(&f.description, "description", "", "short description")
	flags.StringVar(&f.readme, "readme", "", "readme for the project's page, in Markdown")
	flags.StringVar(&f.access, "public-access", "none", "role of all logged-in users: guest, viewer or none")
	f.egress.add(cmd, "egress policy: open, none, default or an allow list")
	flags.BoolVar(&f.lock, "egress-lock", false,
		"let only administrators change the egress policy; use --egress-lock=false to unlock it")
}

// body has the fields of those flags that were given.
func (f *projectFields) body(cmd *cobra.Command, c *connection) (in client.ProjectInput, err error) {
	changed := cmd.Flags().Changed
	in.Title = client.Optional[string]{Value: f.title, IsSet: changed("title")}
	in.Archive = client.Optional[bool]{Value: f.archive, IsSet: changed("archive")}
	in.Egress = f.egress.value()
	in.EgressLocked = client.Optional[bool]{Value: f.lock, IsSet: changed("egress-lock")}
	if changed("description") {
		in.Description = &f.description
	}
	if changed("readme") {
		in.Readme = &f.readme
	}
	if changed("public-access") {
		if in.PublicAccess = new(""); f.access != "none" {
			*in.PublicAccess = fullRole(f.access)
		}
	}
	if !changed("in") {
		return in, nil
	}
	if in.Parent = new(""); f.category != "" {
		parent, err := c.findProject(cmd.Context(), f.category)
		if err != nil {
			return in, err
		}
		*in.Parent = parent.UUID
	}
	return in, nil
}

func newProjectCreate() *cobra.Command {
	var fields projectFields
	var category bool
	var owner string
	cmd := overREST(&cobra.Command{
		Use: "create TITLE", Short: "Create a project or category",
		Long: "Creates a project, or a category with --category. " + projectFieldsHelp,
		Example: "  kiosc project create Lab --category --owner admin\n" +
			"  kiosc project create Mice --in Lab --owner admin",
		Args: cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		in, err := fields.body(cmd, c)
		if err != nil {
			return err
		}
		in.Title, in.Type = client.Set(args[0]), map[bool]string{true: "CATEGORY", false: "PROJECT"}[category]
		if owner != "" {
			u, err := c.findUser(cmd.Context(), owner)
			if err != nil {
				return err
			}
			in.Owner = &u.UUID
		}
		return showSaved(cmd, c, in)(c.CreateProject(cmd.Context(), in))
	})
	fields.add(cmd)
	cmd.Flags().BoolVar(&category, "category", false,
		"create a category, which contains projects and other categories")
	cmd.Flags().StringVar(&owner, "owner", "", "user who owns it (default you; required over the admin socket)")
	return cmd
}

// projectFlags are the flags of "project update" other than those of the egress policy.
var projectFlags = []string{"title", "in", "description", "readme", "public-access", "archive"}

func newProjectUpdate() *cobra.Command {
	var fields projectFields
	cmd := overREST(&cobra.Command{
		Use: "update PROJECT", Short: "Edit, move or archive a project or category",
		Long: "Changes the specified fields of a project or category. " + projectFieldsHelp,
		Example: "  kiosc project update Mice --title \"Old mice\" --archive\n  kiosc project update Mice --in Lab\n" +
			"  kiosc project update Mice --egress 'example.org:443,*.example.net,192.0.2.0/24:5432'",
		Args: cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		p, err := c.findProject(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		in, err := fields.body(cmd, c)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(projectFlags, cmd.Flags().Changed) {
			return showSaved(cmd, c, in)(c.UpdateProject(cmd.Context(), p.UUID, in))
		}
		// A project from an upstream site accepts no update, but has its own policy.
		change := client.EgressInput{Egress: in.Egress, Locked: in.EgressLocked}
		if _, err := c.UpdateEgress(cmd.Context(), p.UUID, change); err != nil {
			return err
		}
		return showSaved(cmd, c, in)(c.Project(cmd.Context(), p.UUID))
	})
	fields.add(cmd)
	cmd.Flags().StringVar(&fields.title, "title", "", "new title")
	cmd.Flags().BoolVar(&fields.archive, "archive", false, "archive the project; use --archive=false to unarchive it")
	cmd.MarkFlagsOneRequired(append([]string{"egress", "egress-lock"}, projectFlags...)...)
	return cmd
}

func newProjectRemove() *cobra.Command {
	var force bool
	wait := new(waiting)
	cmd := overREST(&cobra.Command{
		Use: "rm PROJECT", Short: "Delete a project or an empty category",
		Long: "Permanently deletes a project with its members, templates and timeline, or an empty category. If the " +
			"project has apps or small files, --force is required. Deletion finishes when the Docker hosts " +
			"have removed its apps; use --wait to wait for that.\n\n" +
			"The volumes that its apps use are also deleted, each once it has a final snapshot, unless the " +
			"site has no snapshots. Personal and unused volumes stay on their Docker hosts until their owners or an " +
			"administrator delete them. The command reports what happens to each volume.",
		Example: "  kiosc project rm \"Lab / Old mice\" --force --wait",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		p, err := c.findProject(cmd.Context(), args[0])
		if err == nil && !force && p.Type == "PROJECT" {
			err = c.isEmpty(cmd.Context(), p)
		}
		if err == nil {
			fates := c.projectFates(cmd.Context(), p)
			if _, err = c.DeleteProject(cmd.Context(), p.UUID); err == nil {
				reportFates(cmd, fates)
			}
		}
		if err != nil || wait.Duration == 0 {
			return err
		}
		ctx, cancel := wait.context(cmd)
		defer cancel()
		return c.awaitProjectGone(ctx, p.UUID)
	})
	cmd.Flags().BoolVar(&force, "force", false, "also delete its apps and small files")
	wait.add(cmd)
	return cmd
}

// isEmpty refuses to go on with a project that has something that people would miss.
func (c *connection) isEmpty(ctx context.Context, p project) error {
	containers, err := c.ProjectContainers(ctx, p.UUID, 1)
	if err != nil {
		return err
	}
	files, err := c.listFiles(ctx, p.UUID)
	if err != nil && !client.IsNotFound(err) { // where the site has no small files
		return err
	}
	if containers.Count+len(files) == 0 {
		return nil
	}
	return fmt.Errorf("%s isn't empty (apps: %d, small files: %d); use --force to delete everything, including "+
		"the apps' volumes except personal ones", p.FullTitle, containers.Count, len(files))
}
