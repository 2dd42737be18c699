package engine

import (
	"bufio"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/docker/docker/api/types/container"

	"kiosc/cluster/wire"
)

// LastLines returns at most n of the lines that a Docker container has written since a time.
func (e *Engine) LastLines(ctx context.Context, dockerID string, since time.Time, n int) (lines []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := e.own(ctx, dockerID); err != nil {
		return nil, err
	}
	stream, err := e.docker.ContainerLogs(ctx, dockerID, container.LogsOptions{ShowStdout: true, ShowStderr: true,
		Timestamps: true, Tail: strconv.Itoa(n), Since: fmt.Sprintf("%d.%09d", since.Unix(), since.Nanosecond())})
	if err != nil {
		return nil, explain(err, "reading the end of a log")
	}
	defer stream.Close()
	r := &logReader{
		maxLine: wire.ShortLine,
		warn:    func(string) {},
		f: func(line wire.LogLine, _ wire.Cursor) error {
			lines = append(lines[max(0, len(lines)-n+1):], line.Text)
			return nil
		},
	}
	err = r.readAll(bufio.NewReader(stream))
	return lines, err
}
