// Command gotest runs "go test -json" with its arguments and shows the total time, the slowest packages and tests, what
// failed and, in the last line, the totals. It fails when a test failed or was skipped, or when none ran: a skipped
// test would look like a passed one.
//
// If only a few tests failed, and retry.txt lists each of them with all of its failure messages, each is run once more,
// alone. One that passes then is flaky: it is reported with both outputs and doesn't fail the run. Any other failure is
// final, as are failed comparisons, panics, data races and packages that ended early. Run it in the repository's root.
package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

const (
	maxRetried = 3
	slowest    = 10
)

func main() {
	good := false
	listed, err := parseRetries(os.DirFS("."), retryList)
	if err == nil {
		good, err = run(os.Args[1:], listed, os.Stdout, goTest)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "gotest:", err)
		os.Exit(2)
	}
	if !good {
		os.Exit(1)
	}
}

// run runs the tests and returns whether all is well. Packages are the arguments that begin with "./".
func run(args []string, listed retries, to io.Writer, goTest func(*report, []string) error) (bool, error) {
	r, start := newReport(to), time.Now()
	if err := goTest(r, args); err != nil {
		return false, err
	}
	flags := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return strings.HasPrefix(arg, "./") })
	for _, t := range r.retryable(listed) {
		fmt.Fprintln(to, "once more, alone:", t)
		alone := newReport(to)
		alone.verbose = true
		if err := goTest(alone, slices.Concat(flags, []string{"-run", "^" + t.name + "$", t.pkg})); err != nil {
			return false, err
		}
		r.retried(t, alone)
	}
	r.writeTimes(time.Since(start))
	return r.end(), nil
}

// goTest reports a whole run of "go test".
func goTest(r *report, args []string) error {
	cmd := exec.Command("go", append([]string{"test", "-json"}, args...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	r.read(out)
	r.exited(cmd.Wait() == nil)
	return nil
}
