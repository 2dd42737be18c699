package cli

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/text/unicode/norm"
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
		content, err = os.Open(name)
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
	folder, err := filepath.EvalSymlinks(folder)
	if err != nil {
		return err
	}
	archive := tar.NewWriter(w)
	err = filepath.Walk(folder, func(file string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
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

func archiveFile(archive *tar.Writer, name, file string, info fs.FileInfo) (err error) {
	var target string
	if info.Mode()&fs.ModeSymlink != 0 {
		target, err = os.Readlink(file)
	} else if !info.IsDir() && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a file, a folder or a symbolic link", plain(file))
	}
	if err != nil {
		return err
	}
	h, err := tar.FileInfoHeader(info, uploadName(target))
	if err != nil {
		return err
	}
	h.Name = name
	if err := archive.WriteHeader(h); err != nil || !info.Mode().IsRegular() {
		return err
	}
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	_, err = io.Copy(archive, f)
	return errors.Join(err, f.Close())
}
