// Package contentstore gives a manager the site's content store, which holds archived images and volume snapshots.
// It checks that the store is the right one and that the managers share it, and it runs garbage collection,
// verification and migration. The content belongs to the registered sections.
//
// Invariants:
//   - A store is used only if its marker matches the state and a majority of the managers read what this one writes.
//   - A missing or foreign store causes errors. It never appears empty, and nothing in it is written or deleted.
//   - A write that succeeded is in the current store, even during a migration.
//   - A migration switches the store in the same transaction in which it succeeds.
//   - Writes to a directory stop before its disk is nearly full.
package contentstore

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/blob/s3"
	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/manager/control/operation"
	"kiosc/manager/node/disk"
)

// The site settings that a new cluster turns on.
const (
	ArchiveSetting   = "KIOSC_IMAGE_ARCHIVE"
	SnapshotsSetting = "KIOSC_SCHEDULED_SNAPSHOTS"
)

// DefaultBackupLife is the default of Settings.BackupLife.
const DefaultBackupLife = 30 * 24 * time.Hour

// Settings are the operator's choices.
type Settings struct {
	// Location is a directory or an S3 URL. If it is empty, the store is in the data directory.
	Location string
	// S3 is the server and the credentials for S3 URLs.
	S3 s3.Config
	// ImageArchive and ScheduledSnapshots, which includes snapshots at stop, can change at run time.
	ImageArchive, ScheduledSnapshots bool
	// BackupLife is how long the content of a manual backup is kept.
	BackupLife time.Duration
	// VerifyBudget is about how many bytes each scheduled verification reads; 0 for DefaultVerifyBudget.
	VerifyBudget int64
}

// Config holds the dependencies of a Service.
type Config struct {
	Node      *consensus.Node
	Keys      *pki.Keyring
	Disk      *disk.Monitor
	ClusterID string
	DataDir   string
	// Operations runs verifications and migrations. Without it, the Service only provides and collects the store.
	Operations *operation.Executor
	// Settings returns the current settings.
	Settings func() Settings
	// Call calls another manager.
	Call   func(ctx context.Context, manager, method string, in, out any) error
	Logger *slog.Logger
}

// Service is a manager's access to the content store. It is safe for concurrent use.
type Service struct {
	cfg      Config
	budget   *disk.Budget
	sections []Section
	kinds    map[string]*operation.Handle[request, result] // by name

	checking chan struct{}                // holds a value during a check
	health   atomic.Pointer[health]       // the result of the last check
	probes   atomic.Int32                 // being served
	missed   atomic.Pointer[state.Backup] // a backup that could not be recorded yet
	claiming sync.Mutex

	mu     sync.Mutex
	places map[string]*place
}

// New returns a Service, which has no store until Run has checked it.
func New(cfg Config) *Service {
	s := &Service{
		cfg:      cfg,
		budget:   cfg.Disk.Budget(),
		kinds:    make(map[string]*operation.Handle[request, result]),
		checking: make(chan struct{}, 1),
		places:   make(map[string]*place),
	}
	s.health.Store(&health{err: errUnchecked})
	if cfg.Operations != nil {
		s.register(kindVerify, s.runVerification)
		s.register(kindMigrate, s.runMigration)
	}
	return s
}

var (
	errUnchecked = fault.New(fault.Unavailable, "The content store has not been checked yet. Try again in a few "+
		"seconds.")
	errTooEarly = fault.New(fault.Unavailable, "The content store requires the new version of Kiosc on all managers.")
)

// Store returns the content store, or a *fault.Error that says why there is none. It does not block. Call it for each
// use: the result fails once the store has been replaced.
func (s *Service) Store() (blob.Store, error) {
	h := s.health.Load()
	if h.err != nil {
		return nil, h.err
	}
	return &guarded{s, h.place}, nil
}

// Await is Store, but waits for the first check after the manager's start.
func (s *Service) Await(ctx context.Context) (blob.Store, error) {
	if s.health.Load().err == errUnchecked {
		s.check(ctx)
	}
	return s.Store()
}

// Unconfigured reports whether the site has no store, because several managers each use their own data directory.
func (s *Service) Unconfigured() bool {
	return s.health.Load().err == errNotShared && s.cfg.Settings().Location == ""
}

// ImageArchive reports whether images in use are to be archived.
func (s *Service) ImageArchive() bool { return s.cfg.Settings().ImageArchive }

// ScheduledSnapshots reports whether volumes get snapshots on a schedule and when an instance stops.
func (s *Service) ScheduledSnapshots() bool { return s.cfg.Settings().ScheduledSnapshots }

// Section is the part of the store that one feature owns.
type Section struct {
	// Prefix starts all keys of the section, and ends in a slash: "images/". Only sections are migrated.
	Prefix string
	// Verify checks that the content which the state refers to exists, and reads all of it if full is set. It reports
	// each damaged or missing item, and returns an error only if it cannot continue. It runs on the leader.
	Verify func(ctx context.Context, store blob.Store, full bool, report func(problem msg.Text)) error
	// Corrupt handles an object whose content differs from the SHA-256 that ends its key, or that the disk cannot
	// read. It runs on the leader. The scheduled verification reads only the sections that have it.
	Corrupt func(ctx context.Context, store blob.Store, key string) error
	// Collect deletes the content that neither the state nor the retention needs. It runs on the leader.
	Collect func(ctx context.Context, store blob.Store, keep Retention) error
}

// Register adds a section. It must be called before Run.
func (s *Service) Register(section Section) { s.sections = append(s.sections, section) }

// record returns the state's record of the store.
func (s *Service) record() (record state.ContentStore, err error) {
	err = s.cfg.Node.Store().View(func(tx *state.Tx) error {
		if tx.FeatureLevel() < state.LevelOf(&state.ContentStoreSet{}) {
			return errTooEarly
		}
		record, err = tx.ContentStore()
		return err
	})
	return record, err
}

// update changes the record, unless another manager has changed it since it was read.
func (s *Service) update(ctx context.Context, was state.ContentStore, change func(*state.ContentStoreSet)) error {
	_, err := s.cfg.Node.Propose(ctx, changeOf(was, change))
	return err
}

func changeOf(was state.ContentStore, change func(*state.ContentStoreSet)) *state.ContentStoreSet {
	c := &state.ContentStoreSet{
		WasID:       was.ID,
		WasFrozenBy: was.FrozenBy,
		ID:          was.ID,
		Location:    was.Location,
		FrozenBy:    was.FrozenBy,
	}
	change(c)
	return c
}

func unfreeze(c *state.ContentStoreSet) { c.FrozenBy = "" }
