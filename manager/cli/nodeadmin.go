package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kiosc/cluster/notation"
	"kiosc/manager/client"
)

// nodeCommand makes a command that does one thing with one node and shows how it stands then.
func nodeCommand(use, short, long, example string,
	action func(*connection, context.Context, string) (client.NodeStatus, error)) *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use: use, Short: short, Long: long, Example: example, Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return output(cmd, &admin, func(w io.Writer, n client.NodeStatus) error {
				return table(w, nodeHead, [][]string{nodeRow(n, time.Now())})
			})(action(&admin, cmd.Context(), args[0]))
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	return cmd
}

func newNode() *cobra.Command {
	cmd := &cobra.Command{Use: "node", Short: "Manage nodes (managers and Docker hosts)"}
	cmd.AddCommand(newNodeList(), newNodeInspect(), newNodeDrain(), newNodeLabel(), newNodeRemove(),
		nodeCommand("activate NODE", "Return a drained Docker host to service",
			"Allows instances to be scheduled on a drained Docker host again. Instances that moved away don't move "+
				"back.",
			"  kiosc node activate host-2", (*connection).ActivateNode))
	return cmd
}

func newNodeRemove() *cobra.Command {
	var admin connection
	var force bool
	cmd := &cobra.Command{
		Use: "rm NODE", Short: "Permanently remove a node from the cluster",
		Long: "Removes a node and revokes its certificate. It can rejoin only with an empty data directory.\n\n" +
			"A manager can be removed only if enough of the others are reachable. If it is the leader, it transfers " +
			"leadership first.\n\n" +
			"Drain a Docker host before you remove it. If it still has running instances or volumes, the command " +
			"requires --force. The instances then start elsewhere, with the recovery point of each volume, or an " +
			"empty volume if there is none. The volumes' data stays on the host, and their owners are " +
			"notified.",
		Example: "  kiosc node rm host-2\n  kiosc node rm m3",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			var node client.NodeStatus // read first, because the response to the removal has no body
			if admin.asJSON || force {
				if node, err = admin.Node(cmd.Context(), args[0]); err != nil {
					return err
				}
			}
			raw := admin.response
			if err := admin.RemoveNode(cmd.Context(), args[0], force); err != nil {
				return err
			}
			if admin.asJSON {
				return printJSON(cmd.OutOrStdout(), raw)
			}
			fmt.Fprintln(cmd.OutOrStdout(), plain(args[0]))
			if force {
				return showAbandoned(cmd.ErrOrStderr(), node)
			}
			return nil
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	cmd.Flags().BoolVar(&force, "force", false, "remove a Docker host even if it has running instances or volumes")
	return cmd
}

// showAbandoned lists the volumes of a removed node.
func showAbandoned(w io.Writer, n client.NodeStatus) error {
	if len(n.Volumes) == 0 {
		return nil
	}
	fmt.Fprintln(w, "These volumes were abandoned. Their data is still on the host.")
	return showVolumes(w, n.Volumes)
}

func showVolumes(w io.Writer, volumes []client.NodeVolume) error {
	if len(volumes) == 0 {
		return nil
	}
	var rows [][]string
	for _, v := range volumes {
		note := "-"
		if v.SecondCopy {
			note = "conflict"
		}
		rows = append(rows, []string{v.Name, v.Project, orDash(v.Owner), orDash(strings.Join(v.Containers, ", ")),
			sizeOfLimit(v.Size, v.Limit), note})
	}
	fmt.Fprintln(w)
	return table(w, "VOLUME | PROJECT | OWNER | APPS | SIZE | NOTE", rows)
}

func showLayers(w io.Writer, layers []client.NodeLayer) error {
	if len(layers) == 0 {
		return nil
	}
	var rows [][]string
	for _, l := range layers {
		rows = append(rows, []string{l.Instance, l.Project, orDash(l.Owner), l.Container, sizeOfLimit(&l.Size, l.Limit)})
	}
	fmt.Fprintln(w)
	return table(w, "WRITABLE LAYER | PROJECT | OWNER | APP | SIZE", rows)
}

func sizeOfLimit(size *int64, limit int64) string {
	switch {
	case size == nil:
		return "-"
	case limit == 0:
		return sizeText(size)
	}
	return sizeText(size) + " of " + sizeText(&limit)
}

func newNodeList() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use: "ls", Short: "List nodes",
		Long: "Lists all nodes, managers first. DISK FREE refers to a manager's data directory or to Docker's data. " +
			"INSTANCES shows active/placed instances. Warnings go to standard error. For details, use \"kiosc node " +
			"inspect\".",
		Example: "  kiosc node ls\n  kiosc node ls --json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			out, err := admin.ClusterStatus(cmd.Context())
			if err != nil {
				return err
			}
			doubts(cmd.ErrOrStderr(), out)
			if admin.asJSON {
				return printJSON(cmd.OutOrStdout(), jsonFields(admin.response)["nodes"])
			}
			var rows [][]string
			for _, n := range out.Nodes {
				rows = append(rows, nodeRow(n, time.Now()))
			}
			if err := table(cmd.OutOrStdout(), nodeHead, rows); err != nil {
				return err
			}
			return showWarnings(cmd.ErrOrStderr(), out.Nodes)
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	return cmd
}

