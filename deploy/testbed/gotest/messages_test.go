package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestRetry_OnlyAfterListedFailures uses the real output of Go and testify, whose formats may change.
func TestRetry_OnlyAfterListedFailures(t *testing.T) {
	var out strings.Builder
	r := newReport(&out)
	require.NoError(t, goTest(r, []string{"-vet=off", "./testdata/failing"}))
	require.Len(t, r.failed(), 18, out.String())
	for _, failed := range r.failed() {
		alone := newReport(&out)
		alone.results[failed] = r.results[failed]
		retried := alone.retryable(retries{failed: {"Docker did not start"}})
		require.Equal(t, strings.HasPrefix(failed.name, "TestRetried_"), len(retried) == 1, "%s: %q", failed.name,
			r.results[failed].messages)
		require.Empty(t, alone.retryable(retries{{failed.pkg, "TestOther"}: {"Docker did not start"}}), failed.name)
	}
}
