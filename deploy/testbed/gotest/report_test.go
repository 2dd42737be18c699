package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// events is what "go test -json" says of a test, or of its package where the test's name is empty.
func events(t *testing.T, test, result, output string) string {
	t.Helper()
	var all strings.Builder
	write := func(e event) {
		e.Package, e.Test = "kiosc/proxy", test
		line, err := json.Marshal(e)
		require.NoError(t, err)
		all.Write(append(line, '\n'))
	}
	for line := range strings.Lines(output) {
		write(event{Action: "output", Output: line})
	}
	write(event{Action: result})
	return all.String()
}

const (
	unequal = "=== RUN   TestHeads/long\n" +
		"time=2026-11-26T19:00:00.000Z level=ERROR msg=\"not this\"\n" +
		"    heads_test.go:30: \n" +
		"        \tError Trace:\t/kiosc/proxy/heads_test.go:30\n" +
		"        \tError:      \tNot equal: \n" +
		"        \t            \texpected: \"a\\nb\"\n" +
		"        \t            \tactual  : \"a\\nc\"\n" +
		"        \t            \t\n" +
		"        \t            \tDiff:\n" +
		"        \t            \t--- Expected\n" +
		"        \tTest:       \tTestHeads/long\n" +
		"        \tMessages:   \twhat was sent\n" +
		"--- FAIL: TestHeads/long (0.00s)\n"
	plain = "=== RUN   TestPlain\n    plain_test.go:7: one\n    plain_test.go:8: two\n    other_test.go:9: three\n" +
		"    other_test.go:9: four\n    other_test.go:9: five\n    other_test.go:9: six\n    other_test.go:9: seven\n"
	crashed = "=== RUN   TestCrash\npanic: oh [recovered, repanicked]\n\ngoroutine 27 [running]:\n" +
		"testing.tRunner.func1.2({0x616880, 0x681820})\n\t/go/src/testing/testing.go:1974 +0x232\n" +
		"kiosc/proxy.TestCrash(0x31dbf05a3448?)\n\t/kiosc/proxy/crash_test.go:7 +0x25\n"
)

func TestTheEndSaysInShortWhatFailed(t *testing.T) {
	var out strings.Builder
	r := newReport(&out)
	r.read(strings.NewReader(events(t, "TestHeads/long", "fail", unequal) +
		events(t, "TestHeads", "fail", "=== RUN   TestHeads\ntime=now level=INFO msg=hello\n--- FAIL: TestHeads "+
			"(0.00s)\n") +
		events(t, "TestPlain", "fail", plain) + events(t, "TestCrash", "fail", crashed) +
		events(t, "TestGood", "pass", "    good_test.go:3: only a log\n") +
		events(t, "", "fail", "FAIL\tkiosc/proxy\t0.032s\n")))
	middle := out.String()
	require.Contains(t, middle, "not this", "where it failed is all of its output")
	require.False(t, r.end())
	require.Equal(t, `   0.0 s  kiosc/proxy TestCrash
   0.0 s  kiosc/proxy TestGood
   0.0 s  kiosc/proxy TestHeads
   0.0 s  kiosc/proxy TestPlain
failed: kiosc/proxy TestHeads/long
    Error Trace:	/kiosc/proxy/heads_test.go:30
    Error:      	Not equal:
    expected: "a\nb"
    actual  : "a\nc"
    Messages:   	what was sent
failed: kiosc/proxy TestPlain
    plain_test.go:7: one
    plain_test.go:8: two
    other_test.go:9: three
    other_test.go:9: four
    other_test.go:9: five
    other_test.go:9: six
failed: kiosc/proxy TestCrash
    panic: oh [recovered, repanicked]
    /kiosc/proxy/crash_test.go:7 +0x25
1 passed, 4 failed, 0 skipped
`, strings.TrimPrefix(out.String(), middle))
}

// TestTheEndSaysWhatRanWhenTheTimeWasUp has a package end during a test, which never ends itself.
func TestTheEndSaysWhatRanWhenTheTimeWasUp(t *testing.T) {
	var out strings.Builder
	r := newReport(&out)
	hangs := events(t, "TestHangs", "run",
		"panic: test timed out after 20m0s\n\trunning tests:\n\t\tTestHangs (19m2s)\n\n")
	r.read(strings.NewReader(events(t, "TestWaits", "run", "    a_test.go:3: only a log\n") + hangs +
		events(t, "", "fail", "FAIL\tkiosc/proxy\t1200.0s\n")))
	require.False(t, r.end())
	require.Contains(t, out.String(), "\tTestHangs (19m2s)\n\nfail  kiosc/proxy")
	require.NotContains(t, out.String(), "only a log")
	require.Contains(t, out.String(), `failed: kiosc/proxy TestHangs
    panic: test timed out after 20m0s
    TestHangs (19m2s)
`)
}

func TestReport_NamesUnfinishedTestsWithoutAPanic(t *testing.T) {
	var out strings.Builder
	r := newReport(&out)
	r.read(strings.NewReader(events(t, "TestHangs", "run", "SIGQUIT: quit\n") + events(t, "", "fail", "")))
	require.False(t, r.end())
	require.Regexp(t, "(?s)SIGQUIT.*failed: kiosc/proxy TestHangs", out.String())
}

func TestReport_ListsTheSlowestPackagesFirst(t *testing.T) {
	var out strings.Builder
	r := newReport(&out)
	r.add(event{Action: "pass", Package: "kiosc/agent", Elapsed: 2})
	r.add(event{Action: "pass", Package: "kiosc/webui", Test: "TestPages", Elapsed: 60})
	r.add(event{Action: "fail", Package: "kiosc/webui", Elapsed: 61.5})
	r.add(event{Action: "skip", Package: "kiosc/docs"})
	out.Reset()
	r.writeTimes(75200 * time.Millisecond)
	require.Equal(t, `Total time, including builds: 1m15s. Slowest packages and tests:
  61.5 s  kiosc/webui
   2.0 s  kiosc/agent
`, out.String())
}
