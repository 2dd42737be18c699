package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newContainerMove() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "move APP PROJECT", Short: "Move a stopped app to another project",
		Long: "Moves an app with its URL, settings, revisions and log. Its share links are revoked. Volumes, small\n" +
			"files and registry credentials stay in the current project. To take a volume's files along, use\n" +
			"\"kiosc volume export\" and \"kiosc volume import\".",
		Example: "  kiosc app move Mice/App Rats",
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		ids, err := c.findContainers(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		target, err := c.findProject(cmd.Context(), args[1])
		if err != nil {
			return err
		}
		moved, err := c.MoveContainer(cmd.Context(), ids[0], client.MoveContainerInput{Project: target.UUID})
		if err == nil && len(moved.Volumes) > 0 {
			fmt.Fprintln(cmd.ErrOrStderr(), "Warning: the files in the app's volumes stay in the former project.")
		}
		return output(cmd, c, showContainer)(moved, err)
	})
}
