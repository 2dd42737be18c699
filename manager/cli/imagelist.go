package cli

import (
	"cmp"
	"fmt"
	"io"

	"kiosc/manager/client"

	"github.com/spf13/cobra"
)

func newImageAllowList() *cobra.Command {
	cmd := &cobra.Command{Use: "image-allow-list", Short: "Restrict which images can run"}
	cmd.AddCommand(newImageAllowListShow(), newImageAllowListSet())
	return cmd
}

func newImageAllowListShow() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use: "ls", Short: "List allowed image patterns",
		Long: "Lists the patterns of allowed images. If there are none, all images are allowed. It also lists " +
			"apps whose image is no longer allowed: they keep running, but can't be started again.",
		Example: "  kiosc image-allow-list ls",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return outputImageAllowList(cmd, &admin)(admin.ImageAllowList(cmd.Context()))
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	return cmd
}

// outputImageAllowList keeps its note out of the table, which scripts read.
func outputImageAllowList(cmd *cobra.Command, c *connection) func(client.ImageAllowList, error) error {
	return output(cmd, c, func(w io.Writer, list client.ImageAllowList) error {
		if list.AllowPushed {
			defer fmt.Fprintln(cmd.ErrOrStderr(), "Pushed and imported images are allowed under these names.")
		} else if len(list.Patterns) > 0 {
			defer fmt.Fprintln(cmd.ErrOrStderr(), "Pushed and imported images are not allowed; see --allow-pushed "+
				"of \"kiosc image-allow-list set\".")
		}
		return showImageAllowList(w, list)
	})
}

func showImageAllowList(w io.Writer, list client.ImageAllowList) error {
	if len(list.Patterns) == 0 {
		_, err := fmt.Fprintln(w, "All images are allowed.")
		return err
	}
	var rows [][]string
	for _, p := range list.Patterns {
		rows = append(rows, []string{p})
	}
	if err := table(w, "PATTERN", rows); err != nil || len(list.NotAllowed) == 0 {
		return err
	}
	rows = nil
	for _, c := range list.NotAllowed {
		rows = append(rows, []string{c.ProjectTitle, c.Title, c.ID, markPushed(c.Image, c.Pushed),
			cmp.Or(c.AppStatus, c.State)})
	}
	if _, err := fmt.Fprintln(w, "\nNo longer allowed:"); err != nil {
		return err
	}
	return table(w, "PROJECT | TITLE | UUID | IMAGE | STATE", rows)
}

func newImageAllowListSet() *cobra.Command {
	var admin connection
	var all, allowPushed bool
	cmd := &cobra.Command{
		Use: "set PATTERN... | --all", Short: "Replace the allowed image patterns",
		Long: "Replaces the allow list. Each app's image must match one pattern. Running apps are not " +
			"affected.\n\n" +
			"* matches any characters except /, and ** matches any characters. A name without a registry refers to " +
			"Docker Hub, and a pattern without a tag matches all tags.\n\n" +
			"Whoever pushes an image or imports a published version chooses the image's name, so the list rejects " +
			"both unless you use --allow-pushed. Without patterns, that flag keeps the current ones.",
		Example: "  kiosc image-allow-list set 'registry.example.org/**' 'rocker/*' 'nginx:1.*'\n  kiosc " +
			"image-allow-list set --allow-pushed\n  kiosc image-allow-list set --all",
		RunE: func(cmd *cobra.Command, patterns []string) error {
			in := client.ImageAllowListInput{Patterns: append([]string{}, patterns...)}
			if cmd.Flags().Changed("allow-pushed") {
				in.AllowPushed = &allowPushed
			}
			switch {
			case !all && len(patterns) == 0 && in.AllowPushed != nil:
				current, err := admin.ImageAllowList(cmd.Context())
				if err != nil {
					return err
				}
				if in.Patterns = current.Patterns; len(in.Patterns) == 0 {
					return wrongUsage("the site has no allow list, so it accepts all images; specify patterns")
				}
			case all == (len(patterns) > 0):
				return wrongUsage("specify either patterns or --all to allow all images")
			}
			return outputImageAllowList(cmd, &admin)(admin.SetImageAllowList(cmd.Context(), in))
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	cmd.Flags().BoolVar(&all, "all", false, "clear the list and allow all images")
	cmd.Flags().BoolVar(&allowPushed, "allow-pushed", false,
		"also allow pushed and imported images with a matching name; --allow-pushed=false forbids them again")
	cmd.MarkFlagsMutuallyExclusive("all", "allow-pushed")
	return cmd
}
