package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	"kiosc/manager/client"
)

func newDocker() *cobra.Command {
	cmd := &cobra.Command{Use: "docker", Short: "Manage images and volumes on Docker hosts"}
	cmd.AddCommand(newDockerList(), newDockerPrune())
	return cmd
}

const dockerHead = "NODE | KIND | NAME | SIZE | USED BY | NOTE"

func newDockerList() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use: "ls [NODE]", Short: "List images and volumes on Docker hosts",
		Long: "Lists the images, volumes and writable layers on one or all Docker hosts, with their size and what " +
			"uses them. --json also includes Docker containers and networks.",
		Example: "  kiosc docker ls\n  kiosc docker ls docker1 --json",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return output(cmd, &admin, showDocker)(admin.DockerHosts(cmd.Context()))
			}
			return output(cmd, &admin, func(w io.Writer, host client.DockerHost) error {
				return showDocker(w, []client.DockerHost{host})
			})(admin.DockerHost(cmd.Context(), args[0]))
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	return cmd
}

func showDocker(w io.Writer, all []client.DockerHost) error {
	var rows [][]string
	for _, host := range all {
		if host.Error != "" {
			rows = append(rows, []string{host.Name, "-", "-", "-", "-", host.Error})
		}
		for _, i := range host.Images {
			rows = append(rows, []string{host.Name, "image", i.Title(), sizeText(&i.Size),
				users(i.UsedBy, i.Used), orDash(i.Note)})
		}
		for _, v := range host.Volumes {
			rows = append(rows, []string{host.Name, "volume", v.Name, sizeText(v.Size),
				users(v.UsedBy, v.Used), orDash(v.Note)})
		}
		for _, l := range host.Layers {
			rows = append(rows, []string{host.Name, "layer", l.Instance, sizeText(&l.Size), orDash(l.Owner),
				"Files outside volumes of the app " + l.Project + " / " + l.Container + "."})
		}
	}
	return table(w, dockerHead, rows)
}

// shownUsers is how many of those that use something a table names.
const shownUsers = 3

// users names the first of those that use something.
func users(names []string, n int) string {
	names = names[:min(len(names), shownUsers)]
	text := strings.Join(names, ", ")
	if more := n - len(names); more > 0 {
		text = strings.TrimSpace(fmt.Sprint(text, " +", more))
	}
	return orDash(text)
}

const prunedHead = "KIND | NAME | SIZE | RESULT"

func newDockerPrune() *cobra.Command {
	var admin connection
	var remove bool
	cmd := &cobra.Command{
		Use:   "prune NODE",
		Short: "Remove unused images and volumes from a Docker host",
		Long: "Lists the images that no app or Docker container uses, and the unused anonymous volumes. With " +
			"--remove, it permanently removes up to " + fmt.Sprint(client.MaxPrune) + " of them per run. Named " +
			"volumes may contain user data, so remove those individually in the administration pages.\n\n" +
			"The exit code is 1 if an image or volume could not be removed.",
		Example: "  kiosc docker prune docker1\n  kiosc docker prune docker1 --remove",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := admin.Prune(cmd.Context(), args[0], client.PruneInput{Unused: true, DryRun: !remove})
			if err != nil {
				return err
			}
			return showPruned(cmd.OutOrStdout(), admin.response, out, admin.asJSON)
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	cmd.Flags().BoolVar(&remove, "remove", false, "remove them instead of only listing them")
	return cmd
}

// showPruned ends with an error where something was refused.
func showPruned(w io.Writer, raw json.RawMessage, out client.PruneResult, asJSON bool) error {
	var rows [][]string
	refused := 0
	for _, one := range out.Results {
		result := "would be removed"
		switch {
		case one.Removed:
			result = "removed"
		case one.Detail != "":
			result = "REFUSED: " + one.Detail
			refused++
		}
		rows = append(rows, []string{one.Kind, one.Name, sizeText(one.Size), result})
	}
	var err error
	switch {
	case asJSON:
		err = printJSON(w, raw)
	case len(rows) == 0:
		_, err = fmt.Fprintln(w, "Nothing to remove.")
	default:
		err = table(w, prunedHead, rows)
	}
	if err == nil && refused > 0 {
		err = fmt.Errorf("%d of %d items could not be removed", refused, len(rows))
	}
	return err
}

func sizeText(size *int64) string {
	if size == nil {
		return "size unknown"
	}
	return human.Bytes(*size)
}
