package bundle

import (
	"archive/tar"
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"time"
)

// These values decide which part holds a file. They are part of the stored format.
const (
	largeFile     = 4 << 20
	maxLargeParts = 24
	smallParts    = 8
)

const tarBlock = 512

// Parts groups the entries so that a change to one file rewrites little else. Directories come first and links last,
// and the largest files have a part each.
func (x Index) Parts() [][]File {
	var dirs, links, files []File
	for _, f := range x {
		switch {
		case f.Dir:
			dirs = append(dirs, f)
		case f.Link != "":
			links = append(links, f)
		default:
			files = append(files, f)
		}
	}
	parts := [][]File{dirs}
	slices.SortStableFunc(files, func(a, b File) int { return cmp.Compare(b.Size, a.Size) })
	for len(files) > 0 && files[0].Size >= largeFile && len(parts) <= maxLargeParts {
		parts, files = append(parts, files[:1]), files[1:]
	}
	small := make([][]File, 1)
	if _, size := Index(files).Count(); size >= largeFile {
		small = make([][]File, smallParts)
	}
	slices.SortFunc(files, func(a, b File) int { return cmp.Compare(a.Path, b.Path) })
	for _, f := range files {
		at := crc32.ChecksumIEEE([]byte(f.Path)) % uint32(len(small))
		small[at] = append(small[at], f)
	}
	return slices.DeleteFunc(slices.Concat(parts, small, [][]File{links}), func(p []File) bool { return len(p) == 0 })
}

// WritePart writes one of Index.Parts.
func WritePart(w io.Writer, part []File, content func(File) (io.Reader, error)) error {
	out := tar.NewWriter(w)
	for _, f := range part {
		if err := out.WriteHeader(f.header()); err != nil {
			return err
		}
		if f.Size == 0 {
			continue
		}
		r, err := content(f)
		if err == nil {
			_, err = io.CopyN(out, r, f.Size)
		}
		if err != nil {
			return err
		}
	}
	return out.Flush()
}

// IndexOfParts returns the index from which the concatenated parts were written.
func IndexOfParts(parts io.Reader) (index Index, err error) {
	for entries := tar.NewReader(parts); ; {
		h, err := entries.Next()
		if err == io.EOF {
			slices.SortFunc(index, func(a, b File) int { return cmp.Compare(a.Path, b.Path) })
			return index, nil
		} else if err != nil {
			return nil, err
		}
		f := File{Path: strings.TrimSuffix(h.Name, "/"), Size: h.Size, Link: h.Linkname, Dir: h.Typeflag == tar.TypeDir}
		if f.Regular() {
			sum := sha256.New()
			if _, err := io.Copy(sum, entries); err != nil {
				return nil, err
			}
			f.Digest, f.Executable = fmt.Sprintf("sha256:%x", sum.Sum(nil)), h.Mode&0o100 != 0
		}
		index = append(index, f)
	}
}

// OffsetIn returns where the content of a file starts in one of Index.Parts, if the part has the file.
func (f File) OffsetIn(part []File) (offset int64, ok bool) {
	at := slices.Index(part, f)
	if at < 0 {
		return 0, false
	}
	var header bytes.Buffer
	for i, entry := range part[:at+1] {
		header.Reset()
		_ = tar.NewWriter(&header).WriteHeader(entry.header()) // WritePart has written it before
		if offset += int64(header.Len()); i < at {
			offset += (entry.Size + tarBlock - 1) / tarBlock * tarBlock
		}
	}
	return offset, true
}

func (f File) header() *tar.Header {
	h := &tar.Header{Name: f.Path, Size: f.Size, Mode: 0o644, Typeflag: tar.TypeReg, ModTime: time.Unix(0, 0),
		Format: tar.FormatPAX}
	switch {
	case f.Dir:
		h.Name, h.Mode, h.Typeflag = f.Path+"/", 0o755, tar.TypeDir
	case f.Link != "":
		h.Linkname, h.Mode, h.Typeflag = f.Link, 0o777, tar.TypeSymlink
	case f.Executable:
		h.Mode = 0o755
	}
	return h
}
