package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const frontendDir = "webui/frontend"

var (
	typeScriptName = regexp.MustCompile(`\.([cm]?ts|tsx)$`)
	testName       = regexp.MustCompile(`(\.test|\.spec|_test)\.\w+$|(^|/)(tests?|__tests__|testdata|e2e)/`)
	shellName      = regexp.MustCompile(`\.(sh|bash)$`)
	shellShebang   = regexp.MustCompile(`^#!.*[/ ](ba|da|k)?sh\s`)
	// diagnostic matches one error of tsc in a file, with its indented explanation.
	diagnostic = regexp.MustCompile(`(?m)^(.+?)\(\d+,\d+\): error .*\n(?: .*\n)*`)
)

func checkScripts(out io.Writer) error {
	exempt, err := readList("exempt.txt")
	if err != nil {
		return err
	}
	for _, file := range exempt {
		if _, err := os.Stat(file); err != nil {
			return fmt.Errorf("%s/exempt.txt: correct or remove the line: %w", configDir, err)
		}
	}
	typeScript, shell, err := findScripts(exempt)
	if err != nil {
		return err
	}
	source := slices.DeleteFunc(slices.Clone(typeScript), testName.MatchString)
	fmt.Fprintf(out, "files to check: ESLint %d, tsc %d, shellcheck %d\n", len(typeScript), len(source), len(shell))
	return errors.Join(
		lint(typeScript, configDir+"/node_modules/.bin/eslint", "--max-warnings=0",
			"--config", configDir+"/eslint.config.mjs"),
		checkTypes(source, exempt),
		lint(shell, "shellcheck", "--external-sources", "--source-path=SCRIPTDIR"),
	)
}

// findScripts includes untracked files, so that a file is checked before its first commit.
func findScripts(exempt []string) (typeScript, shell []string, err error) {
	git := exec.Command("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	git.Stderr = os.Stderr
	names, err := git.Output()
	if err != nil {
		return nil, nil, fmt.Errorf("listing files with git: %w", err)
	}
	for file := range strings.SplitSeq(string(names), "\x00") {
		if info, err := os.Lstat(file); err != nil || !info.Mode().IsRegular() || slices.Contains(exempt, file) {
			continue // git also lists links, and deleted files until the next commit
		}
		content, err := os.ReadFile(file)
		switch {
		case err != nil:
			return nil, nil, err
		case typeScriptName.MatchString(file):
			typeScript = append(typeScript, file)
		case shellName.MatchString(file) || shellShebang.Match(content):
			shell = append(shell, file)
		}
	}
	return typeScript, shell, nil
}

func lint(files []string, tool string, flags ...string) error {
	if len(files) == 0 {
		return nil
	}
	if out, err := exec.Command(tool, slices.Concat(flags, []string{"--"}, files)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", filepath.Base(tool), err, out)
	}
	return nil
}

// checkTypes runs tsc with the frontend's options. tsc also checks whatever the files import, so errors in exempt
// files are dropped from its output.
func checkTypes(files, exempt []string) error {
	if len(files) == 0 {
		return nil
	}
	var paths []string
	for _, file := range files {
		path, err := filepath.Abs(file)
		if err != nil {
			return err
		}
		paths = append(paths, path)
	}
	// tsc takes either a project or files on its command line, not both.
	project, err := os.CreateTemp(frontendDir, "tsconfig.*.json")
	if err != nil {
		return err
	}
	defer os.Remove(project.Name())
	config := map[string]any{"extends": "./tsconfig.json", "files": paths, "include": []string{}}
	if err := errors.Join(json.NewEncoder(project).Encode(config), project.Close()); err != nil {
		return err
	}
	out, err := exec.Command(frontendDir+"/node_modules/.bin/tsc", "--pretty", "false", "--project",
		project.Name()).CombinedOutput()
	remaining := diagnostic.ReplaceAllStringFunc(string(out), func(text string) string {
		if slices.Contains(exempt, diagnostic.FindStringSubmatch(text)[1]) {
			return ""
		}
		return text
	})
	if onlyExempt := len(out) > 0 && remaining == ""; err != nil && !onlyExempt {
		return fmt.Errorf("tsc: %w\n%s", err, remaining)
	}
	return nil
}
