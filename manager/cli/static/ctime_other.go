//go:build !linux

package static

import "io/fs"

// changeTime lets the CLI compile for systems on which the server does not run.
func changeTime(info fs.FileInfo) int64 { return info.ModTime().UnixNano() }
