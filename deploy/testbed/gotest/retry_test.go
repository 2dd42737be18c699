package main

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestRetryList_IsValid(t *testing.T) {
	_, err := parseRetries(os.DirFS("../../.."), retryList)
	require.NoError(t, err)
}

func TestRetryList_NamesSingleTestsWithReasons(t *testing.T) {
	source := &fstest.MapFile{Data: []byte("func TestPull(t *testing.T) {}\nfunc TestPush(t *testing.T) {}\n" +
		"func TestMain(m *testing.M) {}\n// func TestOld(t *testing.T) {}\n")}
	files := fstest.MapFS{"agent/docker_test.go": source}
	const rest = " | Docker did not start | It is slow on a busy machine."
	listed, err := parseRetries(files, "# Docker\n\nagent TestPull"+rest+"\nagent TestPull | no free port | A race.")
	require.NoError(t, err)
	require.Equal(t, retries{{"kiosc/agent", "TestPull"}: {"Docker did not start", "no free port"}}, listed)

	rejected := map[string]string{
		"agent/docker_test.go":                    "a single test",
		"agent/docker_test.go" + rest:             "a single test",
		"agent/docker_test.go TestPull" + rest:    "a single test",
		"agent/*_test.go" + rest:                  "a single test",
		"agent" + rest:                            "a single test",
		"* TestPull" + rest:                       "a single test",
		"agent/... TestPull" + rest:               "a single test",
		"agent/../cluster TestPull" + rest:        "a single test",
		"agent TestPu.*" + rest:                   "a single test",
		"agent TestPull|TestPush" + rest:          "first 3 words",
		"agent TestPull TestPush" + rest:          "a single test",
		"agent TestPull/classic" + rest:           "a single test",
		"agent TestPull":                          "a reason is required",
		"agent TestPull | Docker did not start":   "a reason is required",
		"agent TestPull | Docker did not start |": "a reason is required",
		"agent TestPull | | It is slow.":          "first 3 words",
		"agent TestPull | .* | It is slow.":       "first 3 words",
		"agent TestPu" + rest:                     "has no test",
		"agent TestOld" + rest:                    "has no test",
		"agent TestMain" + rest:                   "has no test",
		"proxy TestPull" + rest:                   "has no test",
	}
	for _, dir := range []string{"cluster", "cluster/state", "cluster/consensus", "manager/control/schedule",
		"manager/control/dispatch", "manager/service/importer/dump"} {
		files[dir+"/docker_test.go"], rejected[dir+" TestPull"+rest] = source, "never retried"
	}
	for line, want := range rejected {
		_, err := parseRetries(files, "# Docker\n"+line)
		require.ErrorContains(t, err, "retry.txt:2: ", line)
		require.ErrorContains(t, err, want, line)
	}
}
