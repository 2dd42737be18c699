package bundle

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"kiosc/cluster/msg"
)

// PlainMode removes the mark that Go gives to the files and folders of OneDrive, Dropbox and other Windows reparse
// points. They can be read like any other. Check IsJunction first, unless the mode is from Stat.
func PlainMode(mode fs.FileMode) fs.FileMode { return mode &^ fs.ModeIrregular }

// IsJunction reports whether an entry with this mode from Lstat is a Windows junction or mount point. Following one can
// loop or leave the folder. stat follows the entry.
func IsJunction(mode fs.FileMode, stat func() (fs.FileInfo, error)) bool {
	if mode.Type() != fs.ModeIrregular {
		return false
	}
	info, err := stat()
	return err == nil && info.IsDir()
}

// PlaceholderFor returns the path of the file that iCloud Drive has replaced with the placeholder .NAME.icloud.
func PlaceholderFor(name string) (original string, ok bool) {
	dir, base := path.Split(name)
	base, hidden := strings.CutPrefix(base, ".")
	base, ok = strings.CutSuffix(base, ".icloud")
	// macOS keeps the attributes of a placeholder in ._.NAME.icloud.
	return dir + base, hidden && ok && base != "" && !strings.HasPrefix(base, "_.")
}

func errPlaceholder(original string) error {
	return msg.Error(msg.New("%s is only an iCloud placeholder; download it in the Finder, or list it in .kioscignore",
		original))
}

// ErrUnreadable adds the remedy to an error from a file on the user's computer. Sync clients download a file when it is
// read, and report a failure with many different error codes.
func ErrUnreadable(name string, err error) error {
	if err == nil || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) ||
		errors.Is(err, context.Canceled) {
		return err
	}
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		err = failed.Err
	}
	return fmt.Errorf("cannot read %s: %w; if it is synced with OneDrive, iCloud Drive or Dropbox, make it available "+
		"offline, then try again", name, err)
}

// ErrOtherSize is the cause for ErrUnreadable if a file's content does not have the listed size.
var ErrOtherSize = errors.New("its size changed while it was being read")

// OpenLocal opens a file on the user's computer. Its errors are those of ErrUnreadable, also if it ends too early.
func OpenLocal[F fs.File](open func(string) (F, error), name string) (io.ReadCloser, error) {
	f, err := open(name)
	if err != nil {
		return nil, ErrUnreadable(name, err)
	}
	local := &localFile{ReadCloser: f, name: name}
	if info, err := f.Stat(); err == nil && PlainMode(info.Mode()).IsRegular() {
		local.left = info.Size()
	}
	return local, nil
}

type localFile struct {
	io.ReadCloser
	name string
	left int64
}

func (f *localFile) Read(p []byte) (int, error) {
	n, err := f.ReadCloser.Read(p)
	if f.left -= int64(n); err == io.EOF {
		if f.left <= 0 {
			return n, err
		}
		err = ErrOtherSize
	}
	return n, ErrUnreadable(f.name, err)
}
