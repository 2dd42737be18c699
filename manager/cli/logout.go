package cli

import (
	"context"
	"crypto/x509"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
	"kiosc/manager/settings"
)

func newLogout() *cobra.Command {
	v := settings.New(settings.Command)
	var force bool
	cmd := &cobra.Command{
		Use: "logout [URL]", Short: "Revoke and delete a saved login",
		Long: "Revokes the API token that \"kiosc login\" saved, and deletes it from this computer. The URL\n" +
			"defaults to KIOSC_ADDR, or to the site of the last login. KIOSC_TOKEN is never revoked.",
		Example: "  kiosc logout\n  kiosc logout https://staging.example.org --force",
		Args:    cobra.MaximumNArgs(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return logout(cmd, args, v, force) },
	}
	uses(cmd, v, "KIOSC_ADDR", "KIOSC_CA_FILE")
	cmd.Flags().BoolVar(&force, "force", false, "delete the saved login even if the token cannot be revoked")
	return cmd
}

func logout(cmd *cobra.Command, args []string, v *settings.Values, force bool) error {
	saved, err := loadCredentials(cmd)
	if err != nil {
		return err
	}
	site, err := selectSite(args, v, saved)
	if err != nil {
		return err
	}
	login, found := saved.Sites[site]
	switch {
	case len(saved.Sites) == 0:
		cmd.PrintErrln("You are not logged in.")
		return nil
	case !found:
		return wrongUsage("specify the URL of a saved login: " +
			strings.Join(slices.Sorted(maps.Keys(saved.Sites)), ", "))
	}
	if err := login.revoke(cmd.Context(), site, v.CAs); err != nil {
		if !force {
			return fmt.Errorf("the token was not revoked: %w. Try again, or use --force to delete the saved login", err)
		}
		cmd.PrintErrf("WARNING: the token was not revoked: %s. Revoke it at %s/tokens/\n", err, site)
	}
	err = updateCredentials(cmd, func(c *credentials) {
		delete(c.Sites, site)
		if c.Current == site { // never switch to another site implicitly
			c.Current = ""
		}
	})
	if err == nil {
		cmd.PrintErrf("Logged out of %s.\n", site)
	}
	return err
}

// revoke also succeeds if the token has expired or was already revoked.
func (l savedLogin) revoke(ctx context.Context, site string, cas *x509.CertPool) error {
	cfg, err := l.config(site, cas)
	if err != nil {
		return err
	}
	c, err := client.New(cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.Logout(ctx); !client.HasStatus(err, http.StatusUnauthorized) {
		return err
	}
	return nil
}
