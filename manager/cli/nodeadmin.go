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
		Use: use, Short: short, Long: long + "\n\n" + reachHelp, Example: example, Args: cobra.ExactArgs(1),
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
	cmd := &cobra.Command{Use: "node", Short: "Manage nodes: managers and Docker hosts"}
	cmd.AddCommand(newNodeList(), newNodeInspect(), newNodeDrain(), newNodeLabel(), newNodeRemove(),
		nodeCommand("activate NODE", "Bring a Docker host back into use",
			"Ends a drain: containers may be placed on the Docker host again. Those that have moved away stay where "+
				"they are.",
			"  kiosc node activate host-2", (*connection).ActivateNode))
	return cmd
}

func newNodeRemove() *cobra.Command {
	var admin connection
	var force bool
	cmd := &cobra.Command{
		Use: "rm NODE", Short: "Remove a node from the cluster for good",
		Long: "Removes a node: its certificate is refused from then on, and it can only come back with an empty\n" +
			"data directory. A Docker host with running containers is refused; drain it first, or give\n" +
			"--force to have them started elsewhere. A manager is refused if too few of the others are in\n" +
			"contact; one that leads hands over first.\n\n" +
			"A drain also moves the volumes. If any remain, the command lists them and needs --force. Their\n" +
			"data stays on the host and their owners are notified. Their apps start elsewhere with the latest\n" +
			"snapshot, or with an empty volume if there is none.\n\n" + reachHelp,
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
	cmd.Flags().BoolVar(&admin.asJSON, "json", false, "print the removed node as JSON")
	cmd.Flags().BoolVar(&force, "force", false, "remove a Docker host with running containers or volumes")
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
			note = "second copy"
		}
		rows = append(rows, []string{v.Name, v.Project, orDash(v.Owner), orDash(strings.Join(v.Containers, ", ")),
			sizeOfLimit(v.Size, v.Limit), note})
	}
	fmt.Fprintln(w)
	return table(w, "VOLUME | PROJECT | OWNER | CONTAINERS | SIZE | NOTE", rows)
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
	return table(w, "WRITABLE LAYER | PROJECT | OWNER | CONTAINER | SIZE", rows)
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
		Use: "ls", Short: "List the nodes",
		Long: "Lists all nodes, the managers first. DISK FREE is of the disk with a manager's data, or with\n" +
			"Docker's. CONTAINERS are the active and all those placed on a Docker host. Warnings go to\n" +
			"standard error.\n" +
			"\"kiosc cluster status\" and \"kiosc node inspect\" tell more.\n\n" + reachHelp,
		Example: "  kiosc node ls --data-dir /var/lib/kiosc\n  kiosc node ls --json",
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
		Use: "inspect NODE", Short: "Show a node with its containers and volumes",
		Long: "Shows a node, with what keeps containers from being where they should be. NODE is a name, an id,\n" +
			"or its first characters as \"kiosc node ls\" shows them.\n\n" + reachHelp,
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
			{"Network mode", orDash(n.NetworkMode)}, {"Labels", labels(n.Labels)},
			{"Managers", orDash(strings.Join(n.Managers, ", "))}, {"Apps by", way(n)},
			{"Containers", fmt.Sprintf("%d active of %d placed", n.Active, n.Containers)}}...)
	}
	for _, w := range n.Warnings {
		rows = append(rows, []string{"Warning", w})
	}
	if n.DrainBy != nil {
		rows = append(rows, []string{"Visitors until", clock(*n.DrainBy)})
	}
	if err := table(w, "FIELD | VALUE", rows); err != nil || len(n.Placed) == 0 {
		return err
	}
	rows = nil
	for _, c := range n.Placed {
		if c.Starting && c.State == "running" {
			c.State = "starting"
		}
		rows = append(rows, []string{c.ID, c.Project, c.Title, c.State, orDash(c.Note)})
	}
	fmt.Fprintln(w)
	return table(w, "CONTAINER | PROJECT | TITLE | STATE | NOTE", rows)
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
		Long: "Places nothing new on a Docker host, and moves what runs there to others. A container moves as\n" +
			"soon as nobody visits its app, and at the deadline in any case. One that no other host can take\n" +
			"keeps running; the command says why. Volumes move too, including idle ones. The command\n" +
			"waits until no container runs there and the volumes have moved, and exits with 1 if a moved app\n" +
			"does not start within five minutes. Ctrl-C ends only the waiting. The host stays out of use\n" +
			"until \"kiosc node activate\".\n\n" + reachHelp,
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
	cmd.Flags().Var(duration(&deadline, 10*time.Minute), "deadline", "how long visitors may stay, at most 168h")
	cmd.Flags().BoolVar(&now, "now", false, "don't wait for visitors, whatever --deadline says")
	cmd.Flags().BoolVar(&detach, "detach", false, "return as soon as the drain has begun")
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
			return errors.New("no longer waiting; the drain goes on")
		case err != nil:
			return fmt.Errorf("the drain has begun but can't be followed: %w", err)
		case n.Availability != "drain":
			return errors.New("somebody else has ended the drain")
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
	count := fmt.Sprintf("%d containers still run", n.Active)
	if n.Active == 1 {
		count = "1 container still runs"
	}
	fmt.Fprintf(&text, "%s on %s", count, plain(n.Name))
	waits := ""
	if n.DrainBy != nil && n.DrainBy.After(now) {
		waits = "moves once nobody visits it"
		fmt.Fprintf(&text, "; visitors may stay until %s", clock(*n.DrainBy))
	}
	text.WriteString(":\n")
	for _, c := range n.Placed {
		if slices.Contains(idle, c.State) {
			continue
		}
		fmt.Fprintf(&text, "  %s (%s), %s", plain(c.Title), plain(c.Project), plain(c.State))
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
		Use: "label NODE [KEY=VALUE …]", Short: "Set and remove labels of a node",
		Long: "Sets labels that containers' constraints can ask for, such as node.labels.gpu == true. They go\n" +
			"before the labels that the agent was started with. Prints all labels that the node has " +
			"then.\n\n" + reachHelp,
		Example: "  kiosc node label host-2 gpu=true rack=7\n  kiosc node label host-2 --remove gpu",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			set := make(map[string]string)
			for _, pair := range args[1:] {
				k, v, ok := notation.Assignment(pair)
				if !ok {
					return wrongUsage(fmt.Sprintf("%q is no label; write KEY=VALUE", pair))
				}
				set[k] = notation.Trim(v)
			}
			if len(set)+len(remove) == 0 {
				return wrongUsage("give labels to set as KEY=VALUE, or to remove with --remove KEY")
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
	cmd.Flags().StringSliceVar(&remove, "remove", nil, "label to remove; may be given several times")
	return cmd
}

func newManagerSet() *cobra.Command {
	cmd := &cobra.Command{Use: "manager-set", Short: "Promote and demote managers"}
	const about = "A change is confirmed when a majority of the voting managers has stored it. With three of them\n" +
		"one may fail, with five two; have an odd number of them. A manager without a vote has everything\n" +
		"and serves everything, but doesn't count. A manager that has joined votes by itself once it has\n" +
		"caught up."
	cmd.AddCommand(
		nodeCommand("promote NODE", "Give a manager a vote", about, "  kiosc manager-set promote m4",
			(*connection).PromoteManager),
		nodeCommand("demote NODE", "Take a manager's vote", about+"\nA demotion is refused if too few of the others "+
			"are in contact; a manager that leads hands over first.",
			"  kiosc manager-set demote m4", (*connection).DemoteManager))
	return cmd
}
