package settings_test

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/settings"
)

var update = flag.Bool("update", false, "regenerate deploy/env.example and docs/settings.md")

// programs are how the documentation calls who has a section's settings.
var programs = map[settings.Program]string{
	settings.Manager | settings.Agent | settings.Dev: "managers and agents",
	settings.Manager | settings.Agent:                "managers and agents",
	settings.Manager | settings.Dev:                  "managers",
	settings.Agent | settings.Dev:                    "agents",
	settings.Command:                                 "the CLI",
}

const exampleHead = `# Kiosc settings. For systemd, copy this file to /etc/kiosc/manager.env or /etc/kiosc/agent.env.
# For Compose, copy it to manager.env or agent.env next to compose.yaml. Restrict the copy with chmod 600, uncomment the
# settings you need, and run "kiosc config check manager --env-file FILE" (or "agent").
#
# Each value is the default, or an example if there is no default. Don't quote values. To read a secret from a file,
# append _FILE to its name: KIOSC_ADMIN_PASSWORD_FILE=/etc/kiosc/password.
#
# [all]  The value must be the same on all managers.
# [site] Prefer Admin > Settings or "kiosc settings set", which apply to all managers. A variable overrides them.
#
# Generated from manager/settings.
`

// documentHead has ´ for backticks.
const documentHead = `# Settings

Configure managers and agents with environment variables, then check the file before you restart:

´´´sh
kiosc config check manager --env-file /etc/kiosc/manager.env
´´´

As root, this also checks access to files and directories as the service's user, inside the systemd unit's sandbox, and
prints the commands that fix it.

[deploy/env.example](../deploy/env.example) lists every variable. Most also have a flag (´kiosc manager --help´,
´kiosc agent --help´), which takes precedence.

## Scope

| Scope | Meaning |
|---|---|
| node | Each node can have a different value. |
| all | The value must be the same on all managers. Change it with a rolling restart. |
| site | Administrators can change it without a restart, under *Administration → Settings* or with ´kiosc settings set´. A variable or flag overrides that value on its manager only, so set it on all managers or none. |

If managers disagree, the setting appears in ´kiosc cluster status´, in the administration pages, in their logs and in
the metric ´kiosc_settings_differing´. This is expected during a rolling restart.

## Values

- Write durations as ´90s´, ´5m´ or ´12h´, sizes as ´10MiB´, and lists with commas.
- Secrets have no flags, because other users can see a command line. To read a secret from a file, append ´_FILE´ to the
  variable's name.
- If a setting is invalid or misspelled, the node reports all errors and does not start. A name counts as misspelled if
  it differs from a setting in case, by one typo (two in names of 16 characters or more), or by ´_FILE´ after a setting
  that is not a secret. Other unknown variables with a Kiosc prefix only cause a warning.
`

// scope says in a word where a setting has to be the same.
func scope(s *settings.Setting) string {
	switch {
	case s.Runtime():
		return "site"
	case s.Scope == settings.Site:
		return "all"
	}
	return "node"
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

var link = regexp.MustCompile(`\[(.*?)\]\((.*?)\)`)

func comment(out *strings.Builder, text string) {
	wrap(out, "# ", link.ReplaceAllString(strings.ReplaceAll(text, "`", ""), "$1 (docs/$2)"))
}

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
				if of := scope(&s); of != "node" {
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
	out.WriteString(strings.ReplaceAll(documentHead, "´", "`"))
	for _, section := range sections {
		fmt.Fprintf(&out, "\n## %s\n\n", section.Title)
		wrap(&out, "", "Read by "+programs[section.Of]+". "+section.About)
		if section.Settings[0].Help == "" {
			continue
		}
		out.WriteString("\n| Variable | Scope | Default | Description |\n|---|---|---|---|\n")
		for _, s := range section.Settings {
			byDefault := strings.ReplaceAll(s.Value.Default(), "|", `\|`)
			if byDefault != "" {
				byDefault = "`" + byDefault + "`"
			}
			if s.Value.Limits() != "" {
				byDefault += " (" + s.Value.Limits() + ")"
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
