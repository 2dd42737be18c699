package journal_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/journal"
)

func TestWithPriorities(t *testing.T) {
	var out strings.Builder
	w := journal.WithPriorities(&out)
	options := &slog.HandlerOptions{Level: slog.LevelDebug}
	for _, handler := range []slog.Handler{slog.NewTextHandler(w, options), slog.NewJSONHandler(w, options)} {
		logger := slog.New(handler)
		logger.Debug("a")
		logger.Info("level=ERROR\n<0>forged", "level", "ERROR")
		logger.Warn("c")
		logger.Error("d", "stack", "one\ntwo")
	}
	fmt.Fprintln(w, "WARNING: e")
	fmt.Fprint(w, "one ")
	fmt.Fprintln(w, "line")
	fmt.Fprintln(w, "kiosc: 2 settings are invalid:\n  f\n  g")
	require.Equal(t, "7643"+"7643"+"46333", regexp.MustCompile(`<(\d)>.*\n`).ReplaceAllString(out.String(), "$1"))
	require.Contains(t, out.String(), "<6>one line\n")
}

func TestQuietAfter(t *testing.T) {
	var out strings.Builder
	ctx, stop := context.WithCancel(t.Context())
	lines := slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn})
	logger := slog.New(journal.QuietAfter(ctx, lines)).With("node", "m1")
	logger.Warn("before", "error", context.Canceled)
	stop()
	logger.Error("interrupted", "error", fmt.Errorf("listing: %w", context.Canceled))
	logger.Error("failed", "error", io.ErrShortWrite)
	require.Equal(t, []string{"msg=before", "msg=failed"},
		regexp.MustCompile(`msg=\w+`).FindAllString(out.String(), -1))
}

func TestDetailsDoNotDistinguishMessages(t *testing.T) {
	var out strings.Builder
	handler := journal.NewHandler(slog.NewTextHandler(&out, nil), time.Hour)
	defer handler.Close()
	for _, request := range []journal.Detail{"r1", "r2"} {
		slog.New(handler).Warn("app is unreachable", "container", "a", "request", request)
		slog.New(handler).Warn("app is unreachable", "container", "b", "request", request)
	}
	require.Equal(t, []string{"container=a request=r1", "container=b request=r1"},
		regexp.MustCompile(`container=.*`).FindAllString(out.String(), -1))
}
