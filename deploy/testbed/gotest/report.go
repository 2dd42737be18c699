package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
)

type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// test is one that isn't part of another. Without a name it is what a package did outside its tests.
type test struct{ pkg, name string }

func (t test) String() string { return strings.TrimSpace(t.pkg + " " + t.name) }

// result is how a test and its subtests ended.
type result struct {
	counts  map[string]int // by the action of the event, such as "pass"
	seconds float64
	// failed are the names of the parts that failed, and messages their failureMessages.
	failed, messages []string
}

// fail records the failure of the test or a subtest. Subtests end before their parent.
func (r *result) fail(name, output string) {
	messages := failureMessages(output)
	inherited := slices.ContainsFunc(r.failed, func(other string) bool { return strings.HasPrefix(other, name+"/") })
	if len(messages) == 0 && !inherited {
		messages = []string{final}
	}
	r.failed, r.messages = append(r.failed, name), append(r.messages, messages...)
}

// report gathers what "go test -json" says, and writes it for people.
type report struct {
	to       io.Writer
	verbose  bool                        // passed tests show their output, too
	output   map[string]*strings.Builder // of what still runs
	results  map[test]*result
	seconds  map[string]float64 // by package
	failures []failure
	flaky    []test
	finished map[string]bool // packages that ran all their tests and say themselves that some failed
	broken   bool            // for a reason that no second run takes away
}

// failure is what a failed test, or a package without its tests, says about itself.
type failure struct {
	test
	title string // with the subtest
	text  []string
}

func newReport(to io.Writer) *report {
	return &report{
		to:       to,
		output:   make(map[string]*strings.Builder),
		results:  make(map[test]*result),
		seconds:  make(map[string]float64),
		finished: make(map[string]bool),
	}
}

// unforgivable is the output of a test that has more than a wrong result.
var unforgivable = regexp.MustCompile(`(?m)^\s*(panic: |fatal error: |WARNING: DATA RACE)`)

func (r *report) read(from io.Reader) {
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			fmt.Fprintln(r.to, lines.Text()) // what the compiler says
			continue
		}
		r.add(e)
	}
}

func (r *report) add(e event) {
	title := test{e.Package, e.Test}.String()
	switch e.Action {
	case "output", "build-output":
		if r.output[title] == nil {
			r.output[title] = new(strings.Builder)
		}
		r.output[title].WriteString(e.Output)
		if e.Test == "" && e.Output == "FAIL\n" {
			r.finished[e.Package] = true
		}
	case "pass", "fail", "skip":
		r.ended(e, title)
	case "build-fail":
		for title, text := range r.output {
			fmt.Fprint(r.to, text)
			delete(r.output, title)
		}
	}
}

// ended is the end of a test, a subtest or a package.
func (r *report) ended(e event, title string) {
	name, _, sub := strings.Cut(e.Test, "/")
	t := test{e.Package, name}
	text := cmp.Or(r.output[title], new(strings.Builder))
	delete(r.output, title)
	if e.Test == "" {
		if e.Action == "skip" { // it has no tests
			return
		}
		if e.Action == "fail" {
			r.crashed(e.Package)
		}
		fmt.Fprintf(r.to, "%-5s %s (%.1f s)\n", e.Action, e.Package, e.Elapsed)
		r.seconds[e.Package] = e.Elapsed
		r.broken = r.broken || e.Action == "fail" && !r.finished[e.Package]
	} else {
		if r.results[t] == nil {
			r.results[t] = &result{counts: make(map[string]int)}
		}
		r.results[t].counts[e.Action]++
		if e.Action == "fail" {
			r.results[t].fail(e.Test, text.String())
		}
		if !sub {
			r.results[t].seconds += e.Elapsed
		}
	}
	if e.Action != "pass" || r.verbose {
		fmt.Fprint(r.to, text)
	}
	if e.Action == "pass" {
		return
	}
	r.broken = r.broken || unforgivable.MatchString(text.String())
	if lines := brief(text.String()); len(lines) > 0 {
		r.failures = append(r.failures, failure{t, title, lines})
	}
}

