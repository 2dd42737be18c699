package restic

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"kiosc/agent/helper"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
)

const (
	// exitIncomplete means that restic has stored a snapshot without some files.
	exitIncomplete = 3
	// maxNamed limits the unreadable paths in a report. A long one keeps pathEnd characters at each end.
	maxNamed = 3
	pathEnd  = 60
)

// backupLine is a line of restic's JSON output.
type backupLine struct {
	Type       string          `json:"message_type"`
	Done       int64           `json:"bytes_done"`
	Total      int64           `json:"total_bytes"`
	TotalFiles int64           `json:"total_files_processed"`
	TotalBytes int64           `json:"total_bytes_processed"`
	Item       string          `json:"item"`
	During     string          `json:"during"`
	Error      json.RawMessage `json:"error"`
}

func backup(conn *helper.Conn, args []string) error {
	at, err := time.Parse(time.RFC3339, args[0])
	if err != nil {
		return err
	}
	parent := "--force" // restic would otherwise choose one that no manager has accepted
	if args[1] != "" {
		parent = "--parent=" + args[1]
	}
	detectChanges, allowIncomplete := args[2] == "true", args[3] == "true"
	began := time.Now()
	var said messages
	var last Report
	var volatile bool
	var omitted omissions
	err = run(context.Background(), conn, func(text string) {
		var line backupLine
		_ = json.Unmarshal([]byte(text), &line) // other lines are messages
		report := last
		switch {
		case line.Type == "status":
			report = Report{Bytes: line.Done, TotalBytes: line.Total}
		case line.Type == "summary":
			report = Report{Files: line.TotalFiles, Bytes: line.TotalBytes, TotalBytes: line.TotalBytes}
		case line.Type == "error" && !isLasting(causeOf(line.Error)) && changedSince(line.Item, began):
			volatile = true
		case line.Type == "error" && line.During == "scan": // only the estimate; the backup reports the path again
		case line.Type == "error":
			omitted.add(&line)
		default:
			said.add(text)
		}
		if report != last { // a job without progress is canceled eventually
			last = report
			_ = conn.Report(report) // the session fails, too
		}
	}, "backup", "--json", "--host=kiosc", "--time="+at.Local().Format(time.DateTime), parent,
		"--exclude="+transfer.SnapshotPath+"/"+transfer.WorkFolder, transfer.SnapshotPath)
	incomplete := exitCode(err) == exitIncomplete
	switch {
	case incomplete && omitted.count > 0 && !allowIncomplete:
		return msg.Error(msg.New("this snapshot must be complete, but these paths cannot be read: %s", omitted.String()))
	case err != nil && !(incomplete && (volatile || omitted.count > 0)):
		return said.explain("backup", err)
	case incomplete:
		last.Omitted, last.Omission = omitted.count, omitted.String()
	}
	last.Unchanged = detectChanges && !volatile && unchangedSince(transfer.SnapshotPath, began)
	return conn.Report(last)
}

// omissions describes the paths that restic could not read.
type omissions struct {
	count int
	named []string
}

func (o *omissions) add(line *backupLine) {
	if o.count++; len(o.named) == maxNamed {
		return
	}
	path := []rune(human.Sanitize(strings.TrimPrefix(line.Item, transfer.SnapshotPath+"/")))
	if len(path) > 2*pathEnd {
		path = slices.Concat(path[:pathEnd], []rune("…"), path[len(path)-pathEnd:])
	}
	o.named = append(o.named, fmt.Sprintf("%q (%s)", string(path), causeOf(line.Error)))
}

func (o *omissions) String() string {
	if o.count > len(o.named) {
		return strings.Join(o.named, ", ") + ", …"
	}
	return strings.Join(o.named, ", ")
}

// isLasting reports whether a cause is not explained by a concurrent change.
func isLasting(cause string) bool {
	return slices.ContainsFunc([]syscall.Errno{syscall.EIO, syscall.EACCES, syscall.EPERM, syscall.ENAMETOOLONG},
		func(e syscall.Errno) bool { return e.Error() == cause })
}

// causeOf reads an error of restic's JSON output: a message since restic 0.17, and the fields of a Go error before.
func causeOf(encoded json.RawMessage) string {
	var e struct {
		Message string
		Err     syscall.Errno
	}
	_ = json.Unmarshal(encoded, &e) // other errors have no known fields
	switch {
	case e.Err != 0:
		return e.Err.Error()
	case e.Message != "": // it repeats the path
		return human.Truncate(strings.TrimSpace(e.Message[strings.LastIndex(e.Message, ":")+1:]), 2*pathEnd)
	}
	return "read error"
}
