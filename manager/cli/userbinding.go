package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newUserBind() *cobra.Command {
	var admin connection
	var in client.BindInput
	cmd := &cobra.Command{
		Use:   "bind [NAME]",
		Short: "Link an LDAP user to a directory entry",
		Long: "Binds an account to the directory entry with its user name. That person gets the account with its\n" +
			"roles, API tokens and personal volumes. If the entry already has another account, that one is\n" +
			"retired. For a different person, use \"kiosc user retire\".",
		Example: "  kiosc user bind meier@ACME --dry-run\n  kiosc user bind meier@ACME --to schulz@ACME\n" +
			"  kiosc user bind --all",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if in.All == (len(args) == 1) || in.All && in.To != "" {
				return wrongUsage("specify either a user name, optionally with --to, or --all")
			}
			if !in.All {
				in.Name = args[0]
			}
			return bindUsers(cmd, &admin, in)
		},
	}
	admin.add(cmd)
	cmd.Flags().StringVar(&in.To, "to", "", "user name of the entry, if it differs from the account's")
	cmd.Flags().BoolVar(&in.All, "all", false, "bind all active users who need a decision, after a directory rebuild")
	cmd.Flags().BoolVar(&in.DryRun, "dry-run", false, "compare accounts and entries without changing anything")
	addJSON(cmd, &admin.asJSON)
	return cmd
}

func bindUsers(cmd *cobra.Command, admin *connection, in client.BindInput) error {
	bindings, err := admin.BindAccounts(cmd.Context(), in)
	if err != nil {
		return err
	}
	var rows [][]string
	var failed error
	for _, b := range bindings {
		if b.Error != "" {
			failed = errors.Join(failed, errors.New(plain(b.User.Name+": "+b.Error)))
			continue
		}
		rows = append(rows, []string{b.User.Name, orDash(b.User.FullName), orDash(b.User.Email), b.Entry.Name,
			orDash(b.Entry.FullName), orDash(b.Entry.Email), orDash(b.Retires)})
	}
	if !in.DryRun {
		defer fmt.Fprintf(cmd.ErrOrStderr(), "Accounts bound: %d.\n", len(rows))
	}
	if admin.asJSON {
		return errors.Join(printJSON(cmd.OutOrStdout(), admin.response), failed)
	}
	const head = "ACCOUNT | NAME | EMAIL | ENTRY | ENTRY NAME | ENTRY EMAIL | RETIRES"
	return errors.Join(table(cmd.OutOrStdout(), head, rows), failed)
}

func newUserRetire() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use:   "retire NAME",
		Short: "Retire an LDAP user so that the name can be reused",
		Long: "Deactivates and renames an account, which keeps its data. The next login with the user name\n" +
			"creates an empty account. To undo this, use \"kiosc user bind\".",
		Example: "  kiosc user retire meier@ACME",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := admin.RetireAccount(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "The account is retired as %s.\n", plain(out.Name))
			return nil
		},
	}
	admin.add(cmd)
	return cmd
}

// printDecisions lists the users who need a decision, with the commands for it.
func printDecisions(w io.Writer, users []client.Account) {
	found := false
	for _, u := range users {
		if u.DecisionNeeded {
			found = true
			fmt.Fprintln(w, "Decision needed:", plain(u.Name))
		}
	}
	if found {
		fmt.Fprintln(w, "Compare with the directory: kiosc user bind NAME --dry-run\n"+
			"Same person: kiosc user bind NAME\nDifferent person: kiosc user retire NAME")
	}
}
