package managertest

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/auth"
)

// Volume records that Host has a volume of the project.
func (s *Site) Volume(name string) state.VolumeRef { return s.VolumeOn(Host, name) }

// VolumeOn records that a node has a volume of the project. It is a conflict if another node had it first.
func (s *Site) VolumeOn(node, name string) state.VolumeRef {
	s.T.Helper()
	v := state.VolumeRef{Project: s.Project, Name: name}
	s.Do(&state.VolumesReported{Node: node, Present: []state.VolumeRef{v}, At: time.Now().UTC()})
	return v
}

// AddHost registers a Docker host that is ready, and returns its ID.
func (s *Site) AddHost(name string) string {
	s.T.Helper()
	id := uuid.NewString()
	s.Do(&state.NodeRegistered{Node: state.Node{ID: id, Name: name, Role: state.AgentNode, Version: "test"}})
	s.SetHealth(id, state.Ready)
	return id
}

// SetHealth marks a Docker host as ready or down.
func (s *Site) SetHealth(node string, health state.Health) {
	s.T.Helper()
	s.Do(&state.NodeHealthChanged{Node: node, Health: health, At: time.Now().UTC()})
}

// TransferOf returns a volume's latest transfer.
func (s *Site) TransferOf(v state.VolumeRef) (t state.VolumeTransfer) {
	s.T.Helper()
	s.View(func(tx *state.Tx) (err error) {
		t, err = tx.TransferOf(v)
		return err
	})
	return t
}

// CompleteTransfer advances a volume's transfer to its end, as the leader does. to is used if it has no target yet.
func (s *Site) CompleteTransfer(v state.VolumeRef, to string) {
	s.T.Helper()
	id := s.TransferOf(v).ID
	for _, phase := range []state.TransferPhase{state.TransferCopying, state.TransferSwitching, state.TransferReplacing,
		state.TransferDone} {
		s.Do(&state.VolumeTransferAdvanced{ID: id, Phase: phase, To: to, At: time.Now().UTC()})
	}
}

// VolumeHosts stands in for the agents and for restic. Jobs run over real transfer connections, and a volume's content
// is its archive. Set Site before the first use.
type VolumeHosts struct {
	Site *Site

	mu        sync.Mutex
	archives  map[hostVolume][]byte
	snapshots map[string][]byte
	broken    bool
	stalled   bool
	hold      func(context.Context)
	files     volumeFiles
}

type hostVolume struct {
	node string
	transfer.Volume
}

// KeepDeleted is the retention period of VolumeHosts.
const KeepDeleted = 30 * 24 * time.Hour

// Put sets the content of a volume on a node.
func (h *VolumeHosts) Put(node string, v state.VolumeRef, archive []byte) {
	h.put(hostVolume{node, transfer.Volume{Project: v.Project, Name: v.Name}}, archive)
}

func (h *VolumeHosts) put(v hostVolume, archive []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.archives == nil {
		h.archives = make(map[hostVolume][]byte)
	}
	h.archives[v] = archive
}

// Staged returns the content of all staging volumes by ID.
func (h *VolumeHosts) Staged() map[string][]byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	staged := make(map[string][]byte)
	for v, archive := range h.archives {
		if v.Staging != "" {
			staged[v.Staging] = archive
		}
	}
	return staged
}

// BreakExports has all later exports fail after they have sent their last byte.
func (h *VolumeHosts) BreakExports() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.broken = true
}

// HoldExports has all later exports wait until resume is called or their job ends. began reports each one that waits.
func (h *VolumeHosts) HoldExports() (began <-chan struct{}, resume func()) {
	waiting, resumed := make(chan struct{}, 64), make(chan struct{})
	h.mu.Lock()
	defer h.mu.Unlock()
	h.hold = func(ctx context.Context) {
		select {
		case waiting <- struct{}{}:
		default:
		}
		select {
		case <-resumed:
		case <-ctx.Done():
		}
	}
	return waiting, sync.OnceFunc(func() { close(resumed) })
}

// Run implements transfer.Runner.
func (h *VolumeHosts) Run(ctx context.Context, node string, call transfer.Call) error {
	jobs := make(transfer.Handlers)
	transfer.Handle(jobs, func(ctx context.Context, t *transfer.Task,
		job transfer.ExportVolume) (transfer.VolumeResult, error) {
		h.mu.Lock()
		archive, broken, hold := h.archives[hostVolume{node, job.Volume}], h.broken, h.hold
		h.mu.Unlock()
		if hold != nil {
			hold(ctx)
		}
		stream, err := t.Open(ctx)
		if err == nil {
			_, err = stream.Write(archive)
		}
		if err == nil && (broken || archive == nil) {
			err = errors.New("the disk is unreadable")
		}
		return transfer.VolumeResult{Paused: job.Pause > 0}, err
	})
	transfer.Handle(jobs, func(ctx context.Context, t *transfer.Task,
		job transfer.ImportVolume) (result transfer.VolumeResult, _ error) {
		stream, err := t.Open(ctx)
		if err != nil {
			return result, err
		}
		h.put(hostVolume{node, job.Volume}, nil)
		archive, err := io.ReadAll(stream)
		if job.MaxBytes > 0 && int64(len(archive)) > job.MaxBytes {
			return result, errors.New("the files exceed the limit")
		}
		if err == nil {
			h.put(hostVolume{node, job.Volume}, archive)
		}
		if first, err := tar.NewReader(bytes.NewReader(archive)).Next(); err == nil {
			result.Odd.Note(first.Name)
		}
		return result, err
	})
	transfer.Handle(jobs, func(_ context.Context, _ *transfer.Task, job transfer.RemoveStaging) (int, error) {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.archives, hostVolume{node, job.Volume})
		return 0, h.files.remove(job.Volume)
	})
	h.handleFiles(jobs)
	manager, agent := net.Pipe()
	var serving sync.WaitGroup
	defer serving.Wait()
	serving.Go(func() { _ = jobs.Serve(context.WithoutCancel(ctx), agent) }) // the manager gets the error
	return call.Run(ctx, manager, nil)
}

