package static

import (
	"io/fs"
	"syscall"
)

// changeTime reveals a write even if the writer has restored the modification time, as cp -p and rsync do.
func changeTime(info fs.FileInfo) int64 { return info.Sys().(*syscall.Stat_t).Ctim.Nano() }
