package versionarchive

import (
	"archive/tar"
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"path"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
)

// Limits of an archive that is read.
const (
	maxEntries  = 20_000
	maxDocument = 2 << 20
	// ratioThreshold is the size from which bundle.MaxRatio applies.
	ratioThreshold = 256 << 20
)

var errForeign = fault.New(fault.Invalid, "This file is not the archive of a published version. Create one with "+
	"\"kiosc app export\". To upload an image from docker save, use \"kiosc image push\".")

// scan calls f for each regular file of a tar file, which may be compressed, until it returns false or an error.
func scan(r io.Reader, limit int64, f func(name string, content io.Reader) (more bool, err error)) error {
	packed := &counter{Reader: r}
	plain, err := oci.DecompressUpload(packed)
	if err != nil {
		return unreadable(err)
	}
	defer plain.Close()
	bounds := &bounds{packed: packed, limit: limit}
	buffered := bufio.NewReaderSize(&bounded{Reader: plain, bounds: bounds}, 64<<10)
	magic, _ := buffered.Peek(6) // the tar reader gets the same error
	switch has := func(prefix string) bool { return bytes.HasPrefix(magic, []byte(prefix)) }; {
	case has("\xff\xfe"), has("\xef\xbb\xbf"):
		return fault.New(fault.Invalid, "The archive was converted to text, as PowerShell does with >. Export it "+
			"again with --output.")
	case has("PK\x03\x04"), has("\xfd7zXZ"), has("7z\xbc\xaf"):
		return fault.New(fault.Invalid, "The file is a zip, xz or 7z archive. Extract the tar file from it first.")
	}
	// Sparse entries expand as well, so the content of the entries is bounded separately.
	entries := tar.NewReader(buffered)
	content := &bounded{Reader: entries, bounds: bounds}
	for count := range maxEntries {
		h, err := next(entries)
		switch {
		case err == io.EOF:
			_, err = io.Copy(io.Discard, buffered) // verifies the checksum of a compressed file
			return err
		case count == 0 && (errors.Is(err, tar.ErrHeader) || errors.Is(err, io.ErrUnexpectedEOF)):
			return errForeign
		case err != nil:
			return unreadable(err)
		case h.Size > limit-content.read:
			return bounds.tooLarge()
		case h.Typeflag != tar.TypeReg && h.Typeflag != tar.TypeGNUSparse:
			continue
		}
		if more, err := f(path.Clean("/"+strings.ReplaceAll(h.Name, `\`, "/")), content); err != nil || !more {
			return err
		}
		if _, err := io.Copy(io.Discard, content); err != nil {
			return err
		}
	}
	return errForeign
}

func unreadable(err error) error {
	switch {
	case errors.As(err, new(*fault.Error)):
		return err
	case errors.Is(err, io.ErrUnexpectedEOF):
		return damaged("it ends early")
	}
	return damaged(msg.OfError(err))
}

type counter struct {
	io.Reader
	read int64
}

func (c *counter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.read += int64(n)
	return n, err
}

type bounds struct {
	packed *counter
	limit  int64
}

func (b *bounds) tooLarge() error {
	return fault.New(fault.Conflict, msg.New("The archive is larger than the limit of %s. Ask an administrator for "+
		"a larger image quota.", msg.Bytes(b.limit)))
}

// bounded enforces the limits on expanded content. Its errors are user-facing.
type bounded struct {
	io.Reader
	*bounds
	read int64
}

func (b *bounded) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	switch b.read += int64(n); {
	case b.read > b.limit:
		return 0, b.tooLarge()
	case b.read > ratioThreshold && b.read/bundle.MaxRatio > b.packed.read:
		return 0, fault.New(fault.Invalid, msg.New("The archive expands to more than %d times its size. Import the "+
			"uncompressed tar file instead.", bundle.MaxRatio))
	case err != nil && err != io.EOF:
		return n, unreadable(err)
	}
	return n, err
}

func readDocument(name string, content io.Reader) ([]byte, error) {
	document, err := io.ReadAll(io.LimitReader(content, maxDocument+1))
	if len(document) > maxDocument {
		return nil, damaged(msg.New("%s is too large", name))
	}
	return document, err
}

func parseMetadata(document []byte) (*Metadata, error) {
	var head struct{ Format int } // a later format may change any other field
	m := new(Metadata)
	switch err := json.Unmarshal(document, &head); {
	case err == nil && head.Format > Format:
		return nil, fault.New(fault.Invalid, msg.New("The archive has format %d, but this release of Kiosc reads "+
			"only formats up to %d. Ask an administrator to upgrade Kiosc.", head.Format, Format))
	case err != nil || head.Format < 1 || json.Unmarshal(document, m) != nil:
		return nil, damaged(msg.New("%s is not valid", metadataFile))
	}
	return m, nil
}

// ReadMetadata reads an archive up to its metadata, which it cannot verify.
func ReadMetadata(r io.Reader) (m *Metadata, err error) {
	err = scan(r, oci.MaxBlob, func(name string, content io.Reader) (bool, error) {
		if path.Base(name) != metadataFile {
			return true, nil
		}
		document, err := readDocument(metadataFile, content)
		if err == nil {
			m, err = parseMetadata(document)
		}
		return false, err
	})
	if err == nil && m == nil {
		err = errForeign
	}
	return m, err
}
