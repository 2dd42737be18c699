package snapshots

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"net/http"
	"path"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"kiosc/cluster/msg"
)

// access is what a client may do to a repository. All clients manage their own locks.
type access int

const (
	readOnly   access = iota
	appendOnly        // adds data, indexes and one snapshot
	fullAccess        // only for the manager's own restic
)

// maxSize limits a file by its directory. A pack is about 16 MiB, unless it holds the list of a huge directory.
var maxSize = map[string]int64{
	dataFiles:     512 << 20,
	indexFiles:    256 << 20,
	snapshotFiles: 64 << 10,
	keyFiles:      64 << 10,
	lockFiles:     4 << 10,
	"":            64 << 10, // the config
}

const (
	maxLocks = 8
	// maxUploads limits the files of one snapshot, and allows for 4 TiB.
	maxUploads = 1 << 18
	listType   = "application/vnd.x.restic.rest.v2"
)

var (
	fileName  = regexp.MustCompile(`^[0-9a-f]{64}$`)
	byteRange = regexp.MustCompile(`^bytes=(\d{1,18})-(\d{0,18})$`)
)

// status is a refusal of a request.
type status int

func (s status) Error() string { return http.StatusText(int(s)) }

// server serves one repository with restic's REST backend protocol, to one client at a time.
type server struct {
	repo   *repository
	access access
	// sent, if set, is called with the total of the data that has been read.
	sent func(total int64)

	mu       sync.Mutex
	fail     context.CancelCauseFunc // ends the client after a failure of the store, which restic would retry for long
	locks    map[string][]byte
	uploaded map[string][]string // names by directory, including uploads that may have failed
	uploads  int
	snapshot string // that this client has uploaded or is uploading
	stored   bool   // that upload has succeeded
	added    int64
	read     int64
	served   map[string]bool // keys of the files that have been requested
}

func newServer(repo *repository, a access) *server {
	return &server{
		repo:     repo,
		access:   a,
		locks:    make(map[string][]byte),
		uploaded: make(map[string][]string),
		served:   make(map[string]bool),
	}
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var refused status
	switch err := s.serve(w, r); {
	case err == nil:
	case errors.As(err, &refused):
		http.Error(w, refused.Error(), int(refused))
	case errors.Is(err, fs.ErrNotExist) && r.Method != http.MethodPost:
		http.NotFound(w, r)
	default:
		if r.Context().Err() == nil {
			s.fail(err)
		}
		http.Error(w, "a content store operation failed", http.StatusInternalServerError)
	}
}

func (s *server) serve(w http.ResponseWriter, r *http.Request) error {
	dir, name, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	switch {
	case r.URL.Path == "/" && r.Method == http.MethodPost && s.access == fullAccess:
		return nil // the store needs no directories
	case r.URL.Path == "/"+configFile:
		dir, name = "", configFile
	case dir == "" || maxSize[dir] == 0:
		return status(http.StatusForbidden)
	case name == "" && r.Method == http.MethodGet:
		return s.list(w, r, dir)
	case !fileName.MatchString(name):
		return status(http.StatusForbidden)
	}
	switch {
	case dir == lockFiles:
		return s.serveLock(w, r, name)
	case r.Method == http.MethodGet || r.Method == http.MethodHead:
		return s.get(w, r, dir, name)
	case r.Method == http.MethodPost:
		return s.put(r, dir, name)
	case r.Method == http.MethodDelete && s.access == fullAccess:
		return s.repo.store.Delete(r.Context(), s.repo.key(dir, name))
	}
	return status(http.StatusForbidden)
}

func (s *server) list(w http.ResponseWriter, r *http.Request, dir string) error {
	type entry struct {
		Name string `json:"name"`
		Size int64  `json:"size"`
	}
	entries := []entry{}
	if dir == lockFiles {
		s.mu.Lock()
		for name, content := range s.locks {
			entries = append(entries, entry{name, int64(len(content))})
		}
		s.mu.Unlock()
	} else {
		files, err := s.repo.list(r.Context(), dir)
		if err != nil {
			return err
		}
		for _, f := range files {
			if name := path.Base(f.Key); fileName.MatchString(name) {
				entries = append(entries, entry{name, f.Size})
			}
		}
	}
	w.Header().Set("Content-Type", listType)
	_ = json.NewEncoder(w).Encode(entries) // the client notices
	return nil
}

