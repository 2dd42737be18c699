//go:build linux

package cli

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"kiosc/manager/settings"
)

func newConfig() *cobra.Command {
	check := newConfigCheck("check", "a manager", settings.Manager)
	check.Long = "Reads the settings from flags, the environment and referenced files, as the node would, and " +
		"reports all errors. It starts and changes nothing. Run it as the node's user, so that file permissions are " +
		"checked too."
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
	cmd := &cobra.Command{
		Use: use, Short: "Check the settings of " + whose, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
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
			if len(parsed.Mistakes) > 0 {
				others, _ := errors.AsType[settings.Mistakes](err)
				err = append(parsed.Mistakes, others...)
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
	return cmd
}
