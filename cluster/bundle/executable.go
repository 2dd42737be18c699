package bundle

import (
	"bytes"
	"io/fs"
)

// MagicSize is how much of a file's content IsExecutable needs.
const MagicSize = 4

// IsExecutable reports whether a file gets the executable bit. Browsers send no permissions, and Windows knows only
// whether a file is read-only. For their modes, the start of the content decides: a #! line or an ELF header.
func IsExecutable(mode fs.FileMode, start []byte) bool {
	switch mode.Perm() {
	case 0, 0o666, 0o444:
		return bytes.HasPrefix(start, []byte("#!")) || bytes.HasPrefix(start, []byte("\x7fELF"))
	}
	return mode&0o100 != 0
}

// magic keeps the first MagicSize bytes that are written to it.
type magic []byte

func (m *magic) Write(p []byte) (int, error) {
	*m = append(*m, p[:min(len(p), MagicSize-len(*m))]...)
	return len(p), nil
}
