package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newVolumeRemove() *cobra.Command {
	var force bool
	var conflict string
	cmd := volumeCommand(&cobra.Command{
		Use:   "rm PROJECT VOLUME",
		Short: "Delete a volume or a conflict",
		Long: "Deletes a volume that no running instance uses. Containers that mount it get an empty volume at their " +
			"next start. If it has snapshots, you can recover it for a limited time with \"kiosc volume restore\". " +
			"Without --force, the command only reports what would happen.\n\n" +
			"With --conflict, it permanently discards the copy on that host and keeps the volume.",
		Example: "  kiosc volume rm Mice course --force\n  kiosc volume rm Mice course --conflict host-2 --force",
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, ref volumeRef, _ []string) error {
		v, err := c.Volume(cmd.Context(), ref.project, ref.name)
		switch {
		case err != nil:
			return err
		case conflict != "" && !force:
			return fmt.Errorf("this would permanently discard the copy of %s on %s; add --force to continue",
				plain(v.Name), plain(conflict))
		case conflict != "":
			return c.DiscardVolumeConflict(cmd.Context(), ref.project, ref.name, conflict)
		case force:
			return output(cmd, c, showRemoval)(c.DeleteVolume(cmd.Context(), ref.project, ref.name))
		case v.Status == client.VolumeDeleted:
			return fmt.Errorf("%s is already %s", plain(v.Name), volumeStatus(v))
		case v.LatestSnapshot == nil:
			return fmt.Errorf("this would delete %s, which has no snapshot to recover it from; add --force to continue",
				plain(v.Name))
		}
		return fmt.Errorf("this would delete %s, whose latest snapshot was taken %s; add --force to continue",
			plain(v.Name), snapshotAge(v.LatestSnapshot))
	})
	cmd.Flags().BoolVar(&force, "force", false, "confirm the deletion")
	cmd.Flags().StringVar(&conflict, "conflict", "", "discard the conflicting copy on this Docker host instead")
	return cmd
}

func showRemoval(w io.Writer, r client.VolumeRemoval) (err error) {
	if r.Snapshot == nil || r.RecoverableUntil == nil {
		_, err = fmt.Fprintln(w, "The volume was deleted. It cannot be recovered.")
		return err
	}
	_, err = fmt.Fprintf(w, "The volume was deleted. Until %s, \"kiosc volume restore\" can recover it from its "+
		"last snapshot.\n", clock(*r.RecoverableUntil))
	return err
}

func newVolumeErase() *cobra.Command {
	var in client.EraseVolumesInput
	cmd := overREST(&cobra.Command{
		Use:   "erase USER",
		Short: "Permanently erase a departed user's volumes and snapshots",
		Long: "Erases the personal volumes of a deactivated user in all projects, with their conflicts and\n" +
			"snapshots. No backup can recover them. A Docker host that is down erases its copies when it\n" +
			"returns. USER can also be the owner_id of a visitor whose share link is revoked. Without\n" +
			"--force, the command only lists the volumes.",
		Example: "  kiosc volume erase ana\n  kiosc volume erase ana --force",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		all, err := c.EraseVolumes(cmd.Context(), args[0], in)
		switch err = output(cmd, c, listVolumes)(all, err); {
		case err != nil:
			return err
		case len(all) == 0:
			fmt.Fprintln(cmd.ErrOrStderr(), "The user has no volumes or snapshots.")
		case !in.Erase:
			return errors.New("nothing was erased; add --force to erase these volumes and their snapshots permanently")
		default:
			fmt.Fprintln(cmd.ErrOrStderr(), "These volumes and their snapshots were erased. Docker hosts that are "+
				"down erase their copies when they return.")
		}
		return nil
	})
	cmd.Flags().BoolVar(&in.Erase, "force", false, "confirm the erasure")
	return cmd
}