func newNodeInspect() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use: "inspect NODE", Short: "Show a node with its instances and volumes",
		Long: "Shows a node's details, instances and volumes, including why an instance can't be placed or moved. " +
			"NODE is a name, an ID, or the short ID from \"kiosc node ls\".",
		Example: "  kiosc node inspect host-2\n  kiosc node inspect host-2 --json",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return output(cmd, &admin, func(w io.Writer, n client.NodeStatus) error {
				return errors.Join(showDetails(w, n, time.Now()), showVolumes(w, n.Volumes), showLayers(w, n.Layers))
			})(admin.Node(cmd.Context(), args[0]))
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	return cmd
}

func showDetails(w io.Writer, n client.NodeStatus, now time.Time) error {
	rows := [][]string{{"Name", n.Name}, {"ID", n.ID}, {"Role", n.Role}, {"Health", n.Health},
		{"Version", orDash(n.Version)},
		{"Joined", clock(n.JoinedAt)}, {"Last contact", ago(n.LastContact, now)}, {"Disk free", diskFree(n)}}
	if n.Role == "manager" {
		rows = append(rows, [][]string{{"Raft", raftRole(n)}, {"Address", orDash(n.Address)},
			{"Index", fmt.Sprint(n.Index)}, {"Lag", fmt.Sprint(n.Lag)}}...)
	} else {
		rows = append(rows, [][]string{{"Availability", n.Availability}, {"Docker", orDash(n.DockerVersion)},
			{"CPUs", fmt.Sprintf("%d (%.3g reserved)", n.CPUs, n.ReservedCPUs)},
			{"Memory", fmt.Sprintf("%s (%s reserved)", gib(n.MemoryBytes), gib(n.ReservedBytes))},
			{"Network mode", orDash(n.NetworkMode)}, {"Egress rules", egressRules(n)}, {"Labels", labels(n.Labels)},
			{"Managers", orDash(strings.Join(n.Managers, ", "))}, {"App traffic", way(n)},
			{"Instances", fmt.Sprintf("%d active of %d placed", n.Active, n.Containers)}}...)
	}
	for _, w := range n.Warnings {
		rows = append(rows, []string{"Warning", w})
	}
	if n.DrainBy != nil {
		rows = append(rows, []string{"Drain deadline", clock(*n.DrainBy)})
	}
	if err := table(w, "FIELD | VALUE", rows); err != nil || len(n.Placed) == 0 {
		return err
	}
	rows = nil
	for _, c := range n.Placed {
		if c.Starting && c.State == "running" {
			c.State = "starting"
		}
		rows = append(rows, []string{c.ID, c.Project, c.Title, cmp.Or(c.AppStatus, c.State), orDash(c.Note)})
	}
	fmt.Fprintln(w)
	return table(w, "INSTANCE | PROJECT | APP | STATE | NOTE", rows)
}

// way is how the manager that was asked reaches the apps of a Docker host.
func way(n client.NodeStatus) string {
	if n.WhyTunnel != "" {
		return n.AppsBy + ", because " + n.WhyTunnel
	}
	return orDash(n.AppsBy)
}

func newNodeDrain() *cobra.Command {
	var admin connection
	var deadline time.Duration
	var now, detach bool
	cmd := &cobra.Command{
		Use: "drain NODE", Short: "Drain a Docker host",
		Long: "Stops scheduling on a Docker host and moves its instances and volumes, including idle volumes, to " +
			"other hosts. An instance moves when its app has no users, or at the deadline. If no other host can run " +
			"it, it keeps running and the command reports why.\n\n" +
			"The command waits until everything has moved, and exits with 1 if a moved app does not start within 5 " +
			"minutes. Ctrl-C stops waiting, but the drain continues. Use \"kiosc node activate\" to return the host " +
			"to service.",
		Example: "  kiosc node drain host-2\n  kiosc node drain host-2 --deadline 1h --detach\n  kiosc node drain " +
			"host-2 --now",
		PreRun: warnOfBulkDiscard,
		Args:   cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if now {
				deadline = 0
			}
			out, err := admin.DrainNode(cmd.Context(), args[0], client.DrainInput{Deadline: int64(deadline.Seconds())})
			if err != nil {
				return err
			}
			if !detach {
				// By its id, as names can be given anew.
				if err := awaitDrain(cmd.Context(), &admin, out.ID, cmd.ErrOrStderr()); err != nil {
					return err
				}
				if err := admin.awaitMoved(cmd, out.Placed); err != nil {
					return err
				}
			}
			fmt.Fprintln(cmd.OutOrStdout(), plain(out.Name))
			return nil
		},
	}
	admin.add(cmd)
	cmd.Flags().Var(duration(&deadline, 10*time.Minute), "deadline", "how long to wait for users to leave, at most "+
		"168h")
	cmd.Flags().BoolVar(&now, "now", false, "move instances immediately, ignoring --deadline")
	cmd.Flags().BoolVar(&detach, "detach", false, "start the drain without waiting for it")
	return cmd
}

