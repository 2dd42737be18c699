package volumetransfer_test

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/volumetransfer"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
)

// digestHosts are Docker hosts whose jobs succeed and report these digests.
type digestHosts struct {
	volumetransfer.Hosts
	sent, received string
}

func reportDigest[J transfer.Job](h transfer.Handlers, digest string) {
	transfer.Handle(h, func(ctx context.Context, task *transfer.Task, _ J) (transfer.VolumeResult, error) {
		_, err := task.Open(ctx)
		return transfer.VolumeResult{Digest: digest}, err
	})
}

func (d digestHosts) Run(ctx context.Context, _ string, call transfer.Call) error {
	h := make(transfer.Handlers)
	reportDigest[transfer.SendVolume](h, d.sent)
	reportDigest[transfer.ReceiveVolume](h, d.received)
	manager, agent := net.Pipe()
	var serving sync.WaitGroup
	defer serving.Wait()
	serving.Go(func() { _ = h.Serve(ctx, agent) }) // the call reports the error
	return call.Run(ctx, manager, nil)
}

func (digestHosts) AwaitVolumes(context.Context, string, []state.VolumeRef) error { return nil }

func TestMove_CommitsOnlyEqualDigests(t *testing.T) {
	t.Parallel()
	for name, one := range map[string]struct {
		hosts digestHosts
		want  state.TransferPhase
	}{
		"equal":     {digestHosts{sent: "a", received: "a"}, state.TransferDone},
		"different": {digestHosts{sent: "a", received: "b"}, state.TransferFailed},
		"missing":   {digestHosts{}, state.TransferFailed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := managertest.New(t, service.Config{})
			s.Fill()
			s.SetHealth(managertest.Host, state.Ready)
			v, id := s.Volume("unused"), uuid.NewString()
			s.Do(&state.VolumeTransferRequested{ID: id, Volume: v, Kind: state.TransferMove, To: s.AddHost("docker-2")})
			s.Do(&state.VolumeTransferAdvanced{ID: id, Phase: state.TransferCopying})
			controller := volumetransfer.New(volumetransfer.Config{Node: s.Node, Store: s.Node.Store(),
				Runner: one.hosts, Hosts: one.hosts, Logger: slog.New(slog.DiscardHandler)})
			var running sync.WaitGroup
			t.Cleanup(running.Wait)
			running.Go(func() { controller.Run(t.Context()) })
			require.Eventually(t, func() bool { return !s.TransferOf(v).EndedAt.IsZero() }, managertest.Patience,
				10*time.Millisecond)
			ended := s.TransferOf(v)
			require.Equal(t, one.want, ended.Phase, ended.Status.String())
			if one.want == state.TransferFailed {
				require.Contains(t, ended.Status.String(), "differs from the original")
			}
		})
	}
}
