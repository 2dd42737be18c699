package content

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/wire"
)

const (
	// askTimeout bounds the question to one manager whether the container may have the file.
	askTimeout = 8 * time.Second
	// fillTimeout bounds the fetching of one file from a manager.
	fillTimeout = 10 * time.Minute
	// maxFileSize is more than any manager lets a small file have, in bytes.
	maxFileSize = 1 << 30
)

// filePath is the only address that is served: a file's id, and its name, which tells nothing.
var filePath = regexp.MustCompile(`^/containers/file/serve/([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})/[^/]+$`)

var (
	errNoSuchFile = errors.New("no such file for this app")
	errNoManager  = errors.New("no manager is reachable")
)

// ServeHTTP gives a container a small file of its project. No header says who asks.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	path := filePath.FindStringSubmatch(r.URL.Path)
	if path == nil {
		http.Error(w, "Not found.", http.StatusNotFound)
		return
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "Only GET and HEAD are allowed.", http.StatusMethodNotAllowed)
		return
	}
	err := s.serve(w, r, path[1])
	switch {
	case err == nil || r.Context().Err() != nil:
	case errors.Is(err, errNoSuchFile):
		http.Error(w, "There is no such file in this app's project.", http.StatusNotFound)
	default:
		s.cfg.Logger.Warn("cannot serve a small file to a container", "file", path[1], "from", r.RemoteAddr,
			"error", err)
		w.Header().Set("Retry-After", "2")
		http.Error(w, "The file is temporarily unavailable. Try again in a few seconds.", http.StatusServiceUnavailable)
	}
}

// serve writes nothing before it returns an error.
func (s *Server) serve(w http.ResponseWriter, r *http.Request, id string) error {
	network := r.Context().Value(networkKey{}).(engine.ProjectNetwork)
	from := remoteAddr(r)
	if !network.Subnet.Contains(from) {
		return errNoSuchFile
	}
	container, err := s.cfg.Engine.Caller(r.Context(), network, from)
	if errors.Is(err, engine.ErrNotFound) {
		return errNoSuchFile
	}
	if err != nil {
		return err
	}
	stream, answer, err := s.ask(r.Context(), wire.FileHeader{File: id, Container: container})
	if err != nil {
		return err
	}
	defer stream.Kill()
	etag := `"` + hex.EncodeToString(answer.Hash) + `"`
	var content io.ReadSeeker
	if r.Method == http.MethodHead || strings.Contains(r.Header.Get("If-None-Match"), etag) {
		stream.Close()
		content = io.NewSectionReader(nothing{}, 0, answer.Size) // is not read
	} else {
		kept, err := s.fetch(r.Context(), stream, answer)
		if err != nil {
			return err
		}
		defer kept.Close()
		content = kept
	}
	w.Header().Set("ETag", etag)
	w.Header().Set("Content-Type", answer.ContentType)
	w.Header().Set("Cache-Control", "no-cache") // a file may be replaced; the ETag tells
	http.ServeContent(w, r, "", time.Time{}, content)
	return nil
}

// nothing stands for content of which only the size is asked.
type nothing struct{}

func (nothing) ReadAt([]byte, int64) (int, error) { return 0, io.EOF }

// ask asks the managers one after the other. The stream is for fetch.
func (s *Server) ask(ctx context.Context, head wire.FileHeader) (*wire.Stream, *wire.FileAnswer, error) {
	err := errNoManager
	for _, session := range s.cfg.Managers() {
		stream, answer, askErr := askOne(ctx, session, head)
		if askErr == nil {
			return stream, answer, nil
		}
		if errors.Is(askErr, errNoSuchFile) || ctx.Err() != nil {
			return nil, nil, askErr
		}
		err = askErr
	}
	return nil, nil, err
}

func askOne(ctx context.Context, session *wire.Session, head wire.FileHeader) (*wire.Stream, *wire.FileAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	stream, err := session.Open(ctx, wire.File, head)
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, stream.Kill)
	msg, err := wire.Read(stream)
	if !stop() {
		err = ctx.Err()
	}
	answer, ok := msg.(*wire.FileAnswer)
	switch {
	case err != nil:
		err = fmt.Errorf("requesting a small file from a manager: %w", err)
	case !ok:
		err = fmt.Errorf("a manager sent the unexpected response %T", msg)
	case answer.Missing:
		err = errNoSuchFile
	case answer.Error != "":
		err = errors.New(answer.Error)
	case answer.Size < 0 || answer.Size > maxFileSize || len(answer.Hash) != 32:
		err = fmt.Errorf("a manager reported an invalid file size of %d bytes", answer.Size)
	}
	if err != nil {
		stream.Kill()
		return nil, nil, err
	}
	return stream, answer, nil
}

// fetch returns the file's content, from the cache or the manager.
func (s *Server) fetch(ctx context.Context, stream *wire.Stream, answer *wire.FileAnswer) (io.ReadSeekCloser, error) {
	ctx, cancel := context.WithTimeout(ctx, fillTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, stream.Kill)
	defer stop()
	kept, err := s.cache.open(ctx, answer.Hash, answer.Size, func(w io.Writer) error {
		if err := wire.Write(stream, &wire.FileWanted{}); err != nil {
			return err
		}
		_, err := io.CopyN(w, stream, answer.Size)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("fetching a small file: %w", err)
	}
	stream.Close()
	return kept, nil
}
