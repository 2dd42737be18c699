package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newVolumeRemove() *cobra.Command {
	var force, kept bool
	var conflict string
	cmd := volumeCommand(&cobra.Command{
		Use:   "rm PROJECT VOLUME",
		Short: "Delete a volume or a conflict",
		Long: "Deletes a volume that no running instance uses. Apps that mount it get an empty volume at their " +
			"next start. Its files are kept until they have a final snapshot, from which \"kiosc volume restore\" " +
			"can recover them for a limited time. Without --force, the command only reports what would happen.\n\n" +
			"With --conflict, it permanently discards the copy on that host and keeps the volume.\n\n" +
			"With --kept, it permanently discards the files of a deleted volume whose final snapshot keeps failing.",
		Example: "  kiosc volume rm Mice course --force\n  kiosc volume rm Mice course --conflict host-2 --force",
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, ref volumeRef, _ []string) error {
		v, err := c.Volume(cmd.Context(), ref.project, ref.name)
		switch {
		case err != nil:
			return err
		case kept:
			return c.discardKept(cmd.Context(), v, force)
		case conflict != "" && !force:
			return fmt.Errorf("this would permanently discard the copy of %s on %s; add --force to continue",
				plain(v.Name), plain(conflict))
		case conflict != "":
			return c.DiscardVolumeConflict(cmd.Context(), ref.project, ref.name, conflict)
		case force:
			return output(cmd, c, showRemoval)(c.DeleteVolume(cmd.Context(), ref.project, ref.name))
		case v.Status == client.VolumeDeleted:
			return fmt.Errorf("%s is already %s", plain(v.Name), volumeStatus(v))
		case v.FinalSnapshot:
			return fmt.Errorf("this would take a final snapshot of %s and then delete it; add --force to continue",
				plain(v.Name))
		case v.LatestSnapshot == nil:
			return fmt.Errorf("this would delete %s, which has no snapshot to recover it from; add --force to continue",
				plain(v.Name))
		}
		return fmt.Errorf("this would delete %s, whose recovery point was taken %s; add --force to continue",
			plain(v.Name), snapshotAge(v.LatestSnapshot))
	})
	cmd.Flags().BoolVar(&force, "force", false, "confirm the deletion")
	cmd.Flags().StringVar(&conflict, "conflict", "", "discard the conflicting copy on this Docker host instead")
	cmd.Flags().BoolVar(&kept, "kept", false, "discard a deleted volume's kept files without a final snapshot instead")
	cmd.MarkFlagsMutuallyExclusive("conflict", "kept")
	return cmd
}

func (c *connection) discardKept(ctx context.Context, v client.Volume, force bool) error {
	if len(v.Kept) == 0 {
		return fmt.Errorf("no files of a deleted volume named %s are waiting for a final snapshot", plain(v.Name))
	}
	if !force {
		return fmt.Errorf("this would permanently discard the files of the deleted volume %s, which have no final "+
			"snapshot; add --force to continue", plain(v.Name))
	}
	for _, kept := range v.Kept {
		if err := c.DiscardVolumeConflict(ctx, v.Project, v.Name, kept.HostID); err != nil {
			return err
		}
	}
	return nil
}

func showRemoval(w io.Writer, r client.VolumeRemoval) (err error) {
	if r.Kept {
		_, err = fmt.Fprintln(w, strings.TrimSpace("The volume was deleted, but its files are kept until they have a "+
			"final snapshot. "+plain(r.Problem)))
		return err
	}
	if r.Snapshot == nil || r.RecoverableUntil == nil {
		_, err = fmt.Fprintln(w, "The volume was deleted. It cannot be recovered.")
		return err
	}
	_, err = fmt.Fprintf(w, "The volume was deleted. Until %s, \"kiosc volume restore\" can recover it from its "+
		"recovery point.\n", clock(*r.RecoverableUntil))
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
