package cli_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"kiosc/manager/cli"
)

func TestCommands_RejectUnknownArguments(t *testing.T) {
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		path := strings.Fields(cmd.CommandPath())[1:]
		exits := func(want int, args ...string) {
			_, stderr, code := new(terminal).run(args...)
			require.Equal(t, want, code, "%q: %s", args, stderr)
		}
		if !cmd.Runnable() {
			exits(0, path...)
			exits(0, append([]string{"help"}, path...)...)
			exits(2, slices.Concat([]string{"help"}, path, []string{"drian"})...)
			for _, stray := range [][]string{{"drian"}, {"drian", "vm"}, {""}, {"--", "ls"}} {
				exits(2, slices.Concat(path, stray)...)
			}
		} else if !strings.Contains(cmd.Use, "…") && !strings.Contains(cmd.Use, "...") {
			oneTooMany := slices.Repeat([]string{"stray"}, len(strings.Fields(cmd.Use)))
			require.Error(t, cmd.ValidateArgs(oneTooMany), cmd.CommandPath()) // so that the command cannot run
			exits(2, slices.Concat(path, oneTooMany)...)
		}
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	root := cli.NewRoot()
	root.InitDefaultCompletionCmd()
	walk(root)

	stdout, stderr, _ := new(terminal).run("node", "drian", "vm", "--now")
	require.Empty(t, stdout)
	require.Equal(t, "kiosc: unknown command \"drian\" for \"kiosc node\". Did you mean drain?\n", stderr)
}

func TestDockerPrune_HelpIsItsOwn(t *testing.T) {
	stdout, _, _ := new(terminal).run("docker", "prune", "--help")
	require.Contains(t, stdout, "The exit code is 1 if an image or volume could not be removed.")
	require.NotContains(t, stdout, "each app")
}
