package client

import (
	"context"
	"io"
	"strconv"
)

// LogPage is a part of a container's log.
type LogPage struct {
	Next      uint64   `json:"next"` // position for LogAfter
	Lines     []string `json:"lines"`
	Instances []string `json:"instances,omitempty"` // the instance of each line, if any line has one
}

// LogFilter selects log lines. The zero value selects all.
type LogFilter struct {
	Text   string // substring
	Source string // comma-separated: task, docker, action, proxy, object
	Level  string // minimum: debug, info, warning or error
}

func (r *request) filter(f LogFilter) *request {
	return r.param("text", f.Text).param("source", f.Source).param("level", f.Level)
}

// LogFormat is the format of a downloaded log.
type LogFormat string

// The log formats.
const (
	LogText      LogFormat = "text"
	LogJSONLines LogFormat = "jsonl"
)

// LogTail returns the last lines of a log.
func (c *Client) LogTail(ctx context.Context, container string, f LogFilter, lines int) (LogPage, error) {
	r := get("/containers/api/logs/{container}", container)
	return call[LogPage](ctx, c, r.filter(f).param("last", strconv.Itoa(lines)))
}

// LogAfter returns the lines after a position, which is 0 or the Next of an earlier page. Poll it to follow a log.
func (c *Client) LogAfter(ctx context.Context, container string, f LogFilter, position uint64) (LogPage, error) {
	return call[LogPage](ctx, c, get("/containers/api/logs/{container}", container).filter(f).param("after", position))
}

// DownloadLog streams a complete log. The caller must close the stream.
func (c *Client) DownloadLog(ctx context.Context, container string, f LogFilter,
	format LogFormat) (io.ReadCloser, error) {
	r := get("/containers/api/logs/{container}/download", container)
	return c.download(ctx, r.filter(f).param("format", format))
}
