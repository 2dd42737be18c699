package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newDoctor() *cobra.Command {
	var admin connection
	var all bool
	cmd := &cobra.Command{
		Use: "doctor", Short: "Check that the site is healthy, recoverable and hardened",
		Long: "Runs the checks of the admin overview, and shows each problem with its remedy. It also works without " +
			"a quorum.\n\n" +
			"The command exits with 4 if a check with the severity critical or warning has failed and is not accepted.",
		Example: "  kiosc doctor\n  kiosc doctor --json\n" +
			"  kiosc doctor accept single-manager --reason \"A day of downtime is acceptable.\"",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := admin.Checks(cmd.Context())
			if _, down := errors.AsType[*client.ConnectionError](err); down && !errors.Is(err, os.ErrPermission) {
				list = unreachable(&admin, err)
				admin.response, err = json.Marshal(list)
			}
			text := func(w io.Writer, list client.Checks) error { return showDoctor(w, list.Checks, all) }
			if err := output(cmd, &admin, text)(list, err); err != nil {
				return err
			}
			var failed unwell
			for _, c := range list.Checks {
				if c.Fails() && !slices.Contains(failed, c.Code) {
					failed = append(failed, c.Code)
				}
			}
			if failed == nil {
				return nil
			}
			return reworded{failed, "failed checks: " + strings.Join(failed, ", ")}
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	cmd.Flags().BoolVar(&all, "all", false, "also list the checks that have passed")
	cmd.AddCommand(newDoctorAccept(), newDoctorReopen())
	return cmd
}

// unreachable is the only check that no manager can run.
func unreachable(admin *connection, err error) client.Checks {
	c := client.Check{
		Code:      "manager-unreachable",
		Category:  "health",
		Severity:  client.SeverityCritical,
		Status:    client.CheckFailed,
		Message:   "The site does not respond: " + err.Error(),
		Remedy:    `Check the URL, the network and the certificate, or run "kiosc doctor" on a manager's machine.`,
		ManualURL: "/manual/troubleshooting#cluster-problems",
	}
	if admin.Addr == "" {
		c.Message = "No manager responds on this machine's admin socket."
		c.Remedy = `Run "systemctl status kiosc-manager", "journalctl -u kiosc-manager" and "kiosc config check". ` +
			`If the manager has another data directory, use --data-dir. If it runs elsewhere, run "kiosc login URL".`
	}
	return client.Checks{Checks: []client.Check{c}}
}

func showDoctor(w io.Writer, list []client.Check, all bool) error {
	count, acceptable := make(map[string]int), false
	var rest [][]string
	for _, c := range list {
		count[c.Status]++
		switch {
		case c.Status == client.CheckFailed:
			acceptable = acceptable || c.Acceptable
			fmt.Fprintf(w, "%s %s\n  %s\n  Remedy: %s\n  Manual: %s\n\n", plain(strings.ToUpper(c.Severity)),
				plain(c.Code), plain(c.Message), plain(c.Remedy), plain(c.ManualURL))
		case c.Accepted != nil:
			rest = append(rest, []string{c.Status, c.Code, fmt.Sprintf("%s Accepted by %s on %s: %s", c.Message,
				c.Accepted.User, c.Accepted.At.Local().Format(time.DateOnly), c.Accepted.Reason)})
		case all || c.Status != client.CheckOK:
			rest = append(rest, []string{c.Status, c.Code, c.Message})
		}
	}
	if err := table(w, "", rest); err != nil {
		return err
	}
	if len(rest) > 0 {
		fmt.Fprintln(w)
	}
	_, err := fmt.Fprintf(w, "%d failed, %d unknown, %d accepted, %d passed.\n", count[client.CheckFailed],
		count[client.CheckUnknown], count[client.CheckAccepted], count[client.CheckOK])
	if acceptable {
		_, err = fmt.Fprintln(w, "To accept a risk, run: kiosc doctor accept CODE --reason TEXT")
	}
	return err
}

// problemsTimeout bounds how long a slow content store can delay "kiosc cluster status".
const problemsTimeout = 15 * time.Second

// showProblems lists the failed checks briefly. If the manager cannot run them, it lists the nodes' warnings.
func showProblems(ctx context.Context, w io.Writer, admin *connection, nodes []client.NodeStatus) error {
	ctx, cancel := context.WithTimeout(ctx, problemsTimeout)
	defer cancel()
	list, err := admin.Checks(ctx)
	if err != nil {
		return showWarnings(w, nodes)
	}
	var rows [][]string
	for _, c := range list.Checks {
		if c.Status == client.CheckFailed {
			rows = append(rows, []string{c.Severity, c.Code, c.Message})
		}
	}
	if len(rows) == 0 {
		return nil
	}
	fmt.Fprintln(w, "\nProblems (\"kiosc doctor\" shows the remedies)")
	return table(w, "", rows)
}

func newDoctorAccept() *cobra.Command {
	var admin connection
	var in client.AcceptInput
	cmd := &cobra.Command{
		Use: "accept CODE", Short: "Accept the risk of a failed check",
		Long: "Accepts the problems that the check reports now. They stay visible, but no longer affect the exit " +
			"code. If the check finds another problem later, it fails again. Outages cannot be accepted.",
		Example: "  kiosc doctor accept backups-local --reason \"A nightly job copies them to tape.\"",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			list, err := admin.AcceptRisk(cmd.Context(), args[0], in)
			for _, c := range list.Checks {
				fmt.Fprintln(cmd.OutOrStdout(), "Accepted: "+plain(c.Message))
			}
			return err
		},
	}
	admin.add(cmd)
	cmd.Flags().StringVar(&in.Reason, "reason", "", "why the risk is acceptable (required)")
	cmd.Flags().StringVar(&in.Node, "node", "", "name of the node, if the check fails on several")
	_ = cmd.MarkFlagRequired("reason") // the flag exists
	return cmd
}

func newDoctorReopen() *cobra.Command {
	var admin connection
	var in client.ReopenInput
	cmd := &cobra.Command{
		Use: "reopen CODE", Short: "Reopen an accepted risk",
		Example: "  kiosc doctor reopen backups-local",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := admin.ReopenRisk(cmd.Context(), args[0], in); err != nil {
				return err
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "Reopened %s.\n", args[0])
			return err
		},
	}
	admin.add(cmd)
	cmd.Flags().StringVar(&in.Node, "node", "", "name of the node, if the risk is accepted on several")
	return cmd
}
