package volumefs

import (
	"archive/tar"
	"bufio"
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"kiosc/cluster/transfer"
)

const (
	// ExportComment is the PAX comment of an export's first entry.
	ExportComment = "Kiosc volume"
	paxXattr      = "SCHILY.xattr."
	paxSparse     = "GNU.sparse."
	tarBlock      = 512
	// maxExtents keeps a sparse map below the limit of archive/tar's reader. Later holes are stored as zeros.
	maxExtents = 20_000
)

// GNU tar's encoding of attribute names in PAX keys.
var (
	escapeXattr   = strings.NewReplacer("%", "%25", "=", "%3D")
	unescapeXattr = strings.NewReplacer("%25", "%", "%3D", "=")
)

// tarTypes omits sockets, which tar cannot store.
var tarTypes = map[uint32]byte{
	unix.S_IFREG: tar.TypeReg,
	unix.S_IFDIR: tar.TypeDir,
	unix.S_IFLNK: tar.TypeSymlink,
	unix.S_IFIFO: tar.TypeFifo,
}

type exporter struct {
	out      *bufio.Writer
	walker   walker
	buffer   []byte
	result   transfer.VolumeResult
	progress *Progress
}

// Export writes a directory as a PAX archive. An app can write meanwhile; each file has the size that it had when it
// was opened. After a failure, the archive lacks its end marker.
func Export(w io.Writer, dir string, progress *Progress) (transfer.VolumeResult, error) {
	x := exporter{out: bufio.NewWriterSize(w, 256<<10), buffer: make([]byte, readSize), progress: progress}
	root, err := openRoot(dir)
	if err != nil {
		return x.result, err
	}
	defer unix.Close(root.dir)
	u, err := measure(root.dir, progress)
	if err != nil {
		return x.result, err
	}
	progress.Total.Store(u.Bytes)
	x.walker = walker{live: true, progress: progress, visit: x.visit}
	if err := x.walker.run(root.dir); err != nil {
		return x.result, err
	}
	return x.result, errors.Join(x.write(zeros[:2*tarBlock]), x.out.Flush())
}

func (x *exporter) write(p []byte) error {
	_, err := x.out.Write(p)
	return interrupted(err)
}

func (x *exporter) visit(n *node, earlier string) (err error) {
	if n.kind() == unix.S_IFSOCK {
		return nil
	}
	fd := -1
	if n.kind() == unix.S_IFREG && earlier == "" {
		if fd, err = n.openRegular(); err != nil {
			return err
		}
		defer unix.Close(fd)
	}
	e, err := n.describe()
	if err != nil {
		return err
	}
	h := &tar.Header{
		Format:     tar.FormatPAX,
		Typeflag:   tarTypes[e.kind()],
		Name:       string(x.walker.path),
		Linkname:   e.Target,
		Mode:       int64(e.Mode & 0o7777),
		Uid:        int(e.UID),
		Gid:        int(e.GID),
		ModTime:    time.Unix(e.Mtime.Sec, e.Mtime.Nsec),
		AccessTime: time.Unix(e.Atime.Sec, e.Atime.Nsec),
		PAXRecords: make(map[string]string),
	}
	for _, a := range e.Xattrs {
		h.PAXRecords[paxXattr+escapeXattr.Replace(a.Name)] = a.Value
	}
	if n.name == "." {
		h.PAXRecords["comment"] = ExportComment
	}
	if earlier != "" {
		h.Typeflag, h.Linkname = tar.TypeLink, "./"+earlier
	}
	if e.kind() == unix.S_IFDIR {
		h.Name += "/"
	} else {
		x.result.Files++
	}
	if fd >= 0 {
		return x.writeFile(h, fd, e.Size)
	}
	return x.writeHeader(h, nil)
}

// writeHeader adds the records of GNU's sparse format under a random prefix and renames them, because archive/tar
// refuses to write them. PAX records have no checksum.
func (x *exporter) writeHeader(h *tar.Header, sparse map[string]string) error {
	placeholder := paxSparse
	if sparse != nil {
		placeholder = rand.Text()[:len(paxSparse)]
	}
	for key, value := range sparse {
		h.PAXRecords[placeholder+key] = value
	}
	var encoded bytes.Buffer
	if err := tar.NewWriter(&encoded).WriteHeader(h); err != nil {
		return err
	}
	return x.write(bytes.ReplaceAll(encoded.Bytes(), []byte(placeholder), []byte(paxSparse)))
}

type extent struct{ start, end int64 }

// extentsOf returns the ranges with data. The last one ends at size, and can be empty.
func extentsOf(fd int, size int64) (list []extent) {
	for offset := int64(0); len(list) == 0 || offset < size; {
		start, err := unix.Seek(fd, offset, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) || start >= size {
			return append(list, extent{size, size})
		}
		if err != nil || len(list) == maxExtents {
			return append(list, extent{offset, size})
		}
		if offset, err = unix.Seek(fd, start, unix.SEEK_HOLE); err != nil || offset > size {
			offset = size
		}
		list = append(list, extent{start, offset})
	}
	return list
}

func padding(size int64) []byte { return zeros[:-size&(tarBlock-1)] }

func (x *exporter) writeFile(h *tar.Header, fd int, size int64) error {
	extents := extentsOf(fd, size)
	for _, e := range extents {
		h.Size += e.end - e.start
	}
	var sparse map[string]string
	var sparseMap []byte
	if h.Size < size {
		sparse = map[string]string{"major": "1", "minor": "0", "name": h.Name, "realsize": strconv.FormatInt(size, 10)}
		sparseMap = fmt.Appendln(nil, len(extents))
		for _, e := range extents {
			sparseMap = fmt.Appendf(sparseMap, "%d\n%d\n", e.start, e.end-e.start)
		}
		sparseMap = append(sparseMap, padding(int64(len(sparseMap)))...)
		// A tar without support for the format extracts the raw data under this name.
		h.Name, h.Size = fmt.Sprint("./GNUSparseFile.0/", x.result.Files), h.Size+int64(len(sparseMap))
	}
	if err := errors.Join(x.writeHeader(h, sparse), x.write(sparseMap)); err != nil {
		return err
	}
	for _, e := range extents {
		for offset := e.start; offset < e.end; offset += readSize {
			chunk := x.buffer[:min(readSize, e.end-offset)]
			if err := readAt(fd, chunk, offset); err != nil {
				return err
			}
			if err := x.write(chunk); err != nil {
				return err
			}
			x.progress.Done.Store(x.result.Bytes + offset + int64(len(chunk)))
		}
	}
	x.result.Bytes += size
	return x.write(padding(h.Size))
}
