package journal

import (
	"bytes"
	"io"
	"regexp"
	"sync"
)

// severity matches the start of a log record in text or JSON, and of the CLI's own warnings and errors.
var severity = regexp.MustCompile(
	`^(?:(?:time=\S+ level=|\{"time":"[^"]*","level":")(DEBUG|WARN|ERROR)|(WARNING|Warning|kiosc): )`)

// priorities are the prefixes of sd-daemon(3), by the match of severity.
var priorities = map[string]string{
	"DEBUG": "<7>", "": "<6>", "WARN": "<4>", "WARNING": "<4>", "Warning": "<4>", "ERROR": "<3>", "kiosc": "<3>",
}

// WithPriorities returns a writer for a stream to journald. Each write is one message, and all its lines get the
// message's syslog priority.
func WithPriorities(to io.Writer) io.Writer { return &priorityWriter{to: to} }

type priorityWriter struct {
	to      io.Writer
	mu      sync.Mutex
	midLine bool
}

func (w *priorityWriter) Write(message []byte) (int, error) {
	var name string
	if match := severity.FindSubmatch(message); match != nil {
		name = string(match[1]) + string(match[2])
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	var prefixed []byte
	for line := range bytes.Lines(message) {
		if !w.midLine {
			prefixed = append(prefixed, priorities[name]...)
		}
		prefixed, w.midLine = append(prefixed, line...), line[len(line)-1] != '\n'
	}
	if _, err := w.to.Write(prefixed); err != nil {
		return 0, err
	}
	return len(message), nil
}
