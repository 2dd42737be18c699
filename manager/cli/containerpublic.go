package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newMakePublic() *cobra.Command {
	var visitors int
	var terms string
	cmd := overREST(&cobra.Command{
		Use: "make-public APP [NAME]", Short: "Let anyone open a published version",
		Long: "Lets anyone open the version's permanent URL without an account, and use everything that the app " +
			"exposes. Only the project's owner can do this, and only if the site allows public versions. Run it " +
			"again to change the limits, which disconnects the current visitors. Specify the app and the version's " +
			"name, or only the version's UUID.",
		Example: "  kiosc app make-public Mice/App v1 --visitors 30 --terms \"Cite our paper.\"",
		Args:    cobra.RangeArgs(1, 2),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		v, err := c.findVersion(cmd.Context(), args[0], strings.Join(args[1:], ""))
		if err != nil {
			return err
		}
		now, err := c.PublicAccess(cmd.Context(), v.UUID)
		if err != nil {
			return err
		}
		if now.Public && !cmd.Flags().Changed("visitors") {
			visitors = now.MaxVisitors
		}
		if !cmd.Flags().Changed("terms") {
			terms = now.Terms
		}
		show := func(w io.Writer, p client.PublicAccess) error {
			_, err := fmt.Fprintf(w, "%s is public, for up to %d concurrent visitors.\n%s\n", plain(p.Title),
				p.MaxVisitors, p.URL)
			return err
		}
		in := client.PublicAccessInput{MaxVisitors: client.Set(visitors), Terms: terms}
		return output(cmd, c, show)(c.MakePublic(cmd.Context(), v.UUID, in))
	})
	cmd.Flags().IntVar(&visitors, "visitors", 10, "maximum number of concurrent visitors")
	cmd.Flags().StringVar(&terms, "terms", "", "terms that visitors must accept")
	return cmd
}

func newMakePrivate() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "make-private APP [NAME]", Short: "End public access to a published version",
		Long:    "Disconnects the version's public visitors. Members and share links keep their access.",
		Example: "  kiosc app make-private Mice/App v1",
		Args:    cobra.RangeArgs(1, 2),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		v, err := c.findVersion(cmd.Context(), args[0], strings.Join(args[1:], ""))
		if err == nil {
			err = c.MakePrivate(cmd.Context(), v.UUID)
		}
		if err != nil {
			return err
		}
		show := func(w io.Writer, p client.PublicAccess) error {
			_, err := fmt.Fprintf(w, "%s is private.\n", plain(p.Title))
			return err
		}
		return output(cmd, c, show)(c.PublicAccess(cmd.Context(), v.UUID))
	})
}

func newPublicVersions() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "public-versions", Short: "List the site's public versions",
		Args: cobra.NoArgs,
	}, func(cmd *cobra.Command, c *connection, _ []string) error {
		return output(cmd, c, showPublicVersions)(c.PublicVersions(cmd.Context()))
	})
}

func showPublicVersions(w io.Writer, all []client.PublicAccess) error {
	var rows [][]string
	for _, p := range all {
		visitors := fmt.Sprintf("%d/%d", p.Visitors, p.MaxVisitors)
		if !p.Allowed {
			visitors = "disabled on this site"
		}
		rows = append(rows, []string{p.ProjectTitle, p.Title, visitors, p.Issuer, p.URL})
	}
	return table(w, "PROJECT | VERSION | VISITORS | MADE PUBLIC BY | URL", rows)
}
