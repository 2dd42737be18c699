package cli

import (
	"encoding/json"
	"io"
	"reflect"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"kiosc/cluster/spec"
	"kiosc/manager/client"
)

func newContainerShow() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "show APP", Short: "Show an app's status and settings",
		Example: "  kiosc app show Mice/App\n  kiosc app show Mice/App --json",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		ids, err := c.findContainers(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return output(cmd, c, showContainer)(c.Container(cmd.Context(), ids[0]))
	})
}

func showContainer(w io.Writer, c client.Container) error {
	rows := [][]string{{"UUID", c.UUID}, {"Status", statusText(c.Status, c.Readiness)}}
	if c.Reason != nil {
		rows = append(rows, []string{"Reason", *c.Reason})
	}
	if c.Step != nil {
		rows = append(rows, []string{"Step", *c.Step})
	}
	if c.PortProblem != nil {
		rows = append(rows, []string{"Warning", *c.PortProblem})
	}
	if c.Unprotected != "" {
		rows = append(rows, []string{"Unprotected", c.Unprotected})
	}
	rows = append(rows, []string{"Docker host", orDash(orEmpty(c.Node))})
	if c.ImagePushed {
		rows = append(rows, []string{"Image source", "pushed to the project, not from a registry"})
	}
	rows = append(rows, specRows(c.Spec)...)
	if c.StorageWarning != nil {
		rows = append(rows, []string{"Storage", *c.StorageWarning})
	}
	if offer := volumeOffer(c); offer != "" {
		rows = append(rows, []string{"Add volumes", offer})
	}
	if c.Revision != nil {
		rows = append(rows, []string{"Revision", strconv.FormatUint(*c.Revision, 10)})
	}
	if c.PinnedImage != nil {
		rows = append(rows, []string{"Pinned image", *c.PinnedImage})
	}
	return table(w, "FIELD | VALUE", rows)
}

func newContainerCreate() *cobra.Command {
	var fields specFlags
	var template string
	cmd := overREST(&cobra.Command{
		Use: "create PROJECT", Short: "Create an app in a project",
		Long: "Creates an app in a project. It starts when you run \"kiosc app start\" or a user opens it.\n\n" +
			specFlagsHelp + " With --template, the template provides the defaults.",
		Example: "  kiosc app create Mice --title App --repository nginx --tag 1.27 --container-port 80\n" +
			"  kiosc app create Mice --template Jupyter --title Notebook --env LEVEL=info",
		Args: cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		p, err := c.findProject(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		var in client.ContainerInput
		var environment client.Environment
		if template != "" {
			t, err := c.findTemplate(cmd.Context(), template, p.UUID)
			if err != nil {
				return err
			}
			if err := setFields(&in.SpecInput, jsonFields(t.raw)); err != nil {
				return err
			}
			in.Template, environment = t.UUID, t.Environment
		}
		if err := fields.apply(cmd, &in.SpecInput, environment); err != nil {
			return err
		}
		return output(cmd, c, showContainer)(c.CreateContainer(cmd.Context(), p.UUID, in))
	})
	fields.add(cmd)
	cmd.Flags().StringVar(&template, "template", "", "template to take default values from")
	return cmd
}

// rollsOut reports whether an update has started instances, or has a setting that only new instances apply. A pending
// action does not show that: scaling has none, and a restart may already have failed.
func rollsOut(before, after client.Container, in client.SpecInput) bool {
	if outcome(after) == client.OutcomePending || outcome(after) != outcome(before) {
		return true
	}
	raw, _ := json.Marshal(in) // the request has already encoded it
	given := jsonFields(raw)
	return before.State == "running" &&
		slices.ContainsFunc(spec.Fields, func(f spec.Field) bool { return !f.Live && given[f.Name] != nil })
}

func newContainerUpdate() *cobra.Command {
	var fields specFlags
	var message string
	wait := new(waiting)
	cmd := overREST(&cobra.Command{
		Use: "update APP", Short: "Edit an app's settings",
		Long: "Changes the specified fields. A running or paused app restarts, unless only fields such as the " +
			"title, description, labels, retries or time limits change. Use --wait to wait for the restart.\n\n" +
			specFlagsHelp,
		Example: "  kiosc app update Mice/App --tag 1.28 --wait\n  kiosc app update Mice/App --env " +
			"LEVEL=debug --memory-limit 2g",
		Args: cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		ids, err := c.findContainers(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		now, err := c.Container(cmd.Context(), ids[0])
		if err != nil {
			return err
		}
		in, err := fields.update(cmd, now.Spec, now.DateModified)
		if err != nil {
			return err
		}
		before := now
		if mayRestart(in.SpecInput) {
			warnOfDiscard(cmd, now)
		}
		now, err = c.UpdateContainer(cmd.Context(), ids[0], client.ContainerInput{SpecUpdate: in, Message: message})
		if err == nil && message != "" && reflect.DeepEqual(now.Revision, before.Revision) {
			c.warn("Nothing has changed, so there is no new revision and the message was not saved.")
		}
		switch {
		case err != nil || wait.Duration == 0:
		case rollsOut(before, now, in.SpecInput):
			now, err = c.awaitRollout(cmd, now, wait)
		case now.State == "failed":
			c.warn(`The app had failed and was not restarted. Run "kiosc app start".`)
		}
		return output(cmd, c, showContainer)(now, err)
	})
	fields.add(cmd)
	addMessage(cmd, &message)
	wait.add(cmd)
	return cmd
}
