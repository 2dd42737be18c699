package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newNotice() *cobra.Command {
	cmd := &cobra.Command{Use: "notice", Short: "Read your notices, and see whether they arrive"}
	cmd.AddCommand(
		overREST(&cobra.Command{
			Use: "ls", Short: "List your notices, the newest first",
			Long: "Lists what has happened to your apps, and for administrators to the site. It needs KIOSC_TOKEN:\n" +
				"operators on a manager's machine are no users and have none.",
			Args: cobra.NoArgs,
		}, func(cmd *cobra.Command, c *connection, _ []string) error {
			return output(cmd, c, showNotices)(c.Notifications(cmd.Context()))
		}),
		overREST(&cobra.Command{
			Use: "read", Short: "Mark all your notices as read", Args: cobra.NoArgs,
		}, func(cmd *cobra.Command, c *connection, _ []string) error {
			all, err := c.Notifications(cmd.Context())
			if err != nil {
				return err
			}
			ids := make([]string, len(all))
			for i := range all {
				ids[i] = all[i].ID
			}
			_, err = c.MarkNotificationsRead(cmd.Context(), client.MarkReadInput{IDs: ids})
			return err
		}),
		overREST(&cobra.Command{
			Use: "test", Short: "Send a test notice to yourself and to the webhook", Args: cobra.NoArgs,
		}, func(cmd *cobra.Command, c *connection, _ []string) error {
			return c.SendTestNotification(cmd.Context())
		}),
	)
	return cmd
}

func showNotices(w io.Writer, all []client.Notification) error {
	for _, n := range all {
		mark := " "
		if !n.Read {
			mark = "*"
		}
		if _, err := fmt.Fprintf(w, "%s %s  %s\n  %s\n", mark, n.At.Local().Format(time.DateTime), n.Title,
			n.Text); err != nil {
			return err
		}
	}
	return nil
}