// awaitDrain waits until the node has neither active containers nor volumes that can move, and reports changes.
func awaitDrain(ctx context.Context, admin *connection, node string, progress io.Writer) error {
	said, saidOfVolumes, saidOfImages := "", "", ""
	for pause := new(pauses); ; pause.wait(ctx) {
		n, err := admin.Node(ctx, node)
		var volumes drainVolumes
		if err == nil {
			volumes, err = admin.drainVolumes(ctx, n)
		}
		switch {
		case ctx.Err() != nil:
			return errors.New("stopped waiting; the drain continues")
		case err != nil:
			return fmt.Errorf("the drain has started, but its progress is unavailable: %w", err)
		case n.Availability != "drain":
			return errors.New("the drain was canceled by another administrator")
		case n.Active == 0 && !volumes.pending() && n.ImageStep == "":
			fmt.Fprint(progress, volumes.remainder())
			if n.ImageWarning != "" { // no failure, because the host may be drained only for maintenance
				fmt.Fprintln(progress, "Warning:", plain(n.ImageWarning))
			}
			return nil
		}
		if text := stillRuns(n, time.Now()); text != said && n.Active > 0 {
			fmt.Fprint(progress, text)
			said = text
		}
		if text := volumes.progress(); text != saidOfVolumes {
			fmt.Fprint(progress, text)
			saidOfVolumes = text
		}
		if n.ImageStep != saidOfImages && n.ImageStep != "" {
			fmt.Fprintln(progress, plain(n.ImageStep))
			saidOfImages = n.ImageStep
		}
	}
}

// idle are the states in which a container doesn't hold up a drain.
var idle = []string{"initial", "created", "exited", "failed", "dead", "deleted", "stopping", "deleting"}

// stillRuns tells what is active on a node that drains, and why.
func stillRuns(n client.NodeStatus, now time.Time) string {
	var text strings.Builder
	count := fmt.Sprintf("%d instances are still running", n.Active)
	if n.Active == 1 {
		count = "1 instance is still running"
	}
	fmt.Fprintf(&text, "%s on %s", count, plain(n.Name))
	waits := ""
	if n.DrainBy != nil && n.DrainBy.After(now) {
		waits = "moves when its last user leaves"
		fmt.Fprintf(&text, "; users can stay until %s", clock(*n.DrainBy))
	}
	text.WriteString(":\n")
	for _, c := range n.Placed {
		if slices.Contains(idle, c.State) {
			continue
		}
		fmt.Fprintf(&text, "  %s (%s), %s", plain(c.Title), plain(c.Project), plain(cmp.Or(c.AppStatus, c.State)))
		if why := cmp.Or(c.Note, waits); why != "" {
			fmt.Fprintf(&text, ": %s", plain(why))
		}
		text.WriteByte('\n')
	}
	return text.String()
}

func newNodeLabel() *cobra.Command {
	var admin connection
	var remove []string
	cmd := &cobra.Command{
		Use: "label NODE [KEY=VALUE …]", Short: "Set or remove node labels",
		Long: "Sets labels for placement constraints, such as node.labels.gpu == true, and prints the node's " +
			"resulting labels. They override the labels that the agent was started with.",
		Example: "  kiosc node label host-2 gpu=true rack=7\n  kiosc node label host-2 --remove gpu",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			set := make(map[string]string)
			for _, pair := range args[1:] {
				k, v, ok := notation.Assignment(pair)
				if !ok {
					return wrongUsage(fmt.Sprintf("invalid label %q; use KEY=VALUE", pair))
				}
				set[k] = notation.Trim(v)
			}
			if len(set)+len(remove) == 0 {
				return wrongUsage("specify KEY=VALUE to set a label, or --remove KEY to remove one")
			}
			out, err := admin.LabelNode(cmd.Context(), args[0], client.LabelInput{Set: set, Remove: remove})
			if err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), plain(labels(out.Labels)))
			return nil
		},
	}
	admin.add(cmd)
	cmd.Flags().StringSliceVar(&remove, "remove", nil, "label to remove (repeatable)")
	return cmd
}

func newManagerSet() *cobra.Command {
	cmd := &cobra.Command{Use: "manager-set", Short: "Promote and demote managers"}
	const about = "A change commits when a majority of the voting managers has stored it. Keep an odd number of " +
		"voters: three tolerate one failure, and five tolerate two. A non-voter replicates all data and serves " +
		"requests, but doesn't count toward the quorum. A new manager is promoted automatically once it has caught up."
	cmd.AddCommand(
		nodeCommand("promote NODE", "Make a manager a voter", about, "  kiosc manager-set promote m4",
			(*connection).PromoteManager),
		nodeCommand("demote NODE", "Make a manager a non-voter", about+"\n\n"+
			"A manager can be demoted only if enough of the others are reachable. If it is the leader, it transfers "+
			"leadership first.",
			"  kiosc manager-set demote m4", (*connection).DemoteManager))
	return cmd
}

func egressRules(n client.NodeStatus) string {
	if n.EgressVerified {
		return "verified"
	}
	return "not verified"
}
