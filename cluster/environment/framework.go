package environment

import "strings"

// The image on which environments run by default. Everything else comes from package channels.
const (
	BaseRepository = "debian"
	BaseTag        = "13-slim"
)

// Command starts the install command of settings whose environment Kiosc builds. No shell runs it.
const Command = "kiosc-environment"

// Ecosystem is the namespace of a package's name. Python and R are also the languages of apps.
type Ecosystem string

// The ecosystems.
const (
	Python Ecosystem = "python" // names as on PyPI
	R      Ecosystem = "r"      // names as on CRAN and Bioconductor
	Conda  Ecosystem = "conda"
)

// Framework lists the packages that a runtime needs, as in "python:dash", "r:shiny" or "conda:quarto". If it has
// packages of both languages, the main file selects those of one.
type Framework []string

// ParseCommand returns the framework of an install command such as "kiosc-environment python:dash python:waitress". ok
// is false for a shell command.
func ParseCommand(command string) (f Framework, ok bool) {
	words := strings.Fields(command)
	if len(words) == 0 || words[0] != Command {
		return nil, false
	}
	return words[1:], true
}

// Command returns the install command that builds an environment with the framework.
func (f Framework) Command() string { return strings.Join(append([]string{Command}, f...), " ") }
