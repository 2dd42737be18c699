// Package bundles implements the use cases for uploaded code: uploading changed files, folders and zip files, listing
// and downloading.
//
// Invariants:
//   - An upload is buffered on disk and validated completely before anything is stored.
//   - A project can reuse only content that it has sent itself.
package bundles

import (
	"archive/zip"
	"cmp"
	"context"
	"io"
	"io/fs"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/limiter"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/bundlestore"
	"kiosc/manager/service/timeline"
)

// These limit the concurrent uploads of a manager, each of which holds an index and a temporary file.
const (
	maxUploads     = 16
	maxUserUploads = 4
)

// Config holds the dependencies of a Service.
type Config struct {
	Node     *consensus.Node
	Timeline *timeline.Timeline
	Store    *bundlestore.Store
}

// Service is safe for concurrent use.
type Service struct {
	cfg     Config
	store   *state.Store
	uploads *limiter.Limiter // by user ID
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, store: cfg.Node.Store(), uploads: limiter.NewFair(maxUploads, maxUserUploads)}
}

// MayUpload returns why the actor cannot upload code to a project, or nil.
func (s *Service) MayUpload(a auth.Actor, project string) error {
	return s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, project, auth.EditContainer); err != nil {
			return err
		}
		if tx.FeatureLevel() < state.ReleaseA3110a68 {
			return consensus.ErrTooEarly
		}
		return nil
	})
}

// admit authorizes an upload, which the caller ends with leave.
func (s *Service) admit(a auth.Actor, project string) (leave func(), err error) {
	if err := s.MayUpload(a, project); err != nil {
		return nil, err
	}
	if leave, err = s.uploads.Try(a.User.ID); err != nil {
		return nil, fault.New(fault.TooMany, "Too many uploads are in progress. Try again in a minute.")
	}
	return leave, nil
}

// code returns a project's bundle of code, or nil. Another manager may have just stored it.
func (s *Service) code(ctx context.Context, project, id string) (found *state.Bundle, err error) {
	look := func(tx *state.Tx) error {
		b, ok, err := tx.Bundle(project, id)
		if ok && b.Kind == state.CodeBundle {
			found = &b
		}
		return err
	}
	if err := s.store.View(look); err != nil || found != nil || id == "" {
		return found, err
	}
	if err := s.cfg.Node.Sync(ctx); err != nil {
		return nil, err
	}
	err = s.store.View(look)
	return found, err
}

// Code is a stored bundle with its files.
type Code struct {
	state.Bundle
	Entries bundle.Index
}

// Code returns a bundle to those who may read the project's logs.
func (s *Service) Code(ctx context.Context, a auth.Actor, project, id string) (Code, error) {
	if err := a.CheckIn(s.store, project, auth.ViewLogs); err != nil {
		return Code{}, err
	}
	b, err := s.code(ctx, project, id)
	if err != nil {
		return Code{}, err
	} else if b == nil {
		return Code{}, fault.New(fault.NotFound, "This project has no such code.")
	}
	index, err := s.cfg.Store.Index(ctx, b)
	return Code{*b, index}, err
}

// Download returns a bundle as a zip file, which the caller must close.
func (s *Service) Download(ctx context.Context, a auth.Actor, project, id string) (io.ReadCloser, error) {
	code, err := s.Code(ctx, a, project, id)
	e, exists, eventErr := s.downloadEvent(a, project, id)
	if exists && timeline.IsDenial(err) {
		s.cfg.Timeline.NoteDenial(a, e)
	}
	if err := cmp.Or(err, eventErr); err != nil {
		return nil, err
	}
	if err := s.cfg.Timeline.RecordRead(ctx, a, e); err != nil {
		return nil, err
	}
	ctx = context.WithoutCancel(ctx) // the response is sent after the handler has returned
	return bundlestore.Pipe(func(w io.Writer) error { return s.writeZip(ctx, w, &code) }), nil
}

func (s *Service) writeZip(ctx context.Context, w io.Writer, code *Code) error {
	out := zip.NewWriter(w)
	add := func(f bundle.File, content io.Reader) error {
		h := &zip.FileHeader{Name: f.Path, Method: zip.Deflate, Modified: code.At}
		switch h.SetMode(0o644); {
		case f.Dir:
			h.Name += "/"
			h.SetMode(fs.ModeDir | 0o755)
		case f.Link != "":
			h.SetMode(fs.ModeSymlink | 0o777)
		case f.Executable:
			h.SetMode(0o755)
		}
		entry, err := out.CreateHeader(h)
		if err == nil {
			_, err = io.Copy(entry, content)
		}
		return err
	}
	for _, f := range code.Entries {
		if !f.Regular() {
			if err := add(f, strings.NewReader(f.Link)); err != nil {
				return err
			}
		}
	}
	if err := s.cfg.Store.Walk(ctx, &code.Bundle, code.Entries, bundle.File.Regular, add); err != nil {
		return err
	}
	return out.Close()
}
