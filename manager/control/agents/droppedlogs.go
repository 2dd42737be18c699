package agents

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kiosc/cluster/wire"
)

const (
	// countEvery is how often a log tells of the lines that are left out while that goes on.
	countEvery = 10 * time.Minute
	// lastCount bounds the storing of the number when a Docker container's log has ended.
	lastCount = 5 * time.Second
)

// errMoved says that the stored log doesn't end where the agent goes on.
var errMoved = errors.New("the stored log ends at a different position")

// droppedLines are the lines of one Docker container that are taken from the agent and not stored, because managers
// have too little room. One line in their place says how many: once there is room again, when the log has ended, and
// now and then meanwhile. Until that line is stored, the stored log ends before those that it counts: after a crash
// they come again.
type droppedLines struct {
	number   uint64
	from, to wire.Cursor
	newest   int64 // when the last of them was written
	since    time.Time
}

func (l *droppedLines) add(batch *wire.LogBatch) {
	if l.number == 0 {
		l.from, l.since = batch.From, time.Now()
	}
	l.number += uint64(len(batch.Lines)) + batch.LeftOut
	l.to, l.newest = batch.To, batch.Lines[len(batch.Lines)-1].Time
}

// count stores how many lines were left out, if any were.
func (l *droppedLines) count(ctx context.Context, s *session, head wire.LogsHeader) error {
	if l.number == 0 {
		return nil
	}
	lines := "lines were"
	if l.number == 1 {
		lines = "line was"
	}
	text := fmt.Sprintf("%d %s dropped here because the managers were low on disk space.", l.number, lines)
	outcome, err := s.storeLines(ctx, head, &wire.LogBatch{From: l.from, To: l.to, LeftOut: l.number,
		Lines: []wire.LogLine{{Time: l.newest, Text: text}}})
	if err == nil && !outcome.Stored {
		err = errMoved
	}
	l.number = 0
	return err
}

// countLast is count for a log that has ended.
func (l *droppedLines) countLast(ctx context.Context, s *session, head wire.LogsHeader) {
	ctx, cancel := context.WithTimeout(ctx, lastCount)
	defer cancel()
	if err := l.count(ctx, s, head); err != nil {
		s.logger.Debug("cannot record the number of dropped log lines", "container", head.Container,
			"error", err)
	}
}
