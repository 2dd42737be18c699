package bundle

import (
	"archive/zip"
	"context"
	"errors"
	"io"

	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
)

const (
	// MaxRatio limits how much a zip file expands, once its content exceeds ratioThreshold.
	MaxRatio       = 200
	ratioThreshold = 64 << 20
	// maxDirectory limits the zip file's list of entries, which is held in memory.
	maxDirectory = 16 << 20

	zipEncrypted = 1 // flag
)

// OtherArchives are the extensions of files that would otherwise be deployed as a single file.
var OtherArchives = []string{".tar", ".gz", ".tgz", ".bz2", ".xz", ".zst", ".7z", ".rar"}

// ErrOtherArchive rejects one of OtherArchives.
var ErrOtherArchive = msg.Error("this type of archive is not supported; upload a zip file or the folder")

// ReadZip unpacks a zip file as Collect does. It checks all limits before it decompresses any content.
func ReadZip(ctx context.Context, r *io.SectionReader, add func(io.Reader) (oci.Blob, error)) (Folder, error) {
	limited := &directoryReader{r, maxDirectory}
	archive, err := zip.NewReader(limited, r.Size())
	switch {
	case limited.left < 0:
		return Folder{}, ErrTooManyFiles
	case err != nil && !errors.Is(err, zip.ErrInsecurePath): // Select names the path
		return Folder{}, msg.Error("the file is not a zip file, or is incomplete")
	}
	limited.left = -1
	entries := make([]Entry, len(archive.File))
	decodeZipNames(archive.File, entries)
	for i, f := range archive.File {
		e := &entries[i]
		e.Mode, e.Size, e.Open = f.Mode(), int64(f.UncompressedSize64), zipOpener(f, e.Name)
	}
	kept, skipped, err := Select(ctx, entries)
	if err == nil {
		err = CheckSizes(kept)
	}
	if err != nil {
		return Folder{}, err
	}
	size := int64(0)
	for _, e := range kept {
		if e.Mode.IsRegular() {
			size += e.Size
		}
	}
	if size > ratioThreshold && size/MaxRatio > r.Size() {
		return Folder{}, msg.Error(msg.New("the zip file expands to more than %d times its size; deploy the folder "+
			"instead", MaxRatio))
	}
	return Collect(kept, skipped, add)
}

// directoryReader fails once left bytes are read, unless left is negative from the start.
type directoryReader struct {
	r    io.ReaderAt
	left int
}

func (d *directoryReader) ReadAt(p []byte, offset int64) (int, error) {
	if d.left >= 0 {
		if d.left -= len(p); d.left < 0 {
			return 0, ErrTooManyFiles
		}
	}
	return d.r.ReadAt(p, offset)
}

func zipOpener(f *zip.File, name string) func() (io.ReadCloser, error) {
	return func() (io.ReadCloser, error) {
		if f.Flags&zipEncrypted != 0 {
			return nil, msg.Error("the zip file is encrypted; create it without a password")
		}
		r, err := f.Open()
		if errors.Is(err, zip.ErrAlgorithm) {
			return nil, msg.Error(msg.New("%s has an unsupported compression method; use Deflate", name))
		} else if err != nil {
			return nil, errDamagedEntry(name)
		}
		return zipContent{r, name}, nil
	}
}

func errDamagedEntry(name string) error {
	return msg.Error(msg.New("%s is damaged in the zip file", name))
}

type zipContent struct {
	io.ReadCloser
	name string
}

func (z zipContent) Read(p []byte) (int, error) {
	n, err := z.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		err = errDamagedEntry(z.name)
	}
	return n, err
}
