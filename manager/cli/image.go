package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	"kiosc/manager/client"
)

func newImage() *cobra.Command {
	cmd := &cobra.Command{Use: "image", Short: "Push and manage a project's images"}
	list := overREST(&cobra.Command{
		Use:   "ls PROJECT",
		Short: "List the pushed and archived images of a project",
		Args:  cobra.ExactArgs(1),
	}, removeAndListImages)
	remove := overREST(&cobra.Command{
		Use: "rm PROJECT NAME|ID…", Short: "Remove pushed images that no app uses",
		Long:    "Removes a name with all its images, or one image by its ID, and lists the remaining images.",
		Example: "  kiosc image rm Mice my-app:1.0",
		Args:    cobra.MinimumNArgs(2),
	}, removeAndListImages)
	cmd.AddCommand(newImagePush(), list, remove)
	return cmd
}

func removeAndListImages(cmd *cobra.Command, c *connection, args []string) error {
	p, err := c.findProject(cmd.Context(), args[0])
	if err != nil {
		return err
	}
	for _, image := range args[1:] {
		if err := c.DeleteImage(cmd.Context(), p.UUID, image); err != nil {
			return fmt.Errorf("%s: %w", image, err)
		}
	}
	return output(cmd, c, showImages)(c.Images(cmd.Context(), p.UUID))
}

func showImages(w io.Writer, all []client.Image) error {
	var rows [][]string
	for _, i := range all {
		source := "archived"
		if i.Current {
			source = "pushed"
		} else if i.Pushed {
			source = "earlier push"
		}
		rows = append(rows, []string{i.Name, human.ID(i.ID), markUnprotected(source, i.Unprotected), i.Platform,
			human.Bytes(i.Size), clock(i.Created.Time), orDash(i.UsedBy)})
	}
	err := table(w, "NAME | ID | SOURCE | PLATFORM | SIZE | CREATED | USED BY", rows)
	for _, i := range all {
		if i.Unprotected != "" {
			fmt.Fprintf(w, "\n%s: %s\n", human.ID(i.ID), plain(i.Unprotected))
		}
	}
	return err
}

// markUnprotected extends a table cell if there is a reason.
func markUnprotected(cell, reason string) string {
	if reason != "" {
		return cell + " (unprotected)"
	}
	return cell
}
