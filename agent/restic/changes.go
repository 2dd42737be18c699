package restic

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// changeSlack covers coarse timestamps, and a write that sets the time before it copies its data.
const changeSlack = time.Second

func changeTime(info fs.FileInfo) time.Time {
	return time.Unix(info.Sys().(*syscall.Stat_t).Ctim.Unix())
}

// changedSince reports whether a running app has removed or replaced a file, which explains why restic has missed it.
func changedSince(path string, began time.Time) bool {
	info, err := os.Lstat(path)
	if err != nil {
		return path != "" && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR))
	}
	return !changeTime(info).Before(began)
}

// unchangedSince reports whether nothing below root has changed. A snapshot that began then shows a single moment. It
// uses the status change time, which an app cannot set back.
func unchangedSince(root string, began time.Time) bool {
	errChanged := errors.New("changed")
	return filepath.WalkDir(root, func(_ string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		switch {
		case errors.Is(err, syscall.ENAMETOOLONG): // restic cannot read it either
			return nil
		case err != nil || !changeTime(info).Before(began.Add(-changeSlack)):
			return errChanged
		}
		return nil
	}) == nil
}
