package journal

import (
	"context"
	"errors"
	"log/slog"
)

// QuietAfter returns a handler that, once ctx has ended, logs canceled work as information: a shutdown that interrupts
// work is not a problem.
func QuietAfter(ctx context.Context, next slog.Handler) slog.Handler { return quiet{next, ctx} }

type quiet struct {
	slog.Handler
	running context.Context
}

func (q quiet) WithAttrs(attrs []slog.Attr) slog.Handler {
	return quiet{q.Handler.WithAttrs(attrs), q.running}
}

func (q quiet) WithGroup(name string) slog.Handler {
	return quiet{q.Handler.WithGroup(name), q.running}
}

func (q quiet) Handle(ctx context.Context, r slog.Record) error {
	if r.Level > slog.LevelInfo && q.running.Err() != nil {
		for a := range r.Attrs {
			if err, ok := a.Value.Any().(error); ok && errors.Is(err, context.Canceled) {
				r.Level = slog.LevelInfo
			}
		}
		if !q.Enabled(ctx, r.Level) {
			return nil
		}
	}
	return q.Handler.Handle(ctx, r)
}
