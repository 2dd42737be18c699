package cli

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

// rolePrefix begins the names of all roles in the API. People may leave it out.
const rolePrefix = "project "

func fullRole(role string) string {
	return rolePrefix + strings.TrimPrefix(strings.ToLower(role), rolePrefix)
}

const roleHelp = "ROLE is owner, delegate, contributor, guest, viewer or finder (categories only)."

func newMember() *cobra.Command {
	cmd := &cobra.Command{Use: "member", Short: "Manage project members"}
	cmd.AddCommand(newMemberList(), newMemberAdd(), newMemberUpdate(), newMemberRemove())
	return cmd
}

func newMemberList() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "ls PROJECT", Short: "List the members of a project or category",
		Example: "  kiosc member ls Mice",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		p, err := c.findProject(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return c.printMembers(cmd, p)
	})
}

func (c *connection) printMembers(cmd *cobra.Command, p project) error {
	return output(cmd, c, func(w io.Writer, all []client.Member) error {
		var rows [][]string
		for _, m := range all {
			rows = append(rows, []string{m.User.Username, orDash(m.User.Name), orDash(m.User.Email),
				strings.TrimPrefix(m.Role, rolePrefix), memberNotes(m)})
		}
		return table(w, "USER | NAME | EMAIL | ROLE | NOTES", rows)
	})(c.Members(cmd.Context(), p.UUID))
}

// memberNotes say where a role is from that wasn't given in the project itself, and that the user can't log in.
func memberNotes(m client.Member) string {
	notes := roleSource(m)
	if !m.Active {
		notes = append(notes, "deactivated")
	}
	return orDash(strings.Join(notes, ", "))
}

// roleSource is where a role is from; nothing for the project itself.
func roleSource(m client.Member) []string {
	switch {
	case m.Assignment != nil:
		return nil
	case m.ByGroup != nil:
		return []string{"from a group"}
	}
	return []string{"from a category"}
}

func newMemberAdd() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "add PROJECT USER ROLE", Short: "Add a member to a project or category",
		Long:    "Gives an existing user a role in a project or category. " + roleHelp,
		Example: "  kiosc member add Mice ana contributor",
		Args:    cobra.ExactArgs(3),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		p, err := c.findProject(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		u, err := c.findUser(cmd.Context(), args[1])
		if err != nil {
			return err
		}
		in := client.RoleInput{User: u.UUID, Role: fullRole(args[2])}
		if _, err := c.CreateRole(cmd.Context(), p.UUID, in); err != nil {
			return err
		}
		return c.printMembers(cmd, p)
	})
}

func (c *connection) findUser(ctx context.Context, name string) (u client.User, err error) {
	all, err := c.Users(ctx)
	if err != nil {
		return u, err
	}
	for _, u := range all {
		if u.Username == name || u.UUID == name {
			return u, nil
		}
	}
	return u, fmt.Errorf("user %q not found or deactivated", name)
}

func newMemberUpdate() *cobra.Command {
	var before string
	cmd := overREST(&cobra.Command{
		Use: "update PROJECT USER ROLE", Short: "Change a member's role",
		Long: "Changes a member's role. " + roleHelp + "\n\n" +
			"A project has exactly one owner, so the role owner transfers ownership. The previous owner gets the " +
			"role in --old-owner.",
		Example: "  kiosc member update Mice ana guest\n  kiosc member update Mice ana owner --old-owner delegate",
		Args:    cobra.ExactArgs(3),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		p, m, err := c.findMember(cmd.Context(), args[0], args[1])
		if err != nil {
			return err
		}
		role := fullRole(args[2])
		if role == fullRole("owner") {
			in := client.TransferInput{NewOwner: m.User.Username, OldRole: new(fullRole(before))}
			err = c.TransferOwnership(cmd.Context(), p.UUID, in)
		} else if err = hasOwnRole(m); err == nil {
			_, err = c.UpdateRole(cmd.Context(), *m.Assignment, client.RoleInput{Role: role})
		}
		if err != nil {
			return err
		}
		return c.printMembers(cmd, p)
	})
	cmd.Flags().StringVar(&before, "old-owner", "contributor", "role of the previous owner after an ownership transfer")
	return cmd
}

func newMemberRemove() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "rm PROJECT USER", Short: "Remove a member from a project or category",
		Long:    "Removes a member's role. To leave a project, remove yourself.",
		Example: "  kiosc member rm Mice ana",
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		_, m, err := c.findMember(cmd.Context(), args[0], args[1])
		if err == nil {
			err = hasOwnRole(m)
		}
		if err == nil {
			err = c.DeleteRole(cmd.Context(), *m.Assignment)
		}
		return err
	})
}

// findMember finds a member of a project by user name.
func (c *connection) findMember(ctx context.Context, project, name string) (p project, m client.Member,
	err error) {
	if p, err = c.findProject(ctx, project); err != nil {
		return p, m, err
	}
	all, err := c.Members(ctx, p.UUID)
	if err != nil {
		return p, m, err
	}
	for _, m := range all {
		if m.User.Username == name || m.User.UUID == name {
			return p, m, nil
		}
	}
	return p, m, fmt.Errorf("%s is not a member of %s", name, p.FullTitle)
}

// hasOwnRole refuses to change a role that wasn't given in the project itself.
func hasOwnRole(m client.Member) error {
	if m.Assignment != nil {
		return nil
	}
	return fmt.Errorf("the role of %s is inherited %s; change it there, or assign another with \"kiosc member add\"",
		m.User.Username, roleSource(m)[0])
}
