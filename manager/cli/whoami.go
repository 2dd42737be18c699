package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newWhoami() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "whoami", Short: "Show the current user and site",
		Long: "Shows the site that commands use, the user that they act as, and the limits of the API token. It " +
			"fails if you are not logged in.",
		Example: "  kiosc whoami\n  kiosc whoami --json",
		Args:    cobra.NoArgs,
	}, func(cmd *cobra.Command, c *connection, _ []string) error {
		self, err := c.CurrentUser(cmd.Context())
		noSocket := c.Addr == "" && errors.As(err, new(*client.ConnectionError))
		if noSocket || client.HasStatus(err, http.StatusUnauthorized) {
			return fmt.Errorf("not logged in: %w", err)
		}
		return output(cmd, c, func(w io.Writer, self client.CurrentUser) error {
			return table(w, "", c.identityRows(cmd.Context(), self))
		})(self, err)
	})
}

// identityRows omits what an older manager does not report.
func (c *connection) identityRows(ctx context.Context, self client.CurrentUser) [][]string {
	rows := [][]string{
		{"User", cmp.Or(self.Username, "none (admin socket)")},
		{"Name", orDash(self.Name)},
		{"Email", orDash(self.Email)},
		{"Site", orDash(cmp.Or(self.SiteURL, c.Addr))},
		{"Superuser", map[bool]string{true: "yes", false: "no"}[self.Superuser]},
	}
	token := self.Token
	if token == nil {
		return rows
	}
	rows = append(rows, []string{"Token scope", token.Scope})
	if token.Project != "" {
		p, _ := c.Project(ctx, token.Project) // the user may have lost access to it
		rows = append(rows, []string{"Token project", cmp.Or(p.FullTitle, token.Project)})
	}
	expires := "never"
	if token.ExpiresAt != nil {
		expires = clock(*token.ExpiresAt)
	}
	return append(rows, []string{"Token expires", expires})
}
