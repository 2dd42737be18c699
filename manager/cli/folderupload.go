package cli

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"golang.org/x/text/unicode/norm"

	"kiosc/cluster/bundle"
)

// uploadName composes the accents of a local name on macOS, which finds a file by either form and so hides that they
// differ.
func uploadName(name string) string {
	if runtime.GOOS == "darwin" {
		return norm.NFC.String(name)
	}
	return filepath.ToSlash(name)
}

// openUpload returns the content of a file, or of a folder as a tar archive.
func openUpload(name string) (content io.ReadCloser, isArchive bool, err error) {
	if info, err := os.Stat(name); err != nil || !info.IsDir() {
		content, err = bundle.OpenLocal(os.Open, name)
		return content, false, err
	}
	out, in := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		in.CloseWithError(archiveFolder(in, name))
	}()
	return &folderUpload{out, done}, true, nil
}

type folderUpload struct {
	*io.PipeReader
	done <-chan struct{}
}

func (f *folderUpload) Close() error {
	defer func() { <-f.done }()
	return f.PipeReader.Close()
}

// archiveFolder replaces tar.Writer.AddFS, which rejects names that are not UTF-8.
func archiveFolder(w io.Writer, folder string) error {
	folder, err := walkRoot(folder)
	if err != nil {
		return err
	}
	archive := tar.NewWriter(w)
	err = filepath.Walk(folder, func(file string, info fs.FileInfo, err error) error {
		if err != nil {
			return bundle.ErrUnreadable(plain(file), err)
		}
		name, err := filepath.Rel(folder, file)
		if err != nil {
			return err
		}
		return archiveFile(archive, uploadName(name), file, info)
	})
	if err != nil {
		return err
	}
	return archive.Close()
}

// walkRoot returns a path of folder at which filepath.Walk does not see a link.
func walkRoot(folder string) (string, error) {
	if runtime.GOOS != "windows" {
		return filepath.EvalSymlinks(folder)
	}
	// EvalSymlinks does not resolve junctions, but Lstat follows one before a trailing separator.
	folder, err := filepath.Abs(folder)
	return strings.TrimSuffix(folder, `\`) + `\`, err
}

func archiveFile(archive *tar.Writer, name, file string, info fs.FileInfo) (err error) {
	var target string
	switch {
	case info.Mode()&fs.ModeSymlink != 0:
		target, err = os.Readlink(file)
	case bundle.IsJunction(info.Mode(), func() (fs.FileInfo, error) { return os.Stat(file) }):
		err = fmt.Errorf("%s is a junction; replace it with a copy, or move it out of the folder", plain(file))
	case !info.IsDir() && !isFile(info):
		err = fmt.Errorf("%s is not a file, a folder or a symbolic link", plain(file))
	default:
		err = checkDownloaded(file, info.IsDir())
	}
	if err != nil {
		return err
	}
	h, err := tar.FileInfoHeader(plainInfo{info}, uploadName(target))
	if err != nil {
		return err
	}
	if h.Name = name; !isFile(info) {
		return archive.WriteHeader(h)
	}
	f, err := bundle.OpenLocal(os.Open, file)
	if err != nil {
		return err
	}
	defer f.Close()
	start, err := io.ReadAll(io.LimitReader(f, bundle.MagicSize))
	if err != nil {
		return err
	}
	if runtime.GOOS == "windows" && bundle.IsExecutable(info.Mode(), start) { // elsewhere, modes are kept exactly
		h.Mode |= 0o111
	}
	if err := archive.WriteHeader(h); err != nil {
		return err
	}
	n, err := io.Copy(archive, io.MultiReader(bytes.NewReader(start), f))
	if errors.Is(err, tar.ErrWriteTooLong) || err == nil && n != h.Size {
		return bundle.ErrUnreadable(plain(file), bundle.ErrOtherSize)
	}
	return err
}

// plainInfo lets package tar accept cloud-synced files on Windows.
type plainInfo struct{ fs.FileInfo }

func (p plainInfo) Mode() fs.FileMode { return bundle.PlainMode(p.FileInfo.Mode()) }

// isFile reports whether info describes a regular file, which may be cloud-synced.
func isFile(info fs.FileInfo) bool { return bundle.PlainMode(info.Mode()).IsRegular() }

// checkDownloaded rejects an iCloud placeholder, which would be uploaded in place of its file.
func checkDownloaded(file string, isFolder bool) error {
	if original, ok := bundle.PlaceholderFor(filepath.ToSlash(file)); ok && !isFolder {
		return fmt.Errorf("%s is only an iCloud placeholder; download it in the Finder, or move %s out of the folder",
			plain(original), plain(filepath.Base(file)))
	}
	return nil
}
