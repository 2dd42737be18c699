package agents

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

// accept takes the streams that the agent opens: on which it sends what Docker containers write, and on which it asks
// for small files.
func (s *session) accept(ctx context.Context, streams *sync.WaitGroup) {
	logs, files := make(chan struct{}, maxLogStreams), make(chan struct{}, maxFileStreams)
	shutdown := make(chan struct{}, 1)
	for {
		kind, raw, stream, err := s.tunnel.Accept(ctx)
		if err != nil {
			return
		}
		var log wire.LogsHeader
		var file wire.FileHeader
		switch {
		case kind == wire.Logs && wire.DecodeHeader(raw, &log) == nil:
			s.serve(streams, logs, stream, "container", log.Container, func() error {
				return s.receiveLogs(ctx, stream, log)
			})
		case kind == wire.File && wire.DecodeHeader(raw, &file) == nil:
			s.serve(streams, files, stream, "file", file.File, func() error { return s.sendFile(ctx, stream, file) })
		case kind == wire.Shutdown:
			s.serve(streams, shutdown, stream, "shutdown", s.hello.Name, func() error { return s.drain(ctx, stream) })
		default:
			s.logger.Warn("an agent opened a stream of a forbidden type", "kind", kind)
			stream.Kill()
		}
	}
}

// serve runs f for a stream, in a goroutine of streams, if there is room. f ends the stream.
func (s *session) serve(streams *sync.WaitGroup, room chan struct{}, stream *wire.Stream, what, id string,
	f func() error) {
	select {
	case room <- struct{}{}:
	default:
		s.logger.Warn("an agent opened too many concurrent streams", "for", what, "limit", cap(room))
		stream.Kill()
		return
	}
	streams.Add(1)
	go func() {
		defer streams.Done()
		defer func() { <-room }()
		err := f()
		s.logger.Debug("an agent stream was closed", what, id, "reason", err)
	}()
}

// receiveLogs tells the agent where the stored log ends and stores what follows, batch by batch. It returns why it
// ended.
func (s *session) receiveLogs(ctx context.Context, stream *wire.Stream, head wire.LogsHeader) error {
	at, here, err := s.logCursor(head)
	if err == nil && !here { // or this manager doesn't know it yet
		if err = s.hub.CatchUp(ctx); err == nil {
			at, here, err = s.logCursor(head)
		}
	}
	if err == nil && !here {
		defer stream.Close() // a kill could overtake the answer
		stream.SetWriteDeadline(time.Now().Add(writeTimeout))
		err = wire.Write(stream, &wire.Refusal{
			Reason: "The container is no longer on this Docker host.",
			Final:  true,
		})
		return cmp.Or(err, errors.New("the container is not on this node"))
	}
	defer stream.Kill()
	if err != nil {
		return err
	}
	if err := wire.Write(stream, &wire.LogsCursor{Cursor: toWire(at), MaxLine: wire.MaxLine}); err != nil {
		return fmt.Errorf("sending the cursor: %w", err)
	}
	var left droppedLines
	for {
		batch, err := wire.ReadAs[*wire.LogBatch](stream)
		if err != nil {
			left.countLast(ctx, s, head)
			return err
		}
		if len(batch.Lines) == 0 {
			return errors.New("the log batch is empty")
		}
		ack, err := s.storeOrSkip(ctx, head, batch, &left)
		if err != nil {
			return err
		}
		if err := wire.Write(stream, ack); err != nil {
			return fmt.Errorf("acknowledging log lines: %w", err)
		}
	}
}

// logCursor tells whether a container is on the session's node, and where its stored log ends. Where this manager is a
// little behind, the first batch isn't stored, and the agent asks again.
func (s *session) logCursor(head wire.LogsHeader) (at state.Cursor, here bool, err error) {
	err = s.hub.store.View(func(tx *state.Tx) error {
		c, ok, err := tx.Instance(head.Container)
		if here = err == nil && ok && c.Node == s.node; !here {
			return err
		}
		at, err = tx.LogCursor(head.Container, head.DockerID)
		return err
	})
	return at, here, err
}

// storeOrSkip stores a batch, or leaves it out where managers have too little room.
func (s *session) storeOrSkip(ctx context.Context, head wire.LogsHeader, batch *wire.LogBatch,
	left *droppedLines) (*wire.LogAck, error) {
	if s.hub.cfg.Scarce() {
		left.add(batch)
		if time.Since(left.since) < countEvery {
			return &wire.LogAck{Stored: true, Cursor: batch.To}, nil
		}
		return &wire.LogAck{Stored: true, Cursor: batch.To}, left.count(ctx, s, head)
	}
	if err := left.count(ctx, s, head); err != nil {
		return nil, err
	}
	outcome, err := s.storeLines(ctx, head, batch)
	return &wire.LogAck{Stored: outcome.Stored, Cursor: toWire(outcome.Cursor)}, err
}

func (s *session) storeLines(ctx context.Context, head wire.LogsHeader,
	batch *wire.LogBatch) (state.LogOutcome, error) {
	entries := make([]state.LogEntry, len(batch.Lines))
	var last time.Time
	for i, line := range batch.Lines {
		entries[i] = state.LogEntry{Time: time.Unix(0, line.Time).UTC(), Process: state.ProcessDocker, Text: line.Text}
		if entries[i].Time.After(last) {
			last = entries[i].Time
		}
	}
	chunk, err := state.PackLog(entries)
	if err != nil {
		return state.LogOutcome{}, err
	}
	got, err := s.hub.node.Propose(ctx, &state.LogAppended{
		Container: head.Container,
		Node:      s.node,
		DockerID:  head.DockerID,
		From:      fromWire(batch.From),
		To:        fromWire(batch.To),
		Last:      last,
		Chunk:     chunk,
		LeftOut:   batch.LeftOut,
	})
	if err != nil {
		return state.LogOutcome{}, fmt.Errorf("storing log lines: %w", err)
	}
	outcome := got.(state.LogOutcome)
	if outcome.Stored {
		s.hub.lines.stored.Add(float64(len(entries)))
		s.hub.lines.leftOut.Add(float64(batch.LeftOut))
	}
	return outcome, nil
}

func toWire(c state.Cursor) wire.Cursor {
	return wire.Cursor{Stdout: wire.LogPosition(c.Stdout), Stderr: wire.LogPosition(c.Stderr)}
}

func fromWire(c wire.Cursor) state.Cursor {
	return state.Cursor{Stdout: state.LogPosition(c.Stdout), Stderr: state.LogPosition(c.Stderr)}
}