// crashed reports the tests that were running when their package ended early, as after a timeout. If none of them shows
// a panic, it reports all, so that a failure never goes without a name.
func (r *report) crashed(pkg string) {
	var unfinished, panicked []string
	for _, title := range slices.Sorted(maps.Keys(r.output)) {
		if !strings.HasPrefix(title, pkg+" ") {
			continue
		}
		unfinished = append(unfinished, title)
		if unforgivable.MatchString(r.output[title].String()) {
			panicked = append(panicked, title)
		}
	}
	if len(panicked) > 0 {
		unfinished = panicked
	}
	for _, title := range unfinished {
		text := r.output[title].String()
		fmt.Fprint(r.to, text)
		r.failures = append(r.failures, failure{test{pkg, title[len(pkg)+1:]}, title, brief(text)})
		delete(r.output, title)
	}
}

// exited is the end of "go test" itself.
func (r *report) exited(good bool) {
	r.broken = r.broken || !good && len(r.failed()) == 0
}

func (r *report) failed() (all []test) {
	for t, result := range r.results {
		if result.counts["fail"] > 0 {
			all = append(all, t)
		}
	}
	slices.SortFunc(all, func(a, b test) int { return cmp.Compare(a.String(), b.String()) })
	return all
}

// retryable are the failed tests, where running them once more can mend the whole run.
func (r *report) retryable(listed retries) []test {
	all := r.failed()
	unlisted := slices.ContainsFunc(all, func(t test) bool { return !listed.permit(t, r.results[t].messages) })
	if r.broken || unlisted || len(all) > maxRetried || r.total("skip") > 0 {
		return nil
	}
	return all
}

// retried takes the result of a test that was run once more.
func (r *report) retried(t test, alone *report) {
	second := alone.results[t]
	if alone.broken || second == nil || second.counts["pass"] == 0 || second.counts["fail"]+second.counts["skip"] > 0 {
		return
	}
	r.results[t] = second
	r.flaky = append(r.flaky, t)
}

func (r *report) total(action string) (count int) {
	for _, result := range r.results {
		count += result.counts[action]
	}
	return count
}

// writeTimes writes the total time and the slowest packages. A package's time does not include its build.
func (r *report) writeTimes(total time.Duration) {
	fmt.Fprintf(r.to, "Total time, including builds: %s. Slowest packages and tests:\n", total.Round(time.Second))
	bySeconds := slices.SortedFunc(maps.Keys(r.seconds), func(a, b string) int {
		return cmp.Or(cmp.Compare(r.seconds[b], r.seconds[a]), cmp.Compare(a, b))
	})
	for _, pkg := range bySeconds[:min(len(bySeconds), slowest)] {
		fmt.Fprintf(r.to, "%6.1f s  %s\n", r.seconds[pkg], pkg)
	}
}

// end writes the slowest tests, what failed in short and the totals, and returns whether all is well.
func (r *report) end() bool {
	bySeconds := slices.SortedFunc(maps.Keys(r.results), func(a, b test) int {
		return cmp.Or(cmp.Compare(r.results[b].seconds, r.results[a].seconds), cmp.Compare(a.String(), b.String()))
	})
	for _, t := range bySeconds[:min(len(bySeconds), slowest)] {
		fmt.Fprintf(r.to, "%6.1f s  %s\n", r.results[t].seconds, t)
	}
	for _, f := range r.failures {
		kind := "failed:"
		if slices.Contains(r.flaky, f.test) {
			kind = "FLAKY, passed when it ran again alone:"
		}
		fmt.Fprintln(r.to, kind, f.title)
		for _, line := range f.text {
			fmt.Fprintln(r.to, "   ", line)
		}
	}
	fmt.Fprintf(r.to, "%d passed, %d failed, %d skipped", r.total("pass"), r.total("fail"), r.total("skip"))
	if len(r.flaky) > 0 {
		fmt.Fprintf(r.to, ", %d flaky:", len(r.flaky))
		for _, t := range r.flaky {
			fmt.Fprint(r.to, " ", t.name)
		}
	}
	fmt.Fprintln(r.to)
	return !r.broken && r.total("pass") > 0 && r.total("fail")+r.total("skip") == 0
}
