package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newUserLogout() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use:   "logout NAME",
		Short: "Log a user out everywhere",
		Long: "Terminates a user's browser sessions and closes their app connections. The user can log in again, " +
			"and API tokens stay valid. To block all access, use \"kiosc user deactivate\".",
		Example: "  kiosc user logout ana",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return output(cmd, &admin, func(w io.Writer, out client.LogoutResult) error {
				_, err := fmt.Fprintf(w, "Sessions ended: %d\nAPI tokens still valid: %d\n", out.Sessions, out.Tokens)
				return err
			})(admin.LogOutAccount(cmd.Context(), args[0]))
		},
	}
	admin.add(cmd)
	return cmd
}

func lastLogin(u client.Account) string {
	switch {
	case u.LastLogin != nil:
		return u.LastLogin.Local().Format(time.DateOnly)
	case u.NeverLoggedIn:
		return "never"
	}
	return "unknown"
}
