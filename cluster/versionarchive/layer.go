package versionarchive

import (
	"archive/tar"
	"errors"
	"hash/maphash"
	"io"
	"path"
	"slices"
	"strings"

	"kiosc/cluster/msg"
)

const (
	// maxLinks and maxEntryName bound the memory and the time for checking a tree.
	maxLinks     = 1 << 20
	maxEntryName = 4096
	// opaqueMarker hides the files that the image has in a directory, as a mount would.
	opaqueMarker = ".wh..wh..opq"
)

// place writes a tar stream with relative paths as a layer that has it in the last of some nested directories. own may
// be nil.
func place(w io.Writer, tree io.Reader, directories []tar.Header, own func(*tar.Header)) error {
	out, entries, top := tar.NewWriter(w), tar.NewReader(tree), directories[len(directories)-1]
	for _, parent := range directories[:len(directories)-1] {
		if err := out.WriteHeader(&parent); err != nil {
			return err
		}
	}
	write := func(h *tar.Header) error {
		if own != nil {
			own(h)
		}
		return out.WriteHeader(h)
	}
	move := func(name string) string { return path.Join(top.Name, path.Clean("/"+name)) }
	h, err := next(entries)
	if err == nil && move(h.Name) == move(".") {
		top = *moved(h, move)
		h, err = next(entries)
	}
	opaque := tar.Header{Typeflag: tar.TypeReg, Name: move(opaqueMarker), ModTime: top.ModTime}
	if err := errors.Join(write(&top), out.WriteHeader(&opaque)); err != nil {
		return err
	}
	buffer := make([]byte, 64<<10)
	for ; err == nil; h, err = next(entries) {
		if err := write(moved(h, move)); err != nil {
			return err
		}
		if _, err := io.CopyBuffer(out, entries, buffer); err != nil {
			return err
		}
	}
	if err != io.EOF {
		return err
	}
	if _, err := io.Copy(io.Discard, tree); err != nil { // a digest is verified at the end
		return err
	}
	return out.Close()
}

// next skips global headers, and leaves checking paths to the caller.
func next(entries *tar.Reader) (*tar.Header, error) {
	for {
		h, err := entries.Next()
		if errors.Is(err, tar.ErrInsecurePath) {
			err = nil
		}
		if err != nil || h.Typeflag != tar.TypeXGlobalHeader {
			return h, err
		}
	}
}

// moved returns a header with other paths. It drops account names, access times and holes.
func moved(h *tar.Header, move func(string) string) *tar.Header {
	to := &tar.Header{Format: tar.FormatPAX, Typeflag: h.Typeflag, Name: move(h.Name), Mode: h.Mode & 0o7777,
		Uid: h.Uid, Gid: h.Gid, ModTime: h.ModTime, PAXRecords: make(map[string]string)}
	switch h.Typeflag {
	case tar.TypeDir:
		to.Name += "/"
	case tar.TypeLink:
		to.Linkname = move(h.Linkname)
	case tar.TypeSymlink:
		to.Linkname = h.Linkname
	case tar.TypeReg, tar.TypeGNUSparse:
		to.Typeflag, to.Size = tar.TypeReg, h.Size
	}
	for key, value := range h.PAXRecords {
		if key == "comment" || strings.HasPrefix(key, "SCHILY.xattr.") {
			to.PAXRecords[key] = value
		}
	}
	return to
}

// Tree is a directory in a layer of an archive that was read.
type Tree struct {
	layer *io.SectionReader
	dir   string // without a leading slash
}

// Size is that of the layer.
func (t *Tree) Size() int64 { return t.layer.Size() }

// Walk calls f for each entry, with paths that are relative to the directory, which itself is "./". No entry is a
// device, lies outside the directory, or leads through a symbolic link. The content is not larger than the layer.
func (t *Tree) Walk(f func(h *tar.Header, content io.Reader) error) error {
	entries := tar.NewReader(io.NewSectionReader(t.layer, 0, t.Size()))
	links := linkSet{maphash.MakeSeed(), make(map[uint64]struct{})}
	relative := func(name string) string { return path.Clean("./" + strings.TrimPrefix(path.Clean(name), t.dir)) }
	for left := t.Size(); ; {
		h, err := next(entries)
		switch {
		case err == io.EOF:
			return nil
		case err != nil:
			return damaged(msg.New("a layer is not a valid tar file (%s)", err))
		case h.Typeflag == tar.TypeDir && strings.HasPrefix(t.dir, path.Clean(h.Name)+"/"),
			h.Name == t.dir+"/"+opaqueMarker:
			continue
		}
		if left -= h.Size; left < 0 || h.Size < 0 || !t.admits(h, &links) {
			return damaged(msg.New("the entry %s of a layer is not allowed", Shown(h.Name)))
		}
		if err := f(moved(h, relative), entries); err != nil {
			return err
		}
	}
}

func (t *Tree) admits(h *tar.Header, links *linkSet) bool {
	inside := func(name string) bool {
		return len(name) <= maxEntryName && within(name, t.dir) && !links.leadsTo(path.Dir(name))
	}
	name := path.Clean(h.Name)
	if !inside(name) || links.has(name) || h.Uid < 0 || h.Gid < 0 {
		return false
	}
	switch target := path.Clean(h.Linkname); {
	case name == t.dir:
		return h.Typeflag == tar.TypeDir
	case h.Typeflag == tar.TypeSymlink:
		return h.Linkname != "" && len(h.Linkname) <= maxEntryName && links.add(name)
	case h.Typeflag == tar.TypeLink:
		return inside(target) && target != t.dir && (!links.has(target) || links.add(name))
	}
	return slices.Contains([]byte{tar.TypeReg, tar.TypeDir, tar.TypeFifo}, h.Typeflag)
}

// WriteTar writes the entries of Walk as a tar stream.
func (t *Tree) WriteTar(w io.Writer) error {
	out, buffer := tar.NewWriter(w), make([]byte, 64<<10)
	err := t.Walk(func(h *tar.Header, content io.Reader) error {
		if err := out.WriteHeader(h); err != nil {
			return err
		}
		_, err := io.CopyBuffer(out, content, buffer)
		return err
	})
	if err != nil {
		return err
	}
	return out.Close()
}

// linkSet holds the paths of symbolic links as hashes. A collision can only reject an entry.
type linkSet struct {
	seed   maphash.Seed
	hashes map[uint64]struct{}
}

func (s *linkSet) add(name string) bool {
	s.hashes[maphash.String(s.seed, name)] = struct{}{}
	return len(s.hashes) <= maxLinks
}

func (s *linkSet) has(name string) bool {
	_, ok := s.hashes[maphash.String(s.seed, name)]
	return ok
}

// leadsTo reports whether a directory or one of its parents is a link.
func (s *linkSet) leadsTo(dir string) bool {
	for at := len(dir); at > 0; at = strings.LastIndexByte(dir[:at], '/') {
		if s.has(dir[:at]) {
			return true
		}
	}
	return false
}
