package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"kiosc/cluster/notation"
	"kiosc/manager/client"
	"kiosc/manager/settings"
)

const errLoginExpired = overdue("the login request has expired. Run kiosc login again")

type loginOptions struct {
	*settings.Values
	scope     string
	life      time.Duration
	noBrowser bool
}

func newLogin() *cobra.Command {
	o := &loginOptions{Values: settings.New(settings.Command)}
	cmd := &cobra.Command{
		Use: "login [URL]", Short: "Log in to a site through the browser",
		Long: "Prints a URL and a code. Open the URL in any browser, compare the code and approve the login.\n" +
			"The command saves an API token in your configuration directory, and later commands use this\n" +
			"site. KIOSC_ADDR, KIOSC_TOKEN and --data-dir take precedence.\n\n" +
			"The URL defaults to KIOSC_ADDR, or to the site of the last login. If the site uses a private\n" +
			"CA, set KIOSC_CA_FILE; the login remembers it.",
		Example: "  kiosc login https://kiosc.example.org\n  kiosc login kiosc.example.org --scope read --ttl 8h",
		Args:    cobra.MaximumNArgs(1),
		RunE:    o.run,
	}
	uses(cmd, o.Values, "KIOSC_ADDR", "KIOSC_CA_FILE")
	cmd.Flags().StringVar(&o.scope, "scope", "all", "scope of the token: read, operate or all")
	cmd.Flags().Var(duration(&o.life, 30*notation.Day), "ttl", "lifetime of the token; 0 for no expiry")
	cmd.Flags().BoolVar(&o.noBrowser, "no-browser", false, "print the URL without opening a browser")
	return cmd
}

// selectSite returns the origin of the argument, of KIOSC_ADDR or of the current login; empty if there is none.
func selectSite(args []string, v *settings.Values, saved *credentials) (string, error) {
	switch {
	case len(args) > 0:
		return siteOrigin(args[0])
	case v.Addr != "":
		return siteOrigin(v.Addr)
	}
	return saved.Current, nil
}

func (o *loginOptions) run(cmd *cobra.Command, args []string) error {
	saved, err := loadCredentials(cmd)
	if err != nil {
		return err
	}
	site, err := selectSite(args, o.Values, saved)
	switch {
	case err != nil:
		return err
	case site == "":
		return wrongUsage("a URL is required: kiosc login https://kiosc.example.org")
	case o.life != 0 && o.life < time.Second:
		return wrongUsage("--ttl must be at least 1s, or 0 for no expiry")
	}
	login := savedLogin{CAFile: saved.Sites[site].CAFile}
	if o.CAs != nil {
		if login.CAFile, err = filepath.Abs(getenv(cmd, "KIOSC_CA_FILE")); err != nil {
			return err
		}
	}
	cfg, err := login.config(site, o.CAs)
	if err := cmp.Or(err, saved.prepare()); err != nil {
		return err
	}
	result, err := o.authorize(cmd, cfg)
	if err != nil {
		return err
	}
	login.Token = result.Token
	if err := saveLogin(cmd, site, login, cfg.RootCAs); err != nil {
		return err
	}
	reportLogin(cmd, site, result)
	return nil
}

