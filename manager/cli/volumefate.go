package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

// reportFates says on standard error what a deletion does to volumes. It promises no recovery, because the final
// snapshots are yet to be taken.
func reportFates(cmd *cobra.Command, fates []client.VolumeFate) {
	for _, v := range fates {
		text := "The volume %s is kept.\n"
		switch v.Fate {
		case client.FateFinalSnapshot:
			text = "The volume %s is deleted once it has a final snapshot; see \"kiosc volume ls --deleted\".\n"
		case client.FateDeleted:
			text = "Warning: the volume %s is deleted without a final snapshot. Files that are in no snapshot are " +
				"deleted permanently.\n"
		}
		fmt.Fprintf(cmd.ErrOrStderr(), text, plain(v.Name))
	}
}

// projectFates returns what deleting a project does to its volumes. It is empty if they cannot be listed, which must
// not prevent the deletion.
func (c *connection) projectFates(ctx context.Context, p project) (fates []client.VolumeFate) {
	if p.Type != "PROJECT" {
		return nil
	}
	all, _ := c.Volumes(ctx, client.VolumeFilter{Project: p.UUID})
	for _, v := range all {
		one := client.VolumeFate{Name: volumePattern(v), Fate: client.FateDeleted}
		switch {
		case v.Personal:
			one.Name, one.Fate = one.Name+" of "+v.Owner, client.FateKept
		case len(v.Containers) == 0 && v.Status != client.VolumeLost:
			one.Fate = client.FateKept
		case v.FinalSnapshot:
			one.Fate = client.FateFinalSnapshot
		}
		fates = append(fates, one)
	}
	return fates
}
