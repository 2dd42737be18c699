package importer

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"mime"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/service/importer/dump"
	"kiosc/manager/service/timeline"
)

func (m *importRun) folder(ctx context.Context, d *dump.Folder) error {
	id := string(d.UUID)
	in := state.Folder{ID: id, Project: string(d.Project), Parent: string(d.Folder), Name: d.Name,
		Description: d.Description, Owner: string(d.Owner), CreatedAt: d.Modified.Time, ModifiedAt: d.Modified.Time}
	return m.add(ctx, newItem("folder", id, m.in(d.Project, d.Name), 1000, nil), func(c *state.Imported) {
		c.Folders = append(c.Folders, in)
	})
}

const (
	unknownType = "application/octet-stream"
	fileLimits  = "The limits are FILESFOLDERS_MAX_UPLOAD_SIZE, KIOSC_MAX_FILES and the project's quota."
)

func (m *importRun) file(ctx context.Context, f *dump.File) error {
	id, name := string(f.UUID), m.in(f.Project, f.Name)
	in := state.File{ID: id, Project: string(f.Project), Folder: string(f.Folder.Folder), Name: f.Name,
		Description: f.Description, Owner: string(f.Owner), CreatedAt: f.Modified.Time, ModifiedAt: f.Modified.Time}
	var notes []string
	if f.ContentType == nil {
		m.report.leftOut("file", id, name, "Its content is missing from the original database.")
		return nil
	}
	in.ContentType = *f.ContentType
	if _, _, err := mime.ParseMediaType(in.ContentType); err != nil || len(in.ContentType) > state.MaxContentType {
		notes = append(notes, "The invalid content type \""+in.ContentType+"\" was replaced with "+unknownType+".")
		in.ContentType = unknownType
	}
	if f.Public {
		notes = append(notes, "Its public link was dropped. Files are only available to project members and apps.")
	}
	if known, err := m.known(newItem("file", id, name, 0, notes)); err != nil {
		return err
	} else if known {
		return m.hash(id, f.Content)
	}
	var refused *fault.Error
	if err := in.Validate(m.level); errors.As(err, &refused) {
		m.report.leftOut("file", id, name, refused.Sentence().String())
		return nil
	}
	// Categories and folders must be there before content is sent for them.
	if m.batch.kind != "file" {
		if err := m.flush(ctx); err != nil {
			return err
		}
	}
	content, err := m.upload(ctx, &in, f.Content)
	if err == nil {
		// Uploads that wait for long to become files are dropped, so that a batch has some 16 MiB of content at most.
		size := 1000 + int(content.Size>>7)
		return m.add(ctx, newItem("file", id, name, size, notes), func(c *state.Imported) {
			c.Files = append(c.Files, state.FileAdded{File: in, Content: content})
		})
	}
	why := "Its content in the original database is corrupt."
	if errors.As(err, &refused) && refused.Code != fault.Unavailable {
		why = refused.Sentence().String() + " " + fileLimits
	} else if !errors.Is(err, dump.ErrContent) {
		return err
	}
	m.report.leftOut("file", id, name, why)
	if content.Chunks > 0 {
		_, err = m.into.propose(ctx, &state.UploadsDropped{IDs: []string{content.Upload}})
		return err
	}
	return nil
}

// hash records the checksum of a file that is not uploaded again. Check reports damaged content as a difference.
func (m *importRun) hash(id string, content io.Reader) error {
	sum := sha256.New()
	if _, err := io.Copy(sum, content); err != nil && !errors.Is(err, dump.ErrContent) {
		return err
	}
	m.hashes[id] = [sha256.Size]byte(sum.Sum(nil))
	return nil
}

// upload brings content into the state, a chunk at a time.
func (m *importRun) upload(ctx context.Context, f *state.File, from io.Reader) (c state.UploadedContent, err error) {
	limits, sum, chunk := m.cfg.Files(), sha256.New(), make([]byte, state.FileChunk)
	c.Upload = uuid.NewString()
	for {
		n, err := io.ReadFull(from, chunk)
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return c, err
		}
		if c.Size += int64(n); c.Size > limits.File {
			return c, fault.New(fault.Invalid, state.TooLargeText(limits.File))
		}
		if n > 0 {
			sum.Write(chunk[:n])
			c.Chunks++
			if _, err := m.into.propose(ctx, &state.ChunkUploaded{Upload: c.Upload, Project: f.Project, User: f.Owner,
				Number: c.Chunks - 1, Data: chunk[:n], At: timeline.Now(), Limits: limits}); err != nil {
				return c, err
			}
		}
		if err != nil {
			c.Hash = sum.Sum(nil)
			m.hashes[f.ID] = [sha256.Size]byte(c.Hash)
			return c, nil
		}
	}
}
