package volumejobs

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"kiosc/agent/helper"
	"kiosc/agent/volumefs"
	"kiosc/cluster/transfer"
)

// This file runs in the helper container. Its input has the same frames as its output: commands are reports, so a peer
// cannot forge them.

const (
	mode = "volume"
	// The mount points.
	sourceDir, targetDir = "/source", "/target"

	reportEvery = 200 * time.Millisecond
)

type operation int

const (
	// opEndInput is the end of the data for the current operation.
	opEndInput operation = iota
	opPing
	opSend
	opReceive
	opExport
	opImport
	opReplace
	opReadFiles
	opUploadFiles
	opPlaceFiles
)

type command struct {
	Op     operation
	Final  bool
	Import volumefs.ImportOptions
	Read   transfer.ReadFiles
	Upload transfer.UploadFiles
	Place  transfer.Placement
}

// status is a helper's report. A result ends the operation's output.
type status struct {
	Progress transfer.Progress
	Result   *transfer.VolumeResult
}

func init() { helper.Register(mode, serve) }

// worker keeps what one pass knows for the next.
type worker struct {
	progress volumefs.Progress
	sender   *volumefs.Sender
	receiver *volumefs.Receiver
}

// serve runs commands until the input ends or one fails.
func serve(conn *helper.Conn, _ []string) error {
	var w worker
	var next command
	input := helper.NewOutput(conn, func(r helper.Report) error {
		if err := r.Decode(&next); err != nil {
			return err
		}
		return io.EOF
	})
	for {
		next = command{}
		if _, err := io.Copy(io.Discard, input); err != nil { // skips to the next command
			return nil
		}
		if next.Op == opEndInput {
			continue
		}
		stop := w.reportProgress(conn)
		result, err := w.run(next, struct {
			io.Reader
			io.Writer
		}{&untilEOF{Reader: input}, conn})
		stop()
		if err == nil {
			err = conn.Report(status{transfer.Progress{Done: result.Bytes, Total: result.Bytes}, &result})
		}
		if err != nil {
			return err
		}
	}
}

// untilEOF makes the end of an operation's input permanent.
type untilEOF struct {
	io.Reader
	ended bool
}

func (r *untilEOF) Read(p []byte) (int, error) {
	if r.ended {
		return 0, io.EOF
	}
	n, err := r.Reader.Read(p)
	r.ended = errors.Is(err, io.EOF)
	return n, err
}

func (w *worker) run(c command, conn io.ReadWriter) (result transfer.VolumeResult, err error) {
	switch c.Op {
	case opPing:
		return result, nil
	case opSend:
		if w.sender == nil {
			if w.sender, err = volumefs.NewSender(sourceDir, &w.progress); err != nil {
				return result, err
			}
		}
		return w.sender.Send(conn, c.Final)
	case opReceive:
		if w.receiver == nil {
			if w.receiver, err = volumefs.NewReceiver(targetDir, &w.progress); err != nil {
				return result, err
			}
		}
		return w.receiver.Receive(conn, c.Final)
	case opExport:
		return volumefs.Export(conn, sourceDir, &w.progress)
	case opImport:
		return volumefs.Import(targetDir, conn, c.Import, &w.progress)
	case opReplace:
		return volumefs.Replace(targetDir, sourceDir, &w.progress)
	case opReadFiles:
		return result, volumefs.Read(conn, sourceDir, c.Read.Query, c.Read.Content, &w.progress)
	case opUploadFiles:
		return volumefs.Upload(targetDir, conn, c.Upload.Archive, c.Upload.MaxBytes, &w.progress)
	case opPlaceFiles:
		return result, volumefs.Place(conn, targetDir, sourceDir, c.Place, &w.progress)
	}
	return result, fmt.Errorf("unknown operation %d", c.Op)
}

// reportProgress reports until stop is called. It is silent while nothing happens, so the manager notices a hang.
func (w *worker) reportProgress(conn *helper.Conn) (stop func()) {
	w.progress.Done.Store(0)
	stopped := make(chan struct{})
	var reporting sync.WaitGroup
	reporting.Go(func() {
		tick := time.NewTicker(reportEvery)
		defer tick.Stop()
		for last := int64(-1); ; {
			select {
			case <-stopped:
				return
			case <-tick.C:
			}
			p := transfer.Progress{Done: w.progress.Done.Load(), Total: w.progress.Total.Load()}
			if p.Total > 0 {
				p.Total = max(p.Total, p.Done) // the files can grow
			}
			if now := p.Done + w.progress.Steps.Load(); now != last {
				last = now
				_ = conn.Report(status{Progress: p}) // the operation fails too
			}
		}
	})
	return func() {
		close(stopped)
		reporting.Wait()
	}
}
