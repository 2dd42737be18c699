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
	cmd.AddCommand(newUserAdd(), newUserLs(), newUserPasswd(),
		newUserSet("admin NAME", "Make a user a superuser, who may do everything", func(in *client.AccountInput) {
			in.Superuser = new(true)
		}),
		newUserSet("no-admin NAME", "Make a superuser an ordinary user", func(in *client.AccountInput) {
			in.Superuser = new(false)
		}),
		newUserSet("deactivate NAME", "Take all access from a user, at once", func(in *client.AccountInput) {
			in.Active = new(false)
		}),
		newUserSet("activate NAME", "Give a deactivated user the access back", func(in *client.AccountInput) {
			in.Active = new(true)
		}),
		newUserRelink(), newUserBind(), newUserRetire())
	return cmd
}

const passwordHelp = "The password is read from standard input with --password-stdin. Otherwise one is generated " +
	"and\n" +
	"printed alone on standard output; it can't be printed again."

func newUserAdd() *cobra.Command {
	var admin connection
	var fullName, email string
	var superuser, stdin bool
	cmd := &cobra.Command{
		Use:     "add NAME",
		Short:   "Add a user",
		Long:    "Adds a user who can log in with a password. " + passwordHelp + "\n\n" + reachHelp,
		Example: "  kiosc user add ana --full-name \"Ana Beispiel\" --email ana@example.org",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			in := client.AccountInput{Name: args[0], FullName: &fullName, Email: &email, Superuser: &superuser}
			if err := readPassword(cmd, stdin, &in); err != nil {
				return err
			}
			return output(cmd, &admin, showPassword)(admin.CreateAccount(cmd.Context(), in))
		},
	}
	admin.add(cmd)
	cmd.Flags().StringVar(&fullName, "full-name", "", "the person's name")
	cmd.Flags().StringVar(&email, "email", "", "the person's e-mail address")
	cmd.Flags().BoolVar(&superuser, "superuser", false, "the user may do everything")
	cmd.Flags().BoolVar(&stdin, "password-stdin", false, "read the password from standard input")
	return cmd
}

func newUserPasswd() *cobra.Command {
	var admin connection
	var stdin bool
	cmd := &cobra.Command{
		Use:   "passwd NAME",
		Short: "Give a user a new password",
		Long:  "Gives a user a new password and ends all of the user's logins. API tokens stay. " + passwordHelp + "\n\n" + reachHelp,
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
	cmd := &cobra.Command{Use: use, Short: short, Long: short + ".\n\n" + reachHelp, Args: cobra.ExactArgs(1),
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
		Short: "Unlink users from the OpenID provider",
		Long: "Forgets the number that the OpenID provider has given to a user, or to all users with --all. Who\n" +
			"logs in there next with the user's name is the user from then on. It is for a move to another\n" +
			"provider, and for people whose account at the provider was made anew. Logins that are open go\n" +
			"on.\n\n" + reachHelp,
		Example: "  kiosc user relink ana@example.org\n  kiosc user relink --all",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if all == (len(args) == 1) {
				return wrongUsage("give the name of a user, or --all")
			}
			in := client.RelinkInput{All: all}
			if !all {
				in.Name = args[0]
			}
			out, err := admin.RelinkAccounts(cmd.Context(), in)
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "Forgotten for %d users.\n", out.Users)
			return nil
		},
	}
	admin.add(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "forget it for all users")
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
		Short: "List the users",
		Long:  "Lists the users.\n\n" + reachHelp,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return output(cmd, &admin, func(w io.Writer, users []client.Account) error {
				var rows [][]string
				for _, u := range users {
					rows = append(rows, []string{u.Name, u.FullName, u.Email, yes(u.Superuser), yes(u.Active),
						u.CreatedAt.Local().Format(time.DateOnly)})
				}
				defer printDecisions(cmd.ErrOrStderr(), users)
				return table(w, "NAME | FULL NAME | E-MAIL | SUPERUSER | ACTIVE | CREATED", rows)
			})(admin.Accounts(cmd.Context()))
		},
	}
	admin.add(cmd)
	cmd.Flags().BoolVar(&admin.asJSON, "json", false, "print JSON")
	return cmd
}

func yes(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}
