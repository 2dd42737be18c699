package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	"kiosc/cluster/spec"
	"kiosc/manager/client"
)

func newContainerHistory() *cobra.Command {
	var number uint64
	cmd := overREST(&cobra.Command{
		Use: "history APP", Short: "List the revisions of an app",
		Long: "Lists an app's revisions with their changes, newest first. With --revision, it shows the\n" +
			"settings of one revision. Use \"kiosc app diff\" for details, and \"kiosc app rollback\" to restore one.",
		Example: "  kiosc app history Mice/App\n" +
			"  kiosc app history Mice/App --revision 2 --json | kiosc app update Mice/App --from -",
		Args: cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		ids, err := c.findContainers(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		all, err := c.ContainerHistory(cmd.Context(), ids[0])
		if err != nil || number == 0 {
			return output(cmd, c, showHistory)(all, err)
		}
		for i, v := range all {
			if v.Version == number {
				return show(cmd, c, v.Spec, c.responseItems()[i], func(w io.Writer, s client.Spec) error {
					return table(w, "FIELD | VALUE", specRows(s))
				})
			}
		}
		return fmt.Errorf("revision %d of %s not found; see \"kiosc app history\"", number, args[0])
	})
	cmd.Flags().Uint64Var(&number, "revision", 0, "show the settings of this revision")
	cmd.Flags().Uint64Var(&number, "version", 0, "same as --revision")
	cmd.Flags().Lookup("version").Hidden = true
	return cmd
}

func showHistory(w io.Writer, all []client.ContainerVersion) error {
	var rows [][]string
	for _, v := range all {
		changed := slices.Clone(v.Changed)
		if at := slices.Index(changed, "bundle"); at >= 0 && v.Changes != nil && v.Changes.FileCount > 0 {
			changed = slices.Delete(changed, at, at+1)
		} else if at >= 0 {
			changed[at] = "code"
		}
		changed = append(changed, changesInBrief(v.Changes)...)
		if v.Failed {
			changed = append(changed, "deployment failed")
		}
		if v.Restores != nil {
			changed = append([]string{fmt.Sprint("rollback to ", *v.Restores)}, changed...)
		}
		rows = append(rows, []string{strconv.FormatUint(v.Version, 10), clock(v.Date.Time), orDash(orEmpty(v.User)),
			orDash(strings.Join(changed, ", ")), markPushed(revisionImage(v), v.ImagePushed),
			orDash(orEmpty(v.Message))})
	}
	return table(w, "REVISION | DATE | USER | CHANGED | IMAGE | MESSAGE", rows)
}

func revisionImage(v client.ContainerVersion) string {
	image := spec.ImageName(v.Repository, v.Tag)
	if image == spec.StaticImage {
		return "built-in file server"
	}
	if digest := cmp.Or(v.ImageDigest, v.ImageID); digest != nil {
		image += " " + human.ID(*digest)
	}
	return image
}
