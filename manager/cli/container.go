package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newContainer() *cobra.Command {
	cmd := &cobra.Command{
		Use: "app", Aliases: []string{"container"}, Short: "Manage apps",
		Long: "Manages apps. The original Kiosc and the REST API call an app a container.",
	}
	addCommands(cmd, userGroup, newContainerList(), newContainerShow(), newContainerCreate(), newContainerUpdate(),
		newContainerLogs(), newContainerInstances(), newContainerHistory(), newContainerRollback(),
		newContainerOpen(), newContainerMove(), newContainerDownload(), newContainerPackages())
	addCommands(cmd, userGroup, newContainerDiff(), newContainerStatistics())
	addCommands(cmd, userGroup, newContainerPublish(), newContainerVersions(), newContainerWithdraw())
	addCommands(cmd, userGroup, newContainerExport(), newContainerImport())
	addCommands(cmd, userGroup, newMakePublic(), newMakePrivate())
	addCommands(cmd, userGroup, newContainerWatch(), newContainerUnwatch())
	addCommands(cmd, userGroup, newContainerActions()...)
	addCommands(cmd, userGroup, newContainerRemove())
	addCommands(cmd, adminGroup, newRemoveStopped(), newStopAll(), newStopUnused(), newPublicVersions())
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
			err = fmt.Errorf("%d of %d apps failed or are still pending; run the command again to "+
				"retry", refused, len(all))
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
		if len(one.SavedVolumes) > 0 {
			result += "; takes final snapshots of: " + strings.Join(one.SavedVolumes, ", ")
		}
		rows = append(rows, []string{one.Project, one.Title, one.ID, cmp.Or(one.AppStatus, one.State), result})
	}
	return table(w, sweptHead, rows)
}

const sweepHelp = "\n" +
	"The command waits up to 20 seconds and reports the result for each app. Apps on an unreachable host " +
	"are handled when it returns. It exits with 1 if any app failed or is still pending, and is safe to " +
	"repeat.\n\n" +
	"With --json, each result has sodar_uuid, title, project, state (before the command), done, and detail (the " +
	"reason if not done)."

func newRemoveStopped() *cobra.Command {
	var remove bool
	cmd := &cobra.Command{
		Use: "remove-stopped", Aliases: []string{"remove_stopped"}, Short: "Delete stopped apps in all projects",
		Long: "Lists the stopped apps of all projects. With --remove, it permanently deletes them, with their " +
			"logs and the volumes that no remaining app uses. Personal volumes are kept. The output lists both " +
			"kinds (deleted_volumes, kept_volumes).\n" + sweepHelp,
		Example: "  kiosc app remove-stopped\n  kiosc app remove-stopped --remove",
	}
	cmd.Flags().BoolVar(&remove, "remove", false, "delete the apps instead of only listing them")
	run := func(c *connection, ctx context.Context) ([]client.CleanupResult, error) {
		return c.RemoveStopped(ctx, client.RemoveStoppedInput{Remove: remove})
	}
	return sweepCommand(cmd, run, "removed", "would be removed",
		"No stopped apps to remove.")
}

func newStopAll() *cobra.Command {
	return sweepCommand(&cobra.Command{
		Use: "stop-all", Aliases: []string{"stop_all"}, Short: "Stop all apps",
		Long:    "Stops all running, paused and starting apps in all projects.\n" + sweepHelp,
		Example: "  kiosc app stop-all",
		PreRun:  warnOfBulkDiscard,
	}, (*connection).StopAll, "stopped", "", "No running apps to stop.")
}

func newStopUnused() *cobra.Command {
	cmd := newTaskRun()
	cmd.Use, cmd.Aliases, cmd.Short = "stop-unused", []string{"stop_unused"}, "Stop apps that have exceeded their "+
		"idle limit"
	cmd.Long = "Stops apps that have been idle for longer than their limit and are not busy. Kiosc also does this " +
		"automatically once a day. The command is the same as \"kiosc task run stop-inactive\", and is safe to " +
		"repeat."
	cmd.Example = "  kiosc app stop-unused"
	cmd.PreRun = warnOfBulkDiscard
	cmd.Args = cobra.NoArgs
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return run(cmd, []string{"stop-inactive"}) }
	return cmd
}
