// Package journal makes a node's log one that people can read: what is said again and again is gathered.
//
// It owns how often a message is written, and with which priority. It changes no text, and knows no part of Kiosc.
//
// What must always hold: the first of equal messages is written at once, the number of all others is written later, and
// memory stays bounded however much is logged.
package journal

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"
)

const (
	// Every is how often an equal message is written at most.
	Every = time.Minute
	// maxKinds of messages are gathered at a time. Any others are written each time.
	maxKinds = 1000
	// repeatedKey is the attribute that says for how many messages a line stands.
	repeatedKey = "repeated"
)

// Handler hands the first of equal messages on at once, and then one each minute that has the number of those since.
// Two messages are equal if their level, their text and their attributes are; errors, numbers, times and Details
// don't count. Debug messages are never gathered.
type Handler struct {
	next     slog.Handler
	prefix   string // of what makes messages equal: the attributes and groups that all of this handler's have
	gathered *gathered
}

// Detail is an attribute value that may differ between equal messages, such as a request ID.
type Detail string

// LogDetail marks the type. Packages that must not import this one can declare their own.
func (Detail) LogDetail() {}

// gathered is what a Handler and those made from it share.
type gathered struct {
	every time.Duration
	mu    sync.Mutex
	kinds map[string]*repeats
	done  bool
}

// repeats are the equal messages since the last that was written.
type repeats struct {
	number int
	last   slog.Record
	to     slog.Handler
	due    *time.Timer
}

// NewHandler makes a Handler that writes equal messages at most every so often. Close must be called at the end.
func NewHandler(next slog.Handler, every time.Duration) *Handler {
	return &Handler{next: next, gathered: &gathered{every: every, kinds: make(map[string]*repeats)}}
}

// Enabled is the next handler's.
func (h *Handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

// WithAttrs is slog.Handler's.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	prefix := &strings.Builder{}
	prefix.WriteString(h.prefix)
	for _, a := range attrs {
		identify(prefix, a)
	}
	return &Handler{next: h.next.WithAttrs(attrs), prefix: prefix.String(), gathered: h.gathered}
}

// WithGroup is slog.Handler's.
func (h *Handler) WithGroup(name string) slog.Handler {
	return &Handler{next: h.next.WithGroup(name), prefix: h.prefix + "\x00" + name, gathered: h.gathered}
}

// Handle writes the message or counts it.
func (h *Handler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelInfo && h.gathered.count(h, r) {
		return nil
	}
	return h.next.Handle(ctx, r)
}

// Close writes the numbers that are still due. What is logged afterwards isn't gathered.
func (h *Handler) Close() {
	g := h.gathered
	g.mu.Lock()
	g.done = true
	left := g.kinds
	g.kinds = nil
	g.mu.Unlock()
	for _, same := range left {
		same.due.Stop()
		same.write()
	}
}

// count tells whether the message was counted, and is to be written later.
func (g *gathered) count(h *Handler, r slog.Record) bool {
	kind := h.kind(r)
	g.mu.Lock()
	defer g.mu.Unlock()
	if same := g.kinds[kind]; same != nil {
		same.number++
		same.last, same.to = r.Clone(), h.next
		return true
	}
	if !g.done && len(g.kinds) < maxKinds {
		g.kinds[kind] = &repeats{due: time.AfterFunc(g.every, func() { g.report(kind) })}
	}
	return false
}

// report writes the number of equal messages that came in the last while, and forgets them if none did.
func (g *gathered) report(kind string) {
	g.mu.Lock()
	same := g.kinds[kind]
	if same == nil || same.number == 0 {
		delete(g.kinds, kind)
		g.mu.Unlock()
		return
	}
	now := *same
	same.number = 0
	same.due.Reset(g.every)
	g.mu.Unlock()
	now.write()
}

func (r *repeats) write() {
	if r.number == 0 {
		return
	}
	r.last.AddAttrs(slog.Int(repeatedKey, r.number))
	r.to.Handle(context.Background(), r.last)
}

// kind is the same for equal messages.
func (h *Handler) kind(r slog.Record) string {
	kind := &strings.Builder{}
	fmt.Fprintf(kind, "%s\x00%s\x00%s", r.Level, r.Message, h.prefix)
	r.Attrs(func(a slog.Attr) bool {
		identify(kind, a)
		return true
	})
	return kind.String()
}

// identify adds an attribute, unless it is one that differs between equal messages.
func identify(kind *strings.Builder, a slog.Attr) {
	v := a.Value.Resolve()
	switch v.Kind() {
	case slog.KindInt64, slog.KindUint64, slog.KindFloat64, slog.KindDuration, slog.KindTime:
		return
	case slog.KindAny:
		switch v.Any().(type) {
		case error, interface{ LogDetail() }:
			return
		}
	}
	fmt.Fprintf(kind, "\x00%s=%v", a.Key, v)
}
