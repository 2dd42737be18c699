package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newLinkExtend() *cobra.Command {
	var days int
	cmd := linkCommand(&cobra.Command{
		Use:   "extend APP LABEL",
		Short: "Extend a share or review link",
		Long: "Sets a later expiry date for a link that is still valid. The link's URL does not change.\n" +
			"The site's maximum (KIOSC_SHARE_LINK_DAYS) applies to each extension, counted from today.",
		Example: `  kiosc link extend Mice/App "Reviewer 2" --days 30`,
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, id string, args []string) error {
		link, err := c.findLink(cmd.Context(), id, args[0])
		if err != nil {
			return err
		}
		show := func(w io.Writer, l client.ShareLink) error { return showLinks(w, []client.ShareLink{l}) }
		return output(cmd, c, show)(c.ExtendShareLink(cmd.Context(), id, link, client.ShareLinkExtension{Days: days}))
	})
	cmd.Flags().Var(wholeDays(&days, 30), "days", "number of days from today until the link expires")
	return cmd
}

// findLink returns the UUID of a container's link, given its label or UUID.
func (c *connection) findLink(ctx context.Context, container, name string) (string, error) {
	all, err := c.ShareLinks(ctx, container)
	if err != nil {
		return "", err
	}
	for _, l := range all {
		if l.Label == name || l.UUID == name {
			return l.UUID, nil
		}
	}
	return "", fmt.Errorf("no active link has the label %q; run \"kiosc link ls\" to list the links", name)
}
