package cli

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
	"kiosc/manager/settings"
)

func newCluster() *cobra.Command {
	cmd := &cobra.Command{Use: "cluster", Short: "Manage the cluster"}
	cmd.AddCommand(newClusterStatus(), newClusterReconnect(), newClusterRecover(), newClusterRotateCA(),
		newClusterRotateKey())
	return cmd
}

func newClusterStatus() *cobra.Command {
	var admin connection
	var checked bool
	cmd := &cobra.Command{
		Use: "status", Short: "Show cluster status",
		Long: "Shows the leader, the managers and the Docker hosts as one manager sees them, and the problems that " +
			"\"kiosc doctor\" finds. It also works without a quorum, when the cluster is read-only.\n\n" +
			"LAG is the number of Raft log entries that a manager is behind; a few are normal. INSTANCES shows " +
			"active/placed instances.\n\n" +
			"With --check, the command exits with 4 if there is no quorum, the responding manager's state is stale, " +
			"or a node that isn't drained is not ready. Other problems don't affect the exit code.",
		Example: "  kiosc cluster status\n  kiosc cluster status --json\n  until kiosc cluster status --check; do " +
			"sleep 1; done",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := admin.ClusterStatus(cmd.Context())
			text := func(w io.Writer, s client.ClusterStatus) error {
				if err := showCluster(w, s, time.Now()); err != nil {
					return err
				}
				return showProblems(cmd.Context(), w, &admin, s.Nodes)
			}
			if err := output(cmd, &admin, text)(s, err); err != nil || !checked {
				return err
			}
			return check(s)
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	cmd.Flags().BoolVar(&checked, "check", false, "exit with 4 if the cluster is unhealthy")
	return cmd
}

// features is the feature level in use, with the managers that keep the next one from being used.
func features(s client.ClusterStatus) string {
	var newest uint16
	for _, n := range s.Nodes {
		newest = max(newest, n.FeatureLevel)
	}
	if newest <= s.FeatureLevel {
		return fmt.Sprint(s.FeatureLevel)
	}
	var older []string
	for _, n := range s.Nodes {
		if n.Role == "manager" && n.FeatureLevel < newest {
			older = append(older, n.Name)
		}
	}
	return fmt.Sprintf("%d; %d once all managers are upgraded (pending: %s)", s.FeatureLevel, newest,
		strings.Join(older, ", "))
}

func addJSON(cmd *cobra.Command, asJSON *bool) {
	cmd.Flags().BoolVar(asJSON, "json", false, "print JSON")
	groupFlags(cmd, outputFlags, "json")
}

// doubts say why what a manager shows of the cluster is not the whole truth.
func doubts(w io.Writer, s client.ClusterStatus) {
	if !s.Quorum {
		fmt.Fprintln(w, "WARNING: no quorum. This manager can't reach a leader. Apps keep running, but no changes "+
			"are possible.")
	}
	if s.Unready != "" {
		fmt.Fprintln(w, "WARNING: "+plain(s.Unready))
	}
	if s.Stale {
		fmt.Fprintln(w, "WARNING: this information may be out of date.")
	}
}

func showCluster(w io.Writer, s client.ClusterStatus, now time.Time) error {
	names := make(map[string]string)
	var managers, agents [][]string
	for _, n := range s.Nodes {
		names[n.ID] = n.Name
		if n.Role == "manager" {
			managers = append(managers, managerRow(n, now))
		} else {
			agents = append(agents, agentRow(n, now))
		}
	}
	named := func(id string) string { return orDash(cmp.Or(names[id], short(id))) }
	quorum := "yes"
	if !s.Quorum {
		quorum = "no"
	}
	rows := [][]string{{"Cluster", s.ClusterID}, {"Seen by", named(s.Answered)}, {"Leader", named(s.Leader)},
		{"Term", fmt.Sprint(s.Term)}, {"Quorum", quorum}, {"Index", fmt.Sprint(s.Index)},
		{"Feature level", features(s)}}
	if text := rotationText(s); text != "" {
		rows = append(rows, []string{"Rotation", text})
	}
	if err := table(w, "", rows); err != nil {
		return err
	}
	doubts(w, s)
	fmt.Fprintln(w, "\nManagers")
	if err := table(w, managerHead, managers); err != nil {
		return err
	}
	fmt.Fprintln(w, "\nDocker hosts")
	if len(agents) == 0 && s.Stale {
		fmt.Fprintln(w, "None known yet.")
	} else if len(agents) == 0 {
		fmt.Fprintln(w, "No hosts have joined yet. To get a join token, run: kiosc join-token agent")
	} else {
		return table(w, agentHead, agents)
	}
	return nil
}

// showWarnings lists what an operator should look at; nothing where there is nothing.
func showWarnings(w io.Writer, nodes []client.NodeStatus) error {
	var rows [][]string
	for _, n := range nodes {
		for _, warning := range n.Warnings {
			rows = append(rows, []string{n.Name, warning})
		}
	}
	if len(rows) == 0 {
		return nil
	}
	fmt.Fprintln(w, "\nWarnings")
	return table(w, "", rows)
}

func newClusterReconnect() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use: "reconnect HOST:PORT...", Short: "Reconnect managers after their addresses have changed",
		Long: "Gives a running manager the new addresses of the others. You need this only if a majority changed " +
			"address at the same time, so that no leader can be elected.\n\n" +
			"Start each manager with its new --advertise address. Then run this command on one of them, with the " +
			"cluster addresses of the others. Their certificates are verified, so a wrong address is " +
			"harmless.",
		Example: "  kiosc cluster reconnect m2.example.org:7443 m3.example.org:7443",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, address := range args {
				if host, port, err := net.SplitHostPort(address); err != nil || host == "" || port == "" {
					return settings.Mistakes{fmt.Sprintf("invalid address %q; use HOST:PORT, such as "+
						"m2.example.org:7443", address)}
				}
			}
			out, err := admin.Reconnect(cmd.Context(), client.ReconnectInput{Addresses: args})
			if err != nil {
				return err
			}
			if out.Missing != "" {
				fmt.Fprintln(cmd.ErrOrStderr(), out.Missing)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "Found %s. The leader is %s.\n", strings.Join(out.Found, ", "), out.Leader)
			return nil
		},
	}
	admin.add(cmd)
	return cmd
}
