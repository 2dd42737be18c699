package restic

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"

	"kiosc/agent/helper"
	"kiosc/cluster/transfer"
)

// exitIncomplete means that restic has stored a snapshot without some files.
const exitIncomplete = 3

// backupLine is a line of restic's JSON output.
type backupLine struct {
	Type       string `json:"message_type"`
	Done       int64  `json:"bytes_done"`
	Total      int64  `json:"total_bytes"`
	TotalFiles int64  `json:"total_files_processed"`
	TotalBytes int64  `json:"total_bytes_processed"`
	Item       string `json:"item"`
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
	began := time.Now()
	var said messages
	var last Report
	var volatile, unreadable bool
	err = run(context.Background(), conn, func(text string) {
		var line backupLine
		_ = json.Unmarshal([]byte(text), &line) // other lines are messages
		report := last
		switch {
		case line.Type == "status":
			report = Report{Bytes: line.Done, TotalBytes: line.Total}
		case line.Type == "summary":
			report = Report{line.TotalFiles, line.TotalBytes, line.TotalBytes}
		case line.Type == "error" && changedSince(line.Item, began):
			volatile = true
		default:
			unreadable = unreadable || line.Type == "error"
			said.add(text)
		}
		if report != last { // a job without progress is canceled eventually
			last = report
			_ = conn.Report(report) // the session fails, too
		}
	}, "backup", "--json", "--host=kiosc", "--time="+at.Local().Format(time.DateTime), parent, transfer.SnapshotPath)
	if exitCode(err) == exitIncomplete && volatile && !unreadable {
		err = nil
	}
	if err != nil {
		return said.explain("backup", err)
	}
	return conn.Report(last)
}

// changedSince reports whether a running app has removed or replaced a file, which explains why restic has missed it.
func changedSince(path string, began time.Time) bool {
	info, err := os.Lstat(path)
	if err != nil {
		return path != "" && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR))
	}
	return !time.Unix(info.Sys().(*syscall.Stat_t).Ctim.Unix()).Before(began)
}