// Off implements volumes.Snapshots.
func (*VolumeHosts) Off() error { return nil }

// OffOn implements volumes.Snapshots.
func (*VolumeHosts) OffOn(string) error { return nil }

// AutoRestore reports the site's default.
func (*VolumeHosts) AutoRestore() bool { return false }

// KeepDeleted implements volumes.Snapshots.
func (*VolumeHosts) KeepDeleted() time.Duration { return KeepDeleted }

// Take implements volumes.Snapshots.
func (h *VolumeHosts) Take(ctx context.Context, _ auth.Actor, v state.VolumeRef, pause bool,
	e state.Event) (state.Snapshot, error) {
	taken, err := h.next(ctx, v, state.SnapshotManual)
	if err != nil {
		return state.Snapshot{}, err
	}
	taken.Snapshot.Consistent = pause
	recorded, err := state.Record(e, taken)
	if err == nil {
		_, err = h.Site.Node.Propose(ctx, recorded)
	}
	return taken.Snapshot, err
}

// next saves a volume's content, and returns the command that records the snapshot.
func (h *VolumeHosts) next(ctx context.Context, v state.VolumeRef,
	reason state.SnapshotReason) (*state.SnapshotTaken, error) {
	created := &state.SnapshotRepositoryCreated{ID: uuid.NewString(), Volume: v}
	if _, err := h.Site.Node.Propose(ctx, created); err != nil {
		return nil, err
	}
	var record state.Volume
	h.Site.View(func(tx *state.Tx) (err error) {
		record, err = tx.Volume(v)
		return err
	})
	return h.snapshot(state.Snapshot{
		Volume:     v,
		Repository: record.Repository,
		Reason:     reason,
		Node:       record.Host,
		Epoch:      record.Epoch,
	}), nil
}

// Start implements volumes.Snapshots.
func (h *VolumeHosts) Start(ctx context.Context, a auth.Actor, v state.VolumeRef, pause bool,
	e state.Event) (string, error) {
	_, err := h.Take(ctx, a, v, pause, e)
	return "", err
}

// StallDeletions has AwaitFinal return without a final snapshot, as if that took long.
func (h *VolumeHosts) StallDeletions() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stalled = true
}

// AwaitFinal implements volumes.Snapshots.
func (h *VolumeHosts) AwaitFinal(context.Context, state.VolumeRef) {
	h.mu.Lock()
	stalled := h.stalled
	h.mu.Unlock()
	if !stalled {
		h.FinishDeletions()
	}
}

// FinishDeletions takes the final snapshots of deleted volumes, as the leader does.
func (h *VolumeHosts) FinishDeletions() {
	var held []state.VolumeDeletion
	h.Site.View(func(tx *state.Tx) (err error) {
		held, err = tx.HeldVolumeDeletions()
		return err
	})
	for _, d := range held {
		h.Site.Do(h.snapshot(state.Snapshot{
			Volume:     d.Volume,
			Repository: d.Repository,
			Reason:     state.SnapshotFinal,
			Node:       d.Node,
			Epoch:      d.Epoch,
		}))
		h.Site.Do(&state.VolumeDeletionReleased{Node: d.Node, ID: d.ID, Repository: d.Repository})
	}
}

func (h *VolumeHosts) snapshot(s state.Snapshot) *state.SnapshotTaken {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.snapshots == nil {
		h.snapshots = make(map[string][]byte)
	}
	archive := h.archives[hostVolume{s.Node, transfer.Volume{Project: s.Volume.Project, Name: s.Volume.Name}}]
	s.ID, s.Time = fmt.Sprintf("%x", sha256.Sum256([]byte(uuid.NewString()))), time.Now().UTC()
	s.Bytes, h.snapshots[s.ID] = int64(len(archive)), archive
	h.files.save(h.Site.T, &s)
	return &state.SnapshotTaken{Snapshot: s}
}

// Restore implements volumes.Snapshots.
func (h *VolumeHosts) Restore(_ context.Context, s state.Snapshot, node string, into transfer.Volume,
	_ func(transfer.Progress)) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.archives[hostVolume{node, into}] = h.snapshots[s.ID]
	return nil
}

// Erase implements volumes.Snapshots.
func (h *VolumeHosts) Erase(ctx context.Context, v state.VolumeRef) error {
	_, err := h.Site.Node.Propose(ctx, &state.SnapshotsErased{Volume: v})
	return err
}
