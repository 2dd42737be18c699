package managertest

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/agent/volumefs"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/auth"
)

// volumeFiles are the directories on which VolumeHosts runs the jobs of the file browser, with the agent's code.
type volumeFiles struct {
	volumes   map[transfer.Volume]string
	snapshots map[string]string
	// beforeSafety can fail a safety snapshot.
	beforeSafety func() error
}

// Dir returns the directory with a volume's files for the file browser. It is independent of the volume's archive.
func (h *VolumeHosts) Dir(v state.VolumeRef) string {
	return h.dir(transfer.Volume{Project: v.Project, Name: v.Name})
}

func (h *VolumeHosts) dir(v transfer.Volume) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.files.volumes == nil {
		h.files.volumes, h.files.snapshots = make(map[transfer.Volume]string), make(map[string]string)
	}
	if h.files.volumes[v] == "" {
		h.files.volumes[v] = h.Site.T.TempDir()
	}
	return h.files.volumes[v]
}

// StagedDirs counts the staging volumes of the file browser.
func (h *VolumeHosts) StagedDirs() (count int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for v := range h.files.volumes {
		if v.Staging != "" {
			count++
		}
	}
	return count
}

// BeforeSafety sets a function that precedes each safety snapshot, which fails with its error.
func (h *VolumeHosts) BeforeSafety(f func() error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.files.beforeSafety = f
}

func (f *volumeFiles) remove(v transfer.Volume) error {
	defer delete(f.volumes, v)
	return os.RemoveAll(f.volumes[v])
}

func (f *volumeFiles) save(t testing.TB, s *state.Snapshot) {
	if dir := f.volumes[transfer.Volume{Project: s.Volume.Project, Name: s.Volume.Name}]; dir != "" {
		f.snapshots[s.ID] = t.TempDir()
		require.NoError(t, copyTree(dir, f.snapshots[s.ID]))
	}
}

func copyTree(from, to string) error { return exec.Command("cp", "-a", from+"/.", to).Run() }

func (h *VolumeHosts) handleFiles(jobs transfer.Handlers) {
	handleStream(jobs, func(s *transfer.Stream, job transfer.ReadFiles) (result transfer.VolumeResult, _ error) {
		return result, volumefs.Read(s, h.dir(job.Volume), job.Query, job.Content, new(volumefs.Progress))
	})
	handleStream(jobs, func(s *transfer.Stream, job transfer.UploadFiles) (transfer.VolumeResult, error) {
		return volumefs.Upload(h.dir(job.Volume), s, job.Archive, job.MaxBytes, new(volumefs.Progress))
	})
	handleStream(jobs, func(s *transfer.Stream, job transfer.PlaceFiles) (result transfer.VolumeResult, _ error) {
		live := h.dir(transfer.Volume{Project: job.Volume.Project, Name: job.Volume.Name})
		return result, volumefs.Place(s, live, h.dir(job.Volume), job.Placement, new(volumefs.Progress))
	})
}

func handleStream[J transfer.Job](jobs transfer.Handlers,
	run func(*transfer.Stream, J) (transfer.VolumeResult, error)) {
	transfer.Handle(jobs, func(ctx context.Context, t *transfer.Task, job J) (transfer.VolumeResult, error) {
		stream, err := t.Open(ctx)
		if err != nil {
			return transfer.VolumeResult{}, err
		}
		return run(stream, job)
	})
}

func (h *VolumeHosts) snapshotDir(s *state.Snapshot) (string, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if dir := h.files.snapshots[s.ID]; dir != "" {
		return dir, nil
	}
	return "", errors.New("the volume had no directory at the time of the snapshot")
}

// ReadFiles implements volumes.Snapshots.
func (h *VolumeHosts) ReadFiles(_ context.Context, s state.Snapshot, query transfer.FileQuery, content bool,
	w io.Writer) error {
	dir, err := h.snapshotDir(&s)
	if err != nil {
		return err
	}
	return volumefs.Read(w, dir, query, content, new(volumefs.Progress))
}

// RestorePath implements volumes.Snapshots. It stages all files.
func (h *VolumeHosts) RestorePath(_ context.Context, s state.Snapshot, _ []byte, _ string, into transfer.Volume) error {
	dir, err := h.snapshotDir(&s)
	if err != nil {
		return err
	}
	return copyTree(dir, h.dir(into))
}

// TakeSafetyFor implements volumes.Snapshots.
func (h *VolumeHosts) TakeSafetyFor(ctx context.Context, _ auth.Actor, v state.VolumeRef) (state.Snapshot, error) {
	h.mu.Lock()
	before := h.files.beforeSafety
	h.mu.Unlock()
	if before != nil {
		if err := before(); err != nil {
			return state.Snapshot{}, err
		}
	}
	taken, err := h.next(ctx, v, state.SnapshotSafety)
	if err != nil {
		return state.Snapshot{}, err
	}
	_, err = h.Site.Node.Propose(ctx, taken)
	return taken.Snapshot, err
}
