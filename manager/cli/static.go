package cli

import (
	"cmp"
	"os"

	"github.com/spf13/cobra"

	"kiosc/manager/cli/static"
)

// newStatic is the entrypoint of spec.StaticImage.
func newStatic() *cobra.Command {
	return &cobra.Command{
		Use:    "static",
		Short:  "Serve the files of the working directory",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return static.Serve(cmd.Context(), ":"+cmp.Or(os.Getenv("CONTAINER_PORT"), "8080"), os.Getenv("MAIN_FILE"),
				rawOutput(cmd))
		},
	}
}
