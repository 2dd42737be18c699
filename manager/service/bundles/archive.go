package bundles

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/manager/auth"
)

// Manifest describes the content of a publishing client's archive.
const Manifest = "manifest.json"

const maxManifest = 16 << 20 // bytes

// ReadManifest validates a manifest against the files to deploy. It returns the text to store instead, or nil for none.
type ReadManifest func(manifest []byte, files bundle.Index) (stored []byte, err error)

// UploadArchive stores a bundle from a tar stream with a Manifest, which may be compressed.
func (s *Service) UploadArchive(ctx context.Context, a auth.Actor, project string, stream io.Reader,
	read ReadManifest) (done Uploaded, err error) {
	u, err := s.NewUpload(a, project)
	if err != nil {
		return done, err
	}
	defer u.Close()
	const limit = bundle.MaxSize + bundle.MaxEntries*maxEntryOverhead
	err = u.addArchive(stream, limit)
	// Only the end of the stream proves it authentic, and clients read no error before they have sent everything.
	if n, broken := io.Copy(io.Discard, io.LimitReader(stream, limit)); errors.As(broken, new(*fault.Error)) {
		return done, broken
	} else if err == nil && (broken != nil || n == limit) {
		err = errInterrupted
	}
	if err != nil {
		return done, inputError(err)
	}
	folder, err := u.withManifest(ctx, read)
	if err != nil {
		return done, inputError(err)
	}
	done.Skipped, done.Config = folder.Skipped, folder.Config
	if folder.Warning != "" {
		done.Warnings = append(done.Warnings, folder.Warning)
	}
	done.Code, err = u.commit(ctx, folder.Index, nil)
	return done, err
}

// addArchive buffers the entries. As in tar, the last of several with one name counts.
func (u *Upload) addArchive(stream io.Reader, limit int64) error {
	plain, err := oci.DecompressUpload(stream)
	if err != nil {
		return errInterrupted
	}
	defer plain.Close()
	limited := clientReader{io.LimitReader(plain, limit)}
	archive, positions, names := tar.NewReader(limited), make(map[string]int), 0
	for count := 0; ; count++ {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			_, err = io.Copy(io.Discard, limited) // verifies the checksum of the compression
			return err
		} else if err != nil && !errors.Is(err, tar.ErrInsecurePath) { // Select names the path
			return errInterrupted
		}
		if names += len(h.Name) + len(h.Linkname); count >= bundle.MaxEntries || names > maxPathList {
			return bundle.ErrTooManyFiles
		}
		if h.Typeflag == tar.TypeXGlobalHeader || h.Name == "." {
			continue
		}
		e, err := u.entryOf(h, archive, positions)
		if err != nil {
			return err
		}
		if at, again := positions[e.Name]; again {
			u.entries[at] = e
		} else {
			positions[e.Name], u.entries = len(u.entries), append(u.entries, e)
		}
	}
}

func (u *Upload) entryOf(h *tar.Header, content io.Reader, positions map[string]int) (bundle.Entry, error) {
	e := bundle.Entry{Name: h.Name, Mode: h.FileInfo().Mode()}
	if h.Name != "./" {
		e.Name = strings.TrimPrefix(h.Name, "./")
	}
	switch {
	case h.Typeflag == tar.TypeLink:
		at, ok := positions[strings.TrimPrefix(h.Linkname, "./")]
		if !ok {
			return e, msg.Error(msg.New("the link %s points outside the folder, or to itself; replace it with a copy",
				e.Name))
		}
		e.Mode, e.Size, e.Open = u.entries[at].Mode, u.entries[at].Size, u.entries[at].Open
	case e.Mode.IsRegular():
		if h.Size > bundle.MaxSize-u.size {
			return e, bundle.ErrLargest(append(u.entries, bundle.Entry{Name: e.Name, Size: h.Size}))
		}
		b, err := u.spool.Add(clientReader{content})
		e.Size, u.size = b.Size, u.size+b.Size
		e.Open = func() (io.ReadCloser, error) { return io.NopCloser(u.spool.Content(b)), nil }
		return e, err
	default:
		if e.Mode&fs.ModeSymlink != 0 {
			e.Mode = fs.ModeSymlink // whatever other type the mode claims
		}
		target := h.Linkname
		e.Open = func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(target)), nil }
	}
	return e, nil
}

// withManifest applies the skip rules, and replaces the manifest, which they cannot skip.
func (u *Upload) withManifest(ctx context.Context, read ReadManifest) (folder bundle.Folder, err error) {
	at := slices.IndexFunc(u.entries, func(e bundle.Entry) bool { return e.Name == Manifest && e.Mode.IsRegular() })
	if at < 0 || u.entries[at].Size > maxManifest {
		return folder, msg.Error(msg.New("the upload needs a manifest.json of up to %s at its top level",
			msg.Bytes(int64(maxManifest))))
	}
	content, err := u.entries[at].Open()
	if err != nil {
		return folder, err
	}
	defer content.Close()
	manifest, err := io.ReadAll(content)
	if err != nil {
		return folder, err
	}
	kept, skipped, err := bundle.Select(ctx, u.entries)
	if err != nil {
		return folder, err
	}
	kept = slices.DeleteFunc(kept, func(e bundle.Entry) bool { return e.Name == Manifest })
	skipped = slices.DeleteFunc(skipped, func(s bundle.Skip) bool { return s.Path == Manifest })
	if folder, err = bundle.Collect(kept, skipped, bundle.Digest); err != nil {
		return folder, err
	}
	if manifest, err = read(manifest, folder.Index); err != nil || manifest == nil {
		return folder, err
	}
	b, err := u.spool.Add(bytes.NewReader(manifest))
	if err == nil {
		folder.Index, err = bundle.NewIndex(append(folder.Index, bundle.File{Path: Manifest, Size: b.Size,
			Digest: b.Digest}))
	}
	return folder, err
}