func (s *server) get(w http.ResponseWriter, r *http.Request, dir, name string) error {
	key := s.repo.key(dir, name)
	info, err := s.repo.store.Stat(r.Context(), key)
	needed := dir == dataFiles && s.access != appendOnly || dir == indexFiles && s.access == readOnly
	if errors.Is(err, fs.ErrNotExist) && needed && r.Method == http.MethodGet {
		s.fail(errMissing(key)) // restic would retry each file for a minute; a backup can do without
	}
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.served[key] = true
	s.mu.Unlock()
	from, length, code := int64(0), info.Size, http.StatusOK
	if header := r.Header.Get("Range"); header != "" {
		match := byteRange.FindStringSubmatch(header)
		if match == nil {
			return status(http.StatusBadRequest)
		}
		from, _ = strconv.ParseInt(match[1], 10, 64)
		last, _ := strconv.ParseInt(cmp.Or(match[2], strconv.FormatInt(info.Size, 10)), 10, 64)
		if length, code = min(last+1, info.Size)-from, http.StatusPartialContent; length <= 0 {
			return status(http.StatusRequestedRangeNotSatisfiable)
		}
		w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", from, from+length-1, info.Size))
	}
	var content io.ReadCloser = http.NoBody
	if r.Method == http.MethodGet {
		if content, err = s.repo.store.Get(r.Context(), key, from, length); err != nil {
			return err
		}
	}
	defer content.Close()
	w.Header().Set("Content-Length", strconv.FormatInt(length, 10))
	w.Header().Set("Content-Type", "application/octet-stream")
	w.WriteHeader(code)
	n, _ := io.Copy(w, content) // the client notices a short response, and retries
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.read += n; s.sent != nil {
		s.sent(s.read)
	}
	return nil
}

func (s *server) put(r *http.Request, dir, name string) error {
	if s.access == readOnly || s.access == appendOnly && (dir == "" || dir == keyFiles) {
		return status(http.StatusForbidden)
	}
	body, err := newVerifier(r, dir, name)
	if err != nil {
		return err
	}
	key := s.repo.key(dir, name)
	exists, err := s.repo.has(r.Context(), key)
	switch {
	case err != nil:
		return err
	case exists && dir == "":
		return status(http.StatusForbidden)
	case exists: // a retry, whose content is the same because its hash is
		_, _ = io.Copy(io.Discard, body)
		return body.refusal
	}
	if err := s.beginUpload(dir, name); err != nil {
		return err
	}
	if err := s.repo.store.Put(r.Context(), key, body, r.ContentLength); err != nil {
		return cmp.Or(body.refusal, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.added += r.ContentLength
	s.stored = s.stored || dir == snapshotFiles
	return nil
}

func (s *server) beginUpload(dir, name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.access == fullAccess {
		return nil
	}
	if s.uploads++; s.uploads > maxUploads || dir == snapshotFiles && s.snapshot != "" && s.snapshot != name {
		return status(http.StatusForbidden)
	}
	if dir == snapshotFiles {
		s.snapshot = name
	}
	s.uploaded[dir] = append(s.uploaded[dir], name)
	return nil
}

// takeSnapshotID returns the snapshot that the last client has uploaded, and allows the next one to upload another.
func (s *server) takeSnapshotID() (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id, stored := s.snapshot, s.stored
	s.snapshot, s.stored = "", false
	clear(s.locks)
	if !stored {
		return "", msg.Error("the Docker host has uploaded no snapshot")
	}
	return id, nil
}

// undo deletes what the clients have uploaded, in an order that keeps the repository consistent.
func (s *server) undo(ctx context.Context) error {
	for _, dir := range []string{snapshotFiles, indexFiles, dataFiles} {
		for _, name := range s.uploaded[dir] {
			if err := s.repo.store.Delete(ctx, s.repo.key(dir, name)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *server) serveLock(w http.ResponseWriter, r *http.Request, name string) error {
	var upload []byte
	if r.Method == http.MethodPost {
		body, err := newVerifier(r, lockFiles, name)
		if err != nil {
			return err
		}
		if upload, err = io.ReadAll(body); err != nil {
			return err
		}
	}
	s.mu.Lock()
	content, exists := s.locks[name]
	switch {
	case upload != nil && len(s.locks) < maxLocks:
		s.locks[name], exists = upload, true
	case r.Method == http.MethodDelete:
		delete(s.locks, name)
	}
	s.mu.Unlock()
	switch {
	case !exists && upload != nil:
		return status(http.StatusForbidden)
	case !exists:
		return status(http.StatusNotFound)
	case r.Method == http.MethodGet || r.Method == http.MethodHead:
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
	}
	return nil
}

// verifier reads an upload, and withholds its end unless the content has the hash that its name claims.
type verifier struct {
	body    io.Reader
	left    int64
	sum     hash.Hash
	name    string
	refusal error
}

func newVerifier(r *http.Request, dir, name string) (*verifier, error) {
	switch {
	case r.ContentLength <= 0:
		return nil, status(http.StatusLengthRequired)
	case r.ContentLength > maxSize[dir]:
		return nil, status(http.StatusRequestEntityTooLarge)
	}
	return &verifier{body: r.Body, left: r.ContentLength, sum: sha256.New(), name: name}, nil
}

func (v *verifier) Read(p []byte) (int, error) {
	if v.left == 0 || v.refusal != nil {
		return 0, cmp.Or(v.refusal, io.EOF)
	}
	n, err := v.body.Read(p[:min(int64(len(p)), v.left)])
	v.sum.Write(p[:n])
	v.left -= int64(n)
	if v.left > 0 && err != nil || v.left == 0 && v.name != configFile && hex.EncodeToString(v.sum.Sum(nil)) != v.name {
		v.refusal = status(http.StatusBadRequest)
		return 0, v.refusal
	}
	return n, nil
}
