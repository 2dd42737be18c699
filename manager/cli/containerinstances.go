package cli

import (
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newContainerInstances() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "instances APP", Short: "List the instances of an app",
		Long: "Lists an app's replicas, per-user instances or pooled instances. You can use an instance's UUID " +
			"in place of APP with \"logs\", \"restart\" and \"rm\".",
		Example: "  kiosc app instances Mice/Notebook",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		ids, err := c.findContainers(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return output(cmd, c, func(w io.Writer, all []client.Instance) error {
			var rows [][]string
			for _, one := range all {
				rows = append(rows, []string{one.UUID, statusText(one.Status, one.Readiness), orDash(orEmpty(one.Node)),
					orDash(orEmpty(one.User)), strconv.Itoa(one.Visitors)})
			}
			return table(w, "UUID | STATUS | NODE | OWNER | VISITORS", rows)
		})(c.Instances(cmd.Context(), ids[0]))
	})
}
