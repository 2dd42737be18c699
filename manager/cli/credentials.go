package cli

import (
	"cmp"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/cluster/notation"
	"kiosc/cluster/textfile"
	"kiosc/manager/client"
	"kiosc/manager/settings"
)

// credentials is the file that "kiosc login" writes.
type credentials struct {
	// Current is the site that commands use by default; empty for none.
	Current string `json:"current,omitempty"`
	// Sites is keyed by origin (see siteOrigin). A token is sent only to its own key.
	Sites map[string]savedLogin `json:"sites"`

	path string // empty if the user has no configuration directory
}

type savedLogin struct {
	Token string `json:"token"`
	// CAFile is the absolute path of KIOSC_CA_FILE at the time of the login.
	CAFile string `json:"ca_file,omitempty"`
}

// getenv reads the command's environment.
func getenv(cmd *cobra.Command, name string) string {
	for _, line := range slices.Backward(environ(cmd)) {
		key, value, _ := strings.Cut(line, "=")
		if key == name || runtime.GOOS == "windows" && strings.EqualFold(key, name) {
			return value
		}
	}
	return ""
}

// credentialsPath follows os.UserConfigDir, but uses the command's environment and honors XDG_CONFIG_HOME everywhere.
func credentialsPath(cmd *cobra.Command) string {
	dir := getenv(cmd, "XDG_CONFIG_HOME")
	switch {
	case filepath.IsAbs(dir):
	case runtime.GOOS == "windows":
		dir = getenv(cmd, "APPDATA")
	case runtime.GOOS == "darwin":
		dir = filepath.Join(getenv(cmd, "HOME"), "Library", "Application Support")
	default:
		dir = filepath.Join(getenv(cmd, "HOME"), ".config")
	}
	if !filepath.IsAbs(dir) {
		return ""
	}
	return filepath.Join(dir, "kiosc", "credentials.json")
}

func loadCredentials(cmd *cobra.Command) (*credentials, error) {
	c := &credentials{Sites: make(map[string]savedLogin), path: credentialsPath(cmd)}
	// Any error counts as no login: under sudo, HOME may be another user's directory.
	if _, err := os.Stat(c.path); err != nil {
		return c, nil
	}
	raw, err := os.ReadFile(c.path)
	if err != nil {
		return nil, fmt.Errorf("reading the saved login: %w", err)
	}
	if json.Unmarshal([]byte(textfile.Secret(raw)), c) != nil || c.Sites == nil ||
		c.Current != "" && c.Sites[c.Current].Token == "" {
		return nil, fmt.Errorf("the credentials file %s is damaged. Delete it, run \"kiosc login URL\", and revoke "+
			"the old token on the API tokens page", c.path)
	}
	return c, nil
}

// prepare creates the file's directory.
func (c *credentials) prepare() error {
	if c.path == "" {
		return errors.New("no configuration directory was found for the saved login. Set XDG_CONFIG_HOME to an " +
			"absolute path")
	}
	if err := os.MkdirAll(filepath.Dir(c.path), 0o700); err != nil {
		return fmt.Errorf("creating the directory for the saved login: %w", err)
	}
	return nil
}

// updateCredentials reads the file again, because another command may have changed it during a request, and replaces it
// atomically.
func updateCredentials(cmd *cobra.Command, change func(*credentials)) error {
	c, err := loadCredentials(cmd)
	if err != nil {
		return err
	}
	change(c)
	f, err := os.CreateTemp(filepath.Dir(c.path), "credentials-*.tmp") // mode 0600
	if err == nil {
		defer os.Remove(f.Name())
		err = errors.Join(json.NewEncoder(f).Encode(c), f.Sync(), f.Close())
	}
	if err == nil {
		err = os.Rename(f.Name(), c.path)
	}
	if err != nil {
		return fmt.Errorf("writing %s: %w", c.path, err)
	}
	return nil
}

// config returns the client configuration for a site. The CAs of KIOSC_CA_FILE, if any, replace the saved ones.
func (l savedLogin) config(site string, cas *x509.CertPool) (cfg client.Config, err error) {
	if cas == nil && l.CAFile != "" {
		if cas, err = settings.ReadCAs(l.CAFile); err != nil {
			return cfg, fmt.Errorf("reading the CA file of the saved login: %w. Set KIOSC_CA_FILE", err)
		}
	}
	return client.Config{URL: site, Token: l.Token, RootCAs: cas}, nil
}

// applySavedLogin fills in the URL, token and CAs that variables and flags leave open. It reports whether the token is
// the saved one.
func applySavedLogin(cmd *cobra.Command, v *settings.Values) (savedToken bool, err error) {
	if v.Addr != "" && v.Token != "" || v.Addr == "" && v.DataDir != "" {
		return false, nil
	}
	saved, err := loadCredentials(cmd)
	if err != nil {
		return false, err
	}
	site := saved.Current
	if v.Addr != "" {
		site, _ = siteOrigin(v.Addr) // an invalid URL matches no login
	}
	login, found := saved.Sites[site]
	if !found {
		return false, nil
	}
	cfg, err := login.config(site, v.CAs)
	savedToken = v.Token == ""
	// The origin replaces KIOSC_ADDR, whose path could belong to an app and whose default scheme is http.
	v.Addr, v.Token, v.CAs = site, cmp.Or(v.Token, cfg.Token), cfg.RootCAs
	return savedToken, err
}

// siteOrigin reduces a host name or the URL of any page to scheme://host[:port]. The default scheme is https, or http
// on loopback.
func siteOrigin(text string) (string, error) {
	if text = notation.URL(text); !hasScheme.MatchString(text) {
		text = "//" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || strings.HasSuffix(u.Host, ":") || u.User != nil ||
		!slices.Contains([]string{"", "http", "https"}, u.Scheme) {
		return "", wrongUsage("the URL is not valid. Use the form https://kiosc.example.org")
	}
	if u.Scheme == "" && isLoopback(u) {
		u.Scheme = "http"
	}
	if u.Scheme == "http" {
		return "http://" + strings.TrimSuffix(strings.ToLower(u.Host), ":80"), nil
	}
	return "https://" + strings.TrimSuffix(strings.ToLower(u.Host), ":443"), nil
}

var hasScheme = regexp.MustCompile(`^[a-zA-Z]+://`)

func isLoopback(u *url.URL) bool {
	return strings.EqualFold(u.Hostname(), "localhost") || net.ParseIP(u.Hostname()).IsLoopback()
}
