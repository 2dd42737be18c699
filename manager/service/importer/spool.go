package importer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"kiosc/cluster/fault"
	"kiosc/manager/service/importer/dump"
)

var errNoSpace = fault.New(fault.Conflict, "Nothing was imported, because a manager is low on disk space. Free some "+
	"space, then import again.")

// spool copies an export to a temporary file and verifies that it is complete. The file has no name, so not even a
// crash leaves the export's secrets behind.
func (s *Service) spool(ctx context.Context, export io.Reader) (_ *os.File, err error) {
	f, err := os.CreateTemp(s.cfg.Dir, "import-")
	if err != nil {
		return nil, fmt.Errorf("buffering the export: %w", err)
	}
	defer func() {
		if err != nil {
			f.Close()
		}
	}()
	if err := os.Remove(f.Name()); err != nil {
		return nil, err
	}
	buffer := bufio.NewWriterSize(diskGuard{f, s.cfg.Scarce}, 1<<20)
	from, err := dump.NewReader(io.TeeReader(export, buffer))
	if err == nil {
		_, err = checkTarget(s.cfg.Node.Store().View, from.Header.Site)
	}
	for err == nil {
		if err = ctx.Err(); err == nil {
			_, err = from.Next()
		}
	}
	if !errors.Is(err, io.EOF) {
		return nil, err
	}
	if err := buffer.Flush(); err != nil {
		return nil, err
	}
	_, err = f.Seek(0, io.SeekStart)
	return f, err
}

// diskGuard stops writing before the disk that holds the Raft log is full.
type diskGuard struct {
	to     io.Writer
	scarce func() bool
}

func (g diskGuard) Write(p []byte) (int, error) {
	if g.scarce() {
		return 0, errNoSpace
	}
	return g.to.Write(p)
}
