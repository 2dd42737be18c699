package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newLink() *cobra.Command {
	cmd := &cobra.Command{Use: "link", Short: "Manage links by which people without an account open an app"}
	list := linkCommand(&cobra.Command{
		Use:   "ls CONTAINER",
		Short: "List the links to a container's app",
		Args:  cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, id string, _ []string) error {
		return output(cmd, c, showLinks)(c.ShareLinks(cmd.Context(), id))
	})
	revoke := linkCommand(&cobra.Command{
		Use: "revoke CONTAINER LABEL", Short: "Revoke a link, and disconnect whoever uses the app by it",
		Example: `  kiosc link revoke Mice/App "Reviewer 2"`,
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, id string, args []string) error {
		link, err := c.findLink(cmd.Context(), id, args[0])
		if err != nil {
			return err
		}
		return c.RevokeShareLink(cmd.Context(), id, link)
	})
	cmd.AddCommand(newLinkCreate(), list, newLinkExtend(), revoke)
	return cmd
}

func newLinkCreate() *cobra.Command {
	var days, visitors int
	var password, review bool
	var terms string
	cmd := linkCommand(&cobra.Command{
		Use: "create CONTAINER LABEL", Short: "Make a link to a container's app, and print it",
		Long: "Makes a link by which people without an account can open a container's app, and nothing else. The\n" +
			"label says for whom it is. The link is printed once and can't be had again.\n\n" +
			"With --review, visitors don't learn from Kiosc whose the app is, and you learn only how many came on which\n" +
			"day. They can't start the app, so leave it running.",
		Example: "  kiosc link create Mice/App \"Reviewer 2\" --days 30 --password < password-file",
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, id string, args []string) error {
		in := client.ShareLinkInput{
			Label:       args[0],
			Days:        days,
			MaxVisitors: client.Set(visitors),
			Review:      review,
			Terms:       terms,
		}
		if password {
			line, err := readSecretLine(cmd)
			if err != nil {
				return fmt.Errorf("reading the password: %w", err)
			}
			in.Password = line
		}
		made, err := c.CreateShareLink(cmd.Context(), id, in)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(cmd.OutOrStdout(), made.Link)
		return err
	})
	cmd.Flags().Var(wholeDays(&days, 7), "days", "days that the link is valid")
	cmd.Flags().IntVar(&visitors, "visitors", 10, "how many can use it at a time")
	cmd.Flags().BoolVar(&password, "password", false, "ask visitors for a password, the first line of standard input")
	cmd.Flags().BoolVar(&review, "review", false, "make it for an anonymous review")
	cmd.Flags().StringVar(&terms, "terms", "", "a text that visitors have to accept")
	return cmd
}

// linkCommand completes a command about the links to the container that its first argument names. id is its UUID,
// args are the further arguments.
func linkCommand(cmd *cobra.Command,
	do func(cmd *cobra.Command, c *connection, id string, args []string) error) *cobra.Command {
	return overREST(cmd, func(cmd *cobra.Command, c *connection, args []string) error {
		ids, err := c.findContainers(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return do(cmd, c, ids[0], args[1:])
	})
}

func showLinks(w io.Writer, all []client.ShareLink) error {
	var rows [][]string
	for _, l := range all {
		visitors, used := fmt.Sprintf("%d/%d", l.Visitors, l.MaxVisitors), "never"
		if l.DateUsed != nil {
			used = ago(&l.DateUsed.Time, time.Now())
		}
		if l.Review {
			visits := 0
			for _, day := range l.Visits {
				visits += day.Visits
			}
			visitors, used = fmt.Sprintf("%d before today", visits), "not told"
		}
		rows = append(rows, []string{l.Label, visitors, used, l.Issuer, clock(l.DateExpire.Time)})
	}
	return table(w, "FOR | VISITORS | LAST USED | MADE BY | VALID UNTIL", rows)
}
