package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newNotice() *cobra.Command {
	cmd := &cobra.Command{Use: "notice", Short: "Read and test notifications"}
	cmd.AddCommand(
		overREST(&cobra.Command{
			Use: "ls", Short: "List your notifications, newest first",
			Long: "Lists notifications about your apps and, for administrators, about the site. It requires \"kiosc " +
				"login\" or KIOSC_TOKEN, because the admin socket has no user.",
			Args: cobra.NoArgs,
		}, func(cmd *cobra.Command, c *connection, _ []string) error {
			return output(cmd, c, showNotices)(c.Notifications(cmd.Context()))
		}),
		overREST(&cobra.Command{
			Use: "read", Short: "Mark all your notifications as read", Args: cobra.NoArgs,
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
			Use: "test", Short: "Send a test notification to yourself and the webhook", Args: cobra.NoArgs,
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
