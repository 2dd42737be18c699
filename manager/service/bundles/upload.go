package bundles

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/manager/auth"
	"kiosc/manager/control/bundlestore"
)

// MaxUploadFiles limits the files of an Upload, which include kiosc.yaml and .kioscignore.
const MaxUploadFiles = bundle.MaxFiles + 2

// Upload receives a zip file, a single file or the files of a folder. It is not safe for concurrent use.
type Upload struct {
	service *Service
	actor   auth.Actor
	project string
	leave   func()
	spool   *bundlestore.Spool
	entries []bundle.Entry
	size    int64
	last    oci.Blob
}

// NewUpload begins an upload, which the caller must close.
func (s *Service) NewUpload(a auth.Actor, project string) (*Upload, error) {
	leave, err := s.admit(a, project)
	if err != nil {
		return nil, err
	}
	spool, err := s.cfg.Store.NewSpool()
	if err != nil {
		leave()
		return nil, err
	}
	return &Upload{service: s, actor: a, project: project, leave: leave, spool: spool}, nil
}

// Close discards the buffered files.
func (u *Upload) Close() {
	u.spool.Close()
	u.leave()
}

// CheckLength rejects a request by its declared length, before it is read. That includes the headers of its parts.
func CheckLength(bytes int) error {
	if int64(bytes) > bundle.MaxSize+MaxUploadFiles<<10 {
		return inputError(bundle.ErrTooLarge)
	}
	return nil
}

// Add buffers a file. Its name is a path within the folder.
func (u *Upload) Add(name string, content io.Reader) error {
	switch {
	case len(u.entries) >= MaxUploadFiles:
		return inputError(bundle.ErrTooManyFiles)
	case len(name) > 2*bundle.MaxPath:
		return inputError(bundle.CheckPath(name))
	}
	b, err := u.spool.Add(io.LimitReader(clientReader{content}, bundle.MaxSize-u.size+1))
	if u.size += b.Size; err != nil {
		return err
	} else if u.size > bundle.MaxSize {
		return inputError(bundle.ErrLargest(append(u.entries, bundle.Entry{Name: name, Size: b.Size})))
	}
	u.last = b
	u.entries = append(u.entries, bundle.Entry{Name: name, Size: b.Size, Open: func() (io.ReadCloser, error) {
		return io.NopCloser(u.spool.Content(b)), nil
	}})
	return nil
}

// Uploaded is the result of an Upload.
type Uploaded struct {
	Code
	// Name is that of the zip file, the single file or the folder, without an extension.
	Name    string
	Skipped []bundle.Skip
	// Config is the text of kiosc.yaml, which is not stored.
	Config   string
	Warnings []msg.Text
}

// Finish stores the bundle.
func (u *Upload) Finish(ctx context.Context) (done Uploaded, err error) {
	if len(u.entries) == 0 {
		return done, fault.Field("file", "No file was submitted.")
	}
	var inFolder bool
	done.Name, _, inFolder = strings.Cut(strings.ReplaceAll(u.entries[0].Name, `\`, "/"), "/")
	extension := ""
	if len(u.entries) == 1 && !inFolder {
		extension = path.Ext(done.Name)
		done.Name = strings.TrimSuffix(done.Name, extension)
	}
	folder, err := u.unpack(ctx, strings.ToLower(extension))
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

func (u *Upload) unpack(ctx context.Context, extension string) (bundle.Folder, error) {
	switch {
	case extension == ".zip":
		return bundle.ReadZip(ctx, u.spool.Content(u.last), u.spool.Add)
	case slices.Contains(bundle.OtherArchives, extension):
		return bundle.Folder{}, bundle.ErrOtherArchive
	}
	kept, skipped, err := bundle.Select(ctx, u.entries)
	if err != nil {
		return bundle.Folder{}, err
	}
	return bundle.Collect(kept, skipped, bundle.Digest)
}

// inputError reports a problem with the user's files. Failures of the manager pass unchanged.
func inputError(err error) error {
	if errors.As(err, new(*fault.Error)) || errors.As(err, new(*fs.PathError)) || errors.Is(err, context.Canceled) ||
		errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return fault.Field("file", msg.New("The files cannot be deployed: %s.", err))
}
