package bundles

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"kiosc/agent/engine"
	"kiosc/agent/volumefs"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

const (
	bufferSize = 256 << 10
	blockSize  = 4 << 10
	// These limits bound the memory for a stream, and keep its size from overflowing.
	maxLinks = 1 << 20
	maxBytes = 1 << 50
	maxPath  = 4 << 10

	setuid, setgid = 0o4000, 0o2000
	userXattr      = "SCHILY.xattr.user."
)

// entries reads a tar stream, and rejects what could lead outside its directory.
type entries struct {
	*tar.Reader
	seed  maphash.Seed
	links map[uint64]bool // hashes of the paths of symbolic links
}

func newEntries(r io.Reader) *entries {
	return &entries{tar.NewReader(r), maphash.MakeSeed(), make(map[uint64]bool)}
}

// next returns an entry with a clean path. It skips devices and unknown types.
func (e *entries) next() (*tar.Header, error) {
	for {
		h, err := e.Next()
		if err != nil && !errors.Is(err, tar.ErrInsecurePath) {
			return nil, err
		}
		switch h.Typeflag {
		case tar.TypeGNUSparse, tar.TypeCont:
			h.Typeflag = tar.TypeReg
		case tar.TypeReg:
		case tar.TypeDir, tar.TypeSymlink, tar.TypeLink, tar.TypeFifo:
			h.Size = 0
		default:
			continue
		}
		return h, e.check(h)
	}
}

func (e *entries) check(h *tar.Header) error {
	outside := func(name string) error {
		return msg.Error(msg.New("the path %s leads outside its directory or through a link",
			fmt.Sprintf("%.200q", name)))
	}
	name, ok := e.inside(h.Name)
	if !ok || e.isLink(name) || name == "." && h.Typeflag != tar.TypeDir {
		return outside(h.Name)
	}
	if h.Name = name; h.Typeflag == tar.TypeLink {
		target, ok := e.inside(h.Linkname)
		if !ok {
			return outside(h.Linkname)
		}
		h.Linkname = target
	}
	if h.Typeflag == tar.TypeSymlink || h.Typeflag == tar.TypeLink && e.isLink(h.Linkname) {
		if e.links[maphash.String(e.seed, name)] = true; len(e.links) > maxLinks {
			return msg.Error(msg.New("there are more than %d symbolic links", maxLinks))
		}
	}
	if h.Uid < 0 || h.Gid < 0 || h.Uid > math.MaxInt32 || h.Gid > math.MaxInt32 {
		h.Uid, h.Gid = 0, 0
	}
	return nil
}

func (e *entries) isLink(name string) bool { return e.links[maphash.String(e.seed, name)] }

// inside cleans a path, and reports whether it is relative and has no link as a parent.
func (e *entries) inside(name string) (clean string, ok bool) {
	if path.IsAbs(name) || len(name) > maxPath || slices.Contains(strings.Split(name, "/"), "..") {
		return "", false
	}
	clean = path.Clean(name)
	for dir := path.Dir(clean); dir != "."; dir = path.Dir(dir) {
		if e.isLink(dir) {
			return "", false
		}
	}
	return clean, true
}

// measure validates a stream, and estimates the disk space of its files. Docker fills the holes of sparse ones.
func measure(r io.Reader) (size int64, err error) {
	for in := newEntries(r); ; {
		h, err := in.next()
		if err == io.EOF {
			return size, nil
		} else if err != nil {
			return 0, err
		}
		// An entry also takes space in its directory.
		size += max(blockSize, (min(h.Size, maxBytes)+blockSize-1)&^(blockSize-1)) + int64(2*len(path.Base(h.Name))+32)
		if size > maxBytes {
			return size, nil
		}
	}
}

// rewrite copies a stream with the paths and the metadata for its destination. It writes the end marker only after it
// has read everything.
func rewrite(w io.Writer, r io.Reader, b *wire.Bundle, to engine.Destination) error {
	buffered, source := bufio.NewWriterSize(w, bufferSize), bufio.NewReaderSize(r, bufferSize)
	in, out, buffer := newEntries(source), tar.NewWriter(buffered), make([]byte, bufferSize)
	top := headerFor(&tar.Header{Typeflag: tar.TypeDir, Name: ".", Mode: 0o755, Uid: to.UID, Gid: to.GID,
		ModTime: time.Now()}, b, to)
	top.PAXRecords["comment"] = volumefs.ExportComment // so that volumefs.Import keeps the owners
	for err := out.WriteHeader(top); ; {
		var h *tar.Header
		if err == nil {
			h, err = in.next()
		}
		switch {
		case err == io.EOF:
			if _, err := io.Copy(io.Discard, source); err != nil {
				return err
			}
			return errors.Join(out.Close(), buffered.Flush())
		case err != nil:
			return err
		case collides(h, to):
		default:
			if err = out.WriteHeader(headerFor(h, b, to)); err == nil {
				_, err = io.CopyBuffer(out, in, buffer)
			}
		}
	}
}

// collides reports whether an entry is in the way of a mount below the bundle, or would be hidden by it.
func collides(h *tar.Header, to engine.Destination) bool {
	within := func(name, dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") }
	for _, mount := range to.Mounts {
		hidden := within(h.Name, mount) || h.Typeflag == tar.TypeLink && within(h.Linkname, mount)
		if hidden || h.Typeflag != tar.TypeDir && within(mount, h.Name) {
			if h.Typeflag != tar.TypeDir {
				to.Skipped(mount)
			}
			return true
		}
	}
	return false
}

// headerFor copies only known fields, so no capability, setuid bit or overlay attribute reaches the host.
func headerFor(h *tar.Header, b *wire.Bundle, to engine.Destination) *tar.Header {
	out := &tar.Header{
		Format:     tar.FormatPAX,
		Typeflag:   h.Typeflag,
		Name:       path.Join(to.Dir, h.Name),
		Size:       h.Size,
		Mode:       h.Mode & 0o7777 &^ (setuid | setgid),
		Uid:        h.Uid,
		Gid:        h.Gid,
		ModTime:    h.ModTime,
		PAXRecords: make(map[string]string),
	}
	switch h.Typeflag {
	case tar.TypeDir:
		out.Name, out.Mode = out.Name+"/", out.Mode|h.Mode&setgid
	case tar.TypeSymlink:
		out.Linkname = h.Linkname
	case tar.TypeLink:
		out.Linkname = path.Join(to.Dir, h.Linkname)
	}
	for key, value := range h.PAXRecords {
		if strings.HasPrefix(key, userXattr) && (h.Typeflag == tar.TypeReg || h.Typeflag == tar.TypeDir) {
			out.PAXRecords[key] = value
		}
	}
	if b.Code {
		out.Uid, out.Gid, out.ModTime = to.UID, to.GID, b.Deployed
		if to.UID == 0 { // such an image often changes to another user, as Shiny Server does
			out.Mode |= 0o022
		}
	}
	return out
}
