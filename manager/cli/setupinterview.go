//go:build linux

package cli

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/manager/setup"
	"kiosc/proxy"
)

var errSetupCanceled = errors.New("canceled; nothing was changed")

// interview asks questions in a terminal. After the input ends or the user interrupts, all responses are empty.
type interview struct {
	cmd      *cobra.Command
	lines    *bufio.Scanner
	canceled bool
}

func newInterview(cmd *cobra.Command) *interview {
	return &interview{cmd: cmd, lines: bufio.NewScanner(cmd.InOrStdin())}
}

// ask repeats a question until the response, or else the default, is valid.
func (i *interview) ask(question, byDefault string, check func(string) error) string {
	out := i.cmd.ErrOrStderr()
	if byDefault != "" {
		question += " [" + byDefault + "]"
	}
	for !i.canceled {
		fmt.Fprint(out, question+": ")
		read, ok := make(chan bool, 1), false
		go func() { read <- i.lines.Scan() }() // a read from a terminal cannot be canceled, but the process exits then
		select {
		case <-i.cmd.Context().Done():
		case ok = <-read:
		}
		if i.canceled = !ok; i.canceled {
			fmt.Fprintln(out)
			break
		}
		response := cmp.Or(strings.TrimSpace(i.lines.Text()), byDefault)
		err := check(response)
		if err == nil {
			return response
		}
		fmt.Fprintln(out, "  "+err.Error())
	}
	return ""
}

func (i *interview) choose(question, byDefault string, choices ...string) string {
	return strings.ToLower(i.ask(question, byDefault, func(response string) error {
		if !slices.Contains(choices, strings.ToLower(response)) {
			return errors.New("Enter one of: " + strings.Join(choices, ", "))
		}
		return nil
	}))
}

func (i *interview) confirm(question string, byDefault bool) bool {
	return strings.HasPrefix(i.choose(question, map[bool]string{true: "yes", false: "no"}[byDefault], "yes", "no", "y",
		"n"), "y")
}

// describeSite asks for what the flags of a new site leave open.
func (i *interview) describeSite(machine *setup.Machine, o *setup.Options) error {
	s := o.Settings
	for _, variable := range []string{"KIOSC_BACKUPS_DIR", "KIOSC_STORE"} { // from flags; before any response is lost
		if err := machine.CheckBucket(s[variable], o.Environment); err != nil {
			return fmt.Errorf("%s: %w", variable, err)
		}
	}
	location := func(text string) error {
		if err := machine.CheckBucket(text, o.Environment); err != nil {
			return fmt.Errorf("%w. Enter another location, or press Ctrl+C and run setup with the AWS_ variables set",
				err)
		}
		return nil
	}
	optional := func(string) error { return nil }
	setting := func(variable, question, byDefault string, check func(string) error) {
		if s[variable] == "" {
			s[variable] = i.ask(question, byDefault, check)
		}
	}
	file := func(path string) error {
		_, err := os.Stat(path)
		return err
	}
	fmt.Fprintln(i.cmd.ErrOrStderr(), "This creates a new site. To join an existing one, use --join and --token.")
	host, _ := os.Hostname()
	setting("KIOSC_URL", "URL of the site", "https://"+cmp.Or(host, "localhost"), func(text string) error {
		_, err := proxy.ParseSite(text)
		return err
	})
	if strings.HasPrefix(s["KIOSC_URL"], "https:") &&
		s["KIOSC_TLS_CERT"]+s["KIOSC_TLS_SELF_SIGNED"]+s["KIOSC_ACME_DIRECTORY"]+s["KIOSC_TRUSTED_PROXIES"] == "" {
		switch i.choose("Certificate: files, acme (Let's Encrypt), proxy or self-signed", "files", "files", "acme",
			"proxy", "self-signed") {
		case "files":
			setting("KIOSC_TLS_CERT", "File with the certificate chain", "fullchain.pem", file)
			setting("KIOSC_TLS_KEY", "File with the private key", "key.pem", file)
		case "acme":
			setting("KIOSC_ACME_DIRECTORY", "ACME directory", "https://acme-v02.api.letsencrypt.org/directory",
				optional)
			setting("KIOSC_ACME_EMAIL", "Contact email address (optional)", "", optional)
			if s["KIOSC_ACME_ACCEPT_TERMS"] == "" && !i.confirm("Accept the CA's terms of service?", false) {
				return errSetupCanceled
			}
			s["KIOSC_ACME_ACCEPT_TERMS"] = cmp.Or(s["KIOSC_ACME_ACCEPT_TERMS"], "true")
		case "proxy":
			setting("KIOSC_TRUSTED_PROXIES", "IP addresses of the reverse proxy", "127.0.0.1", optional)
			setting("KIOSC_LISTEN", "Address to which it forwards requests", "127.0.0.1:8080", optional)
		case "self-signed":
			s["KIOSC_TLS_SELF_SIGNED"] = "true"
		}
	}
	if s["KIOSC_APP_ORIGIN_URL"] == "" && (s["KIOSC_ACME_DIRECTORY"] == "" || s["KIOSC_ACME_DNS_HOOK"] != "") {
		setting("KIOSC_APP_DOMAIN", "Wildcard domain for apps (optional; otherwise they get a second port)", "",
			optional)
	}
	setting("KIOSC_BACKUPS_DIR", "Directory or s3:// URL for backups", setup.DefaultBackupsDir, location)
	setting("KIOSC_STORE", "Directory or s3:// URL for snapshots and images (optional)", "", location)
	o.NoAgent = o.NoAgent || !i.confirm("Run apps on this machine?", true)
	if i.canceled {
		return errSetupCanceled
	}
	return nil
}
