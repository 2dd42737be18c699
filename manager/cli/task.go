package cli

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	"kiosc/manager/client"
)

func newTask() *cobra.Command {
	cmd := &cobra.Command{Use: "task", Short: "Manage periodic tasks"}
	cmd.AddCommand(newTaskList(), newTaskRun())
	return cmd
}

const taskHead = "NAME | SCHEDULE | LAST RUN | TOOK | RESULT | NEXT RUN"

func newTaskList() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use: "ls", Short: "List periodic tasks and their last results",
		Long: "Lists the tasks that the leader runs periodically, with the result of each one's last run. To change " +
			"a schedule, set KIOSC_TASK_SCHEDULE on the managers.",
		Example: "  kiosc task ls\n  kiosc task ls --json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return output(cmd, &admin, func(w io.Writer, all []client.TaskStatus) error {
				var rows [][]string
				for _, t := range all {
					rows = append(rows, taskRow(t, time.Now()))
				}
				return table(w, taskHead, rows)
			})(admin.Tasks(cmd.Context()))
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	return cmd
}

func taskRow(t client.TaskStatus, now time.Time) []string {
	row := []string{t.Name, t.Schedule, "never", "-", "-", "-"}
	if t.Last != nil {
		row[2], row[3], row[4] = ago(&t.Last.At, now), human.Took(t.Last.Duration), t.Last.Summary
		if t.Last.Error != "" {
			row[4] = "FAILED: " + t.Last.Error
		}
	}
	if t.RunningSince != nil {
		row[4] = "running since " + clock(*t.RunningSince)
	}
	if t.Next != nil {
		row[5] = clock(*t.Next)
	}
	return row
}

func newTaskRun() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use: "run TASK", Short: "Run a periodic task now",
		Long: "Runs a task on the leader and waits about 20 seconds for the result. A longer run continues in the " +
			"background. It exits with 1 if the task fails or is already running.",
		Example: "  kiosc task run check",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			t, err := admin.RunTask(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return showTaskRun(cmd, &admin, t)
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	return cmd
}

// showTaskRun reports the result of a run, and returns its error.
func showTaskRun(cmd *cobra.Command, admin *connection, t client.TaskStatus) error {
	if admin.asJSON {
		if err := printJSON(cmd.OutOrStdout(), admin.response); err != nil {
			return err
		}
	}
	switch {
	case t.Last == nil:
		fmt.Fprintf(cmd.ErrOrStderr(), "The task %s is still running. Check its result with \"kiosc task "+
			"ls\".\n", t.Name)
	case t.Last.Error != "":
		return errors.New(t.Last.Error)
	case !admin.asJSON:
		fmt.Fprintf(cmd.OutOrStdout(), "%s (%s)\n", plain(t.Last.Summary), human.Took(t.Last.Duration))
	}
	return nil
}
