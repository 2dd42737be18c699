package cli_test

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"kiosc/deploy/testbed/released"
	"kiosc/manager/cli"
)

// TestReleased_Commands includes aliases, and hidden commands and flags: they keep an old name working.
func TestReleased_Commands(t *testing.T) {
	list := released.List{}
	var walk func(parent string, cmd *cobra.Command)
	walk = func(parent string, cmd *cobra.Command) {
		for _, name := range append([]string{cmd.Name()}, cmd.Aliases...) {
			path := parent + name
			add := func(f *pflag.Flag) {
				list.Add(path, "--"+f.Name, released.If(f.Shorthand != "", "-"+f.Shorthand),
					released.If(f.NoOptDefVal == "", "value"), released.If(f.NoOptDefVal != "", "switch"),
					released.If(f.Annotations[cobra.BashCompOneRequiredFlag] == nil, "optional"))
			}
			list.Add(path, "command", released.If(cmd.Runnable(), "runs"))
			cmd.LocalFlags().VisitAll(add)
			cmd.InheritedFlags().VisitAll(add)
			for _, sub := range cmd.Commands() {
				walk(path+" ", sub)
			}
		}
	}
	root := cli.NewRoot()
	root.InitDefaultCompletionCmd()
	walk("", root)
	released.Check(t, "commands", list)
}
