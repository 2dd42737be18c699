package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

// containerActions are the actions that have commands of their own, with the status that each leads to.
var containerActions = []struct{ name, short, status string }{
	{"start", "Start containers", "running"},
	{"stop", "Stop containers", "exited"},
	{"restart", "Restart containers", "running"},
	{"update-image", "Restart containers with the image that their name stands for now", "running"},
	{"pause", "Pause containers", "paused"},
	{"unpause", "Let paused containers go on", "running"},
}

const waitHelp = "The action goes on when the command has ended. With --wait the command waits until it is over,\n" +
	"and fails where it has failed or takes too long."

func newContainerActions() (all []*cobra.Command) {
	for _, a := range containerActions {
		wait := new(waiting)
		cmd := overREST(&cobra.Command{
			Use: a.name + " CONTAINER…", Short: a.short,
			Long:    a.short + ", and show them. " + waitHelp,
			Example: "  kiosc container " + a.name + " Mice/App\n  kiosc container " + a.name + " Mice/App --wait=2m",
			Args:    cobra.MinimumNArgs(1),
		}, func(cmd *cobra.Command, c *connection, args []string) error {
			return c.actOnContainers(cmd, args, a.name, a.status, wait)
		})
		wait.add(cmd)
		all = append(all, cmd)
	}
	return all
}

// waiting is how long a command waits for what it has begun; 0 for not at all.
type waiting struct{ time.Duration }

func (w *waiting) add(cmd *cobra.Command) {
	cmd.Flags().DurationVar(&w.Duration, "wait", 0, "wait until the action is over, five minutes at most, or as long "+
		"as given by --wait=2m")
	cmd.Flags().Lookup("wait").NoOptDefVal = (5 * time.Minute).String()
}

// context ends when the command has waited for long enough.
func (w *waiting) context(cmd *cobra.Command) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(cmd.Context(), w.Duration,
		overdue("it isn't over yet after "+w.String()+", and goes on"))
}

// actOnContainers asks for an action on each container, and shows what has become of them. One that is refused doesn't
// keep the others.
func (c *connection) actOnContainers(cmd *cobra.Command, names []string, action, status string, wait *waiting) error {
	ids, err := c.findContainers(cmd.Context(), names...)
	if err != nil {
		return err
	}
	var failed []error
	var begun []int
	for i, id := range ids {
		if err := c.ContainerAction(cmd.Context(), id, client.Action(action)); err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", names[i], err))
			continue
		}
		begun = append(begun, i)
	}
	if wait.Duration > 0 {
		ctx, cancel := wait.context(cmd)
		defer cancel()
		for _, i := range begun {
			if err := c.awaitStatus(ctx, ids[i], status); err != nil {
				failed = append(failed, fmt.Errorf("%s: %w", names[i], err))
			}
		}
	}
	if len(begun) > 0 && cmd.Context().Err() == nil {
		failed = append(failed, c.printSome(cmd, ids, begun))
	}
	return errors.Join(failed...)
}

// printSome shows some of the containers as they are now.
func (c *connection) printSome(cmd *cobra.Command, ids []string, some []int) error {
	all, err := c.listContainers(cmd.Context())
	if err != nil {
		return err
	}
	var shown []*container
	for _, i := range some {
		for _, one := range all {
			if one.UUID == ids[i] {
				shown = append(shown, one)
			}
		}
	}
	return c.printContainers(cmd.OutOrStdout(), shown)
}

// awaitStatus waits until no action on a container is under way any more. It must then have the status.
func (c *connection) awaitStatus(ctx context.Context, id, status string) error {
	var now client.Container
	err := poll(ctx, func() (done bool, err error) {
		now, err = c.Container(ctx, id)
		starts := now.Answering != nil && !*now.Answering // and isn't ready for visitors
		return err == nil && now.PendingAction == nil && !starts, err
	})
	if err == nil && now.Status != status {
		err = fmt.Errorf("it is %s instead of %s; \"kiosc container logs %s\" says why", now.Status, status, id)
	}
	return err
}

func newContainerRemove() *cobra.Command {
	wait := new(waiting)
	cmd := overREST(&cobra.Command{
		Use: "rm CONTAINER…", Short: "Delete containers with their logs and volumes",
		Long: "Deletes containers with their Docker containers and logs, and the volumes that no other\n" +
			"container of the project names. Personal volumes are kept. This can't be undone.\n" + waitHelp,
		Example: "  kiosc container rm Mice/App --wait",
		Args:    cobra.MinimumNArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		ids, err := c.findContainers(cmd.Context(), args...)
		if err != nil {
			return err
		}
		return c.deleteContainers(cmd, args, ids, wait)
	})
	wait.add(cmd)
	return cmd
}

// deleteContainers has several containers deleted, as the page with the selection does: that request doesn't wait.
func (c *connection) deleteContainers(cmd *cobra.Command, names, ids []string, wait *waiting) error {
	out, err := c.BulkAction(cmd.Context(), client.BulkInput{Action: client.ActionDelete, Containers: ids})
	if err != nil {
		return err
	}
	ctx, cancel := wait.context(cmd)
	defer cancel()
	var failed []error
	for i, one := range out.Results {
		var err error
		switch {
		case !one.Submitted:
			err = errors.New(orEmpty(one.Detail))
		case wait.Duration > 0:
			err = c.awaitGone(ctx, ids[i])
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", names[i], err))
		}
	}
	return errors.Join(failed...)
}

// awaitGone waits until a container isn't there any more.
func (c *connection) awaitGone(ctx context.Context, id string) error {
	return poll(ctx, func() (bool, error) {
		now, err := c.Container(ctx, id)
		switch {
		case client.IsNotFound(err):
			return true, nil
		case err == nil && now.PendingAction == nil:
			return false, fmt.Errorf("it could not be removed; \"kiosc container logs %s\" says why", id)
		}
		return false, err
	})
}
