package oci

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/bzip2"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"kiosc/cluster/msg"
)

// Limits of a tar file, which bound the memory that reading it takes.
const (
	maxEntries    = 10_000
	maxDocuments  = 24 << 20 // bytes of all JSON files
	maxName       = 1024
	maxZstdWindow = 32 << 20
	// maxUploadWindow is enough for zstd's levels up to 19.
	maxUploadWindow = 8 << 20
)

// Decompress returns the content of r, which may be compressed with gzip, zstd or bzip2.
func Decompress(r io.Reader) (io.ReadCloser, error) { return decompress(r, maxZstdWindow) }

// DecompressUpload is Decompress with less memory, because a manager reads many uploads concurrently.
func DecompressUpload(r io.Reader) (io.ReadCloser, error) { return decompress(r, maxUploadWindow) }

func decompress(r io.Reader, zstdWindow uint64) (io.ReadCloser, error) {
	buffered := bufio.NewReaderSize(r, 64<<10)
	magic, err := buffered.Peek(10)
	switch {
	case err != nil && err != io.EOF:
		return nil, err
	case bytes.HasPrefix(magic, []byte("\x1f\x8b\x08")):
		return gzip.NewReader(buffered)
	case bytes.HasPrefix(magic, []byte("\x28\xb5\x2f\xfd")):
		d, err := zstd.NewReader(buffered, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(zstdWindow))
		if err != nil {
			return nil, err
		}
		return d.IOReadCloser(), nil
	case bytes.HasPrefix(magic, []byte("BZh")) && bytes.HasSuffix(magic, []byte("1AY&SY")):
		return io.NopCloser(bzip2.NewReader(buffered)), nil
	}
	return io.NopCloser(buffered), nil
}

// walk calls f for each regular file of a tar file, with the file's position among them.
func walk(r io.Reader, f func(position int, name string, content io.Reader) (more bool, err error)) error {
	plain, err := Decompress(r)
	if err != nil {
		return damaged(err)
	}
	defer plain.Close()
	buffered := bufio.NewReader(plain)
	magic, _ := buffered.Peek(6) // the tar reader gets the same error
	switch has := func(prefix string) bool { return bytes.HasPrefix(magic, []byte(prefix)) }; {
	case has("\xff\xfe"), has("\xef\xbb\xbf"):
		return msg.Error("the file was converted to text, as PowerShell does with >; create it with docker save -o")
	case has("PK\x03\x04"), has("\xfd7zXZ"), has("7z\xbc\xaf"):
		return msg.Error("the file is a zip, xz or 7z archive; extract the tar file from it first")
	}
	entries := tar.NewReader(buffered)
	for position, count := 0, 0; count < maxEntries; count++ {
		header, err := entries.Next()
		switch {
		case err == io.EOF:
			return nil
		case err != nil && !errors.Is(err, tar.ErrInsecurePath):
			return damaged(err)
		case !header.FileInfo().Mode().IsRegular() || header.Typeflag == tar.TypeLink || len(header.Name) > maxName:
			continue
		}
		name := path.Clean("/" + strings.ReplaceAll(header.Name, `\`, "/"))
		if more, err := f(position, name, entries); err != nil || !more {
			return err
		}
		position++
	}
	return errNoImage
}

func damaged(err error) error {
	return msg.Error(msg.New("the file is incomplete, damaged or not a tar file (%s)", err), err)
}

// files is the result of reading a tar file once.
type files struct {
	byDigest  map[string]file   // by the digest of the uncompressed content
	documents map[string][]byte // JSON files by digest
	digests   map[string]string // of JSON files, by path
	kept      int
	badIndex  error // the error if there is an index, but no image
}

type file struct {
	position int
	size     int64
}

func (f *files) add(position int, name string, content io.Reader) (bool, error) {
	if name == "/"+classicIndex || name == "/"+ociIndex {
		f.badIndex = msg.Error(msg.New("the file's %s is not valid JSON or lists no image; run docker save again",
			name[1:]))
	}
	plain, err := Decompress(content)
	if err != nil {
		return true, nil // see below
	}
	defer plain.Close()
	sum, head := sha256.New(), new(bytes.Buffer)
	_, err = io.CopyN(head, plain, 1)
	isJSON := strings.ContainsAny(head.String(), "{[ \t\r\n")
	if err == nil && isJSON {
		_, err = io.CopyN(head, plain, MaxConfig)
	}
	sum.Write(head.Bytes())
	var rest int64
	if err == nil {
		rest, err = io.CopyN(sum, plain, MaxBlob)
	}
	if err != io.EOF {
		return true, nil // it matters only if an image needs this file, or if the next one cannot be read either
	}
	digest := fmt.Sprintf("sha256:%x", sum.Sum(nil))
	f.byDigest[digest] = file{position, int64(head.Len()) + rest}
	if isJSON && head.Len() <= MaxConfig && f.kept+head.Len() <= maxDocuments {
		f.kept += head.Len()
		f.documents[digest], f.digests[name] = bytes.Clone(head.Bytes()), digest
	}
	return true, nil
}

// Extract reads the file that Scan has read again, and calls f with the uncompressed content of some of the image's
// blobs. f must verify the content, because the file may have changed.
func (i *Image) Extract(r io.Reader, blobs []Blob, f func(Blob, io.Reader) error) error {
	wanted := make(map[int]Blob)
	for _, b := range blobs {
		wanted[i.files.byDigest[b.Digest].position] = b
	}
	err := walk(r, func(position int, _ string, content io.Reader) (bool, error) {
		b, ok := wanted[position]
		if !ok {
			return len(wanted) > 0, nil
		}
		delete(wanted, position)
		plain, err := Decompress(content)
		if err != nil {
			return false, damaged(err)
		}
		defer plain.Close()
		return len(wanted) > 0, f(b, plain)
	})
	if err == nil && len(wanted) > 0 {
		return damaged(io.ErrUnexpectedEOF)
	}
	return err
}
