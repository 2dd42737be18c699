package volumetransfer_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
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

// brokenDisks are Docker hosts on which a move fails at a file.
type brokenDisks struct{}

func failAtFile[J transfer.Job](context.Context, *transfer.Task, J) (any, error) {
	return nil, errors.New(`"diagnosis.txt": permission denied`)
}

func (brokenDisks) Run(ctx context.Context, _ string, call transfer.Call) error {
	h := make(transfer.Handlers)
	transfer.Handle(h, failAtFile[transfer.SendVolume])
	transfer.Handle(h, failAtFile[transfer.ReceiveVolume])
	manager, agent := net.Pipe()
	var serving sync.WaitGroup
	defer serving.Wait()
	serving.Go(func() { _ = h.Serve(ctx, agent) }) // the call reports the error
	return call.Run(ctx, manager, nil)
}

func TestMove_HidesFileNamesOfPersonalVolumes(t *testing.T) {
	t.Parallel()
	s := managertest.New(t, service.Config{})
	s.Fill()
	s.SetHealth(managertest.Host, state.Ready)
	target := s.AddHost("docker-2")
	controller := volumetransfer.New(volumetransfer.Config{Node: s.Node, Store: s.Node.Store(), Runner: brokenDisks{},
		Logger: slog.New(slog.DiscardHandler)})
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { controller.Run(t.Context()) })
	for name, shown := range map[string]bool{"data": true, "work-" + s.Users["guest"]: false} {
		v, id, now := s.Volume(name), uuid.NewString(), time.Now().UTC()
		s.Do(&state.VolumeTransferRequested{ID: id, Volume: v, Kind: state.TransferMove, To: target, At: now})
		s.Do(&state.VolumeTransferAdvanced{ID: id, Phase: state.TransferCopying, To: target, At: now})
		status := func() string { return s.TransferOf(v).Status.String() }
		require.Eventually(t, func() bool { return strings.Contains(status(), "permission denied") },
			managertest.Patience, 20*time.Millisecond)
		require.Equal(t, shown, strings.Contains(status(), "diagnosis"), status())
	}
}
