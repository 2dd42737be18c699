package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/cluster/notation"
	"kiosc/manager/client"
	"kiosc/manager/settings"
)

func newSettings() *cobra.Command {
	cmd := &cobra.Command{Use: "settings", Short: "Manage site settings"}
	cmd.AddCommand(newSettingsList(), newSettingsGet(), newSettingsSet(), newSettingsReset(), newSettingsNetwork())
	return cmd
}

func newSettingsList() *cobra.Command {
	var all bool
	cmd := overREST(&cobra.Command{
		Use: "ls", Short: "List site settings",
		Long: "Lists the settings that can be changed without a restart, and who changed them. A manager's " +
			"environment variable or flag overrides them.",
		Example: "  kiosc settings ls\n  kiosc settings ls --all --json",
		Args:    cobra.NoArgs,
	}, func(cmd *cobra.Command, c *connection, _ []string) error {
		list, err := c.listSettings(cmd.Context(), all)
		if err != nil {
			return err
		}
		if !c.asJSON {
			return showSettings(cmd.OutOrStdout(), list)
		}
		var objects []json.RawMessage
		for _, s := range list {
			objects = append(objects, s.raw)
		}
		return printList(cmd.OutOrStdout(), objects)
	})
	cmd.Flags().BoolVar(&all, "all", false, "include settings that require a restart")
	return cmd
}

// setting keeps the JSON of a setting for --json.
type setting struct {
	client.Setting
	raw json.RawMessage
}

// withJSON pairs the settings of the latest response with their JSON.
func (c *connection) withJSON(all []client.Setting, err error) (list []setting, _ error) {
	if err != nil {
		return nil, err
	}
	for i, raw := range c.responseItems() {
		list = append(list, setting{all[i], raw})
	}
	return list, nil
}

// listSettings reads the settings that can be changed, or all.
func (c *connection) listSettings(ctx context.Context, all bool) (list []setting, err error) {
	list, err = c.withJSON(c.Settings(ctx))
	return slices.DeleteFunc(list, func(s setting) bool { return s.Title == "" && !all }), err
}

func showSettings(w io.Writer, all []setting) error {
	var rows [][]string
	for _, s := range all {
		rows = append(rows, []string{s.Variable, orDash(s.Value), orDash(s.Default), changedBy(s)})
	}
	return table(w, "VARIABLE | VALUE | DEFAULT | CHANGED", rows)
}

// changedBy says where a setting's value comes from.
func changedBy(s setting) string {
	var parts []string
	for _, manager := range slices.Sorted(maps.Keys(s.Fixed)) {
		parts = append(parts, "overridden on "+manager+" ("+s.Fixed[manager]+")")
	}
	switch {
	case s.SetAt != nil:
		parts = append(parts, "by "+s.SetBy+", "+clock(*s.SetAt))
	case len(parts) == 0 && s.Source != "":
		parts = append(parts, "by "+s.Source)
	}
	if s.Problem != "" {
		parts = append(parts, "NOT USED: "+s.Problem)
	}
	return cmp.Or(strings.Join(parts, "; "), "-")
}

func newSettingsGet() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "get VARIABLE", Short: "Print the value of a setting",
		Example: "  kiosc settings get KIOSC_SESSION_IDLE",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		list, err := c.listSettings(cmd.Context(), true)
		if err != nil {
			return err
		}
		at := slices.IndexFunc(list, func(s setting) bool { return s.Variable == args[0] })
		if at < 0 {
			return wrongUsage("unknown setting " + args[0] + "; see \"kiosc settings ls --all\"")
		}
		return show(cmd, c, list[at], list[at].raw, func(w io.Writer, s setting) error {
			_, err := fmt.Fprintln(w, plain(s.Value))
			return err
		})
	})
}

func newSettingsSet() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "set VARIABLE=VALUE…", Short: "Change site settings",
		Long: "Changes settings on all managers without a restart. If any value is invalid, nothing is changed. You " +
			"can't change a setting that a manager's environment variable or flag overrides. See docs/settings.md.",
		Example: "  kiosc settings set KIOSC_SESSION_IDLE=12h KIOSC_SESSION_LIFE=48h",
		Args:    cobra.MinimumNArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		values := make(map[string]string)
		for _, arg := range args {
			name, value, _ := notation.Assignment(arg)
			if name == "" || value == "" {
				return settings.Mistakes{fmt.Sprintf("%q must have the format VARIABLE=VALUE; to restore a default, "+
					"use \"kiosc settings reset\"", arg)}
			}
			values[name] = value
		}
		return updateSettings(cmd, c, values)
	})
}

func newSettingsReset() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "reset VARIABLE…", Short: "Reset site settings to their defaults",
		Example: "  kiosc settings reset KIOSC_SESSION_IDLE KIOSC_SESSION_LIFE",
		Args:    cobra.MinimumNArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		values := make(map[string]string)
		for _, name := range args {
			values[name] = ""
		}
		return updateSettings(cmd, c, values)
	})
}

func updateSettings(cmd *cobra.Command, c *connection, values map[string]string) error {
	in := client.SettingsInput{Settings: values}
	return output(cmd, c, showSettings)(c.withJSON(c.UpdateSettings(cmd.Context(), in)))
}

// completeSettings are the variables that can be changed, with their values where these are asked for.
func completeSettings(ctx context.Context, c *connection, values bool) (names []cobra.Completion, err error) {
	list, err := c.listSettings(ctx, false)
	for _, s := range list {
		name := s.Variable
		if values {
			name += "=" + s.Value
		}
		names = append(names, cobra.CompletionWithDesc(name, s.Title))
	}
	return names, err
}
