package cli

import (
	"fmt"
	"io"

	"kiosc/manager/client"

	"github.com/spf13/cobra"
)

func newImageAllowList() *cobra.Command {
	cmd := &cobra.Command{Use: "image-allow-list", Short: "Manage the list of allowed images"}
	cmd.AddCommand(newImageAllowListShow(), newImageAllowListSet())
	return cmd
}

func newImageAllowListShow() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use: "ls", Short: "List the patterns, and containers whose image is no longer allowed",
		Long: "Lists the patterns of which each container's image must fit one; without any all images are\n" +
			"allowed. Below them are containers whose image was allowed once: those that run go on, but none\n" +
			"can be started.\n\n" + reachHelp,
		Example: "  kiosc image-allow-list ls --data-dir /var/lib/kiosc",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return output(cmd, &admin, showImageAllowList)(admin.ImageAllowList(cmd.Context()))
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	return cmd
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
		rows = append(rows, []string{c.ProjectTitle, c.Title, c.ID, c.Image, c.State})
	}
	if _, err := fmt.Fprintln(w, "\nNo longer allowed:"); err != nil {
		return err
	}
	return table(w, "PROJECT | TITLE | UUID | IMAGE | STATE", rows)
}

func newImageAllowListSet() *cobra.Command {
	var admin connection
	var all bool
	cmd := &cobra.Command{
		Use: "set PATTERN... | --all", Short: "Replace the patterns",
		Long: "Replaces the patterns of which each container's image must fit one. In a pattern * stands for\n" +
			"any characters but /, and ** for any. Names without a registry are Docker Hub's, as for Docker.\n" +
			"A pattern without a tag lets all tags through. With --all the list becomes empty, and all images\n" +
			"are allowed. What runs already goes on.\n\n" + reachHelp,
		Example: "  kiosc image-allow-list set 'registry.example.org/**' 'rocker/*' 'nginx:1.*'\n  kiosc " +
			"image-allow-list set --all",
		RunE: func(cmd *cobra.Command, patterns []string) error {
			if all == (len(patterns) > 0) {
				return wrongUsage("give the patterns, or --all to allow all images")
			}
			in := client.ImageAllowListInput{Patterns: append([]string{}, patterns...)}
			return output(cmd, &admin, showImageAllowList)(admin.SetImageAllowList(cmd.Context(), in))
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	cmd.Flags().BoolVar(&all, "all", false, "allow all images")
	return cmd
}
