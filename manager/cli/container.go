package cli

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newContainer() *cobra.Command {
	cmd := &cobra.Command{Use: "container", Short: "Manage containers"}
	cmd.AddCommand(newContainerList(), newContainerShow(), newContainerCreate(), newContainerUpdate(),
		newContainerLogs(), newContainerInstances(), newContainerHistory(), newContainerRollback(),
		newContainerOpen())
	cmd.AddCommand(newContainerActions()...)
	cmd.AddCommand(newContainerRemove(), newRemoveStopped(), newStopAll(), newStopUnused())
	return cmd
}

const sweptHead = "PROJECT | TITLE | UUID | STATE | RESULT"

// sweepCommand makes a command that acts on all containers of a kind. none is what it says where there are none.
func sweepCommand(cmd *cobra.Command, run func(*connection, context.Context) ([]client.CleanupResult, error),
	done, would, none string) *cobra.Command {
	var admin connection
	cmd.Args = cobra.NoArgs
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		all, err := run(&admin, cmd.Context())
		if err != nil {
			return err
		}
		refused := 0
		for _, one := range all {
			if one.Detail != "" {
				refused++
			}
		}
		if admin.asJSON {
			err = printJSON(cmd.OutOrStdout(), admin.response)
		} else {
			err = showSwept(cmd.OutOrStdout(), all, done, would, none)
		}
		if err == nil && refused > 0 {
			err = fmt.Errorf("%d of %d containers were refused or are still waited for; run the command again for "+
				"those", refused, len(all))
		}
		return err
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	return cmd
}

func showSwept(w io.Writer, all []client.CleanupResult, done, would, none string) error {
	if len(all) == 0 {
		_, err := fmt.Fprintln(w, none)
		return err
	}
	var rows [][]string
	for _, one := range all {
		result := would
		switch {
		case one.Done:
			result = done
		case one.Detail != "":
			result = "NOT " + strings.ToUpper(done) + ": " + one.Detail
		}
		if len(one.DeletedVolumes) > 0 {
			result += "; deletes volumes: " + strings.Join(one.DeletedVolumes, ", ")
		}
		if len(one.KeptVolumes) > 0 {
			result += "; keeps volumes: " + strings.Join(one.KeptVolumes, ", ")
		}
		rows = append(rows, []string{one.Project, one.Title, one.ID, one.State, result})
	}
	return table(w, sweptHead, rows)
}

const sweepHelp = "It waits 20 seconds for the Docker hosts, and tells of each container whether it is done; those\n" +
	"of a host that is away are done when it is back. It can be repeated safely. The exit code is 1\n" +
	"where something isn't done. With --json it prints a list of objects: sodar_uuid, title, project,\n" +
	"state (before), done, and detail, which says why not.\n\n" + reachHelp

func newRemoveStopped() *cobra.Command {
	var remove bool
	cmd := &cobra.Command{
		Use: "remove-stopped", Aliases: []string{"remove_stopped"}, Short: "Delete the stopped containers of all projects",
		Long: "Lists the containers of all projects in the state exited. With --remove they are deleted, with\n" +
			"their Docker containers and logs, and the volumes that no remaining container names. This can't\n" +
			"be undone. Personal volumes are kept. The list names both (deleted_volumes, kept_volumes).\n" + sweepHelp,
		Example: "  kiosc container remove-stopped\n  kiosc container remove-stopped --remove",
	}
	cmd.Flags().BoolVar(&remove, "remove", false, "delete them; without it they are only listed")
	run := func(c *connection, ctx context.Context) ([]client.CleanupResult, error) {
		return c.RemoveStopped(ctx, client.RemoveStoppedInput{Remove: remove})
	}
	return sweepCommand(cmd, run, "removed", "would be removed",
		"No container has exited; there is nothing to remove.")
}

func newStopAll() *cobra.Command {
	return sweepCommand(&cobra.Command{
		Use: "stop-all", Aliases: []string{"stop_all"}, Short: "Stop all containers",
		Long:    "Stops the containers of all projects that run, are paused, or are about to run.\n" + sweepHelp,
		Example: "  kiosc container stop-all",
		PreRun:  warnOfBulkDiscard,
	}, (*connection).StopAll, "stopped", "", "No container is running; there is nothing to stop.")
}

func newStopUnused() *cobra.Command {
	cmd := newTaskRun()
	cmd.Use, cmd.Aliases, cmd.Short = "stop-unused", []string{"stop_unused"}, "Stop the apps that nobody has used "+
		"for as long as they may be unused"
	cmd.Long = "Has the leader look for apps that nobody has used for as many days as they may be unused, and\n" +
		"that aren't busy, and stop them. It does so by itself once a day; this is \"kiosc task run\n" +
		"stop-inactive\". It can be repeated safely.\n\n" + reachHelp
	cmd.Example = "  kiosc container stop-unused"
	cmd.PreRun = warnOfBulkDiscard
	cmd.Args = cobra.NoArgs
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return run(cmd, []string{"stop-inactive"}) }
	return cmd
}
