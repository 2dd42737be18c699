package files

import (
	"context"
	"crypto/sha256"
	"errors"
	"hash"
	"io"
	"mime"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

const (
	// These limit the concurrent uploads of a manager, each of which holds one chunk in memory and replicates another.
	// Further ones wait.
	maxUploads     = 12
	maxUserUploads = 3
	// maxUploadTime bounds one upload.
	maxUploadTime = 30 * time.Minute
	// uploadWait is how long an upload waits for its turn.
	uploadWait = 15 * time.Second
	// chunkPatience is for how long a chunk is tried again while there is no leader, so that an election doesn't end
	// uploads; chunkAgain is the wait between.
	chunkPatience = 20 * time.Second
	chunkAgain    = 500 * time.Millisecond
	// dropTimeout bounds the removal of what is left of an upload. What stays is dropped later, see DropIdleUploads.
	dropTimeout = 5 * time.Second
)

var (
	errUploadsFull = fault.New(fault.TooMany, "Too many uploads are in progress. Try again in a minute.")
	errNoRoom      = fault.New(fault.NoRoom, "Uploads are disabled because the server is low on disk space. Contact "+
		"an administrator.")
	errCutOff = fault.New(fault.Invalid, "The upload was interrupted, and nothing was stored. Upload the file again.")
)

// Upload is one file on its way into the state. It is for one goroutine, which must call Close.
type Upload struct {
	service     *Service
	actor       auth.Actor
	project     string
	id          string
	contentType string
	content     state.UploadedContent
	taken, used bool
	leave       func() // releases the slot
}

// BeginUpload begins an upload of a file for a project. It waits while this manager takes as many as it can.
func (s *Service) BeginUpload(ctx context.Context, a auth.Actor, project string) (*Upload, error) {
	if err := a.CheckIn(s.store, project, auth.AddFiles); err != nil {
		return nil, err
	}
	return s.beginUpload(ctx, a, project)
}

// BeginReplacement begins an upload of new content for a file.
func (s *Service) BeginReplacement(ctx context.Context, a auth.Actor, file string) (*Upload, error) {
	f, err := s.changeFile(a, file)
	if err != nil {
		return nil, err
	}
	return s.beginUpload(ctx, a, f.Project)
}

func (s *Service) beginUpload(ctx context.Context, a auth.Actor, project string) (*Upload, error) {
	if s.scarce() {
		return nil, errNoRoom
	}
	ctx, cancel := context.WithTimeout(ctx, uploadWait)
	defer cancel()
	leave, err := s.uploads.Wait(ctx, a.User.ID)
	if err != nil {
		return nil, errUploadsFull
	}
	id := uuid.NewString()
	return &Upload{
		service: s,
		actor:   a,
		project: project,
		id:      id,
		content: state.UploadedContent{Upload: id},
		leave:   leave,
	}, nil
}

// scarce tells whether there is too little room for files.
func (s *Service) scarce() bool { return s.cfg.Scarce != nil && s.cfg.Scarce() }

// Close drops what has not become that of a file. It may be called more than once, and for no upload.
func (u *Upload) Close() {
	if u == nil || u.service == nil {
		return
	}
	if !u.used && u.content.Chunks > 0 {
		ctx, cancel := context.WithTimeout(context.Background(), dropTimeout)
		defer cancel()
		if _, err := u.service.cfg.Node.Propose(ctx, &state.UploadsDropped{IDs: []string{u.id}}); err != nil {
			u.service.cfg.Logger.Debug("removing an upload failed; it will expire later", "error", err)
		}
	}
	u.leave()
	u.service = nil
}

// Take reads the whole content, to io.EOF, and brings it into the state, a chunk at a time: the next is read once the
// last is stored, so that a fast sender fills no memory. contentType is what the sender says; name completes it.
func (u *Upload) Take(ctx context.Context, content io.Reader, name, contentType string) error {
	if u.taken {
		return &fault.Error{
			Code:    fault.Invalid,
			Message: "Upload exactly one file.",
			Fields:  fault.Fields{"file": {"Upload exactly one file."}},
		}
	}
	u.taken, u.contentType = true, typeOf(name, contentType)
	limit := u.service.Limits().File
	sum, chunk, end := sha256.New(), make([]byte, state.FileChunk), time.Now().Add(maxUploadTime)
	for {
		n, err := fill(content, chunk, end)
		if err != nil && !errors.Is(err, io.EOF) {
			u.service.cfg.Logger.Debug("upload interrupted", "error", err)
			return errCutOff
		}
		if u.content.Size+int64(n) > limit {
			text := state.TooLargeText(limit)
			return &fault.Error{Code: fault.Invalid, Message: text, Fields: fault.Fields{"file": {text}}}
		}
		if n > 0 {
			if err := u.store(ctx, chunk[:n], sum); err != nil {
				return err
			}
		}
		if err != nil {
			u.content.Hash = sum.Sum(nil)
			return nil
		}
	}
}

func (u *Upload) store(ctx context.Context, chunk []byte, sum hash.Hash) error {
	if u.service.scarce() { // others may have filled the disk meanwhile
		return errNoRoom
	}
	number := u.content.Chunks
	// Counted first: one whose outcome is not known has to be dropped, too.
	u.content.Chunks, u.content.Size = number+1, u.content.Size+int64(len(chunk))
	sum.Write(chunk)
	for end := time.Now().Add(chunkPatience); ; {
		_, err := u.service.cfg.Node.Propose(ctx, &state.ChunkUploaded{
			Upload:  u.id,
			Project: u.project,
			User:    u.actor.User.ID,
			Number:  number,
			Data:    chunk,
			At:      timeline.Now(),
			Limits:  u.service.Limits(),
		})
		if fault.CodeOf(err) != fault.Unavailable || time.Now().After(end) {
			return err
		}
		if backoff.Sleep(ctx, chunkAgain) != nil {
			return err
		}
	}
}

// fill reads until p is full. Unlike io.ReadFull it leaves a reader's error as it is: a body that breaks off must not
// look like one that has ended.
func fill(r io.Reader, p []byte, end time.Time) (n int, err error) {
	for n < len(p) && err == nil {
		if time.Now().After(end) {
			return n, os.ErrDeadlineExceeded
		}
		var more int
		more, err = r.Read(p[n:])
		n += more
	}
	return n, err
}

// Taken tells whether content has come.
func (u *Upload) Taken() bool { return u.taken }

var errNoContent = &fault.Error{
	Code:    fault.Invalid,
	Message: "Choose a file.",
	Fields:  fault.Fields{"file": {"No file was submitted."}},
}

// Add makes a file of the upload.
func (u *Upload) Add(ctx context.Context, in Input) (f state.File, err error) {
	if !u.taken {
		return f, errNoContent
	}
	in.trim()
	at := timeline.Now()
	f = state.File{
		ID:          uuid.NewString(),
		Project:     u.project,
		Folder:      in.Folder,
		Name:        in.Name,
		Description: in.Description,
		Owner:       u.actor.User.ID,
		CreatedAt:   at,
		ModifiedAt:  at,
		ContentType: u.contentType,
	}
	if err := f.Validate(state.KnownLevel); err != nil {
		return f, err
	}
	// Asked again: the upload may have taken long.
	s := u.service
	if err := u.actor.CheckIn(s.store, u.project, auth.AddFiles); err != nil {
		return f, err
	}
	f, err = timeline.Act[state.File](ctx, s.cfg.Timeline, &state.FileAdded{File: f, Content: u.content},
		fileEvent(u.actor, "file", f.Project, f.ID, f.Name, "file_create", "upload file {file}"))
	u.used = err == nil
	return f, err
}

// Replace gives a file of the project this content.
func (u *Upload) Replace(ctx context.Context, file string) (f state.File, err error) {
	if !u.taken {
		return f, errNoContent
	}
	if f, err = u.service.changeFile(u.actor, file); err != nil {
		return f, err
	}
	f, err = timeline.Act[state.File](ctx, u.service.cfg.Timeline,
		&state.FileReplaced{ID: file, ContentType: u.contentType, At: timeline.Now(), Content: u.content},
		fileEvent(u.actor, "file", f.Project, f.ID, f.Name, "file_replace", "replace file {file}"))
	u.used = err == nil
	return f, err
}

const unknownType = "application/octet-stream"

// typeOf is the content type that a file gets: what its sender says if that says something, else by the name's ending.
func typeOf(name, said string) string {
	if _, _, err := mime.ParseMediaType(said); err == nil && said != unknownType && valid(said) {
		return said
	}
	if byName := mime.TypeByExtension(strings.ToLower(filepath.Ext(name))); byName != "" {
		return byName
	}
	return unknownType
}

func valid(contentType string) bool {
	return len(contentType) <= state.MaxContentType && utf8.ValidString(contentType) &&
		!strings.ContainsAny(contentType, "\r\n")
}
