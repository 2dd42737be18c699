package agent

import (
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"

	"kiosc/cluster/pki"
)

// savedList is a list from the leader that the firewall needs after a restart, before a leader resends it. Its file has
// one entry per line.
type savedList struct {
	path   string
	logger *slog.Logger

	mu      sync.Mutex
	entries []string
	unsaved bool
}

func loadList(path string, logger *slog.Logger) *savedList {
	raw, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		logger.Warn("cannot read a list for the firewall; the leader will resend it", "error", err)
	}
	return &savedList{path: path, logger: logger, entries: strings.Fields(string(raw))}
}

func (l *savedList) get() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entries
}

// set reports whether the list has changed. It leaves the writing to save, so that the order stream never waits.
func (l *savedList) set(entries []string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.Equal(entries, l.entries) {
		return false
	}
	l.entries, l.unsaved = entries, true
	return true
}

func (l *savedList) save() {
	l.mu.Lock()
	entries, unsaved := l.entries, l.unsaved
	l.mu.Unlock()
	if !unsaved {
		return
	}
	if err := pki.WriteFile(l.path, []byte(strings.Join(entries, "\n"))); err != nil {
		l.logger.Warn("cannot save a list for the firewall", "error", err)
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unsaved = !slices.Equal(entries, l.entries)
}
