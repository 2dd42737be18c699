package settings_test

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/settings"
)

var update = flag.Bool("update", false, "write deploy/env.example and docs/settings.md anew")

// programs are how the documentation calls who has a section's settings.
var programs = map[settings.Program]string{
	settings.Manager | settings.Agent | settings.Dev: "managers and agents",
	settings.Manager | settings.Agent:                "managers and agents",
	settings.Manager | settings.Dev:                  "managers",
	settings.Agent | settings.Dev:                    "agents",
	settings.Command:                                 "commands",
}

const exampleHead = `# The settings of Kiosc. For the systemd units copy this file to /etc/kiosc/manager.env and
# /etc/kiosc/agent.env, for Compose to manager.env and agent.env beside compose.yaml. Nobody else may read the copies
# (chmod 600). Take the # away before what you set, then run "kiosc config check manager --env-file FILE", or the same
# with agent.
#
# Each value is the default, or an example where there is no default. Write values without quotes. What is marked with
# [all] must be the same on all managers. What is marked with [site] is better set for all of them at once, at Admin >
# Settings or by "kiosc settings set"; a variable goes before that. A secret can also be in a file:
# KIOSC_ADMIN_PASSWORD_FILE=/etc/kiosc/password.
#
# This file is made from the table in manager/settings, as docs/settings.md is.
`

const documentHead = `# Settings

Each setting is a variable of the environment, and most are also flags: ` + "`kiosc manager --help`" + ` and
` + "`kiosc agent --help`" + ` have them. A flag goes before its variable. [deploy/env.example](../deploy/env.example)
has all of them to copy from.

- **All** in the second column marks settings that must be the same on all managers. Managers compare them, and name
  a difference in ` + "`kiosc cluster status`" + `, at *Admin → Nodes*, in their logs and as the metric
  ` + "`kiosc_settings_differing`" + `. Change them on one manager after the other; the difference is expected until the
  last one was restarted.
- **Site** marks those that administrators can set for all managers at once, while they run: at *Admin → Settings*, or
  by ` + "`kiosc settings set`" + `. A variable or flag goes before that, on its manager alone: set none, or the same on
  all.
- A time is written as ` + "`90s`, `5m` or `12h`, a size as `10MiB`" + `, and lists have commas between.
- Secrets have no flags, because others see those. Each can be in a file: add ` + "`_FILE`" + ` to the variable's name.
- An unknown variable with one of Kiosc's prefixes is ignored with a warning, unless it is a misspelled setting: another
  case, one typo (two in names of 16 characters or more), or ` + "`_FILE`" + ` after a setting that is not a secret.
- A setting that is misspelled or can't be read keeps a node from starting, with exit code 2 and all mistakes at once.
  ` + "`kiosc config check manager` and `kiosc config check agent`" + ` look for them without starting anything, with
  ` + "`--env-file`" + ` in a file of variables as systemd reads it.

This page is made from the table in ` + "`manager/settings`" + `.
`

// scope says in a word where a setting has to be the same.
func scope(s *settings.Setting) string {
	switch {
	case s.Runtime():
		return "site"
	case s.Scope == settings.Site:
		return "all"
	}
	return ""
}

// wrap breaks a text into lines of up to 120 letters, which all begin with start.
func wrap(out *strings.Builder, start, text string) {
	line := start
	for word := range strings.FieldsSeq(text) {
		if line != start && len(line)+len(word) > 120 {
			fmt.Fprintln(out, strings.TrimSuffix(line, " "))
			line = start
		}
		line += word + " "
	}
	fmt.Fprintln(out, strings.TrimSuffix(line, " "))
}

func comment(out *strings.Builder, text string) { wrap(out, "# ", strings.ReplaceAll(text, "`", "")) }

func example(sections []settings.Section) string {
	var out strings.Builder
	out.WriteString(exampleHead)
	for _, section := range sections {
		if section.Of == settings.Command {
			continue // their secrets have no place in a service's environment
		}
		fmt.Fprintf(&out, "\n# == %s (%s)\n", section.Title, programs[section.Of])
		if section.About != "" {
			comment(&out, section.About)
		}
		for _, s := range section.Settings {
			if s.Help != "" {
				mark := ""
				if of := scope(&s); of != "" {
					mark = " [" + of + "]"
				}
				comment(&out, s.Help.String()+mark)
			}
			fmt.Fprintf(&out, "#%s=%s\n", s.Variable, s.Value.Example())
		}
	}
	return out.String()
}

func document(sections []settings.Section) string {
	var out strings.Builder
	out.WriteString(documentHead)
	for _, section := range sections {
		fmt.Fprintf(&out, "\n## %s\n\n", section.Title)
		wrap(&out, "", "For "+programs[section.Of]+". "+section.About)
		if section.Settings[0].Help == "" {
			continue
		}
		out.WriteString("\n| Setting | | Default | |\n|---|---|---|---|\n")
		for _, s := range section.Settings {
			byDefault := strings.ReplaceAll(s.Value.Default(), "|", `\|`)
			if byDefault != "" {
				byDefault = "`" + byDefault + "`"
			}
			if s.Value.Limits() != "" {
				byDefault += ", " + s.Value.Limits()
			}
			fmt.Fprintf(&out, "| `%s` | %s | %s | %s |\n", s.Variable, scope(&s), byDefault, s.Help)
		}
	}
	return out.String()
}

// TestDocumentation keeps the files that are made from the table up to date. "go test ./manager/settings -update"
// writes them.
func TestDocumentation(t *testing.T) {
	sections := settings.New(settings.Manager).Sections()
	for path, want := range map[string]string{"../../deploy/env.example": example(sections),
		"../../docs/settings.md": document(sections)} {
		if *update {
			require.NoError(t, os.WriteFile(path, []byte(want), 0o644))
		}
		got, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, want, string(got), "go test ./manager/settings -update")
	}
}
