package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newAnnouncement() *cobra.Command {
	cmd := &cobra.Command{Use: "announcement", Short: "Manage site-wide announcements"}
	list := overREST(&cobra.Command{
		Use: "ls", Short: "List active announcements", Args: cobra.NoArgs,
	}, func(cmd *cobra.Command, c *connection, _ []string) error {
		return output(cmd, c, showAnnouncements)(c.Announcements(cmd.Context()))
	})
	remove := overREST(&cobra.Command{
		Use: "rm MESSAGE|UUID", Short: "Remove an announcement",
		Example: "  kiosc announcement rm \"Maintenance tonight at 20:00.\"",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		all, err := c.Announcements(cmd.Context())
		if err != nil {
			return err
		}
		for _, a := range all {
			if a.Message == args[0] || a.ID == args[0] {
				return c.DeleteAnnouncement(cmd.Context(), a.ID)
			}
		}
		return fmt.Errorf("announcement %q not found; see \"kiosc announcement ls\"", args[0])
	})
	cmd.AddCommand(newAnnouncementAdd(), list, remove)
	return cmd
}

func newAnnouncementAdd() *cobra.Command {
	var in client.AnnouncementInput
	cmd := overREST(&cobra.Command{
		Use: "add MESSAGE", Short: "Add an announcement",
		Long:    "Shows a message on every page until it expires or the user dismisses it.",
		Example: "  kiosc announcement add \"Maintenance tonight at 20:00.\" --days 1 --public",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		in.Message = args[0]
		return output(cmd, c, func(w io.Writer, made client.Announcement) error {
			return showAnnouncements(w, []client.Announcement{made})
		})(c.CreateAnnouncement(cmd.Context(), in))
	})
	cmd.Flags().Var(wholeDays(&in.Days, 0), "days", "number of days to show it; 0 for no expiry")
	cmd.Flags().BoolVar(&in.Public, "public", false, "also show it to people who are not logged in")
	cmd.Flags().BoolVar(&in.Mail, "mail", false, "also email it to all users")
	return cmd
}

func showAnnouncements(w io.Writer, all []client.Announcement) error {
	var rows [][]string
	for _, a := range all {
		ends, who := "never", "users"
		if a.Expires != nil {
			ends = a.Expires.Local().Format(time.DateTime)
		}
		if a.Public {
			who = "everybody"
		}
		rows = append(rows, []string{short(a.ID), who, ends, a.Message})
	}
	return table(w, "UUID | FOR | ENDS | MESSAGE", rows)
}
