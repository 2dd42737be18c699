package cli

import (
	"fmt"

	"github.com/spf13/cobra"
)

func newVolumeUse() *cobra.Command {
	var force bool
	cmd := volumeCommand(&cobra.Command{
		Use:   "use PROJECT VOLUME HOST",
		Short: "Use the copy of a volume on a Docker host",
		Long: "Makes the conflict on HOST the volume's current copy, and restarts its apps there. The former copy " +
			"becomes a conflict, so no files are lost. The chosen files then get a snapshot, which is the new " +
			"recovery point.\n\nIf Kiosc waits for a decision after the restore of a backup, HOST can also be the " +
			"volume's current host.",
		Example: "  kiosc volume use Mice course host-2 --force",
		Args:    cobra.ExactArgs(3),
	}, func(cmd *cobra.Command, c *connection, v volumeRef, args []string) error {
		if !force {
			return fmt.Errorf("this would restart the apps of %s with the copy on %s, and keep the other copies as "+
				"conflicts; add --force to continue", plain(v.name), plain(args[0]))
		}
		if err := c.UseVolumeCopy(cmd.Context(), v.project, v.name, args[0]); err != nil {
			return err
		}
		_, err := fmt.Fprintf(cmd.ErrOrStderr(), "The volume now uses the copy on %s. It has no recovery point until "+
			"its next snapshot.\n", plain(args[0]))
		return err
	})
	cmd.Flags().BoolVar(&force, "force", false, "confirm the change")
	return cmd
}
