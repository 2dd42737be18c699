package apps

import (
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// MaxShownLines is the most log lines that one page or request gets.
const (
	DefaultShownLines = 1000
	MaxShownLines     = 10000
)

const (
	// readLines is how many lines are looked at in one view of the state, which keeps old pages of its file alive.
	readLines = 20_000
)

// LogFilter chooses lines of a log. The zero value chooses all.
type LogFilter struct {
	// Text is contained in the line or the name of its instance, whatever the case of the letters.
	Text string
	// Sources are the parts that wrote it; none for all.
	Sources []state.Process
	// Least is the least level.
	Least state.Level
	// At is a time around which Logs looks; zero for the end of the log.
	At time.Time
	// Colours keeps the sequences in the lines by which terminals show text in colours, and no others.
	Colours bool
}

// MaxLogText bounds LogFilter.Text, in characters.
const MaxLogText = 1000

// LogSources and LogLevels are all that there are, the levels by weight.
var (
	LogSources = []state.Process{state.ProcessTask, state.ProcessDocker, state.ProcessAction, state.ProcessProxy,
		state.ProcessObject}
	LogLevels = []state.Level{state.Debug, state.Info, state.Warning, state.Severe}
)

// Validate checks that the filter can be used.
func (f *LogFilter) Validate() error {
	if utf8.RuneCountInString(f.Text) > MaxLogText {
		return fault.Field("text", "Ensure this field has no more than 1000 characters.")
	}
	for _, s := range f.Sources {
		if !slices.Contains(LogSources, s) {
			return fault.Field("source", "The source must be task, docker, action, proxy or object.")
		}
	}
	if f.Least != "" && !slices.Contains(LogLevels, f.Least) {
		return fault.Field("level", "The level must be debug, info, warning or error.")
	}
	return nil
}

// picker is a filter for an actor. What it returns is fit to be shown.
type picker struct {
	filter LogFilter
	text   string
	least  int
}

func pick(a auth.Actor, f LogFilter) *picker {
	f.Sources = slices.Compact(slices.Sorted(slices.Values(f.Sources))) // repeats would be tested per line
	p := &picker{filter: f, text: strings.ToLower(f.Text), least: weight(f.Least)}
	if f.Least == "" {
		p.least = 0
	}
	if !a.User.Superuser {
		p.least = max(p.least, weight(state.Info))
	}
	return p
}

// weight takes a level that isn't known for info, as is one that isn't given.
func weight(l state.Level) int {
	if i := slices.Index(LogLevels, l); i >= 0 {
		return i
	}
	return slices.Index(LogLevels, state.Info)
}

// of keeps the lines that are wanted, in the same array.
func (p *picker) of(lines []state.LogEntry) []state.LogEntry {
	kept := lines[:0]
	for _, e := range lines {
		if e.Process == "" {
			e.Process = state.ProcessObject
		}
		if weight(e.Level) < p.least || len(p.filter.Sources) > 0 && !slices.Contains(p.filter.Sources, e.Process) {
			continue
		}
		written := e.Text
		e.Text = plain(written, false)
		if p.text != "" && !strings.Contains(strings.ToLower(e.Message()), p.text) {
			continue
		}
		if p.filter.Colours {
			e.Text = plain(written, true)
		}
		kept = append(kept, e)
	}
	return kept
}

// Logs returns the container's last n log lines that the filter chooses, in time order, and the place after which
// LogsSince goes on. Where the filter names a time they are those around it. n is at most MaxShownLines; very long
// lines are fewer.
func (s *Service) Logs(a auth.Actor, id string, f LogFilter, n int) (lines []state.LogEntry, place uint64, err error) {
	if err := f.Validate(); err != nil {
		return nil, 0, err
	}
	n = min(max(n, 0), MaxShownLines)
	if n > 0 {
		if err := s.noteLogAccess(a, id, LogRead); err != nil {
			return nil, 0, err
		}
	}
	p := pick(a, f)
	err = s.viewLog(a, id, func(tx *state.Tx) error {
		lines, place, err = tx.LogTail(id, n)
		return err
	})
	if err != nil {
		return nil, 0, err
	}
	if p.everything() {
		return p.of(lines), place, nil
	}
	lines, err = s.search(a, id, p, place, n)
	return lines, place, err
}

// search reads a log from its end on, because the lines that are wanted may be anywhere. They are few enough to be
// held.
func (s *Service) search(a auth.Actor, id string, p *picker, end uint64, n int) (lines []state.LogEntry, err error) {
	select {
	case s.searches <- struct{}{}:
		defer func() { <-s.searches }()
	default:
		return nil, errSearching
	}
	for at, size, enough := end, 0, false; !enough && size < maxShownText; {
		var part []state.LogEntry
		before := at
		err := s.viewLog(a, id, func(tx *state.Tx) (err error) {
			part, at, err = tx.LogBefore(id, before, readLines)
			return err
		})
		if err != nil {
			return nil, err
		}
		if at == before {
			break
		}
		lines = append(slices.Clone(p.of(part)), lines...)
		state.SortLog(lines)
		lines, enough = p.around(lines, n)
		size = 0
		for i := range lines {
			size += len(lines[i].Text)
		}
	}
	return lines, nil
}

// around keeps n lines: the last ones, or those before and after the time that is wanted. enough says that older ones
// would change nothing.
func (p *picker) around(lines []state.LogEntry, n int) (kept []state.LogEntry, enough bool) {
	older, want := len(lines), n
	if !p.filter.At.IsZero() {
		want = max(n/2, 1)
		if at := slices.IndexFunc(lines, func(e state.LogEntry) bool { return !e.Time.Before(p.filter.At) }); at >= 0 {
			older = at
		}
	}
	from := max(0, older-want)
	return lines[from:min(len(lines), from+n)], older >= want
}

// maxSearches bounds the searches of logs under way on this manager: one can take a second of a CPU.
const maxSearches = 4

var errSearching = fault.New(fault.TooMany, "Too many log searches are in progress. Try again in a few seconds.")

// maxShownText ends a search, in bytes of text.
const maxShownText = 8 << 20

func (p *picker) everything() bool {
	return p.text == "" && len(p.filter.Sources) == 0 && p.least <= weight(state.Info) && p.filter.At.IsZero()
}

// LogsSince returns what was stored after place and the filter chooses, in the order of storing, and the new place.
// more says that there is more to be read already; lines may be none all the same.
func (s *Service) LogsSince(a auth.Actor, id string, f LogFilter,
	place uint64) (lines []state.LogEntry, next uint64, more bool, err error) {
	if err := f.Validate(); err != nil {
		return nil, 0, false, err
	}
	if err := s.noteLogAccess(a, id, LogRead); err != nil {
		return nil, 0, false, err
	}
	err = s.viewLog(a, id, func(tx *state.Tx) error {
		lines, next, more, err = tx.LogSince(id, place, MaxShownLines)
		return err
	})
	return pick(a, f).of(lines), next, more, err
}

func (s *Service) viewLog(a auth.Actor, id string, f func(tx *state.Tx) error) error {
	return s.store.View(func(tx *state.Tx) error {
		if _, err := ContainerFor(tx, a, id, auth.ViewLogs); err != nil {
			return err
		}
		return f(tx)
	})
}