// authorize requests a token and waits for the user's decision.
func (o *loginOptions) authorize(cmd *cobra.Command, cfg client.Config) (result client.DeviceLoginResult, err error) {
	c, err := client.New(cfg)
	if err != nil {
		return result, err
	}
	defer c.Close()
	device, _ := os.Hostname() // the site falls back to the IP address
	request, err := c.StartDeviceLogin(cmd.Context(),
		client.DeviceLoginInput{Device: device, Scope: o.scope, TTL: int64(o.life.Seconds())})
	if err != nil {
		return result, explainLoginError(cfg.URL, err)
	}
	// The operating system would also open files and start programs.
	page, err := url.Parse(request.VerificationURL)
	if err != nil || page.Scheme != "https" && page.Scheme != "http" {
		return result, loginUnsupported(cfg.URL)
	}
	if site, err := url.Parse(cfg.URL); err == nil && site.Scheme == "http" && !isLoopback(site) {
		cmd.PrintErrln("WARNING: this URL does not use HTTPS, so the token is sent unencrypted.")
	}
	cmd.PrintErrf("Open this URL in a browser:\n\n  %s\n\nApprove the login if the page shows this code: %s\n",
		plain(page.String()), plain(request.UserCode))
	if !o.noBrowser {
		openBrowser(cmd, page.String())
	}
	// The site decides when the request expires. This deadline applies if it is unreachable by then.
	limit := min(time.Duration(request.ExpiresIn)*time.Second, time.Hour) + time.Minute
	ctx, cancel := context.WithTimeoutCause(cmd.Context(), limit, errLoginExpired)
	defer cancel()
	err = poll(ctx, func() (done bool, err error) {
		result, err = c.PollDeviceLogin(ctx, client.DevicePollInput{DeviceCode: request.DeviceCode})
		if errors.As(err, new(*client.TimeoutError)) {
			return false, nil // polling changes nothing, so it is safe to repeat
		}
		return result.Approved, err
	})
	return result, err
}

// saveLogin makes a login the current one, and revokes the token that it replaces.
func saveLogin(cmd *cobra.Command, site string, login savedLogin, cas *x509.CertPool) error {
	var replaced savedLogin
	err := updateCredentials(cmd, func(c *credentials) {
		replaced, c.Sites[site], c.Current = c.Sites[site], login, site
	})
	if err != nil {
		return errors.Join(err, login.revoke(cmd.Context(), site, cas))
	}
	if replaced.Token != "" {
		if err := replaced.revoke(cmd.Context(), site, cas); err != nil {
			cmd.PrintErrf("WARNING: the previous token was not revoked: %s. Revoke it at %s/tokens/\n", err, site)
		}
	}
	return nil
}

func reportLogin(cmd *cobra.Command, site string, result client.DeviceLoginResult) {
	cmd.PrintErrf("\nLogged in to %s as %s.\nThe token is saved in %s.\n", site, plain(result.Username),
		credentialsPath(cmd))
	if result.ExpiresAt != nil {
		cmd.PrintErrf("It expires on %s.\n", clock(*result.ExpiresAt))
	}
	for _, name := range []string{"KIOSC_ADDR", "KIOSC_TOKEN", "KIOSC_TOKEN_FILE", "KIOSC_DATA_DIR"} {
		if value := getenv(cmd, name); value != "" && value != site {
			cmd.PrintErrf("WARNING: %s is set and takes precedence over this login.\n", name)
		}
	}
	if _, err := os.Stat(filepath.Join(installed, adminSocket)); err == nil {
		cmd.PrintErrf("To use the manager on this machine instead, add --data-dir %s.\n", installed)
	}
}

func explainLoginError(site string, err error) error {
	response, rejected := errors.AsType[*client.Error](err)
	untrusted, badCertificate := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case badCertificate:
		return fmt.Errorf("the certificate of %s is not trusted: %w. If the site uses a private CA, set "+
			"KIOSC_CA_FILE to its PEM file", site, untrusted.Err)
	case errors.Is(err, http.ErrSchemeMismatch):
		return fmt.Errorf("%s does not use HTTPS. If that is intended, start the URL with http://", site)
	case rejected && response.Location != nil:
		return fmt.Errorf("%s redirects to %s://%s. Log in with the site's main URL", site,
			response.Location.Scheme, plain(response.Location.Host))
	case rejected && response.StatusCode == http.StatusBadRequest && len(response.Fields) > 0:
		return wrongUsage(err.Error())
	case rejected && response.StatusCode == http.StatusBadRequest:
		return fmt.Errorf("%s rejected the request: %w. If the site uses HTTPS, start the URL with https://", site, err)
	case rejected && response.StatusCode < http.StatusTooManyRequests, errors.As(err, new(*json.SyntaxError)):
		return loginUnsupported(site)
	}
	return err
}

func loginUnsupported(site string) error {
	return fmt.Errorf("%s does not support kiosc login: it runs an older version or is not a Kiosc site. Check the "+
		"URL, or create a token at %[1]s/tokens/ and set KIOSC_ADDR and KIOSC_TOKEN", site)
}
