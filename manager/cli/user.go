package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/service/people"
	"kiosc/manager/settings"
)

func newUser() *cobra.Command {
	cmd := &cobra.Command{Use: "user", Short: "Manage users"}
	cmd.AddCommand(newUserAdd(), newUserLs(), newUserPasswd(),
		newUserSet("admin NAME", "Make a user a superuser, who may do everything", func(in *people.UserInput) {
			in.Superuser = new(true)
		}),
		newUserSet("no-admin NAME", "Make a superuser an ordinary user", func(in *people.UserInput) {
			in.Superuser = new(false)
		}),
		newUserSet("deactivate NAME", "Take all access from a user, at once", func(in *people.UserInput) {
			in.Active = new(false)
		}),
		newUserSet("activate NAME", "Give a deactivated user the access back", func(in *people.UserInput) {
			in.Active = new(true)
		}),
		newUserRelink(), newUserBind(), newUserRetire())
	return cmd
}

const passwordHelp = "The password is read from standard input with --password-stdin. Otherwise one is generated " +
	"and\n" +
	"printed alone on standard output; it can't be printed again."

func newUserAdd() *cobra.Command {
	var admin client
	var fullName, email string
	var superuser, stdin bool
	cmd := &cobra.Command{
		Use:     "add NAME",
		Short:   "Add a user",
		Long:    "Adds a user who can log in with a password. " + passwordHelp + "\n\n" + reachHelp,
		Example: "  kiosc user add ana --full-name \"Ana Beispiel\" --email ana@example.org",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			in := people.UserInput{Name: args[0], FullName: &fullName, Email: &email, Superuser: &superuser}
			if err := readPassword(cmd, stdin, &in); err != nil {
				return err
			}
			return setUser(cmd, &admin, http.MethodPost, "create", in)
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
	var admin client
	var stdin bool
	cmd := &cobra.Command{
		Use:   "passwd NAME",
		Short: "Give a user a new password",
		Long:  "Gives a user a new password and ends all of the user's logins. API tokens stay. " + passwordHelp + "\n\n" + reachHelp,
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			in := people.UserInput{Name: args[0], GeneratePassword: !stdin}
			if err := readPassword(cmd, stdin, &in); err != nil {
				return err
			}
			return setUser(cmd, &admin, http.MethodPatch, "update/"+url.PathEscape(args[0]), in)
		},
	}
	admin.add(cmd)
	cmd.Flags().BoolVar(&stdin, "password-stdin", false, "read the password from standard input")
	return cmd
}

func newUserSet(use, short string, change func(*people.UserInput)) *cobra.Command {
	var admin client
	cmd := &cobra.Command{Use: use, Short: short, Long: short + ".\n\n" + reachHelp, Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			in := people.UserInput{Name: args[0]}
			change(&in)
			return setUser(cmd, &admin, http.MethodPatch, "update/"+url.PathEscape(args[0]), in)
		}}
	admin.add(cmd)
	return cmd
}

func newUserRelink() *cobra.Command {
	var admin client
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
			in := people.RelinkInput{All: all}
			if !all {
				in.Name = args[0]
			}
			var out people.RelinkView
			if err := admin.send(cmd.Context(), http.MethodPost, "/kioscadmin/api/users/relink", in, &out); err != nil {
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

// setUser sends a request about a user, and prints a generated password and nothing else.
func setUser(cmd *cobra.Command, admin *client, method, action string, in people.UserInput) error {
	var out people.UserView
	if err := admin.send(cmd.Context(), method, "/kioscadmin/api/users/"+action, in, &out); err != nil {
		return err
	}
	if out.Password != "" {
		fmt.Fprintln(cmd.OutOrStdout(), out.Password)
	}
	return nil
}

// maxPasswordLine is more than any password has.
const maxPasswordLine = 4 << 10

func readPassword(cmd *cobra.Command, stdin bool, in *people.UserInput) error {
	if !stdin {
		return nil
	}
	password, err := firstLine(cmd.InOrStdin())
	if err != nil {
		return fmt.Errorf("reading the password: %w", err)
	}
	in.Password = &password
	return nil
}

// firstLine reads a password, or another secret.
func firstLine(r io.Reader) (string, error) {
	line, err := bufio.NewReader(io.LimitReader(r, maxPasswordLine)).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	if strings.HasPrefix(line, "\xff\xfe") && len(line)%2 == 1 {
		line = strings.TrimSuffix(line, "\n") // the first byte of a line feed in UTF-16LE
	}
	return strings.TrimRight(settings.DecodeText([]byte(line)), "\r\n"), nil
}

func newUserLs() *cobra.Command {
	var admin client
	cmd := &cobra.Command{
		Use:   "ls",
		Short: "List the users",
		Long:  "Lists the users.\n\n" + reachHelp,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return printFrom(cmd, &admin, "/kioscadmin/api/users/list",
				func(w io.Writer, users []people.UserView) error {
					var rows [][]string
					for _, u := range users {
						rows = append(rows, []string{u.Name, u.FullName, u.Email, yes(u.Superuser), yes(u.Active),
							u.CreatedAt.Local().Format(time.DateOnly)})
					}
					defer printDecisions(cmd.ErrOrStderr(), users)
					return table(w, "NAME | FULL NAME | E-MAIL | SUPERUSER | ACTIVE | CREATED", rows)
				})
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
