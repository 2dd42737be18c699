package client

import (
	"context"
	"io"
	"time"
)

// VolumeStatus is the condition of a volume.
type VolumeStatus string

// The conditions. Newer managers may add others.
const (
	VolumeAvailable VolumeStatus = "available" // no instance runs with it
	VolumeInUse     VolumeStatus = "in_use"
	VolumeHostDown  VolumeStatus = "host_down"
	VolumeLost      VolumeStatus = "lost"    // its host was removed, or no longer has it
	VolumeDeleted   VolumeStatus = "deleted" // see RecoverableUntil and Kept
	// VolumeNotCreated is a new volume whose import is in progress or has failed.
	VolumeNotCreated VolumeStatus = "not_created"
)

// Volume is persistent storage on a Docker host. Methods identify it by its project's UUID and its name.
type Volume struct {
	Name         string `json:"name"`
	Project      string `json:"project"`
	ProjectTitle string `json:"project_title"` // empty for a deleted project
	// FormerProjectTitle is set for a deleted volume of a deleted project.
	FormerProjectTitle string       `json:"former_project_title,omitempty"`
	Personal           bool         `json:"personal"`
	Owner              string       `json:"owner"`    // user name, for a personal volume
	OwnerID            string       `json:"owner_id"` // the part of the name that {user} stands for
	Status             VolumeStatus `json:"status"`
	Host               string       `json:"host"`
	Size               *int64       `json:"size_bytes"`  // nil until it is measured
	Limit              int64        `json:"limit_bytes"` // 0 for none
	Containers         []string     `json:"containers"`  // titles

	// RecoveryPoint is the snapshot that a failover or a restore without an ID uses. It need not be the newest one.
	// LatestSnapshot is its earlier name.
	RecoveryPoint  *VolumeSnapshot `json:"recovery_point"`
	LatestSnapshot *VolumeSnapshot `json:"latest_snapshot"`
	// RecoveryWarning says why the recovery point does not stand for the current files.
	RecoveryWarning string `json:"recovery_warning,omitempty"`
	// Unprotected means that damage in the content store affects, or may affect, the newest recovery point.
	Unprotected bool `json:"unprotected,omitempty"`
	// AwaitsSnapshot means that restored or imported files are about to get their first snapshot.
	AwaitsSnapshot bool `json:"awaits_snapshot,omitempty"`
	// FinalSnapshot means that deleting the volume would take a snapshot first.
	FinalSnapshot bool `json:"final_snapshot"`
	// Kept are the hosts that keep the files of a deleted volume with this name until it has its final snapshot. They
	// can be exported and discarded like conflicts. KeptProblem says why the last attempt has failed.
	Kept        []VolumeConflict `json:"kept,omitempty"`
	KeptProblem string           `json:"kept_problem,omitempty"`
	// SnapshotProblem says why snapshots are off, or why the last attempt failed.
	SnapshotProblem  string     `json:"snapshot_problem,omitempty"`
	RecoverableUntil *time.Time `json:"recoverable_until"` // for a deleted volume whose files are saved

	Conflicts []VolumeConflict `json:"conflicts"`
	// ReviewWarning says why it is unclear which copy is the newest, after the restore of a backup. AwaitsDecision
	// means that the volume's apps do not start until a user chooses a copy, or restores or imports files.
	ReviewWarning  string `json:"review_warning,omitempty"`
	AwaitsDecision bool   `json:"awaits_decision,omitempty"`

	Transfer *VolumeTransfer `json:"transfer"` // the current or last one
	// CannotMove says why the volume cannot leave a host that is being drained. Stays means that a drain does not
	// wait for it, because the cluster has no means to move it.
	CannotMove string `json:"cannot_move,omitempty"`
	Stays      bool   `json:"stays,omitempty"`
	// Snapshots are sorted newest first. Lists omit them.
	Snapshots []VolumeSnapshot `json:"snapshots,omitempty"`
}

