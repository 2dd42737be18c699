//go:build linux

package cli

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"kiosc/manager/settings"
)

func newConfig() *cobra.Command {
	check := newConfigCheck("check", "a manager", settings.Manager)
	check.Long = "Reads the settings from flags, the environment and referenced files, as the node would, and " +
		"reports all errors. If root runs it with --env-file and the systemd unit is installed, it also checks " +
		"access to files and directories as the service's user, inside the unit's sandbox. Otherwise, run it as the " +
		"node's user. It does not affect a running node."
	check.Example = "  kiosc config check --env-file /etc/kiosc/manager.env\n  kiosc config check agent --label " +
		"gpu=true"
	check.AddCommand(newConfigCheck("manager", "a manager", settings.Manager),
		newConfigCheck("agent", "an agent", settings.Agent))
	cmd := &cobra.Command{Use: "config", Short: "Check and reload node settings"}
	cmd.AddCommand(check, newConfigReload())
	return cmd
}

func newConfigCheck(use, whose string, of settings.Program) *cobra.Command {
	v := settings.New(of)
	var file string
	var probe bool
	unit := map[settings.Program]string{settings.Manager: "kiosc-manager", settings.Agent: "kiosc-agent"}[of]
	cmd := &cobra.Command{
		Use: use, Short: "Check the settings of " + whose, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if probe {
				return serveProbe(cmd.InOrStdin(), cmd.OutOrStdout())
			}
			environment := environ(cmd)
			var parsed settings.EnvironmentFile
			if file != "" {
				raw, err := os.ReadFile(file)
				if err != nil {
					return settings.Mistakes{"--env-file can't be read: " + err.Error()}
				}
				parsed = settings.ParseEnvironmentFile(raw)
				environment = parsed.Variables
			}
			err := readSettings(cmd, v, environment)
			var denied settings.Mistakes
			if file != "" {
				var note string
				if denied, note = checkAccess(cmd.Context(), unit, v.Paths()); note != "" {
					v.Notices = append(v.Notices, note)
				}
			}
			if len(parsed.Mistakes)+len(denied) > 0 {
				others, _ := errors.AsType[settings.Mistakes](err)
				err = slices.Concat(parsed.Mistakes, others, denied)
			}
			for _, notice := range append(parsed.Notices, v.Notices...) {
				fmt.Fprintln(cmd.ErrOrStderr(), notice)
			}
			if err == nil {
				fmt.Fprintln(cmd.ErrOrStderr(), "The settings are valid for "+whose+".")
			}
			return err
		},
	}
	v.Use(cmd.Flags())
	cmd.Flags().StringVar(&file, "env-file", "", "read variables from this systemd environment file instead of the "+
		"environment")
	cmd.Flags().BoolVar(&probe, "probe", false, "check the paths on standard input, inside the unit's sandbox")
	cmd.Flags().Lookup("probe").Hidden = true
	return cmd
}
