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
	check.Long = "Reads all settings as the node would, from flags, the environment and the files that they name,\n" +
		"and reports every mistake. Nothing is started or changed. Run it as the user of the node, who\n" +
		"may read those files."
	check.Example = "  kiosc config check --env-file /etc/kiosc/manager.env\n  kiosc config check agent --label " +
		"gpu=true"
	check.AddCommand(newConfigCheck("manager", "a manager", settings.Manager),
		newConfigCheck("agent", "an agent", settings.Agent))
	cmd := &cobra.Command{Use: "config", Short: "Check and reload settings of nodes"}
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
				fmt.Fprintln(cmd.ErrOrStderr(), "These settings of "+whose+" can be used.")
			}
			return err
		},
	}
	v.Use(cmd.Flags())
	cmd.Flags().StringVar(&file, "env-file", "", "file of variables that are read instead of the environment, as "+
		"systemd does")
	return cmd
}
