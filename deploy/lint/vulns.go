package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

// advisory is one vulnerability in one module. An ID can cover several modules.
type advisory struct{ id, module string }

// unreachable matches a failed request to the database, but not a response that can't be parsed.
var unreachable = regexp.MustCompile(`fetching vulnerabilities: .*(Get "http|returned unexpected status)`)

func checkVulnerabilities(command []string, out io.Writer) error {
	lines, err := readList("advisories.txt")
	if err != nil {
		return err
	}
	accepted := make(map[advisory]bool)
	for _, line := range lines {
		fields := strings.Fields(line)
		if len(fields) < 3 {
			return fmt.Errorf("advisories.txt: %q needs an ID, a module and a reason", line)
		}
		accepted[advisory{fields[0], fields[1]}] = true
	}
	var report, stderr bytes.Buffer
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr = &report, &stderr
	if err := cmd.Run(); err != nil { // with -format json, findings do not change the exit code
		if unreachable.Match(stderr.Bytes()) {
			fmt.Fprintln(out, "govulncheck: the vulnerability database is not reachable; skipped")
			return nil
		}
		return fmt.Errorf("govulncheck: %w\n%s", err, &stderr)
	}
	found, err := calledVulnerabilities(&report)
	if err != nil {
		return fmt.Errorf("reading the report of govulncheck: %w", err)
	}
	total := len(found)
	maps.DeleteFunc(found, func(a advisory, _ string) bool { return accepted[a] })
	if len(found) > 0 {
		return fmt.Errorf("govulncheck: vulnerable code is called; update these modules:\n  %s",
			strings.Join(slices.Sorted(maps.Values(found)), "\n  "))
	}
	fmt.Fprintf(out, "govulncheck: %d accepted in %s/advisories.txt, no others\n", total, configDir)
	return nil
}

// calledVulnerabilities describes the findings on which govulncheck fails in text mode: those with a call path.
func calledVulnerabilities(report io.Reader) (map[advisory]string, error) {
	found, scanLevel := make(map[advisory]string), ""
	for decoder := json.NewDecoder(report); ; {
		var message struct {
			Config struct {
				ScanLevel string `json:"scan_level"`
			}
			Finding struct {
				OSV   string
				Fixed string `json:"fixed_version"`
				Trace []struct{ Module, Version, Package, Function string }
			}
		}
		if err := decoder.Decode(&message); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		scanLevel = cmp.Or(scanLevel, message.Config.ScanLevel)
		if f := message.Finding; len(f.Trace) > 0 && f.Trace[0].Function != "" {
			at := f.Trace[0]
			found[advisory{f.OSV, at.Module}] = fmt.Sprintf("https://pkg.go.dev/vuln/%s: %s.%s in %s@%s, fixed in %s",
				f.OSV, at.Package, at.Function, at.Module, at.Version, cmp.Or(f.Fixed, "no version"))
		}
	}
	if scanLevel != "symbol" {
		return nil, errors.New("it is not the result of a symbol scan")
	}
	return found, nil
}
