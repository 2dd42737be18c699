package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newUser() *cobra.Command {
	cmd := &cobra.Command{Use: "user", Short: "Manage users"}
	cmd.AddCommand(newUserAdd(), newUserLs(), newUserPasswd(), newUserLogout(),
		newUserSet("admin NAME", "Make a user an administrator (superuser)", func(in *client.AccountInput) {
			in.Superuser = new(true)
		}),
		newUserSet("no-admin NAME", "Revoke a user's administrator permissions", func(in *client.AccountInput) {
			in.Superuser = new(false)
		}),
		newUserSet("deactivate NAME", "Deactivate a user and block all access immediately",
			func(in *client.AccountInput) {
				in.Active = new(false)
			}),
		newUserSet("activate NAME", "Reactivate a user", func(in *client.AccountInput) {
			in.Active = new(true)
		}),
		newUserRelink(), newUserBind(), newUserRetire())
	return cmd
}

const passwordHelp = "By default, a password is generated and printed once to standard output. To choose one, use " +
	"--password-stdin."

func newUserAdd() *cobra.Command {
	var admin connection
	var fullName, email string
	var superuser, stdin bool
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Create a local user",
		Long:  "Creates a user who logs in with a password. " + passwordHelp,
		Example: "  kiosc user add ana --email ana@example.org\n" +
			"  kiosc user add ops --superuser --password-stdin < password-file",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			in := client.AccountInput{Name: args[0], FullName: &fullName, Email: &email, Superuser: &superuser}
			if err := readPassword(cmd, stdin, &in); err != nil {
				return err
			}
			return output(cmd, &admin, showPassword)(admin.CreateAccount(cmd.Context(), in))
		},
	}
	admin.add(cmd)
	cmd.Flags().StringVar(&fullName, "full-name", "", "full name")
	cmd.Flags().StringVar(&email, "email", "", "email address")
	cmd.Flags().BoolVar(&superuser, "superuser", false, "make the user an administrator")
	cmd.Flags().BoolVar(&stdin, "password-stdin", false, "read the password from standard input")
	return cmd
}

func newUserPasswd() *cobra.Command {
	var admin connection
	var stdin bool
	cmd := &cobra.Command{
		Use:   "passwd NAME",
		Short: "Reset a user's password",
		Long:  "Resets a user's password and terminates all their sessions. API tokens stay valid. " + passwordHelp,
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			in := client.AccountInput{Name: args[0], GeneratePassword: !stdin}
			if err := readPassword(cmd, stdin, &in); err != nil {
				return err
			}
			return output(cmd, &admin, showPassword)(admin.UpdateAccount(cmd.Context(), args[0], in))
		},
	}
	admin.add(cmd)
	cmd.Flags().BoolVar(&stdin, "password-stdin", false, "read the password from standard input")
	return cmd
}

func newUserSet(use, short string, change func(*client.AccountInput)) *cobra.Command {
	var admin connection
	cmd := &cobra.Command{Use: use, Short: short, Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			in := client.AccountInput{Name: args[0]}
			change(&in)
			return output(cmd, &admin, showPassword)(admin.UpdateAccount(cmd.Context(), args[0], in))
		}}
	admin.add(cmd)
	return cmd
}

func newUserRelink() *cobra.Command {
	var admin connection
	var all bool
	cmd := &cobra.Command{
		Use:   "relink [NAME]",
		Short: "Unlink users from their OpenID Connect identity",
		Long: "Clears a user's stored OpenID Connect subject ID. The next login with that username is linked to the " +
			"account. Use it after you switch providers, or if the user's account at the provider was recreated. " +
			"Existing sessions stay valid.",
		Example: "  kiosc user relink ana@example.org\n  kiosc user relink --all",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if all == (len(args) == 1) {
				return wrongUsage("specify either a username or --all")
			}
			in := client.RelinkInput{All: all}
			if !all {
				in.Name = args[0]
			}
			out, err := admin.RelinkAccounts(cmd.Context(), in)
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "Users unlinked: %d.\n", out.Users)
			return nil
		},
	}
	admin.add(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "unlink all users")
	return cmd
}

// showPassword prints the account's password if it was generated.
func showPassword(w io.Writer, account client.Account) (err error) {
	if account.Password != "" {
		_, err = fmt.Fprintln(w, account.Password)
	}
	return err
}

func readPassword(cmd *cobra.Command, stdin bool, in *client.AccountInput) error {
	if !stdin {
		return nil
	}
	password, err := readSecretLine(cmd)
	if err != nil {
		return fmt.Errorf("reading the password: %w", err)
	}
	in.Password = &password
	return nil
}

func newUserLs() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use:   "ls",
		Short: "List users",
		Long:  "Lists all users.",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return output(cmd, &admin, func(w io.Writer, users []client.Account) error {
				var rows [][]string
				for _, u := range users {
					rows = append(rows, []string{u.Name, u.FullName, u.Email, yes(u.Superuser), yes(u.Active),
						u.CreatedAt.Local().Format(time.DateOnly), lastLogin(u)})
				}
				defer printDecisions(cmd.ErrOrStderr(), users)
				return table(w, "NAME | FULL NAME | EMAIL | SUPERUSER | ACTIVE | CREATED | LAST LOGIN", rows)
			})(admin.Accounts(cmd.Context()))
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	return cmd
}

func yes(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}
