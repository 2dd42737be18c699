package volumetransfer_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/volumetransfer"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
)

// restoringHost is a Docker host whose jobs succeed. downloaded is called once the snapshot is in the staging volume.
type restoringHost struct {
	digestHosts
	volumetransfer.Snapshots
	downloaded func()
	written    bool
}

func (h *restoringHost) Restore(context.Context, state.Snapshot, string, transfer.Volume,
	func(transfer.Progress)) error {
	h.downloaded()
	return nil
}

func (h *restoringHost) Run(_ context.Context, _ string, call transfer.Call) error {
	if _, applies := call.Job.(transfer.ApplyStaging); applies {
		h.written = true
	}
	return nil
}

func TestFailover_WritesOnlyWhileTheVolumeIsLost(t *testing.T) {
	t.Parallel()
	for _, returns := range []bool{false, true} {
		s := managertest.New(t, service.Config{})
		s.Fill()
		s.SetHealth(managertest.Host, state.Ready)
		v := s.Volume("data")
		r := s.Do(&state.SnapshotRepositoryCreated{ID: s.Project, Volume: v}).(state.SnapshotRepository)
		point := state.Snapshot{ID: strings.Repeat("a", 64), Volume: v, Repository: r.ID, Node: managertest.Host, Epoch: 1}
		s.Do(&state.SnapshotTaken{Snapshot: point})
		s.Do(&state.VolumesReported{Node: managertest.Host, Missing: []state.VolumeRef{v}})
		s.Do(&state.VolumeTransferRequested{ID: "t1", Volume: v, Kind: state.TransferRestore, Cause: state.ForFailover,
			Snapshot: point.ID})
		s.Do(&state.VolumeTransferAdvanced{ID: "t1", Phase: state.TransferCopying, To: managertest.Host})
		host := &restoringHost{downloaded: func() {
			if returns {
				s.Do(&state.VolumesReported{Node: managertest.Host, Present: []state.VolumeRef{v}, At: time.Now()})
			}
		}}
		controller := volumetransfer.New(volumetransfer.Config{Node: s.Node, Store: s.Node.Store(), Runner: host,
			Hosts: host, Snapshots: host, Logger: slog.New(slog.DiscardHandler)})
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { controller.Run(ctx) })
		require.Eventually(t, func() bool { return !s.TransferOf(v).EndedAt.IsZero() }, managertest.Patience,
			10*time.Millisecond)
		cancel()
		running.Wait()
		require.Equal(t, !returns, host.written)
		require.Equal(t, !returns, s.TransferOf(v).Phase == state.TransferDone)
	}
}
