package screenshot_test

import (
	"context"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/manager/external/screenshot"
)

// program is a script that stands for a browser. It is where everybody may run it.
func program(t *testing.T, script string) string {
	t.Helper()
	f, err := os.CreateTemp("/tmp", "kiosc-test-")
	require.NoError(t, err)
	t.Cleanup(func() { os.Remove(f.Name()) })
	_, err = f.WriteString("#!/bin/sh\n" + script + "\n")
	require.NoError(t, err)
	require.NoError(t, f.Chmod(0o755))
	require.NoError(t, f.Close())
	return f.Name()
}

func TestWithoutAPicture(t *testing.T) {
	take := func(ctx context.Context, program string) error {
		_, err := screenshot.New(program, slog.New(slog.DiscardHandler)).Take(ctx, "http://app.test/", "127.0.0.1:9")
		return err
	}
	require.ErrorContains(t, take(t.Context(), "/nowhere/chromium"), "The browser /nowhere/chromium is not installed")
	require.ErrorContains(t, take(t.Context(), program(t, "echo no display >&2")), "See the manager's log for details.")
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	require.ErrorContains(t, take(ctx, program(t, "sleep 600")), "The screenshot timed out")
}
