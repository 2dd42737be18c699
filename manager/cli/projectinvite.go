package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/cluster/notation"
	"kiosc/manager/client"
)

func newProjectInvite() *cobra.Command {
	var message string
	cmd := overREST(&cobra.Command{
		Use: "invite PROJECT EMAIL ROLE", Short: "Invite a person to a project by email address",
		Long: "Emails an invitation link that works once. If the site cannot send it, the command prints the link " +
			"for you to pass on. To add an existing user directly, use \"kiosc member add\".\n\n" +
			"ROLE is delegate, contributor, guest, viewer or finder (categories only).",
		Example: "  kiosc project invite Mice ben@example.org guest --message \"Here is the atlas.\"",
		Args:    cobra.ExactArgs(3),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		p, err := c.findProject(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		in := client.InviteInput{Email: args[1], Role: fullRole(args[2]), Message: &message}
		return output(cmd, c, func(w io.Writer, i client.Invite) error {
			expires := clock(i.DateExpire.Time)
			if i.Sent {
				cmd.PrintErrf("The invitation was emailed to %s. It expires on %s.\n", plain(i.Email), expires)
				return nil
			}
			cmd.PrintErrf("%s Send this link to %s. It expires on %s.\n",
				plain(cmp.Or(i.Problem, "This site has no mail server.")), plain(i.Email), expires)
			_, err := fmt.Fprintln(w, i.Link)
			return err
		})(c.CreateInvite(cmd.Context(), p.UUID, in))
	})
	cmd.Flags().StringVar(&message, "message", "", "personal message for the invitation")
	return cmd
}

func newProjectInvitations() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "invitations PROJECT", Short: "List the pending invitations to a project",
		Example: "  kiosc project invitations Mice",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		return output(cmd, c, func(w io.Writer, all []client.Invite) error {
			var rows [][]string
			for _, i := range all {
				rows = append(rows, []string{orDash(i.Email), strings.TrimPrefix(i.Role, rolePrefix), orDash(i.Issuer),
					clock(i.DateExpire.Time), i.UUID})
			}
			return table(w, "EMAIL | ROLE | INVITED BY | VALID UNTIL | UUID", rows)
		})(c.listInvitations(cmd.Context(), args[0]))
	})
}

func newProjectUninvite() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "uninvite PROJECT EMAIL|UUID", Short: "Revoke an invitation to a project",
		Example: "  kiosc project uninvite Mice ben@example.org",
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		all, err := c.listInvitations(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		name := args[1]
		if address, err := notation.Email(name); err == nil {
			name = address
		}
		for _, i := range all {
			if name != "" && (strings.EqualFold(i.Email, name) || strings.EqualFold(i.UUID, name)) {
				return c.RevokeInvite(cmd.Context(), i.UUID)
			}
		}
		return fmt.Errorf("invitation %q not found; see \"kiosc project invitations\"", args[1])
	})
}

func (c *connection) listInvitations(ctx context.Context, project string) ([]client.Invite, error) {
	p, err := c.findProject(ctx, project)
	if err != nil {
		return nil, err
	}
	return c.Invites(ctx, p.UUID)
}
