package main

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

//go:embed retry.txt
var retryList string

const (
	module = "kiosc"
	// minWords keeps a listed message from matching failures that its author did not think of.
	minWords = 3
)

// neverRetried are the directories of the state, the store, consensus, the codecs and the scheduler. A rare failure
// there is the finding, so the list can't name them.
var neverRetried = []string{
	"cluster/", "manager/control/dispatch/", "manager/service/importer/dump/", "manager/control/schedule/",
}

// oneTest is a directory and a test function, without wildcards, a file name or a subtest.
var oneTest = regexp.MustCompile(`^([\w-]+(?:/[\w-]+)*) +(Test\w+)$`)

// retries has, for each listed test, the beginnings of the failure messages that permit a second run.
type retries map[test][]string

// parseRetries reads a list such as retry.txt, and checks it against the repository.
func parseRetries(repository fs.FS, list string) (retries, error) {
	listed, number := make(retries), 0
	for line := range strings.Lines(list) {
		number++
		if line = strings.TrimSpace(line); line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		t, message, err := parseEntry(repository, line)
		if err != nil {
			return nil, fmt.Errorf("retry.txt:%d: %w", number, err)
		}
		listed[t] = append(listed[t], message)
	}
	return listed, nil
}

func parseEntry(repository fs.FS, line string) (_ test, message string, _ error) {
	fields := strings.SplitN(line, "|", 3)
	named := oneTest.FindStringSubmatch(strings.TrimSpace(fields[0]))
	switch {
	case named == nil:
		return test{}, "", errors.New("name a directory and a single test; patterns, files and subtests are rejected")
	case len(fields) < 3 || strings.TrimSpace(fields[2]) == "":
		return test{}, "", errors.New("a reason is required: DIRECTORY TEST | FAILURE MESSAGE | REASON")
	case len(strings.Fields(fields[1])) < minWords:
		return test{}, "", fmt.Errorf("quote at least the first %d words of the failure message", minWords)
	}
	dir, name := named[1], named[2]
	if slices.ContainsFunc(neverRetried, func(never string) bool { return strings.HasPrefix(dir+"/", never) }) {
		return test{}, "", fmt.Errorf("the tests of %s are never retried", dir)
	}
	return test{path.Join(module, dir), name}, strings.TrimSpace(fields[1]), findTest(repository, dir, name)
}

// findTest reads the source, because "go test -list" would depend on build tags.
func findTest(repository fs.FS, dir, name string) error {
	files, err := fs.Glob(repository, dir+"/*_test.go")
	if err != nil {
		return fmt.Errorf("listing the tests of %s: %w", dir, err)
	}
	declaration := regexp.MustCompile(`(?m)^func ` + name + `\(\w+ \*testing\.T\)`)
	for _, file := range files {
		source, err := fs.ReadFile(repository, file)
		if err != nil {
			return fmt.Errorf("looking for %s: %w", name, err)
		}
		if declaration.Match(source) {
			return nil
		}
	}
	return fmt.Errorf("%s has no test %s; correct or remove the line", dir, name)
}

// permit reports whether a test is listed, and each of its failure messages with it.
func (r retries) permit(t test, messages []string) bool {
	unlisted := func(message string) bool {
		return !slices.ContainsFunc(r[t], func(listed string) bool { return strings.HasPrefix(message, listed) })
	}
	return len(messages) > 0 && !slices.ContainsFunc(messages, unlisted)
}
