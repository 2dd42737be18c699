package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"kiosc/cluster/notation"
	"kiosc/manager/client"
)

const waitHelp = "The action runs in the background. With --wait, the command waits until it finishes and a started " +
	"app accepts connections. It exits with 1 if the action fails or times out."

const defaultWait = 5 * time.Minute

// waiting is how long a command waits for its action; 0 for not at all.
type waiting struct{ time.Duration }

// waitLimit is a flag for a duration that is not negative.
func waitLimit(to *time.Duration, byDefault time.Duration) *notationFlag[time.Duration] {
	limit := duration(to, byDefault)
	limit.parse = func(text string) (time.Duration, error) {
		d, err := notation.Duration(text, 0)
		if d < 0 { // the command would succeed without waiting
			return 0, notation.ErrSyntax
		}
		return d, err
	}
	return limit
}

func (w *waiting) add(cmd *cobra.Command) {
	cmd.Flags().Var(waitLimit(&w.Duration, 0), "wait",
		"wait for the result, for up to 5 minutes or a duration such as --wait=2m")
	cmd.Flags().Lookup("wait").NoOptDefVal = defaultWait.String()
}

// context expires when the command has waited long enough.
func (w *waiting) context(cmd *cobra.Command) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(cmd.Context(), w.Duration,
		overdue("timed out after "+w.String()+"; the action continues in the background"))
}

// awaitState waits for the outcome of a container's last action. If want is set, the container must then be in that
// state, because another action may have replaced the caller's.
func (c *connection) awaitState(ctx context.Context, id, want string) error {
	var now client.Container
	err := poll(ctx, func() (bool, error) {
		next, err := c.Container(ctx, id)
		if err != nil {
			return false, err
		}
		// This is no failure yet: some apps open other ports long before their own.
		if problem := orEmpty(next.PortProblem); problem != "" && problem != orEmpty(now.PortProblem) {
			c.warn(next.Title + ": " + problem)
		}
		now = next
		return outcome(now) != client.OutcomePending, nil
	})
	switch {
	case err != nil && now.Step != nil:
		return fmt.Errorf("%w: %s", err, plain(*now.Step))
	case err != nil && isStarting(now.Status, now.Readiness):
		return fmt.Errorf("%w. Port %d accepts no connections yet", err, now.Port)
	case err != nil:
		return err
	case want != "" && now.State != want:
		return actionError(now, fmt.Sprintf("the state is %s instead of %s", now.State, want))
	case outcome(now) == client.OutcomeFailed:
		return actionError(now, "the action failed")
	case now.State == "running" && now.ContainerID == nil && now.Replicas+now.MinInstances == 0:
		c.warn(now.Title + ": No instance was started, so the image and settings are untested. Use " +
			`"kiosc app open --wait" or --min-instances 1 to test them.`)
	}
	return nil
}

// outcome returns a container's outcome, or approximates it if the manager is older.
func outcome(c client.Container) string {
	switch {
	case c.Outcome != nil:
		return *c.Outcome
	case c.PendingAction != nil:
		return client.OutcomePending
	case c.Reason != nil || c.State == "failed":
		return client.OutcomeFailed
	case c.Answering != nil && !*c.Answering:
		return client.OutcomePending
	}
	return client.OutcomeSucceeded
}

func actionError(c client.Container, what string) error {
	if reason := cmp.Or(c.Reason, c.PortProblem); reason != nil {
		what += ": " + plain(*reason)
	}
	return fmt.Errorf("%s\n  See \"kiosc app logs %s\"", what, c.UUID)
}

// awaitRollout waits until changed settings are in effect, and returns the container.
func (c *connection) awaitRollout(cmd *cobra.Command, saved client.Container, wait *waiting) (client.Container, error) {
	id, want := saved.UUID, ""
	if orEmpty(saved.PendingAction) == string(client.ActionRestart) {
		want = "running"
	}
	ctx, cancel := wait.context(cmd)
	defer cancel()
	if err := c.awaitState(ctx, id, want); err != nil {
		return client.Container{}, fmt.Errorf("the settings were saved, but the deployment did not succeed: %w", err)
	}
	return c.Container(cmd.Context(), id)
}

// awaitGone waits until a container is deleted.
func (c *connection) awaitGone(ctx context.Context, id string) error {
	return poll(ctx, func() (bool, error) {
		now, err := c.Container(ctx, id)
		switch {
		case client.IsNotFound(err):
			return true, nil
		case err == nil && outcome(now) != client.OutcomePending:
			return false, actionError(now, "the app could not be removed")
		}
		return false, err
	})
}

// awaitProjectGone waits until a project is deleted, which requires the removal of its containers.
func (c *connection) awaitProjectGone(ctx context.Context, id string) error {
	return poll(ctx, func() (bool, error) {
		if _, err := c.Project(ctx, id); client.IsNotFound(err) {
			return true, nil
		} else if err != nil {
			return false, err
		}
		page, err := c.ProjectContainers(ctx, id, 1)
		if client.IsNotFound(err) {
			return false, nil
		}
		for _, one := range page.Results {
			if outcome(one) == client.OutcomeFailed {
				return false, actionError(one, plain(one.Title)+" could not be removed")
			}
		}
		return false, err
	})
}

// awaitMoved waits until the containers of a drained host work on their new hosts.
func (c *connection) awaitMoved(cmd *cobra.Command, placed []client.PlacedContainer) error {
	ctx, cancel := (&waiting{defaultWait}).context(cmd)
	defer cancel()
	var failed []error
	for _, one := range placed {
		if !one.Active || one.Starting || one.State == "running (not answering)" {
			continue // it did not work before the drain either
		}
		if err := c.awaitState(ctx, one.ID, ""); err != nil && !client.IsNotFound(err) {
			failed = append(failed, fmt.Errorf("%s (%s): %w", plain(one.Title), plain(one.Project), err))
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("the host is drained, but not all apps have started elsewhere:\n%w", errors.Join(failed...))
	}
	return nil
}
