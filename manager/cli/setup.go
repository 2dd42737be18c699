//go:build linux

package cli

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/spf13/cobra"

	"kiosc/manager/settings"
	"kiosc/manager/setup"
)

// setupVariables are the settings for which setup has the manager's flags.
var setupVariables = []string{"KIOSC_URL", "KIOSC_LISTEN", "KIOSC_APP_DOMAIN", "KIOSC_APP_ORIGIN_URL",
	"KIOSC_TRUSTED_PROXIES", "KIOSC_TLS_CERT", "KIOSC_TLS_KEY", "KIOSC_TLS_SELF_SIGNED", "KIOSC_HTTP_LISTEN",
	"KIOSC_ACME_DIRECTORY", "KIOSC_ACME_EMAIL", "KIOSC_ACME_ACCEPT_TERMS", "KIOSC_ACME_DNS_HOOK", "KIOSC_STORE",
	"KIOSC_NAME", "KIOSC_ADVERTISE", "KIOSC_JOIN"}

func newSetup() *cobra.Command {
	var (
		o           setup.Options
		policy      egressFlag
		dryRun, yes bool
	)
	v := settings.New(settings.Manager)
	own := map[string]*string{}
	cmd := &cobra.Command{
		Use: "setup", Short: "Set up a site on this machine, or join one", Args: cobra.NoArgs,
		Long: "Configures and starts the installed services, sets default limits and policies, takes a backup, and " +
			"prints the password of the user admin. With --join, it adds this machine to a site as a Docker host or " +
			"a manager, depending on the token. It needs root, and asks questions only in a terminal.\n\n" +
			"You can run it again, to continue after a failure, add a setting or install a renewed certificate. It " +
			"never overwrites a setting in /etc/kiosc.\n\n" +
			"Secrets come from the environment, directly or with _FILE: KIOSC_JOIN_TOKEN, EMAIL_URL with " +
			"EMAIL_SENDER, and the AWS_ variables for an s3:// location.",
		Example: "  kiosc setup\n" +
			"  kiosc setup --url https://kiosc.example.org --tls-cert fullchain.pem --tls-key key.pem\n" +
			"  kiosc setup --join m1.example.org:7443 --token kioscjoin-1-agent-…",
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.Settings, o.Environment, o.Policies.Egress = map[string]string{}, environ(cmd), policy.value().Value
			for _, s := range v.Shown() {
				if s.Source != "" {
					o.Settings[s.Variable] = s.Value
				}
			}
			for variable, value := range own {
				if *value != "" {
					o.Settings[variable] = *value
				}
			}
			return runSetup(cmd, o, dryRun, canAsk(cmd) && !yes)
		},
	}
	flags, defaults := cmd.Flags(), setup.Defaults()
	v.Use(flags, setupVariables...)
	own["KIOSC_JOIN_TOKEN"] = flags.String("token", "", "join token of an agent or a manager (KIOSC_JOIN_TOKEN)")
	own["KIOSC_BACKUPS_DIR"] = flags.String("backups-dir", "",
		"directory or s3://bucket/folder for scheduled backups (new site: "+setup.DefaultBackupsDir+")")
	own["KIOSC_BACKUPS_PASSPHRASE_FILE"] = flags.String("passphrase-file", "",
		"file with the backup passphrase (new site: generated, in /etc/kiosc/passphrase)")
	limit := func(to *string, name, what, byDefault string) {
		flags.StringVar(to, name, "", "default "+what+", or none (new site: "+byDefault+")")
	}
	limit(&o.Policies.CPU, "cpu-default", "CPU limit of an instance", defaults.CPU)
	limit(&o.Policies.Memory, "memory-default", "memory limit of an instance", defaults.Memory)
	limit(&o.Policies.Volume, "volume-default", "size limit of a volume", defaults.Volume)
	limit(&o.Policies.Layer, "layer-default", "size limit of a writable layer", defaults.Layer)
	policy.add(cmd, "default egress policy: open, none or an allow list; on a new site, public package sources")
	flags.StringSliceVar(&o.Policies.Images, "allowed-images", nil,
		"image patterns to allow besides those of the built-in templates, or all")
	flags.BoolVar(&o.NoAgent, "no-agent", false, "do not run apps on this machine")
	flags.BoolVar(&dryRun, "dry-run", false, "show the changes without making them")
	flags.BoolVarP(&yes, "yes", "y", false, "do not ask, even in a terminal")
	groupFlags(cmd, "Web server", "url", "listen", "app-domain", "app-origin-url", "trusted-proxies")
	groupFlags(cmd, "TLS", "tls-cert", "tls-key", "tls-self-signed", "http-listen", "acme-directory", "acme-email",
		"acme-accept-terms", "acme-dns-hook")
	groupFlags(cmd, "Storage", "store", "backups-dir", "passphrase-file")
	groupFlags(cmd, "Policies", "cpu-default", "memory-default", "volume-default", "layer-default", "egress",
		"allowed-images")
	groupFlags(cmd, "Cluster", "name", "advertise", "join", "token", "no-agent")
	cmd.MarkFlagsMutuallyExclusive("tls-cert", "tls-self-signed", "acme-directory")
	cmd.MarkFlagsRequiredTogether("tls-cert", "tls-key")
	return cmd
}

func runSetup(cmd *cobra.Command, o setup.Options, dryRun, interactive bool) error {
	ctx, log := cmd.Context(), cmd.ErrOrStderr()
	machine, err := setup.Local(ctx)
	if err != nil {
		return err
	}
	if !dryRun {
		lock, err := machine.Lock()
		if err != nil {
			return err
		}
		defer lock.Close()
		defer syscall.Umask(syscall.Umask(0o022)) // services must be able to enter new parent directories
	}
	user := newInterview(cmd)
	plan, err := machine.Plan(ctx, o)
	if errors.Is(err, setup.ErrNoURL) && interactive {
		if err = user.describeSite(machine, &o); err == nil {
			plan, err = machine.Plan(ctx, o)
		}
	}
	if errors.Is(err, setup.ErrNoURL) {
		return wrongUsage(err.Error())
	} else if err != nil {
		return err
	}
	changes, list := plan.Changes(), log
	if dryRun {
		list = cmd.OutOrStdout()
	}
	if len(changes) == 0 {
		fmt.Fprintln(list, "Nothing to change.")
	} else {
		fmt.Fprintln(list, "Changes:")
	}
	for _, change := range changes {
		fmt.Fprintln(list, "  "+change)
	}
	printNotes := func() {
		for _, note := range plan.Notes {
			fmt.Fprintln(log, "\n"+note)
		}
		if len(plan.Notes) > 0 {
			fmt.Fprintln(log)
		}
		plan.Notes = nil
	}
	printNotes() // now, because the verification may depend on them, such as on a firewall rule
	if dryRun {
		return nil
	}
	if interactive && len(changes) > 0 && !user.confirm("Apply these changes?", true) {
		return errSetupCanceled
	}
	err = plan.Apply(ctx, cmd.OutOrStdout(), log)
	printNotes()
	if err == nil {
		fmt.Fprintln(log, plan.Result())
	}
	return err
}
