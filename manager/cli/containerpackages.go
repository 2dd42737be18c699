package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"kiosc/cluster/environment"
	"kiosc/cluster/environment/summary"
	"kiosc/manager/client"
)

func newContainerPackages() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "packages APP [REVISION]", Short: "List the installed packages of a deployed app",
		Long: "Lists the exact packages of a revision, by default the current one. For a published version, specify " +
			"its UUID.",
		Example: "  kiosc app packages Mice/App\n  kiosc app packages Mice/App 3 --json",
		Args:    cobra.RangeArgs(1, 2),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		revision, err := revisionArgument(args)
		if err != nil {
			return err
		}
		ids, err := c.findContainers(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return output(cmd, c, func(w io.Writer, list client.PackageList) error {
			return showPackages(w, cmd.ErrOrStderr(), list)
		})(c.Packages(cmd.Context(), ids[0], revision))
	})
}

func showPackages(w, log io.Writer, list client.PackageList) error {
	if !list.Recorded {
		_, err := fmt.Fprintf(log, "Revision %d has no package list. Kiosc records one when it installs packages.\n",
			list.Revision)
		return err
	}
	fmt.Fprintf(log, "Revision %d: %s\n", list.Revision, environmentInBrief(list))
	for _, warning := range list.Warnings {
		fmt.Fprintln(log, "Warning:", plain(warning))
	}
	var rows [][]string
	for _, p := range list.Packages {
		rows = append(rows, []string{p.Name, p.Version, p.Ecosystem, orDash(p.Source), orDash(orEmpty(p.Build))})
	}
	return table(w, "NAME | VERSION | ECOSYSTEM | SOURCE | BUILD", rows)
}

func environmentInBrief(list client.PackageList) string {
	text := fmt.Sprint(len(list.Packages), " packages")
	if len(list.Packages) == 1 {
		text = "1 package"
	}
	if list.Language != nil && list.Version != nil {
		text = plain(summary.Interpreter(environment.Ecosystem(*list.Language), *list.Version)) + " with " + text
	}
	return text
}
