package volumefs

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/flate"
	"compress/gzip"
	"errors"
	"io"

	"kiosc/cluster/msg"
)

var (
	errEmpty      = msg.Error("the archive is empty")
	errNotTar     = msg.Error("the file is not a tar archive; create one with: tar -czf data.tar.gz -C DIRECTORY .")
	errTruncated  = msg.Error("the archive is incomplete; create or download it again")
	errDamaged    = msg.Error("the archive is damaged; create or download it again")
	errExtraData  = msg.Error("the file continues after the end of the archive; combine all files in one archive")
	otherArchives = map[string]string{
		"PK\x03\x04":       "zip",
		"BZh":              "bzip2",
		"\xfd7zXZ":         "xz",
		"\x28\xb5\x2f\xfd": "zstd",
		"7z\xbc\xaf":       "7z",
	}
)

// maxPadding limits the zeros after the end of an archive.
const maxPadding = 16 << 20

// archive reads a tar or tar.gz file. Unlike archive/tar, it detects a missing end.
type archive struct {
	tar     *tar.Reader
	in      counter
	start   []byte
	entries int
}

// counter observes the uncompressed stream.
type counter struct {
	io.Reader
	read       int64
	countZeros bool
	zeros      int // consecutive, at the end
}

func (c *counter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	if c.read += int64(n); c.countZeros {
		data := len(bytes.TrimRight(p[:n], "\x00"))
		if c.zeros += n; data > 0 {
			c.zeros = n - data
		}
	}
	return n, err
}

func openArchive(r io.Reader) (*archive, error) {
	in := bufio.NewReaderSize(r, readSize)
	start, err := in.Peek(8)
	if err != nil && err != io.EOF {
		return nil, interrupted(err)
	}
	if len(start) == 0 {
		return nil, errEmpty
	}
	a := &archive{in: counter{Reader: in}, start: bytes.Clone(start)}
	if bytes.HasPrefix(start, []byte("\x1f\x8b")) {
		if a.in.Reader, err = gzip.NewReader(in); err != nil {
			return nil, explainRead(err)
		}
	}
	a.tar = tar.NewReader(&a.in)
	return a, nil
}

// next returns nil at the end.
func (a *archive) next() (*tar.Header, error) {
	a.in.countZeros, a.in.zeros = true, 0
	h, err := a.tar.Next()
	a.in.countZeros = false
	switch ended := err == io.EOF && a.in.zeros >= 2*tarBlock; {
	case err == nil || errors.Is(err, tar.ErrInsecurePath): // the caller checks paths
		a.entries++
		return h, nil
	case err == io.EOF && a.in.read == 0:
		return nil, errEmpty
	case ended:
		return nil, a.finish()
	case a.entries == 0 && a.in.read <= tarBlock && (errors.Is(err, tar.ErrHeader) || err == io.ErrUnexpectedEOF):
		for magic, format := range otherArchives {
			if bytes.HasPrefix(a.start, []byte(magic)) {
				return nil, msg.Error(msg.New("the file is in %s format, but only tar and tar.gz are supported; "+
					"create an archive with: tar -czf data.tar.gz -C DIRECTORY .", format))
			}
		}
		return nil, errNotTar
	}
	return nil, explainRead(err)
}

// finish reads to the end, where gzip has its checksum.
func (a *archive) finish() error {
	end := a.in.read
	a.in.countZeros, a.in.zeros = true, 0
	_, err := io.CopyN(io.Discard, &a.in, maxPadding)
	switch {
	case err == nil || int64(a.in.zeros) < a.in.read-end:
		return errExtraData
	case err == io.EOF || errors.Is(err, gzip.ErrHeader): // bsdtar pads compressed output
		return nil
	}
	return explainRead(err)
}

// fill reads the content of the current entry.
func (a *archive) fill(p []byte) error {
	if _, err := io.ReadFull(a.tar, p); err != nil {
		return explainRead(err)
	}
	return nil
}

func explainRead(err error) error {
	var corrupt flate.CorruptInputError
	switch {
	case err == io.EOF || err == io.ErrUnexpectedEOF:
		return errTruncated
	case errors.Is(err, tar.ErrHeader), errors.Is(err, tar.ErrFieldTooLong), errors.Is(err, gzip.ErrHeader),
		errors.Is(err, gzip.ErrChecksum), errors.As(err, &corrupt):
		return errDamaged
	}
	return err
}
