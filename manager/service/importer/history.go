package importer

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/service/importer/dump"
)

// viaImport marks events that came from an original Kiosc.
const viaImport = "[imported]"

// What comes in parts, as the report calls it.
const (
	logLines = "log line"
	events   = "event"
)

// The most that a part of a log or of the timeline has: entries, and roughly bytes.
const (
	partEntries = 1000
	partBytes   = 128 << 10
	// maxText is more than the original writes in one line, in bytes.
	maxText = 64 << 10
)

// part gathers entries of a log, or of the timeline.
type part[T any] struct {
	of      string // id of the container; empty for the timeline
	begun   bool
	first   bool              // nothing of it has come with this import
	at      state.ImportRange // From is how far it has come, To where the last entry is
	entries []T
	bytes   int
}

// take adds the entries of one row, or counts them if they were imported earlier. It returns whether the part is full.
func (p *part[T]) take(count *client.ImportCount, place state.ImportCursor, size int, entries ...T) (full bool) {
	if !p.at.From.Before(place) {
		count.Here += len(entries)
		return false
	}
	p.entries, p.bytes, p.at.To = append(p.entries, entries...), p.bytes+size, place
	return len(p.entries) >= partEntries || p.bytes >= partBytes
}

// next begins the part behind this one.
func (p *part[T]) next() { *p = part[T]{of: p.of, begun: true, at: state.ImportRange{From: p.at.To}} }

// What the original's lines can be of, but for the defaults.
var (
	levels    = []state.Level{state.Debug, state.Warning, state.Severe}
	processes = []state.Process{state.ProcessAction, state.ProcessTask, state.ProcessDocker, state.ProcessProxy}
)

func (m *importRun) logLine(ctx context.Context, l *dump.LogLine) error {
	id := string(l.Container)
	if m.opts.WithoutLogs {
		return nil
	}
	if !m.log.begun || m.log.of != id {
		if err := m.flush(ctx); err != nil {
			return err
		}
		m.log = part[state.LogEntry]{of: id, begun: true, first: true}
		if err := m.into.View(func(tx *state.Tx) (err error) {
			m.log.at.From, err = tx.ImportedLog(id)
			return err
		}); err != nil {
			return err
		}
	}
	if c := m.containers[id]; c == nil || c.LeftOut {
		m.report.count(logLines).LeftOut++
		return nil
	}
	entry := state.LogEntry{Time: l.Time.Time, Level: state.Level(l.Level), User: l.User,
		Process: state.Process(l.Process)}
	if !slices.Contains(levels, entry.Level) {
		entry.Level = ""
	}
	if !slices.Contains(processes, entry.Process) {
		entry.Process = state.ProcessObject
	}
	// A stored entry is one line. The rest of a very long text stays together, which bounds the command's size.
	text := m.cut(logLines, strings.TrimRight(l.Text, "\r\n"))
	var entries []state.LogEntry
	for _, entry.Text = range strings.SplitN(strings.ReplaceAll(text, "\r\n", "\n"), "\n", partEntries) {
		entries = append(entries, entry)
	}
	place := state.ImportCursor{Time: l.Time.Time, Row: l.Row}
	if m.log.take(m.report.count(logLines), place, len(text)+100*len(entries), entries...) {
		return m.flushLog(ctx)
	}
	return nil
}

// cut keeps a text within bounds.
func (m *importRun) cut(kind, text string) string {
	if len(text) <= maxText {
		return text
	}
	m.shortened[kind]++
	return strings.ToValidUTF8(text[:maxText], "") + " …"
}

func (m *importRun) flushLog(ctx context.Context) error {
	p := &m.log
	if len(p.entries) == 0 {
		return nil
	}
	chunk, err := state.PackLog(p.entries)
	if err != nil {
		return err
	}
	var what msg.Text
	if p.first {
		what = msg.New("the log of %s", m.containers[p.of].Name)
	}
	result, err := m.propose(ctx,
		&state.Imported{Logs: []state.ImportedLog{{ImportRange: p.at, Container: p.of, Chunk: chunk}}}, what)
	m.countPart(logLines, result, len(p.entries))
	p.next()
	return err
}

func (m *importRun) countPart(kind string, r state.ImportResult, entries int) {
	switch c := m.report.count(kind); {
	case r.Came > 0:
		c.New += entries
	case r.Here > 0:
		c.Here += entries
	default:
		c.LeftOut += entries
	}
}

var eventStatus = map[string]state.EventStatus{"OK": state.EventOK, "INIT": state.EventSubmit,
	"SUBMIT": state.EventSubmit, "FAILED": state.EventFailed, "CANCEL": state.EventCancel}

func (m *importRun) event(ctx context.Context, e *dump.Event) error {
	if !m.events.begun {
		if err := m.flush(ctx); err != nil {
			return err
		}
		m.events.begun, m.events.first = true, true
		if err := m.into.View(func(tx *state.Tx) (err error) {
			m.events.at.From, err = tx.ImportedEvents()
			return err
		}); err != nil {
			return err
		}
	}
	in := state.Event{ID: string(e.UUID), Time: e.Time.Time, User: e.User, Via: viaImport, Project: string(e.Project),
		App: e.App, Name: e.Name, Description: m.cut(events, e.Description), Status: eventStatus[e.Status],
		Classified: e.Classified,
		Extra:      extra(e.Extra)}
	if len(in.Extra) < len(e.Extra) {
		m.shortened[events]++
	}
	if in.Status == "" {
		in.Status = state.EventInfo
	}
	if e.End {
		in.Of, in.ID = in.ID, uuid.NewSHA1(uuid.Nil, []byte("end "+in.ID)).String()
	}
	for _, o := range e.Objects {
		in.Objects = append(in.Objects, state.EventObject{Label: o.Label, Name: o.Name, Model: o.Model,
			ID: string(o.UUID)})
	}
	size := len(in.Description) + 500 + 200*len(in.Objects)
	for name, value := range in.Extra {
		size += len(name) + len(value)
	}
	if m.events.take(m.report.count(events), state.ImportCursor{Time: e.Time.Time, Row: e.Row}, size, in) {
		return m.flushEvents(ctx)
	}
	return nil
}

// extra keeps what else the original knew of an event, each value as JSON.
func extra(all map[string]json.RawMessage) map[string]string {
	const most = 4 << 10 // bytes of all
	kept, size := make(map[string]string), 0
	for _, name := range slices.Sorted(maps.Keys(all)) {
		text := string(all[name])
		if json.Unmarshal(all[name], &text) != nil {
			text = string(all[name])
		}
		if size += len(name) + len(text); size > most {
			break
		}
		kept[name] = text
	}
	if len(kept) == 0 {
		return nil
	}
	return kept
}

func (m *importRun) flushEvents(ctx context.Context) error {
	p := &m.events
	if len(p.entries) == 0 {
		return nil
	}
	var what msg.Text
	if p.first {
		what = "the timeline"
	}
	result, err := m.propose(ctx,
		&state.Imported{Events: []state.ImportedEvents{{ImportRange: p.at, Events: p.entries}}}, what)
	m.countPart(events, result, len(p.entries))
	p.next()
	return err
}
