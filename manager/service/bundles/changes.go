package bundles

import (
	"archive/tar"
	"context"
	"errors"
	"io"

	"kiosc/cluster/bundle"
	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/bundlestore"
	"kiosc/manager/service/timeline"
)

// Plan says what an upload of a folder would need.
type Plan struct {
	ID string
	// Exists means that the project has the bundle, so no upload is needed.
	Exists bool
	// Missing has one file for each content that must be sent.
	Missing []bundle.File
	// Changes are relative to the base bundle.
	Changes []bundle.Change
}

// Plan compares an index, as JSON, with an optional earlier bundle of the project. It changes nothing.
func (s *Service) Plan(ctx context.Context, a auth.Actor, project, base string, files io.Reader) (p Plan, err error) {
	leave, err := s.admit(a, project)
	if err != nil {
		return p, err
	}
	defer leave()
	index, err := parseIndex(files)
	if err != nil {
		return p, inputError(err)
	}
	_, before, err := s.intact(ctx, project, base)
	if err != nil {
		return p, err
	}
	p.ID, p.Changes = index.Blob().Digest, index.Changes(before)
	same, _, err := s.intact(ctx, project, p.ID)
	if p.Exists = same != nil; !p.Exists {
		p.Missing = missing(index, before)
	}
	return p, err
}

// parseIndex reads the files that a client has selected itself.
func parseIndex(files io.Reader) (bundle.Index, error) {
	index, err := bundle.ParseIndex(files)
	if err != nil {
		return nil, err
	}
	return index, index.CheckFiltered()
}

// intact returns nothing for a bundle that the store has lost, so that the next upload sends all its files.
func (s *Service) intact(ctx context.Context, project, id string) (*state.Bundle, bundle.Index, error) {
	b, err := s.code(ctx, project, id)
	if err != nil || b == nil {
		return nil, nil, err
	}
	if complete, err := s.cfg.Store.Complete(ctx, b); err != nil || !complete {
		return nil, nil, err
	}
	index, err := s.cfg.Store.Index(ctx, b)
	if errors.Is(err, bundlestore.ErrDamaged) {
		return nil, nil, nil
	}
	return b, index, err
}

func contentOf(f bundle.File) oci.Blob { return oci.Blob{Digest: f.Digest, Size: f.Size} }

func missing(index, before bundle.Index) (files []bundle.File) {
	known := map[oci.Blob]bool{oci.BlobOf(nil): true}
	for _, f := range before {
		known[contentOf(f)] = true
	}
	for _, f := range index {
		if f.Regular() && !known[contentOf(f)] {
			files, known[contentOf(f)] = append(files, f), true
		}
	}
	return files
}

// UploadChanges stores a bundle from a tar stream, which may be compressed with gzip. Its first entry is the index, and
// the others are the files that Plan has reported as missing.
func (s *Service) UploadChanges(ctx context.Context, a auth.Actor, project, base string,
	stream io.Reader) (code Code, err error) {
	u, err := s.NewUpload(a, project)
	if err != nil {
		return code, err
	}
	defer u.Close()
	plain, err := oci.DecompressUpload(stream)
	if err != nil {
		return code, errInterrupted
	}
	defer plain.Close()
	// Headers and padding count too, because a few compressed bytes can expand to any amount of them.
	limited := &io.LimitedReader{R: plain, N: 2*bundle.MaxIndex + maxEntryOverhead}
	entries := tar.NewReader(limited)
	if _, err := entries.Next(); err != nil {
		return code, errInterrupted
	}
	index, err := parseIndex(io.LimitReader(entries, 2*bundle.MaxIndex))
	if err != nil {
		return code, inputError(err)
	}
	_, size := index.Count()
	limited.N += size + int64(len(index))*maxEntryOverhead
	from, _, err := s.intact(ctx, project, base)
	if err == nil {
		err = receive(entries, index, u.spool)
	}
	if err != nil {
		return code, err
	}
	return u.commit(ctx, index, from)
}

// maxEntryOverhead is what a tar stream may need for an entry besides its content, in bytes.
const maxEntryOverhead = 4 << 10

var errInterrupted = fault.Field("file", "The upload is incomplete or damaged. Nothing was changed; try again.")

// receive accepts each file of the index at most once, so the index bounds the size of the stream.
func receive(entries *tar.Reader, index bundle.Index, spool *bundlestore.Spool) error {
	for seen := make(map[string]bool); ; {
		h, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return errInterrupted
		}
		f, ok := index.Find(h.Name)
		if !ok || !f.Regular() || seen[h.Name] || h.Size != f.Size {
			return fault.Field("file", msg.New("The file %s does not match the index.",
				human.Truncate(h.Name, bundle.MaxPath)))
		}
		got, err := spool.Add(clientReader{entries})
		if seen[h.Name] = true; err != nil {
			return err
		} else if got != contentOf(f) {
			return fault.Field("file", msg.New("The file %s has changed during the upload. Deploy again.", f.Path))
		}
	}
}

// clientReader tells a broken request from a failure of the spool.
type clientReader struct{ io.Reader }

func (c clientReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = errInterrupted
	}
	return n, err
}

// commit stores a bundle. If the project has it already, that restores lost blobs and postpones its expiry.
func (u *Upload) commit(ctx context.Context, index bundle.Index, base *state.Bundle) (Code, error) {
	s := u.service
	b, err := s.cfg.Store.PutCode(ctx, u.project, index, u.spool, base)
	if err != nil {
		return Code{}, err
	}
	if err := s.MayUpload(u.actor, u.project); err != nil { // the upload may have taken long
		return Code{}, err
	}
	b.User = u.actor.User.Name
	e := timeline.NewEvent(u.actor, timeline.AppContainers, u.project, "bundle_upload", "upload the code of an app")
	e.Extra = map[string]string{"bundle": b.ID}
	b, err = timeline.Act[state.Bundle](ctx, s.cfg.Timeline, &state.BundleStored{Bundle: b}, e)
	return Code{b, index}, err
}
