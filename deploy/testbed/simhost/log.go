package simhost

import (
	"context"
	"fmt"
	"time"

	"kiosc/cluster/wire"
)

// Log asks the manager at an address from where to send a Docker container's log, and returns what it says.
func (h *Host) Log(ctx context.Context, manager string, head wire.LogsHeader) (any, error) {
	stream, err := h.open(ctx, manager, wire.Logs, head)
	if err != nil {
		return nil, err
	}
	defer stream.Kill()
	return wire.Read(stream)
}

// Log is what a simulated Docker container writes. It is for one goroutine.
type Log struct {
	stream *wire.Stream
	at     wire.Cursor
}

// OpenLog begins to send the log of a container to the manager at an address.
func (h *Host) OpenLog(ctx context.Context, manager, container string) (*Log, error) {
	h.mu.Lock()
	docker := h.containers[container].DockerID
	h.mu.Unlock()
	stream, err := h.open(ctx, manager, wire.Logs, wire.LogsHeader{Container: container, DockerID: docker})
	if err != nil {
		return nil, err
	}
	start, err := wire.ReadAs[*wire.LogsCursor](stream)
	if err != nil {
		stream.Kill()
		return nil, err
	}
	stream.SetDeadline(time.Time{}) // it lasts as long as the container runs
	return &Log{stream, start.Cursor}, nil
}

// Write sends lines in one batch, and returns once the manager has taken them.
func (l *Log) Write(lines ...string) error {
	batch := &wire.LogBatch{From: l.at}
	for _, text := range lines {
		l.at.Stdout = wire.LogPosition{Time: max(time.Now().UnixNano(), l.at.Stdout.Time+1), Count: 1}
		batch.Lines = append(batch.Lines, wire.LogLine{Time: l.at.Stdout.Time, Text: text})
	}
	batch.To = l.at
	if err := wire.Write(l.stream, batch); err != nil {
		return err
	}
	ack, err := wire.ReadAs[*wire.LogAck](l.stream)
	if err == nil && !ack.Stored {
		err = fmt.Errorf("the stored log ends at %v", ack.Cursor)
	}
	return err
}

// Close says that the container has ended.
func (l *Log) Close() { l.stream.Kill() }
