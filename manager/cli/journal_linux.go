package cli

import (
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"slices"
	"syscall"

	fiberlog "github.com/gofiber/fiber/v2/log"

	"kiosc/cluster/journal"
)

// withPriorities adds syslog priorities if stderr is connected to the journal. The variable alone does not prove that,
// because processes with other streams inherit it.
func withPriorities(stderr io.Writer, environment []string) io.Writer {
	var stat syscall.Stat_t
	if file, ok := stderr.(*os.File); ok && syscall.Fstat(int(file.Fd()), &stat) == nil &&
		slices.Contains(environment, fmt.Sprintf("JOURNAL_STREAM=%d:%d", stat.Dev, stat.Ino)) {
		return journal.WithPriorities(stderr)
	}
	return stderr
}

// captureLibraries sends the output of libraries with a global logger to the node's log. Fiber logs only failures;
// net/http also reports harmless behavior of its peers.
func captureLibraries(handler slog.Handler) (release func()) {
	log.SetOutput(slog.NewLogLogger(handler, slog.LevelInfo).Writer())
	fiberlog.SetOutput(slog.NewLogLogger(handler, slog.LevelWarn).Writer())
	return func() {
		log.SetOutput(os.Stderr)
		fiberlog.SetOutput(os.Stderr)
	}
}
