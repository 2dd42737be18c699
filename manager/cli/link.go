package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newLink() *cobra.Command {
	cmd := &cobra.Command{Use: "link", Short: "Manage share links for people without an account"}
	list := linkCommand(&cobra.Command{
		Use:   "ls APP",
		Short: "List an app's share links",
		Args:  cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, id string, _ []string) error {
		return output(cmd, c, showLinks)(c.ShareLinks(cmd.Context(), id))
	})
	revoke := linkCommand(&cobra.Command{
		Use: "revoke APP LABEL", Short: "Revoke a share link and disconnect its visitors",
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
		Use: "create APP LABEL", Short: "Create a share link",
		Long: "Creates a link that opens one app without an account. Use LABEL to note who it is for. The link is " +
			"printed only once.\n\n" +
			"With --review, Kiosc's pages don't identify the app's owner, and you see only the number of visits per " +
			"day. Reviewers can't start the app, so keep it running. Kiosc does that for a published version.",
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
	cmd.Flags().Var(wholeDays(&days, 7), "days", "number of days until the link expires")
	cmd.Flags().IntVar(&visitors, "visitors", 10, "maximum number of concurrent visitors")
	cmd.Flags().BoolVar(&password, "password", false, "require a password, read from the first line of standard input")
	cmd.Flags().BoolVar(&review, "review", false, "create a review link for anonymous peer review")
	cmd.Flags().StringVar(&terms, "terms", "", "terms that visitors must accept")
	return cmd
}

// linkCommand completes a command about the links to the container that its first argument names, or to a version of
// it. id is its UUID, args are the further arguments.
func linkCommand(cmd *cobra.Command,
	do func(cmd *cobra.Command, c *connection, id string, args []string) error) *cobra.Command {
	version := cmd.Flags().String("version", "", "use the app's published version with this `name`")
	return overREST(cmd, func(cmd *cobra.Command, c *connection, args []string) error {
		if cmd.Flags().Changed("version") {
			v, err := c.findVersion(cmd.Context(), args[0], *version)
			if err != nil {
				return err
			}
			if v.Withdrawal != nil {
				return fmt.Errorf("the version %s was withdrawn, which has ended its links", v.Name)
			}
			return do(cmd, c, v.UUID, args[1:])
		}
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
			visitors, used = fmt.Sprintf("%d before today", visits), "hidden"
		}
		rows = append(rows, []string{l.Label, visitors, used, l.Issuer, clock(l.DateExpire.Time)})
	}
	return table(w, "FOR | VISITORS | LAST USED | CREATED BY | VALID UNTIL", rows)
}
