package install

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"kiosc/cluster/human"
	"kiosc/cluster/state"
)

const (
	// Of the lines in each flushEvery, the newest maxLines are kept, because a failure is explained last.
	flushEvery = 500 * time.Millisecond
	maxLines   = 200
	maxLine    = 2 << 10 // bytes
	// lineBuffer is far longer than maxLine, so no credential is cut before it is masked.
	lineBuffer   = 64 << 10
	flushTimeout = 15 * time.Second
	// logSource takes the place of a Docker container's ID. Its cursor never moves, so each batch is stored.
	logSource = "install"
)

// liveLog passes the output of an installation to its instance's log.
type liveLog struct {
	cfg  *Config
	in   *state.Instance
	mask *strings.Replacer
	stop chan struct{}
	done sync.WaitGroup

	mu      sync.Mutex
	lines   []state.LogEntry
	dropped uint64
}

func (i *Installer) openLog(ctx context.Context, in *state.Instance, mask *strings.Replacer) *liveLog {
	l := &liveLog{cfg: &i.cfg, in: in, mask: mask, stop: make(chan struct{})}
	l.done.Go(func() {
		tick := time.NewTicker(flushEvery)
		defer tick.Stop()
		for open := true; open; l.flush(ctx) {
			select {
			case <-tick.C:
			case <-l.stop:
				open = false
			}
		}
	})
	return l
}

// close stores the remaining lines.
func (l *liveLog) close() {
	close(l.stop)
	l.done.Wait()
}

func (l *liveLog) note(text string) { l.add(state.LogEntry{Process: state.ProcessTask, Text: text}) }

// warn skips an empty text.
func (l *liveLog) warn(text string) {
	if text != "" {
		l.add(state.LogEntry{Process: state.ProcessTask, Level: state.Warning, Text: human.Truncate(text, maxLine)})
	}
}

func (l *liveLog) read(output io.Reader) error {
	lines := bufio.NewReaderSize(output, lineBuffer)
	for continued := false; ; {
		line, more, err := lines.ReadLine()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if !continued {
			l.output(string(line))
		}
		continued = more
	}
}

func (l *liveLog) output(line string) {
	line = strings.TrimRight(l.mask.Replace(line), " \t\r")
	line = human.Sanitize(line[strings.LastIndexByte(line, '\r')+1:]) // a progress bar overwrites itself
	if len(line) > maxLine {
		line = human.Truncate(line, maxLine) + " …"
	}
	if line != "" {
		l.add(state.LogEntry{Process: state.ProcessDocker, Text: strings.Clone(line)})
	}
}

func (l *liveLog) add(line state.LogEntry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.lines) == maxLines {
		oldest := slices.IndexFunc(l.lines, func(e state.LogEntry) bool { return e.Process == state.ProcessDocker })
		l.lines, l.dropped = slices.Delete(l.lines, oldest, oldest+1), l.dropped+1
	}
	line.Time = time.Now().UTC()
	l.lines = append(l.lines, line)
}

// flush loses the lines if it fails, which is no reason to end the installation.
func (l *liveLog) flush(ctx context.Context) {
	l.mu.Lock()
	lines, dropped := l.lines, l.dropped
	l.lines, l.dropped = nil, 0
	l.mu.Unlock()
	if len(lines) == 0 || l.cfg.Scarce != nil && l.cfg.Scarce() {
		return
	}
	if dropped > 0 {
		at := slices.IndexFunc(lines, func(e state.LogEntry) bool { return e.Process == state.ProcessDocker })
		lines = slices.Insert(lines, at, state.LogEntry{Time: lines[at].Time, Level: state.Warning,
			Process: state.ProcessTask, Text: fmt.Sprintf("%d lines were dropped, because the output was too fast.", dropped)})
	}
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	if chunk, err := state.PackLog(lines); err == nil {
		_, _ = l.cfg.Node.Propose(ctx, &state.LogAppended{
			Container: l.in.ID,
			Node:      l.in.Node,
			DockerID:  logSource,
			Chunk:     chunk,
			LeftOut:   dropped,
		})
	}
}
