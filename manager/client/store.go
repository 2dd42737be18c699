package client

import (
	"context"
	"time"
)

// StoreStatus describes the content store as one manager sees it.
type StoreStatus struct {
	// Location is the directory or S3 URL of the store. It is empty if this manager did not find the store.
	Location  string `json:"location"`
	Available bool   `json:"available"`
	// Problems say what is unprotected, and why.
	Problems           []string `json:"problems"`
	ImageArchive       bool     `json:"image_archive"`
	ScheduledSnapshots bool     `json:"scheduled_snapshots"`
	// FreeBytes is the space left for content. It is null for S3.
	FreeBytes *uint64 `json:"free_bytes"`
	// Sections is empty if the store is unavailable or listing it takes too long.
	Sections []StoreSection `json:"sections"`
	// Managers starts with the manager that responded.
	Managers []StoreManager `json:"managers"`
	// OldestBackup is the time of the oldest successful backup whose content is kept, or null.
	OldestBackup *time.Time `json:"oldest_backup"`
	// Jobs has the running or latest job of each manager.
	Jobs []StoreJob `json:"jobs"`
	// Recovery is missing in the responses of older managers.
	Recovery *Recovery `json:"recovery,omitempty"`
}

// Recovery says what the latest backup and the content store could bring back.
type Recovery struct {
	// Recoverable means that there are no exceptions.
	Recoverable         bool   `json:"recoverable"`
	Summary             string `json:"summary"`
	Volumes             int    `json:"volumes"`
	RecoverableVolumes  int    `json:"recoverable_volumes"`
	Versions            int    `json:"versions"`
	RecoverableVersions int    `json:"recoverable_versions"`
	// OldestPoint is the oldest recovery point among the recoverable volumes that may have changed since.
	OldestPoint  *time.Time `json:"oldest_point"`
	LatestBackup *time.Time `json:"latest_backup"`
	// Verified is the last check that all content exists, and FullyRead the end of the last pass over all data.
	Verified  *time.Time `json:"verified"`
	FullyRead *time.Time `json:"fully_read"`
	// Exceptions are the first of ExceptionCount.
	Exceptions     []RecoveryException `json:"exceptions"`
	ExceptionCount int                 `json:"exception_count"`
}

// The values of RecoveryException.Kind.
const (
	ExceptionStore   = "store"
	ExceptionBackup  = "backup"
	ExceptionVolume  = "volume"
	ExceptionVersion = "version"
	ExceptionApp     = "app"
)

// RecoveryException is something that is not recoverable, or is not known to be.
type RecoveryException struct {
	Kind      string `json:"kind"`
	Project   string `json:"project,omitempty"`
	Volume    string `json:"volume,omitempty"`
	Container string `json:"container,omitempty"`
	// Subject names a volume, a version or an app for people.
	Subject string `json:"subject,omitempty"`
	Problem string `json:"problem"`
	Remedy  string `json:"remedy"`
}

// StoreSection is the usage of one part of the content store.
type StoreSection struct {
	Name    string `json:"name"`
	Objects int64  `json:"objects"`
	Bytes   int64  `json:"bytes"`
}

// The values of StoreManager.Sharing.
const (
	StoreShared    = "shared"
	StoreNotShared = "not_shared"
	StoreUnknown   = "unknown" // the manager is down or starting
)

// StoreManager says whether a manager sees the same content store as the one that responded.
type StoreManager struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Sharing string `json:"sharing"`
	// Location is where the manager found a store; otherwise Problem says why it did not.
	Location string `json:"location"`
	Problem  string `json:"problem"`
}

// StoreJob is a verification or migration of the content store.
type StoreJob struct {
	ID      string    `json:"id"`
	Kind    string    `json:"kind"` // verify or migrate
	Manager string    `json:"manager"`
	Started time.Time `json:"started"`
	// Finished is null while the job runs.
	Finished *time.Time `json:"finished"`
	// Destination is that of a migration.
	Destination string `json:"destination"`
	// Objects and Bytes count what has been read so far, and Copied the objects that a migration had to write.
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`
	Copied  int64 `json:"copied"`
	// Problems are the first of the ProblemCount missing or damaged items.
	Problems     []string `json:"problems"`
	ProblemCount int      `json:"problem_count"`
	// Error says why the job failed.
	Error string `json:"error"`
}

// StoreVerifyInput starts a verification.
type StoreVerifyInput struct {
	// Full reads all content instead of only checking that it exists.
	Full bool `json:"full,omitempty"`
}

// StoreMigrateInput starts a migration.
type StoreMigrateInput struct {
	// Destination is a directory or S3 URL. The default is KIOSC_STORE.
	Destination string `json:"destination,omitempty"`
}

// Store checks the content store and returns its status.
func (c *Client) Store(ctx context.Context) (StoreStatus, error) {
	return call[StoreStatus](ctx, c, get("/kioscadmin/api/store"))
}

// VerifyStore starts a verification, or returns the same one if it is running.
func (c *Client) VerifyStore(ctx context.Context, in StoreVerifyInput) (StoreJob, error) {
	return call[StoreJob](ctx, c, post("/kioscadmin/api/store/verify").json(in))
}

// MigrateStore starts a migration, or returns the same one if it is running.
func (c *Client) MigrateStore(ctx context.Context, in StoreMigrateInput) (StoreJob, error) {
	return call[StoreJob](ctx, c, post("/kioscadmin/api/store/migrate").json(in))
}

// StoreJob returns the progress of a job.
func (c *Client) StoreJob(ctx context.Context, id string) (StoreJob, error) {
	return call[StoreJob](ctx, c, get("/kioscadmin/api/store/jobs/{job}", id))
}

// ResetStore replaces a lost content store with the one at KIOSC_STORE.
func (c *Client) ResetStore(ctx context.Context) (StoreStatus, error) {
	return call[StoreStatus](ctx, c, post("/kioscadmin/api/store/reset"))
}