// VolumeSnapshot is a snapshot of a volume.
type VolumeSnapshot struct {
	ID         string    `json:"id"` // methods also accept its first eight characters
	Time       time.Time `json:"time"`
	Reason     string    `json:"reason"` // scheduled, stopped, manual, restored, repair, safety or final
	Files      int64     `json:"files"`
	Size       int64     `json:"size_bytes"`
	Consistent bool      `json:"consistent"` // no file changed meanwhile
	// OfDeleted marks a snapshot of an earlier volume with this name.
	OfDeleted bool `json:"of_deleted_volume"`
	// Damaged means that a verification could not read the snapshot.
	Damaged bool `json:"damaged,omitempty"`
	// Omitted counts the paths that an incomplete snapshot lacks. Omission names the first ones with the causes, if
	// the caller may read the volume.
	Omitted  int    `json:"omitted_paths,omitempty"`
	Omission string `json:"omission,omitempty"`
	// KeptUntil is set if the volume lost most of its files after this snapshot.
	KeptUntil *time.Time `json:"kept_until,omitempty"`
}

// VolumeConflict is a copy of a volume on another Docker host, which no app uses.
type VolumeConflict struct {
	Host      string `json:"host"`
	HostID    string `json:"host_id"`
	Reachable bool   `json:"reachable"`
}

// VolumeTransfer is a move, a restore or an import.
type VolumeTransfer struct {
	ID      string    `json:"id"`
	Kind    string    `json:"kind"`    // move, restore or import
	Outcome string    `json:"outcome"` // pending, succeeded, failed or canceled
	Step    string    `json:"step"`    // for people
	From    string    `json:"from,omitempty"`
	To      string    `json:"to,omitempty"`
	Done    int64     `json:"done_bytes"`
	Total   int64     `json:"total_bytes"`     // 0 if unknown
	Error   string    `json:"error,omitempty"` // while pending, that of the previous attempt
	Started time.Time `json:"started"`
	Warning string    `json:"warning,omitempty"` // about file names, in the response to an import
}

// OutcomeCanceled is the outcome of a canceled VolumeTransfer.
const OutcomeCanceled = "canceled"

// VolumeFilter selects volumes. The zero value selects all existing ones that the caller may see.
type VolumeFilter struct {
	Project string
	Host    string // name or ID; for administrators
	Mine    bool   // only the caller's personal volumes
	Deleted bool   // include deleted volumes that can be recovered
}

// SnapshotInput holds the options of a snapshot.
type SnapshotInput struct {
	Pause bool `json:"pause"` // pause the apps meanwhile
}

// RestoreVolumeInput selects a snapshot. The default is the recovery point.
type RestoreVolumeInput struct {
	Snapshot string `json:"snapshot,omitempty"`
	Host     string `json:"host,omitempty"` // for administrators, if the volume has no working host
}

// MoveVolumeInput selects the target of a move. By default, Kiosc chooses one.
type MoveVolumeInput struct {
	Host string `json:"host,omitempty"`
}

// ExportVolumeInput selects a snapshot or a conflict instead of the current files.
type ExportVolumeInput struct {
	Snapshot string `json:"snapshot,omitempty"`
	Conflict string `json:"conflict,omitempty"` // name or ID of its host
}

// ImportVolumeInput holds the options of an import into a volume.
type ImportVolumeInput struct {
	Replace bool `json:"replace"` // required if the volume exists
}

// VolumeFate says what deleting a container does to one of its volumes.
type VolumeFate struct {
	Name string `json:"name"`
	Fate string `json:"fate"` // final_snapshot, deleted or kept
}

// The values of VolumeFate.Fate.
const (
	FateFinalSnapshot = "final_snapshot" // deleted once it has a final snapshot
	FateDeleted       = "deleted"        // deleted without one
	FateKept          = "kept"
)

// VolumeRemoval is the result of deleting a volume. It is zero if the volume cannot be recovered.
type VolumeRemoval struct {
	Snapshot         *VolumeSnapshot `json:"snapshot"`          // the recovery point so far
	RecoverableUntil *time.Time      `json:"recoverable_until"` // nil while Kept is set
	// Kept means that the host keeps the files, because the final snapshot is not complete. Problem says why it failed.
	Kept    bool   `json:"kept,omitempty"`
	Problem string `json:"problem,omitempty"`
}

// EraseVolumesInput confirms an erasure. Without Erase, the volumes are only listed.
type EraseVolumesInput struct {
	Erase bool `json:"erase"`
}

// snapshotTime is how long a request may wait for a snapshot to be taken or read.
const snapshotTime = 24 * time.Hour

// Volumes lists volumes, sorted by project and name.
func (c *Client) Volumes(ctx context.Context, f VolumeFilter) ([]Volume, error) {
	return call[[]Volume](ctx, c, get("/volumes/api/list").param("project", f.Project).param("host", f.Host).
		param("mine", f.Mine).param("deleted", f.Deleted))
}

