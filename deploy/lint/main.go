// Command lint runs the checks of "make lint" that have exceptions. Run it in the repository's root.
//
//	lint scripts             ESLint, tsc and shellcheck on the files that exempt.txt does not list
//	lint vulns COMMAND...    govulncheck, which COMMAND runs with -format json, except for advisories.txt
//
// Both lists are in .ci/lint. A tool that can't run fails its check; only an unreachable vulnerability database is
// reported and skipped.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

const configDir = ".ci/lint"

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "lint:", err)
		os.Exit(1)
	}
}

func run(args []string, out io.Writer) error {
	switch {
	case len(args) == 1 && args[0] == "scripts":
		return checkScripts(out)
	case len(args) > 1 && args[0] == "vulns":
		return checkVulnerabilities(args[1:], out)
	}
	return errors.New("usage: lint scripts | lint vulns COMMAND [ARGUMENT...]")
}

// readList returns the lines of a file in configDir, without comments and blank lines.
func readList(name string) (lines []string, err error) {
	text, err := os.ReadFile(filepath.Join(configDir, name))
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	return lines, err
}
