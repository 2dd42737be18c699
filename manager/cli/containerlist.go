package cli

import (
	"context"
	"encoding/json"
	"io"
	"slices"
	"strings"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"kiosc/cluster/spec"
	"kiosc/manager/client"
)

// container adds the path by which users name a container.
type container struct {
	client.Container
	titles []string
	raw    json.RawMessage // for --json
}

func (c *container) id() string     { return c.UUID }
func (c *container) path() []string { return c.titles }

func (c *container) image() string {
	return markPushed(spec.ImageName(c.Repository, c.Tag), c.ImagePushed)
}

// markPushed keeps readers from taking a pushed image for that of the registry in its name.
func markPushed(image string, pushed bool) string {
	if pushed {
		return image + " (pushed)"
	}
	return image
}

// listContainers asks for all containers that may be seen, with their projects.
func (c *connection) listContainers(ctx context.Context) ([]*container, error) {
	list, err := c.Containers(ctx)
	if err != nil {
		return nil, err
	}
	raw := c.responseItems()
	projects, err := c.projectPaths(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]*container, len(raw))
	for i := range raw {
		one := &container{Container: list[i], raw: raw[i]}
		one.titles = append(append(one.titles, projects[one.Project]...), one.Title)
		all[i] = one
	}
	return all, nil
}

// findContainers returns the UUIDs of containers by their names.
func (c *connection) findContainers(ctx context.Context, names ...string) (ids []string, err error) {
	var all []*container
	for _, name := range names {
		if parsed, err := uuid.Parse(name); err == nil {
			ids = append(ids, parsed.String())
			continue
		}
		if all == nil {
			if all, err = c.listContainers(ctx); err != nil {
				return nil, err
			}
		}
		found, err := find("app", name, all)
		if err != nil {
			return nil, err
		}
		ids = append(ids, found.UUID)
	}
	return ids, nil
}

func isStarting(status string, r client.Readiness) bool {
	return strings.HasPrefix(status, "running") && r.Ready != nil && !*r.Ready && !r.HostUnreachable
}

// statusText returns the server's status, with a note if something needs attention.
func statusText(status string, r client.Readiness) string {
	shown := r.AppStatus
	switch {
	case shown != "":
	case r.HostUnreachable: // from here on, the server is too old to send AppStatus
		shown = "host unreachable"
	case isStarting(status, r):
		shown = "starting"
	default:
		shown = status
	}
	serves := shown == "running" || strings.Contains(shown, "suspended")
	switch {
	case serves && r.InstanceFailed:
		return shown + " (instance failed)"
	case serves && orEmpty(r.Outcome) == client.OutcomeFailed:
		return shown + " (deployment failed)"
	case shown == "starting" && r.PortProblem != nil:
		return "starting (check the port)"
	}
	return shown
}

const containerHead = "APP | UUID | STATUS | NODE | IMAGE"

func containerRows(all []*container) (rows [][]string) {
	for _, c := range all {
		rows = append(rows, []string{strings.Join(c.titles, titleSeparator), short(c.UUID),
			markUnprotected(statusText(c.Status, c.Readiness), c.Unprotected), orDash(orEmpty(c.Node)), c.image()})
	}
	return rows
}

func newContainerList() *cobra.Command {
	var labels []string
	cmd := overREST(&cobra.Command{
		Use: "ls [PROJECT]", Short: "List apps",
		Long: "Lists the apps of a project, a category, or all projects.",
		Example: "  kiosc app ls\n  kiosc app ls Mice --label team=genomics\n  kiosc app stop " +
			"$(kiosc app ls Mice --quiet)",
		Args: cobra.MaximumNArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		all, err := c.listContainers(cmd.Context())
		if err == nil && len(args) > 0 {
			all, err = c.within(cmd.Context(), args[0], all)
		}
		if err != nil {
			return err
		}
		all = slices.DeleteFunc(all, func(one *container) bool { return !one.labelled(labels) })
		return c.printContainers(cmd.OutOrStdout(), all)
	})
	cmd.Flags().StringArrayVar(&labels, "label", nil, "filter by label, as NAME=VALUE or NAME (repeatable)")
	return cmd
}

// labelled tells whether a container has all these labels, given as name=value or, whatever the value, as name.
func (c *container) labelled(wanted []string) bool {
	for _, one := range wanted {
		name, value, exact := strings.Cut(one, "=")
		if has, there := c.Labels[name]; !there || exact && has != value {
			return false
		}
	}
	return true
}

// within returns the containers of a project, or of the projects in a category.
func (c *connection) within(ctx context.Context, name string, all []*container) (kept []*container, err error) {
	project, err := c.findProject(ctx, name)
	if err != nil {
		return nil, err
	}
	place := project.FullTitle + titleSeparator
	for _, one := range all {
		if strings.HasPrefix(strings.Join(one.titles, titleSeparator), place) {
			kept = append(kept, one)
		}
	}
	return kept, nil
}

func (c *connection) printContainers(w io.Writer, all []*container) error {
	if !c.asJSON {
		return table(w, containerHead, containerRows(all))
	}
	raw := make([]json.RawMessage, len(all))
	for i, one := range all {
		raw[i] = one.raw
	}
	return printList(w, raw)
}
