package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBuiltInTemplates(t *testing.T) {
	s := newSite(t)
	require.JSONEq(t, `[]`, s.ok("template", "ls", "--json"), "the existing list has only stored templates")
	require.Regexp(t, `Built-in / Shiny .* rocker/shiny:`, s.ok("template", "ls", "--built-in"))
	require.Regexp(t, `App port +8787\n`, s.ok("template", "show", "RStudio"))
	require.Regexp(t, `(?s)Title +JupyterLab\n.*Volumes +notebooks-{user}:`,
		s.ok("container", "create", "Mice", "--template", "JupyterLab"))
	require.Regexp(t, `Volumes +notebooks-2-{user}:`,
		s.ok("container", "create", "Mice", "--template", "JupyterLab", "--title", "Second"))
	require.NotContains(t, s.ok("container", "create", "Mice", "--template", "Shiny"), "Detection rule")
	require.Contains(t, s.refused(1, "template", "rm", "Shiny"), "Built-in templates cannot be changed")
	require.Contains(t, s.refused(1, "template", "update", "Shiny", "--tag", "1"), "cannot be changed")
	require.Regexp(t, `Title +Dash \(Copy\)\n`, s.ok("template", "copy", "Dash", "Mice"))

	s.ok("template", "create", "Mice", "--title", "Shiny", "--repository", "ours")
	require.Regexp(t, `Image +ours\n`, s.ok("template", "show", "Shiny"), "a stored template keeps its name")
	require.Regexp(t, `Image +rocker/shiny\n`, s.ok("template", "show", "Built-in/Shiny"))
}
