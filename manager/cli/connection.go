package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
	"kiosc/manager/settings"
)

// connection is a command's client: for KIOSC_ADDR, the saved login or the local manager's admin socket. It is not
// safe for concurrent use.
type connection struct {
	*settings.Values
	*client.Client
	asJSON bool
	// ignoreLogin is set by commands about this machine. savedToken reports that Token is that of "kiosc login".
	ignoreLogin, savedToken bool
	// noWait is set by commands that must not wait for a starting manager.
	noWait bool
	dir    string // the data directory with the admin socket; empty for a remote site
	// response is the latest JSON response. --json prints it, so that the fields of a newer manager are preserved.
	response json.RawMessage
	warn     func(text string)
}

// add has the command read the settings that say which manager it talks to, and further variables of its own.
func (c *connection) add(cmd *cobra.Command, variables ...string) {
	c.Values = settings.New(settings.Command)
	uses(cmd, c.Values, append(variables, "KIOSC_DATA_DIR", "KIOSC_ADDR", "KIOSC_TOKEN", "KIOSC_CA_FILE")...)
	groupFlags(cmd, connectionFlags, "data-dir")
	read := cmd.PreRunE
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if err := read(cmd, args); err != nil {
			return err
		}
		err := c.connect(cmd)
		if err == nil && c.dir == installed && !c.noWait {
			awaitManager(cmd.Context(), c.dir, socketWait)
		}
		return err
	}
}

// connect creates the client once the settings are read.
func (c *connection) connect(cmd *cobra.Command) (err error) {
	if !c.ignoreLogin {
		if c.savedToken, err = applySavedLogin(cmd, c.Values); err != nil {
			return err
		}
	}
	if c.Addr == "" && runtime.GOOS != "linux" {
		return wrongUsage("no site is selected. Run \"kiosc login URL\", or set KIOSC_ADDR and KIOSC_TOKEN. " +
			"The admin socket (--data-dir) needs Linux")
	}
	if c.Addr == "" {
		c.dir = c.dataDir()
	}
	c.warn = func(text string) { printWarning(cmd, text) }
	c.Client, err = client.New(client.Config{
		URL:        c.Addr,
		Token:      c.Token,
		RootCAs:    c.CAs,
		Socket:     filepath.Join(c.dir, adminSocket),
		OnResponse: func(body []byte) { c.response = body },
		WrapError:  c.explain,
		OnWarning:  c.warn,
	})
	if err != nil {
		return wrongUsage("KIOSC_ADDR must be a URL such as https://kiosc.example.org: " + err.Error())
	}
	return nil
}

const (
	adminSocket = "admin.sock"
	// installed is where a manager that runs as a service has its data, local where "kiosc dev" has them.
	installed, local = "/var/lib/kiosc", "data"
	// socketWait is how long a command waits for the installed manager to start.
	socketWait = 5 * time.Second
	// systemdDir exists if systemd runs this machine. It holds units that last until the next boot.
	systemdDir = "/run/systemd/system"
)

// dataDir is the one that was given, or that of the manager on this machine.
func (c *connection) dataDir() string {
	if c.DataDir != "" {
		return c.DataDir
	}
	return defaultDataDir(installed, local)
}

// defaultDataDir prefers a manager that runs, and then the installed one, which may be starting.
func defaultDataDir(installed, local string) string {
	if _, err := os.Stat(installed); errors.Is(err, os.ErrNotExist) ||
		dialAdmin(installed) != nil && dialAdmin(local) == nil {
		return local
	}
	return installed
}

func dialAdmin(dir string) error {
	conn, err := net.DialTimeout("unix", filepath.Join(dir, adminSocket), time.Second)
	if err != nil {
		return err
	}
	return conn.Close()
}

// awaitManager waits for the admin socket of a manager that may be starting. The first request reports any error.
func awaitManager(ctx context.Context, dir string, limit time.Duration) {
	if _, err := os.Stat(dir); err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for err := dialAdmin(dir); errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED); {
		select {
		case <-time.After(100 * time.Millisecond):
			err = dialAdmin(dir)
		case <-ctx.Done():
			return
		}
	}
}

func hasSystemd() bool {
	_, err := os.Stat(systemdDir)
	return err == nil
}

// unreachableAdvice says what to do if the admin socket cannot be reached.
func (c *connection) unreachableAdvice(err error) string {
	switch {
	case errors.Is(err, os.ErrPermission):
		return "Run the command as root or as the manager's user."
	case c.dir == installed && hasSystemd():
		return "Check that it is running: systemctl status kiosc-manager; journalctl -u kiosc-manager"
	}
	return "Check that it is running and that --data-dir is correct."
}

// explain adds advice for users of the CLI to a client's error.
func (c *connection) explain(ctx context.Context, err error) error {
	switch e := err.(type) {
	case *client.Error:
		if to := e.Location; to != nil {
			return reworded{e, fmt.Sprintf("the site redirects to another URL; set KIOSC_ADDR to %s://%s", to.Scheme,
				to.Host)}
		}
		if e.StatusCode == http.StatusUnauthorized && c.savedToken {
			return reworded{e, "the saved login has expired or was revoked. Run: kiosc login " + c.Addr}
		}
		if e.StatusCode == http.StatusUnauthorized {
			return reworded{e, e.Message + " Set KIOSC_TOKEN to a valid API token."}
		}
		return c.explainSkew(ctx, e)
	case *client.ConnectionError:
		if op, ok := errors.AsType[*net.OpError](e); c.Addr == "" && (!ok || op.Op != "dial") {
			return reworded{e, fmt.Sprintf("the manager closed the connection without a response; check its log (%s)",
				errors.Unwrap(e.Err))}
		}
		if c.Addr == "" {
			return reworded{e, fmt.Sprintf("cannot connect to a manager in the data directory %s (%s). %s\n"+
				"  To use a remote site, run: kiosc login URL", c.dir, errors.Unwrap(e.Err), c.unreachableAdvice(e))}
		}
	case *client.InvalidTextError:
		return wrongUsage(e.Error())
	case *client.TimeoutError:
		return e
	}
	if ctx.Err() != nil {
		return interrupted(ctx)
	}
	return err
}

func printWarning(cmd *cobra.Command, text string) {
	fmt.Fprintln(cmd.ErrOrStderr(), "Warning: "+plain(text))
}

// reworded replaces the message of an error.
type reworded struct {
	cause   error
	message string
}

func (r reworded) Error() string { return r.message }
func (r reworded) Unwrap() error { return r.cause }

// overREST completes a command that uses the REST API, with --json.
func overREST(cmd *cobra.Command, run func(*cobra.Command, *connection, []string) error) *cobra.Command {
	c := new(connection)
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return run(cmd, c, args) }
	c.add(cmd)
	addJSON(cmd, &c.asJSON)
	complete(cmd, c)
	return cmd
}