// Volume returns a volume with its snapshots.
func (c *Client) Volume(ctx context.Context, project, volume string) (Volume, error) {
	return call[Volume](ctx, c, get("/volumes/api/detail/{project}/{volume}", project, volume))
}

// SnapshotVolume takes a snapshot and waits for it.
func (c *Client) SnapshotVolume(ctx context.Context, project, volume string, in SnapshotInput) (VolumeSnapshot, error) {
	r := post("/volumes/api/snapshot/{project}/{volume}", project, volume).json(in)
	r.extraTime = snapshotTime
	return call[VolumeSnapshot](ctx, c, r)
}

// RestoreVolume starts replacing a volume's files with a snapshot. It also recovers a deleted volume.
func (c *Client) RestoreVolume(ctx context.Context, project, volume string,
	in RestoreVolumeInput) (VolumeTransfer, error) {
	return call[VolumeTransfer](ctx, c, post("/volumes/api/restore/{project}/{volume}", project, volume).json(in))
}

// MoveVolume starts moving a volume to another Docker host.
func (c *Client) MoveVolume(ctx context.Context, project, volume string, in MoveVolumeInput) (VolumeTransfer, error) {
	return call[VolumeTransfer](ctx, c, post("/volumes/api/move/{project}/{volume}", project, volume).json(in))
}

// ExportVolume streams a volume as a tar archive. The archive is complete only if reading ends with io.EOF. The caller
// must close the stream.
func (c *Client) ExportVolume(ctx context.Context, project, volume string,
	in ExportVolumeInput) (io.ReadCloser, error) {
	r := post("/volumes/api/export/{project}/{volume}", project, volume).json(in)
	r.extraTime = snapshotTime
	return c.download(ctx, r)
}

// ImportVolume uploads a tar archive, and starts replacing the volume's files with it.
func (c *Client) ImportVolume(ctx context.Context, project, volume string, in ImportVolumeInput,
	archive io.Reader) (VolumeTransfer, error) {
	r := post("/volumes/api/import/{project}/{volume}", project, volume).form(in, "volume.tar", archive)
	r.extraTime = 15 * time.Minute // the host writes the files to disk before it responds
	return upload[VolumeTransfer](ctx, c, r)
}

// VolumeTransfer returns the current or last transfer of a volume, which may not exist yet.
func (c *Client) VolumeTransfer(ctx context.Context, project, volume string) (VolumeTransfer, error) {
	return call[VolumeTransfer](ctx, c, get("/volumes/api/transfer/{project}/{volume}", project, volume))
}

// CancelVolumeTransfer cancels a move, a restore or an import that has not changed the volume yet.
func (c *Client) CancelVolumeTransfer(ctx context.Context, project, volume string) error {
	return c.exec(ctx, del("/volumes/api/transfer/{project}/{volume}", project, volume))
}

// DeleteVolume deletes a volume that no instance runs with.
func (c *Client) DeleteVolume(ctx context.Context, project, volume string) (VolumeRemoval, error) {
	r := del("/volumes/api/delete/{project}/{volume}", project, volume)
	r.extraTime = snapshotTime
	return call[VolumeRemoval](ctx, c, r)
}

// DiscardVolumeConflict deletes the copy of a volume on a host, which is given by name or ID.
func (c *Client) DiscardVolumeConflict(ctx context.Context, project, volume, host string) error {
	return c.exec(ctx, del("/volumes/api/conflict/{project}/{volume}/{host}", project, volume, host))
}

// UseVolumeCopy makes the copy of a volume on a host, which is given by name or ID, the current one. The former one
// becomes a conflict.
func (c *Client) UseVolumeCopy(ctx context.Context, project, volume, host string) error {
	return c.exec(ctx, post("/volumes/api/use/{project}/{volume}/{host}", project, volume, host))
}

// EraseVolumes permanently deletes the personal volumes, conflicts and snapshots of a deactivated user, who is given by
// name or ID. It returns the volumes as they were.
func (c *Client) EraseVolumes(ctx context.Context, user string, in EraseVolumesInput) ([]Volume, error) {
	r := post("/volumes/api/erase/{user}", user).json(in)
	r.extraTime = time.Hour
	return call[[]Volume](ctx, c, r)
}
