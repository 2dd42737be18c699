package cli_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kballard/go-shellquote"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/manager/cli"
)

func allCommands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, sub := range cmd.Commands() {
		all = append(all, allCommands(sub)...)
	}
	return all
}

var helpEntry = regexp.MustCompile(`^(?:  -\w, | {6})(--[\w-]+)|^  ([a-z-]+)  `)

// help returns a command's help, and the heading under which it lists each subcommand and flag.
func help(t *testing.T, root *cobra.Command, path ...string) (text string, headings map[string]string) {
	t.Helper()
	var out strings.Builder
	root.SetOut(&out)
	root.SetArgs(append(path, "--help"))
	require.NoError(t, root.Execute())
	text = out.String()
	heading, headings := "", make(map[string]string)
	for line := range strings.Lines(text) {
		if title, ok := strings.CutSuffix(line, ":\n"); ok && line[0] != ' ' {
			heading = title
		} else if entry := helpEntry.FindStringSubmatch(line); entry != nil {
			headings[entry[1]+entry[2]] = heading
		}
	}
	return text, headings
}

func TestHelp_GroupsEveryCommandAndFlag(t *testing.T) {
	t.Parallel()
	const maxOwnFlags = 10
	groups := []string{"User Commands", "Administration Commands", "Server Commands", "Other Commands"}
	root := cli.NewRoot()
	for _, cmd := range allCommands(root) {
		_, headings := help(t, root, strings.Fields(cmd.CommandPath())[1:]...)
		for _, sub := range cmd.Commands() {
			if !cmd.HasParent() || len(cmd.Groups()) > 0 {
				assert.True(t, sub.Hidden || slices.Contains(groups, headings[sub.Name()]),
					"%s has no group; add it with addCommands", sub.CommandPath())
			}
		}
		var own []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			heading, name := headings["--"+f.Name], cmd.CommandPath()+" --"+f.Name
			assert.True(t, f.Hidden || heading != "", "%s is not in the help", name)
			if f.Name == "json" || f.Name == "quiet" {
				assert.Equal(t, "Output", heading, name)
			}
			if heading == "Flags" {
				own = append(own, f.Name)
			}
		})
		assert.LessOrEqual(t, len(own), maxOwnFlags, "%s: use groupFlags for some of %s", cmd.CommandPath(), own)
	}
}

func TestHelp_GroupsFlagsBySection(t *testing.T) {
	t.Parallel()
	root := cli.NewRoot()
	for _, server := range []string{"manager", "agent", "dev"} {
		_, headings := help(t, root, server)
		for flag, heading := range headings {
			assert.Equal(t, flag == "--help", heading == "Flags", "%s %s", server, flag)
		}
	}
	text, headings := help(t, root, "dev")
	assert.Equal(t, "TLS", headings["--tls-cert"])
	assert.Equal(t, "Scheduled backups", headings["--backups-keep"])
	assert.Equal(t, 1, strings.Count(text, "same on all managers"))
	assert.Contains(t, text, "(KIOSC_URL)*")
	assert.NotContains(t, text, "(KIOSC_LISTEN)*")

	_, headings = help(t, root, "container", "create")
	for _, field := range spec.Fields {
		if field.Name == spec.FieldPackagesUpdated {
			assert.NotContains(t, headings, "--packages-updated", "only deployments set it")
			continue
		}
		if field.Name == spec.FieldDetect {
			assert.NotContains(t, headings, "--detect", "only templates have it")
			continue
		}
		assert.EqualValues(t, field.Section, headings["--"+strings.ReplaceAll(field.Name, "_", "-")], field.Name)
	}
	assert.Equal(t, "Connection", headings["--data-dir"])
}

var (
	// exampleCall matches the arguments of kiosc in a shell line, up to a pipe or redirection.
	exampleCall  = regexp.MustCompile(`(?m)(?:^| )kiosc ([^|<>;\n]+)`)
	substitution = regexp.MustCompile(`\$\(.*?\)`)
)

func TestHelp_ExamplesHaveValidArguments(t *testing.T) {
	t.Parallel()
	root, checked := cli.NewRoot(), 0
	for _, documented := range allCommands(root) {
		examples := substitution.ReplaceAllString(documented.Example, "ID")
		for _, call := range exampleCall.FindAllStringSubmatch(examples, -1) {
			args, err := shellquote.Split(call[1])
			require.NoError(t, err, call[0])
			cmd, args, err := root.Find(args)
			require.NoError(t, err, call[0])
			cmd.Flags().VisitAll(func(f *pflag.Flag) { f.Changed = false }) // by earlier examples
			require.NoError(t, cmd.ParseFlags(args), call[0])
			assert.True(t, cmd.Runnable(), call[0])
			assert.NoError(t, cmd.ValidateArgs(cmd.Flags().Args()), call[0])
			assert.NoError(t, cmd.ValidateRequiredFlags(), call[0])
			checked++
		}
	}
	require.Greater(t, checked, 100)
}
