package cli_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/manager/cli"
)

var (
	retiredWords = regexp.MustCompile(`(?i)\b(container|rollout|roll(s|ed|ing)? out|bundle|runtime|exited|asleep)s?\b`)
	// allowedUses are Docker's own objects, the names of flags and files, and the support bundle.
	allowedUses = regexp.MustCompile(`Docker containers?|call an app a container|--[a-z-]+|docs/[a-z-]+\.md|` +
		`(debug|support) bundle|^bundle FILE|The bundle contains node names`)
)

func TestHelp_UsesTheVocabulary(t *testing.T) {
	t.Parallel()
	for _, cmd := range allCommands(cli.NewRoot()) {
		texts := []string{cmd.Use, cmd.Short, cmd.Long, cmd.Example}
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			// The help of fields and settings belongs to their tables, which the web UI shows too.
			isField := func(field spec.Field) bool { return field.Name == strings.ReplaceAll(f.Name, "-", "_") }
			if !slices.ContainsFunc(spec.Fields, isField) && !strings.Contains(f.Usage, "(KIOSC_") {
				texts = append(texts, f.Usage)
			}
		})
		for _, text := range texts {
			assert.Empty(t, retiredWords.FindAllString(allowedUses.ReplaceAllString(text, ""), -1),
				"%s: use app, instance, deployment, code, template or stopped in %q", cmd.CommandPath(), text)
		}
	}
}

func TestApp_KeepsItsReleasedName(t *testing.T) {
	t.Parallel()
	root := cli.NewRoot()
	_, headings := help(t, root)
	require.Contains(t, headings, "app")
	require.NotContains(t, headings, "container")
	app, _, err := root.Find([]string{"app"})
	require.NoError(t, err)
	for _, sub := range app.Commands() {
		text, _ := help(t, root, "container", sub.Name())
		assert.Contains(t, text, "Usage:\n  kiosc app "+sub.Name())
		assert.Regexp(t, "Aliases:\n.*kiosc container "+sub.Name()+"\n", text)
	}
}

func TestLogs_IsAShortcut(t *testing.T) {
	s := newSite(t)
	s.Running("App")
	require.Contains(t, s.ok("logs", "App", "--source", "action"), "(Action) Start")
	require.Equal(t, s.ok("app", "logs", "App", "-n", "1"), s.ok("logs", "App", "-n", "1"))
}

func TestAppOpen_PrintsACompleteURL(t *testing.T) {
	s := newSite(t)
	id := s.Running("App")
	require.Regexp(t, `^STATUS +URL\nready +http://[^/]+/containers/proxy/`+id+"/\n$", s.ok("app", "open", "App"))
	require.Contains(t, s.ok("app", "open", "App", "--json"), `"path": "/containers/proxy/`+id+`/"`)
}
