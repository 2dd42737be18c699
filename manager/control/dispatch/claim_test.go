package dispatch_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/managertest/memory"
)

func TestMemory_SparesAppsWhoseResumptionIsNotReportedYet(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		var low, resumed atomic.Bool
		var lease atomic.Pointer[wire.Lease]
		var all []string
		host := f.Host("d1")
		host.Received = func(msg any) {
			switch m := msg.(type) {
			case *wire.Lease:
				lease.Store(m)
			case *wire.Order:
				if m.Action != "start" && !slices.Contains(lease.Load().Stopping, m.Container) {
					t.Errorf("%s of %s without a claim", m.Action, m.Container)
				}
			}
		}
		host.Ack = func(ack *wire.LeaseAck) {
			if low.Load() {
				ack.Memory.Total = 100 * gib
			}
			if resumed.Load() {
				ack.Resumed = all[1:] // one replica is enough
			}
		}
		host.Connect(f.m1.Manager)
		f.container("single", suspendable)
		f.container("replicas", func(s *spec.Spec) { s.Replicas, s.SuspendAfter = 2, 60 })
		f.onDemand(spec.PerUser, suspendable)
		f.onDemand(spec.Seats, suspendable)
		memory.Pass(time.Second)
		all = append(f.instances("replicas"), "single", "per user", "seats")
		for _, id := range all {
			f.suspend(host, id, time.Hour)
		}
		resumed.Store(true)
		low.Store(true)
		memory.Pass(50 * time.Second)
		require.Equal(t, all, f.active(all...))
		require.Empty(t, lease.Load().Stopping, "the other replica is released")

		resumed.Store(false)
		memory.Pass(time.Minute)
		require.Empty(t, f.active(all...))
		require.Empty(t, lease.Load().Stopping)
	})
}

func TestStopSuspended_KeepsTheClaimWhileTheOutcomeIsUnknown(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		var lease atomic.Pointer[wire.Lease]
		host := f.Host("d1")
		host.Received = func(msg any) {
			if m, ok := msg.(*wire.Lease); ok {
				lease.Store(m)
			}
		}
		host.Connect(f.m1.Manager)
		f.container("c1", suspendable)
		f.suspend(host, "c1", time.Hour)
		unit := &state.Unit{Instances: []state.Instance{*f.read("c1")}}
		_, err := f.m1.StopSuspended(t.Context(), unit, func() (bool, error) {
			return false, fault.New(fault.Unavailable, "timeout")
		})
		require.Error(t, err)
		memory.Pass(30 * time.Second)
		require.Equal(t, []string{"c1"}, lease.Load().Stopping)
		memory.Pass(time.Minute)
		require.Empty(t, lease.Load().Stopping)
	})
}
