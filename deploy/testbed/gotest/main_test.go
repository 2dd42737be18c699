package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRun(t *testing.T) {
	pass := func(name string) string { return events(t, name, "pass", "") }
	fail := func(name string) string { return events(t, name, "fail", "    a_test.go:3: Docker did not start\n") }
	packageFailed := events(t, "", "fail", "FAIL\nFAIL\tkiosc/proxy\t0.032s\n")
	listed := make(retries)
	for _, name := range []string{"TestA", "TestB", "TestC", "TestD"} {
		listed[test{"kiosc/proxy", name}] = []string{"Docker did not start"}
	}
	for name, c := range map[string]struct {
		first string            // what "go test" says of all tests
		alone map[string]string // and of one that runs once more
		good  bool
		last  string
	}{
		"all pass": {pass("TestA") + pass(""), nil, true, "1 passed, 0 failed, 0 skipped"},
		"one is skipped": {pass("TestA") + events(t, "TestB", "skip", "") + pass(""), nil, false,
			"1 passed, 0 failed, 1 skipped"},
		"there is none": {events(t, "", "skip", ""), nil, false, "0 passed, 0 failed, 0 skipped"},
		"two are flaky": {
			pass("TestA/x") + pass("TestA") + fail("TestB/x") + fail("TestB") + fail("TestC") + packageFailed,
			map[string]string{"TestB": pass("TestB/x") + pass("TestB") + pass(""), "TestC": pass("TestC") + pass("")},
			true, "5 passed, 0 failed, 0 skipped, 2 flaky: TestB TestC",
		},
		"one is not listed": {
			pass("TestA") + fail("TestLogic") + packageFailed,
			map[string]string{"TestLogic": pass("TestLogic") + pass("")},
			false, "1 passed, 1 failed, 0 skipped",
		},
		"one fails again": {
			pass("TestA") + fail("TestB") + fail("TestC") + packageFailed,
			map[string]string{"TestB": pass("TestB") + pass(""), "TestC": fail("TestC") + packageFailed},
			false, "2 passed, 1 failed, 0 skipped, 1 flaky: TestB",
		},
		"one is skipped then": {
			fail("TestA") + packageFailed,
			map[string]string{"TestA": events(t, "TestA", "skip", "") + pass("")},
			false, "0 passed, 1 failed, 0 skipped",
		},
		"more than three fail": {
			fail("TestA") + fail("TestB") + fail("TestC") + fail("TestD") + packageFailed, nil,
			false, "0 passed, 4 failed, 0 skipped",
		},
		"a panic": {
			pass("TestA") + events(t, "TestB", "fail", "panic: oh [recovered, repanicked]\n") + events(t, "", "fail",
				"FAIL\tkiosc/proxy\t0.032s\n"),
			nil, false, "1 passed, 1 failed, 0 skipped",
		},
		"the package ended early": {
			pass("TestA") + fail("TestB") + events(t, "", "fail", "FAIL\tkiosc/proxy\t0.032s\n"),
			nil, false, "1 passed, 1 failed, 0 skipped",
		},
		"a data race": {
			pass("TestA") + events(t, "TestB", "fail", "==================\nWARNING: DATA RACE\n") + packageFailed,
			nil, false, "1 passed, 1 failed, 0 skipped",
		},
		"a data race between tests": {
			pass("TestA") + events(t, "", "fail", "==================\nWARNING: DATA "+
				"RACE\nFAIL\nFAIL\tkiosc/proxy\t0.032s\n"),
			nil, false, "1 passed, 0 failed, 0 skipped",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			said := func(r *report, args []string) error {
				text := c.first
				if !slices.Equal(args, []string{"-count", "1", "./..."}) {
					require.Equal(t, []string{"-count", "1", "-run"}, args[:3])
					require.Equal(t, "kiosc/proxy", args[4])
					name := strings.Trim(args[3], "^$")
					require.Contains(t, c.alone, name)
					text = c.alone[name]
				}
				r.read(strings.NewReader(text))
				r.exited(!strings.Contains(text, `"fail"`))
				return nil
			}
			good, err := run([]string{"-count", "1", "./..."}, listed, &out, said)
			require.NoError(t, err)
			require.Equal(t, c.good, good, out.String())
			require.True(t, strings.HasSuffix(out.String(), c.last+"\n"), out.String())
		})
	}
}

// TestRun_WithGo has a module with a test that fails the first time only.
func TestRun_WithGo(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"go.mod": "module example.org/module\n\ngo 1.26\n", "a_test.go": `package module

import (
	"os"
	"testing"
)

func TestFlaky(t *testing.T) {
	t.Run("part", func(t *testing.T) {
		if os.Mkdir("made", 0o700) == nil {
			t.Fatal("much too early")
		}
		t.Log("in time")
	})
}

func TestGood(t *testing.T) { t.Log("nobody reads this") }
`} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	t.Chdir(dir)
	t.Setenv("GOFLAGS", "-trimpath") // as in the Makefile, so that the standard library is not compiled again
	var out strings.Builder
	listed := retries{{"example.org/module", "TestFlaky"}: {"much too early"}}
	good, err := run([]string{"-vet=off", "./...", "-run", "Flaky|Good"}, listed, &out, goTest)
	require.NoError(t, err)
	require.True(t, good, out.String())
	first, second, found := strings.Cut(out.String(), "once more, alone: example.org/module TestFlaky\n")
	require.True(t, found, out.String())
	require.Contains(t, first, "too early")
	require.Contains(t, second, "in time")
	require.Contains(t, second, "FLAKY, passed when it ran again alone: example.org/module TestFlaky/part\n    "+
		"a_test.go:")
	require.Regexp(t, `Total time, including builds: \w+\. .*\n +[\d.]+ s  example.org/module\n`, second)
	require.NotContains(t, out.String(), "nobody reads this")
	require.True(t, strings.HasSuffix(out.String(), "\n3 passed, 0 failed, 0 skipped, 1 flaky: TestFlaky\n"),
		out.String())

	out.Reset()
	require.NoError(t, os.WriteFile("b_test.go", []byte("package module\n\nvar x = wrong\n"), 0o600))
	good, err = run([]string{"-vet=off", "./..."}, listed, &out, goTest)
	require.NoError(t, err)
	require.False(t, good, out.String())
	require.Contains(t, out.String(), "undefined: wrong")
}
