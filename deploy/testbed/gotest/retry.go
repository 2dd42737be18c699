package main

import (
	_ "embed"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

//go:embed retry.txt
var retryList string

const module = "kiosc"

// neverRetried are the directories of the state, the store, consensus, the codecs and the scheduler. A rare failure
// there is the finding, so the list can't name them.
var neverRetried = []string{
	"cluster/", "manager/control/dispatch/", "manager/service/importer/dump/", "manager/control/schedule/",
}

var testFunction = regexp.MustCompile(`(?m)^func (Test\w*)\(`)

// listedTests returns the tests in the files that a list such as retry.txt names.
func listedTests(repository fs.FS, list string) (map[test]bool, error) {
	tests := make(map[test]bool)
	for line := range strings.Lines(list) {
		pattern := strings.TrimSpace(line)
		if pattern == "" || strings.HasPrefix(pattern, "#") {
			continue
		}
		files, err := fs.Glob(repository, pattern)
		if err != nil || len(files) == 0 {
			return nil, fmt.Errorf("retry.txt: %s matches no file; correct or remove the line", pattern)
		}
		for _, file := range files {
			if slices.ContainsFunc(neverRetried, func(dir string) bool { return strings.HasPrefix(file, dir) }) {
				return nil, fmt.Errorf("retry.txt: %s tests pure logic, which is never retried", file)
			}
			source, err := fs.ReadFile(repository, file)
			if err != nil {
				return nil, fmt.Errorf("retry.txt: %w", err)
			}
			for _, match := range testFunction.FindAllSubmatch(source, -1) {
				tests[test{path.Join(module, path.Dir(file)), string(match[1])}] = true
			}
		}
	}
	return tests, nil
}
