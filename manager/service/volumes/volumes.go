// Package volumes implements the use cases for volumes: listing, snapshots, restores, moves, export, import, single
// files, conflicts and deletion. The leader executes the transfers that it requests.
//
// Invariants:
//   - The files of a personal volume, of its snapshots and of its conflicts go only to its user, or back into the same
//     volume. No role changes that, and neither does the admin socket.
//   - Nothing is exported before its timeline event is stored, and a failed export never ends like a complete one.
//   - An import changes a volume only after the whole archive is in a staging volume. The same holds for an upload
//     and for the restore of a path, which replace nothing before its safety snapshot is stored.
//   - No error or log line of the file browser has a path, and no event has one of a personal volume.
package volumes

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/limiter"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/auth"
	"kiosc/manager/service/site"
	"kiosc/manager/service/timeline"
)

// Snapshots takes and reads snapshots; *snapshots.Controller is one. Its errors are user-facing.
type Snapshots interface {
	Off() error
	OffOn(node string) error
	KeepDeleted() time.Duration
	// Take adds e to the timeline, with the outcome.
	Take(ctx context.Context, a auth.Actor, v state.VolumeRef, pause bool, e state.Event) (state.Snapshot, error)
	// Start is Take without the wait. It returns the ID of an operation, or none if the snapshot is complete.
	Start(ctx context.Context, a auth.Actor, v state.VolumeRef, pause bool, e state.Event) (string, error)
	Restore(ctx context.Context, s state.Snapshot, node string, into transfer.Volume,
		progress func(transfer.Progress)) error
	// ReadFiles writes what transfer.ReadFiles would for a snapshot.
	ReadFiles(ctx context.Context, s state.Snapshot, query transfer.FileQuery, content bool, w io.Writer) error
	RestorePath(ctx context.Context, s state.Snapshot, path []byte, node string, into transfer.Volume) error
	// TakeSafetyFor takes a snapshot of files that the actor is about to overwrite.
	TakeSafetyFor(ctx context.Context, a auth.Actor, v state.VolumeRef) (state.Snapshot, error)
	Erase(ctx context.Context, v state.VolumeRef) error
	// AwaitFinal waits a few seconds for the final snapshot of a deleted volume, unless that fails.
	AwaitFinal(ctx context.Context, v state.VolumeRef)
}

// Config holds the dependencies of a Service.
type Config struct {
	Node     *consensus.Node
	Timeline *timeline.Timeline
	Site     *site.Service
	// Cluster reports the free disk space of hosts. It is optional.
	Cluster site.Cluster
	// Runner and Snapshots are nil in tests without Docker hosts.
	Runner    transfer.Runner
	Snapshots Snapshots
	Logger    *slog.Logger
}

// Service is safe for concurrent use.
type Service struct {
	cfg     Config
	store   *state.Store
	streams *limiter.Limiter // exports and imports, by user ID
	// snapshotReads are the listings and downloads of files in snapshots, by user ID.
	snapshotReads *limiter.Limiter
}

// New returns a Service.
func New(cfg Config) *Service {
	if cfg.Runner == nil {
		cfg.Runner = noHosts{}
	}
	if cfg.Snapshots == nil {
		cfg.Snapshots = noHosts{}
	}
	return &Service{
		cfg:           cfg,
		store:         cfg.Node.Store(),
		streams:       limiter.NewFair(maxStreams, maxUserStreams),
		snapshotReads: limiter.NewFair(maxSnapshotReads, maxUserSnapshotReads),
	}
}

// event returns a timeline event whose description names {volume}. Guests do not see those of personal volumes.
func event(a auth.Actor, v *Volume, name string, description msg.Text) state.Event {
	project := v.Project
	if v.ProjectTitle == "" {
		project = ""
	}
	e := timeline.NewEvent(a, timeline.AppVolumes, project, name, description,
		state.EventObject{Label: "volume", Name: v.Name, Model: "Volume", ID: v.Name})
	if e.Classified = v.Personal(); e.Classified {
		e.Extra = map[string]string{"owner": v.Owner.Name}
	}
	return e
}

// hostError makes the failure of a job user-facing.
func hostError(host string, err error) error {
	if _, known := errors.AsType[*fault.Error](err); known || err == nil {
		return err
	}
	code := fault.Unavailable
	if _, reported := errors.AsType[*transfer.Failure](err); reported || errors.Is(err, transfer.ErrUnsupported) {
		code = fault.Conflict
	}
	return fault.New(code, msg.New("The transfer with the Docker host %s failed: %s", host, msg.OfError(err)))
}

// noHosts is the default for services without agents.
type noHosts struct{}

var errNoSnapshots = fault.New(fault.Conflict, "Snapshots are disabled.")

func (noHosts) Run(context.Context, string, transfer.Call) error { return transfer.ErrUnsupported }
func (noHosts) Off() error                                       { return errNoSnapshots }
func (noHosts) OffOn(string) error                               { return errNoSnapshots }
func (noHosts) KeepDeleted() time.Duration                       { return 0 }
func (noHosts) Erase(context.Context, state.VolumeRef) error     { return nil }
func (noHosts) AwaitFinal(context.Context, state.VolumeRef)      {}

func (noHosts) Take(context.Context, auth.Actor, state.VolumeRef, bool, state.Event) (state.Snapshot, error) {
	return state.Snapshot{}, errNoSnapshots
}

func (noHosts) Start(context.Context, auth.Actor, state.VolumeRef, bool, state.Event) (string, error) {
	return "", errNoSnapshots
}

func (noHosts) ReadFiles(context.Context, state.Snapshot, transfer.FileQuery, bool, io.Writer) error {
	return errNoSnapshots
}

func (noHosts) RestorePath(context.Context, state.Snapshot, []byte, string, transfer.Volume) error {
	return errNoSnapshots
}

func (noHosts) TakeSafetyFor(context.Context, auth.Actor, state.VolumeRef) (state.Snapshot, error) {
	return state.Snapshot{}, errNoSnapshots
}

func (noHosts) Restore(context.Context, state.Snapshot, string, transfer.Volume, func(transfer.Progress)) error {
	return errNoSnapshots
}
