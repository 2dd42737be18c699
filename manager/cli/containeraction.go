package cli

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

// containerActions are the actions that have commands of their own, with the status that each leads to.
var containerActions = []struct{ name, short, status string }{
	{"start", "Start apps", "running"},
	{"stop", "Stop apps", "exited"},
	{"restart", "Restart apps", "running"},
	{"update-image", "Restart apps with the latest image for their tag", "running"},
	{"pause", "Pause apps", "paused"},
	{"unpause", "Resume paused apps", "running"},
}

func newContainerActions() (all []*cobra.Command) {
	for _, a := range containerActions {
		wait := new(waiting)
		cmd := overREST(&cobra.Command{
			Use: a.name + " APP…", Short: a.short,
			Long:    a.short + ".\n\n" + waitHelp,
			Example: "  kiosc app " + a.name + " Mice/App\n  kiosc app " + a.name + " Mice/App --wait=2m",
			Args:    cobra.MinimumNArgs(1),
		}, func(cmd *cobra.Command, c *connection, args []string) error {
			return c.actOnContainers(cmd, args, a.name, a.status, wait)
		})
		wait.add(cmd)
		all = append(all, cmd)
	}
	return all
}

// actOnContainers asks for an action on each container, and shows what has become of them. One that is refused doesn't
// keep the others.
func (c *connection) actOnContainers(cmd *cobra.Command, names []string, action, status string, wait *waiting) error {
	ids, err := c.findContainers(cmd.Context(), names...)
	if err != nil {
		return err
	}
	c.warnBefore(cmd, client.Action(action), ids...)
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
			if err := c.awaitState(ctx, ids[i], status); err != nil {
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
		if at := slices.IndexFunc(all, func(one *container) bool { return one.UUID == ids[i] }); at >= 0 {
			shown = append(shown, all[at])
			continue
		}
		// The list omits published versions.
		one, err := c.Container(cmd.Context(), ids[i])
		if client.IsNotFound(err) {
			continue
		} else if err != nil {
			return err
		}
		raw := c.response
		projects, err := c.projectPaths(cmd.Context())
		if err != nil {
			return err
		}
		shown = append(shown, &container{Container: one, titles: append(projects[one.Project], one.Title), raw: raw})
	}
	return c.printContainers(cmd.OutOrStdout(), shown)
}

func newContainerRemove() *cobra.Command {
	wait := new(waiting)
	cmd := overREST(&cobra.Command{
		Use: "rm APP…", Short: "Delete apps, including logs and volumes",
		Long: "Permanently deletes apps, with their logs and the volumes that no other app in the " +
			"project uses. Personal volumes are kept. A volume is deleted only once it has a final snapshot, unless " +
			"the site has no snapshots. The command reports what happens to each volume.\n\n" + waitHelp,
		Example: "  kiosc app rm Mice/App --wait",
		Args:    cobra.MinimumNArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		ids, err := c.findContainers(cmd.Context(), args...)
		if err != nil {
			return err
		}
		c.warnBefore(cmd, client.ActionDelete, ids...)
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
		reportFates(cmd, one.Volumes)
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
