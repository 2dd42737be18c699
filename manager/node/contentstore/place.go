package contentstore

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"kiosc/cluster/blob"
	"kiosc/cluster/blob/dir"
	"kiosc/cluster/blob/s3"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/manager/node/datadir"
	"kiosc/manager/node/disk"
)

// place is a location that may hold the store.
type place struct {
	blob.Store
	location string // as in Settings.Location
	name     string // the path or URL
}

// normalize returns the canonical form of a location.
func (s *Service) normalize(location string) string {
	if location == "" || s3.Is(location) {
		return strings.TrimRight(location, "/")
	}
	if location = filepath.Clean(location); location == s.defaultDir() {
		return ""
	}
	return location
}

func (s *Service) defaultDir() string {
	path := filepath.Join(s.cfg.DataDir, datadir.StoreDir)
	if absolute, err := filepath.Abs(path); err == nil {
		return absolute
	}
	return path
}

// open returns the place at a location without accessing it.
func (s *Service) open(location string) (*place, error) {
	location = s.normalize(location)
	p := &place{location: location, name: location}
	if location == "" {
		p.name = s.defaultDir()
	}
	if !s3.Is(location) {
		p.Store = dir.Store{
			Root:    p.name,
			Reserve: func(n, total int64) (func(), error) { return s.budget.Reserve(p.name, n, total) },
		}
		return p, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.places[location]; known != nil { // reuses its connections
		return known, nil
	}
	server := s.cfg.Settings().S3
	if server.AccessKey == "" && server.RoleEndpoint == "" {
		return nil, fault.New(fault.Unavailable, msg.New("This manager has no credentials for %s. Set "+
			"AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and restart it.", location))
	}
	bucket, err := s3.New(location, server)
	if err != nil {
		return nil, p.explain(err)
	}
	p.Store = bucket.Objects()
	s.places[location] = p
	return p, nil
}

// explain turns an error of the place into a user-facing one.
func (p *place) explain(err error) error {
	switch {
	case err == nil || errors.As(err, new(*fault.Error)) || errors.Is(err, context.Canceled):
		return err
	case isFull(err):
		return fault.New(fault.NoRoom, msg.New("The content store at %s is full. Free disk space, or move the store "+
			"with \"kiosc store migrate\".", p.name))
	}
	return fault.New(fault.Unavailable, msg.Join(" ", msg.New("The content store at %s cannot be used: %s.", p.name,
		err.Error()), disk.SandboxAdvice(err, p.name)))
}

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

const (
	// markerKey is the object that identifies a store.
	markerKey = "kiosc-store.json"
	// unusedKey is the marker until there is one at markerKey. It is a separate object, because not every store has
	// conditional writes, and a manager that stalls before it writes this one must not undo another's claim.
	unusedKey     = "kiosc-store-unused.json"
	markerPurpose = "store marker"
	// unused is the ID of every store that has never had content.
	unused = "unused"
)

type marker struct {
	ID      string `json:"id"`
	Cluster string `json:"cluster"`
	// Secret is a fingerprint of the site secret. It differs if a backup from before the secret was restored.
	Secret string `json:"secret"`
	// Ancestors are the IDs of the stores that this one was migrated from, to which older backups refer.
	Ancestors []string `json:"ancestors,omitempty"`
	// Reset is set if an ancestor was given up, and may therefore have content that this store lacks.
	Reset bool `json:"reset,omitempty"`
	// Incomplete is set in the destination of a migration until everything is copied.
	Incomplete bool `json:"incomplete,omitempty"`
}

// newMarker returns the marker of a new store of this site.
func (s *Service) newMarker() (marker, error) {
	fingerprint, err := s.Key(markerPurpose)
	return marker{ID: rand.Text(), Cluster: s.cfg.ClusterID, Secret: hex.EncodeToString(fingerprint)}, err
}

// marker returns the zero value if the place has none.
func (p *place) marker(ctx context.Context) (m marker, err error) {
	if !s3.Is(p.location) {
		if _, err := os.Stat(p.name); errors.Is(err, fs.ErrNotExist) {
			return m, nil
		}
	}
	if m, err = p.readMarker(ctx, markerKey); err != nil || m.ID != "" {
		return m, err
	}
	return p.readMarker(ctx, unusedKey)
}

func (p *place) readMarker(ctx context.Context, key string) (m marker, err error) {
	r, err := p.Get(ctx, key, 0, -1)
	if errors.Is(err, fs.ErrNotExist) {
		return m, nil
	} else if err != nil {
		return m, p.explain(err)
	}
	defer r.Close()
	data, err := io.ReadAll(io.LimitReader(r, 1<<20))
	if err == nil && (json.Unmarshal(data, &m) != nil || m.ID == "") {
		err = errors.New(key + " is damaged")
	}
	return m, p.explain(err)
}

func (p *place) setMarker(ctx context.Context, m marker) error {
	if !s3.Is(p.location) {
		// Missing parents are not created, because they suggest a missing mount.
		if err := os.Mkdir(p.name, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return p.explain(err)
		}
	}
	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	key := markerKey
	if m.ID == unused {
		key = unusedKey
	}
	return p.explain(p.Put(ctx, key, bytes.NewReader(data), int64(len(data))))
}

func (p *place) errMissing() error {
	return fault.New(fault.Unavailable, msg.New("The content store is missing at %s. Mount it or correct "+
		"KIOSC_STORE. If it is lost, run \"kiosc store reset\".", p.name))
}

// checkOwner fails if a marker belongs to another site.
func (s *Service) checkOwner(p *place, m marker) error {
	own, err := s.newMarker()
	if err == nil && m.ID != "" && (m.Cluster != own.Cluster || m.Secret != own.Secret) {
		return fault.New(fault.Conflict, msg.New("The content store at %s belongs to another site. Use a separate "+
			"directory or S3 prefix for each site.", p.name))
	}
	return err
}

// CheckOffline fails if a store does not belong to the site of a backup. It accepts a partial copy without a marker.
func CheckOffline(ctx context.Context, store blob.Store, location string, tx *state.Tx, keys pki.Keys) error {
	p := &place{Store: store, location: location, name: location}
	m, err := p.marker(ctx)
	if err != nil || m.ID == "" {
		return err
	}
	fingerprint, err := DeriveKey(tx, keys, markerPurpose)
	if err != nil && err != errTooEarly {
		return err
	}
	if m.Secret != hex.EncodeToString(fingerprint) {
		return fmt.Errorf("the backup has no key for the store at %s: it belongs to another site, or is older than "+
			"the store",
			location)
	}
	return nil
}

// match fails unless the marker is that of the recorded store or of a successor. If no store is recorded, any store of
// this site matches.
func (s *Service) match(p *place, m marker, record state.ContentStore) error {
	switch err := s.checkOwner(p, m); {
	case err != nil:
		return err
	case m.ID == "" || m.ID == unused && record.ID != "":
		return p.errMissing()
	case m.Incomplete && m.ID != record.ID:
		return fault.New(fault.Unavailable, msg.New("The migration to %s is incomplete. Run \"kiosc store migrate\" "+
			"again.", p.name))
	case record.ID != "" && m.ID != record.ID && !slices.Contains(m.Ancestors, record.ID):
		return fault.New(fault.Unavailable, msg.New("The content store at %s was replaced by a migration or a "+
			"reset. Set KIOSC_STORE to the current store.", p.name))
	}
	return nil
}

// locate finds the store. If KIOSC_STORE does not name it, the store is still used where it was last seen, so that the
// setting can be changed before or after a migration. The error is that of the configured place.
func (s *Service) locate(ctx context.Context, record state.ContentStore) (*place, marker, error) {
	var locations []string
	if configured := s.cfg.Settings().Location; configured != "" {
		locations = append(locations, s.normalize(configured))
	}
	if len(locations) == 0 || record.ID != "" && record.Location != locations[0] {
		locations = append(locations, record.Location)
	}
	var first error
	for _, location := range locations {
		var m marker
		p, err := s.open(location)
		if err == nil {
			m, err = p.marker(ctx)
		}
		if err == nil {
			err = s.match(p, m, record)
		}
		if err == nil {
			return p, m, nil
		}
		if first == nil {
			first = err
		}
	}
	return nil, marker{}, first
}

var errFound = errors.New("found")

// checkEmpty fails if a place has content. Files outside the sections are ignored and never touched.
func (s *Service) checkEmpty(ctx context.Context, p *place) error {
	if _, err := os.Stat(p.name); !s3.Is(p.location) && errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, section := range s.sections {
		err := p.List(ctx, section.Prefix, func(blob.Info) error { return errFound })
		if errors.Is(err, errFound) {
			return fault.New(fault.Conflict, msg.New("%s already contains files in %s. Choose an empty location.",
				p.name, section.Prefix))
		} else if err != nil {
			return p.explain(err)
		}
	}
	return nil
}
