package cli

import (
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

const allowListHelp = "An allow list has host names, wildcards, IP addresses and CIDR ranges, each with an optional " +
	"port or port range. See docs/site.md#egress-policies."

// egressFlag is the value of --egress, which is repeatable.
type egressFlag []string

func (f *egressFlag) add(cmd *cobra.Command, usage string) {
	cmd.Flags().StringArrayVar((*[]string)(f), "egress", nil, usage+" (comma-separated or repeated)")
}

// value puts each flag on a line of its own, because a URL or a comment would include what follows a comma.
func (f egressFlag) value() client.Optional[string] {
	return client.Optional[string]{Value: strings.Join(f, ",\n"), IsSet: len(f) > 0}
}

func newProjectEgress() *cobra.Command {
	var rule string
	cmd := overREST(&cobra.Command{
		Use: "egress PROJECT", Short: "Show a project's egress policy and blocked destinations",
		Long: "Shows where a project's apps may connect to, and the attempts that the policy has blocked. To replace " +
			"the policy, use \"kiosc project update --egress\". " + allowListHelp,
		Example: "  kiosc project egress Mice\n  kiosc project egress Mice --allow example.org:443",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		p, err := c.findProject(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		show := output(cmd, c, showEgress)
		if !cmd.Flags().Changed("allow") {
			return show(c.Egress(cmd.Context(), p.UUID))
		}
		e, err := c.AllowEgress(cmd.Context(), p.UUID, client.EgressRuleInput{Rule: rule})
		if err == nil && e.Mode == "open" {
			printWarning(cmd, "Nothing was added, because the policy is open. To restrict the project, use \"kiosc "+
				"project update --egress\".")
		}
		return show(e, err)
	})
	cmd.Flags().Func("allow", "add one `entry` to the allow list", func(value string) error {
		if cmd.Flags().Changed("allow") || strings.Contains(value, ",") && !strings.Contains(value, "://") {
			return wrongUsage("specify one entry at a time")
		}
		rule = value
		return nil
	})
	return cmd
}

func egressText(e client.Egress) string {
	var notes []string
	if e.Inherited {
		notes = append(notes, "site default")
	}
	if e.Locked {
		notes = append(notes, "locked")
	}
	if len(notes) == 0 {
		return e.Egress
	}
	return e.Egress + " (" + strings.Join(notes, ", ") + ")"
}

func showEgress(w io.Writer, e client.Egress) error {
	if err := table(w, "", [][]string{{"Egress", egressText(e)}}); err != nil || len(e.Blocked) == 0 {
		return err
	}
	var rows [][]string
	for _, b := range e.Blocked {
		destination := b.Host
		if b.Port != nil {
			destination = net.JoinHostPort(b.Host, strconv.Itoa(*b.Port))
		}
		rows = append(rows, []string{destination, b.Protocol, b.Title, clock(b.At), orDash(orEmpty(b.Rule))})
	}
	fmt.Fprintln(w)
	return table(w, "BLOCKED | PROTOCOL | APP | LAST ATTEMPT | ENTRY TO ALLOW", rows)
}

func newSettingsNetwork() *cobra.Command {
	var policy egressFlag
	var protect bool
	cmd := overREST(&cobra.Command{
		Use: "network", Short: "Show or change the default egress policy and host protection",
		Long: "Shows the site's network rules, or changes those that are specified. The default egress policy " +
			"applies immediately to all projects without their own. " + allowListHelp,
		Example: "  kiosc settings network\n  kiosc settings network --egress none --protect-hosts",
		Args:    cobra.NoArgs,
	}, func(cmd *cobra.Command, c *connection, _ []string) error {
		in := client.SiteNetworkInput{
			Egress:       policy.value(),
			ProtectHosts: client.Optional[bool]{Value: protect, IsSet: cmd.Flags().Changed("protect-hosts")},
		}
		if !in.Egress.IsSet && !in.ProtectHosts.IsSet {
			return output(cmd, c, showNetwork)(c.SiteNetwork(cmd.Context()))
		}
		return output(cmd, c, showNetwork)(c.UpdateSiteNetwork(cmd.Context(), in))
	})
	policy.add(cmd, "default egress policy: open, none or an allow list")
	cmd.Flags().BoolVar(&protect, "protect-hosts", false,
		"block apps from all Docker hosts, not only their own; use --protect-hosts=false to disable")
	return cmd
}

func showNetwork(w io.Writer, n client.SiteNetwork) error {
	return table(w, "", [][]string{
		{"Default egress", n.Egress},
		{"Host protection", map[bool]string{true: "on", false: "off"}[n.ProtectHosts]},
	})
}
