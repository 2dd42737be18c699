// Package failing has tests that fail in different ways, for TestRetry_OnlyAfterListedFailures.
package failing

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const listed = "Docker did not start"

func timeOut(t *testing.T) {
	t.Helper()
	require.FailNow(t, "waited in vain", "%s: not within 1m0s", listed)
}

func TestRetried_Timeout(t *testing.T) { timeOut(t) }

func TestRetried_Eventually(t *testing.T) {
	require.Eventually(t, func() bool { return false }, time.Millisecond, time.Millisecond, listed)
}

func TestRetried_SetupError(t *testing.T) { require.NoError(t, errors.New("two\nlines"), listed) }

func TestRetried_Fatal(t *testing.T) { t.Fatal(listed, "in time") }

func TestRetried_Subtest(t *testing.T) {
	t.Run("good", func(t *testing.T) { t.Log("all is well") })
	t.Run("outer", func(t *testing.T) { t.Run("inner", timeOut) })
}

func TestRetried_WithDiagnostics(t *testing.T) {
	t.Cleanup(func() { fmt.Fprintln(t.Output(), "kiosc wrote:\nlevel=INFO msg=starting") })
	timeOut(t)
}

func TestFinal_OtherTimeout(t *testing.T) { require.FailNow(t, "waited in vain", "the file is back") }

func TestFinal_OtherError(t *testing.T) { require.NoError(t, errors.New(listed)) }

func TestFinal_MessageOnlyQuoted(t *testing.T) { t.Fatal("a guest read:", listed) }

func TestFinal_Comparison(t *testing.T) { require.Equal(t, "written", "lost", listed) }

func TestFinal_ComparisonBefore(t *testing.T) {
	assert.Equal(t, 403, 200)
	timeOut(t)
}

func TestFinal_ComparisonInWait(t *testing.T) {
	require.EventuallyWithT(t, func(t *assert.CollectT) { assert.Equal(t, 403, 200) }, 500*time.Millisecond,
		time.Millisecond, listed)
}

func TestFinal_ErrorInCleanup(t *testing.T) {
	t.Cleanup(func() { t.Error("a packet leaked") })
	timeOut(t)
}

func TestFinal_ErrorAfterPartialLine(t *testing.T) {
	fmt.Print("no newline")
	t.Error("a packet leaked")
	timeOut(t)
}

func TestFinal_ErrorInSibling(t *testing.T) {
	t.Run("slow", timeOut)
	t.Run("wrong", func(t *testing.T) { t.Error("a write was lost") })
}

func TestFinal_ErrorInParent(t *testing.T) {
	t.Run("slow", timeOut)
	t.Error("a write was lost")
}

func TestFinal_SilentSibling(t *testing.T) {
	t.Run("slow", timeOut)
	t.Run("silent", func(t *testing.T) { t.Fail() })
}

func TestFinal_Silent(t *testing.T) { t.Fail() }
