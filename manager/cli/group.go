package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// rejectUnknownCommands makes a mistyped subcommand a usage error. Cobra does that only at the top level; below, it
// prints help and succeeds. The output must be set first, because the completion commands capture it.
func rejectUnknownCommands(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	guardGroups(root)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if args := cmd.Flags().Args(); cmd.HasSubCommands() && cmd.Args == nil && len(args) > 0 {
			return unknownCommand(cmd, args[0]) // the flag belongs to the intended command
		}
		return err
	})
}

func guardGroups(cmd *cobra.Command) {
	switch {
	case cmd.Name() == "help":
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			topic, rest, err := cmd.Root().Find(args)
			if len(rest) > 0 && topic.HasSubCommands() {
				return unknownCommand(topic, rest[0])
			}
			return err
		}
	case !cmd.Runnable():
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return unknownCommand(cmd, args[0])
			}
			return cmd.Help()
		}
	}
	for _, sub := range cmd.Commands() {
		guardGroups(sub)
	}
}

func unknownCommand(group *cobra.Command, name string) error {
	advice := fmt.Sprintf(`See "%s --help"`, group.CommandPath())
	group.SuggestionsMinimumDistance = 2
	if similar := group.SuggestionsFor(name); len(similar) > 0 && name != "" {
		advice = "Did you mean " + strings.Join(similar, " or ") + "?"
	}
	return wrongUsage(fmt.Sprintf("unknown command %q for %q. %s", name, group.CommandPath(), advice))
}
