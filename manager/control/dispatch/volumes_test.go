package dispatch_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/managertest/memory"
)

var dataVolume = wire.VolumeRef{Project: "p1", Name: "data"}

func mounting(names ...string) func(*spec.Spec) {
	return func(s *spec.Spec) {
		for _, name := range names {
			s.Volumes = append(s.Volumes, spec.VolumeMount{Name: name, Path: "/" + name})
		}
	}
}

// volumeHost registers a host whose agent reports volumes.
func (f *fixture) volumeHost(name string, volumes ...wire.VolumeRef) *memory.Host {
	h := f.Host(name)
	h.Volumes = new(simhost.Volumes)
	for _, r := range volumes {
		h.Volumes.Add(r)
	}
	return h
}

func (f *fixture) connect(h *memory.Host) *memory.Session {
	defer memory.Pass(time.Second)
	return h.Connect(f.m1.Manager)
}

func (f *fixture) actAndWait(id string, actions ...state.Action) {
	for _, a := range actions {
		f.act(id, a)
		memory.Pass(time.Second)
	}
}

func (f *fixture) inventories() {
	_, err := f.m1.Check(f.Context())
	require.NoError(f, err)
	memory.Pass(time.Second)
}

// requireNotified checks the notifications of the project's owner, except those for an app's watchers.
func (f *fixture) requireNotified(want ...state.NoticeKind) {
	f.Helper()
	var kinds []state.NoticeKind
	f.View(func(tx *state.Tx) error {
		all, err := tx.NoticesOf("u1")
		for _, n := range all {
			if !n.Watched {
				kinds = append(kinds, n.Kind)
			}
		}
		return err
	})
	require.Equal(f, want, kinds)
}

func TestVolumes_ConcurrentStartsCreateOne(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1, d2 := f.volumeHost("d1"), f.volumeHost("d2")
		f.connect(d1)
		f.connect(d2)
		f.Do(&state.VolumeRecordsRestored{}) // holds the starts back, so that the leader sees all of them together
		for _, id := range []string{"c1", "c2", "c3"} {
			f.container(id, mounting("data"))
		}
		f.inventories()
		for _, id := range []string{"c1", "c2", "c3"} {
			f.requireOn(d1, id)
		}
		require.False(t, d2.Volumes.Has(dataVolume))
		f.inventories()
		f.requireNotified()
	})
}

func TestVolumes_AfterARestore(t *testing.T) {
	for _, outcome := range []string{"reports", "has an old agent", "is removed"} {
		t.Run("the last host "+outcome, func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				d1, d2 := f.volumeHost("d1"), f.volumeHost("d2", dataVolume)
				f.Do(&state.VolumeRecordsRestored{})
				f.connect(d1)
				f.container("c1", mounting("data"))
				f.container("plain", nil)
				memory.Pass(3 * memory.Grace)
				f.requireOn(d1, "plain")
				text, _ := f.m1.Progress("c1")
				require.Contains(t, text.String(), "report their volumes after the restore: d2.")
				f.actAndWait("plain", state.Delete)

				switch outcome {
				case "is removed":
					_, err := f.m1.Propose(t.Context(), &state.NodeRemoved{Node: "d2"})
					require.ErrorContains(t, err, "has not reported its volumes")
					f.Do(&state.NodeRemoved{Node: "d2", Force: true})
					memory.Pass(time.Second)
					f.requireOn(d1, "c1")
					return
				case "has an old agent":
					d2.Volumes, d2.Resources = nil, func(bool) *wire.Resources {
						return &wire.Resources{Volumes: []wire.DockerVolume{
							{Name: "kiosc-p1-data", Ours: true, Cluster: "memory", Project: "p1", Volume: "data"},
						}}
					}
				}
				f.connect(d2)
				f.requireOn(d2, "c1")
				require.False(t, d1.Volumes.Has(dataVolume))
				f.inventories()
				f.requireNotified()
			})
		})
	}
}

func TestVolumes_ReportCannotTakeOver(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		home := f.volumeHost("d2")
		session := f.connect(home)
		f.made("c1", mounting("data"))
		f.actAndWait("c1", state.Start, state.Stop)
		session.Close()
		memory.Pass(3 * memory.Grace)

		other := f.volumeHost("d1", dataVolume)
		f.connect(other)
		f.inventories()
		f.actAndWait("c1", state.Start)
		require.False(t, other.Has("c1"), "not even while the home is down")
		f.connect(home)
		f.requireOn(home, "c1")
		f.requireNotified(state.NoticeVolumeCopy)

		f.actAndWait("c1", state.Stop)
		home.Volumes.Remove(dataVolume)
		f.inventories()
		f.actAndWait("c1", state.Start)
		f.requireOn(other, "c1")
		f.requireNotified(state.NoticeVolumeCopy, state.NoticeVolumeFound)
	})
}

func TestVolumes_RemovedOutsideKiosc(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.volumeHost("d1")
		f.connect(d1)
		f.made("c1", mounting("data"))
		f.actAndWait("c1", state.Start, state.Stop)
		d1.Volumes.Remove(dataVolume)
		f.actAndWait("c1", state.Start, state.Stop)
		f.requireNotified(state.NoticeVolumeReplaced)
		require.Contains(t, f.log("c1"),
			"The volume Mice / data was lost and has been replaced with an empty one on the Docker host d1.")

		d1.Volumes.Remove(dataVolume)
		f.inventories()
		f.inventories()
		f.actAndWait("c1", state.Start)
		f.inventories()
		f.requireNotified(state.NoticeVolumeReplaced, state.NoticeVolumeLost, state.NoticeVolumeReplaced)
	})
}

func TestVolumes_PartlyOverwrittenIsNotMounted(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.m1.stop()
		f.m1 = f.manager("m2", func(cfg *dispatch.Config) { cfg.Transfers = cfg.Agents.(transfer.Runner) })
		f.m1.lead()
		d1 := f.volumeHost("d1")
		session := f.connect(d1)
		f.made("c1", mounting("data"))
		f.actAndWait("c1", state.Start, state.Stop)
		session.Close()
		memory.Pass(time.Second)
		f.Do(&state.VolumeTransferRequested{ID: "t1", Volume: state.VolumeRef(dataVolume), Kind: state.TransferImport,
			To: "d1", At: time.Now()})
		for _, phase := range []state.TransferPhase{state.TransferCopying, state.TransferSwitching,
			state.TransferReplacing} {
			require.Equal(t, true, f.Do(&state.VolumeTransferAdvanced{ID: "t1", Phase: phase, At: time.Now()}))
			memory.Pass(time.Millisecond)
		}
		f.actAndWait("c1", state.Start)
		memory.Pass(3 * memory.Grace) // the transfer fails with its host
		f.connect(d1)
		memory.Pass(5 * time.Second)
		require.Contains(t, f.log("c1"), "The volume data may be partly overwritten, because a restore or an import has "+
			"failed. Restore, import or delete it.")
	})
}

func TestVolumes_HostJoinsAgain(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.connect(f.volumeHost("d1"))
		f.made("c1", mounting("data"))
		f.actAndWait("c1", state.Start, state.Stop)
		f.connect(f.volumeHost("d2"))
		f.Do(&state.NodeRemoved{Node: "d1", Force: true})
		again := f.volumeHost("d3", dataVolume)
		f.connect(again)
		f.actAndWait("c1", state.Start)
		f.requireOn(again, "c1")
		f.requireNotified(state.NoticeVolumeLost, state.NoticeVolumeFound)
	})
}

func TestVolumes_DeletedWhileTheHostIsDown(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.volumeHost("d1")
		var orders []string
		session := f.connect(d1)
		f.made("c1", mounting("data"))
		f.actAndWait("c1", state.Start, state.Stop)
		session.Close()
		memory.Pass(3 * memory.Grace)
		f.Do(&state.FinalSnapshotsSet{Off: true})
		f.actAndWait("c1", state.Delete)
		f.container("c2", mounting("data"))
		memory.Pass(time.Second)

		d1.Ordered = func(o *wire.Order) { orders = append(orders, o.Action+" "+o.Spec.Volumes[0].Name) }
		f.connect(d1)
		f.inventories()
		require.Equal(t, []string{"delete data", "start data"}, orders, "the new container gets a new volume")
		f.requireOn(d1, "c2")
		f.requireNotified()
	})
}

func TestVolumes_PersonalOneNamedByASharedContainer(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		const bob = "0e2c8a1e-6d1f-4d55-8f0e-2f1f1f1f1f1f"
		d1 := f.volumeHost("d1")
		session := f.connect(d1)
		f.container("running", mounting("data", "w-"+bob))
		memory.Pass(time.Second)
		session.Close()
		memory.Pass(time.Second)
		f.container("starting", mounting("w-"+bob))
		// Only now is the volume personal, which leaves the containers as an earlier release would have.
		f.Do(&state.UserCreated{User: state.User{ID: bob, Name: "bob", Active: true}})
		f.connect(d1)
		require.Equal(t, state.Exited, f.read("running").Status.State)
		require.Contains(t, f.read("starting").Status.Reason, "is personal")
		require.False(t, d1.Has("starting"))

		f.Do(&state.FinalSnapshotsSet{Off: true})
		f.actAndWait("starting", state.Delete)
		f.actAndWait("running", state.Delete)
		require.False(t, d1.Volumes.Has(dataVolume))
		require.True(t, d1.Volumes.Has(wire.VolumeRef{Project: "p1", Name: "w-" + bob}))
	})
}

func TestVolumes_DeletionOnADeadHostBlocksNoOther(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Do(&state.FinalSnapshotsSet{Off: true})
		session := f.connect(f.volumeHost("d1"))
		f.made("c1", mounting("data"))
		f.actAndWait("c1", state.Start, state.Stop)
		d2 := f.volumeHost("d2")
		f.connect(d2)
		session.Close()
		memory.Pass(3 * memory.Grace)
		f.actAndWait("c1", state.Delete)
		for _, id := range []string{"c2", "c3", "c4"} {
			f.made(id, mounting("data"))
			f.actAndWait(id, state.Start)
			f.requireOn(d2, id)
			f.actAndWait(id, state.Delete)
		}
	})
}

func TestVolumes_FailedDeletionIsRetried(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Do(&state.FinalSnapshotsSet{Off: true})
		var attempts atomic.Int32
		d1 := f.volumeHost("d1", dataVolume)
		d1.Fails = func(o *wire.Order) string {
			if o.Action == "delete" && attempts.Add(1) <= 3 {
				return "device or resource busy"
			}
			return ""
		}
		f.connect(d1)
		f.Do(&state.VolumeDeleted{Volume: state.VolumeRef(dataVolume)})
		memory.Pass(35 * time.Second)
		f.inventories()
		require.EqualValues(t, 3, attempts.Load(), "immediately, and after 10 and 20 more seconds")
		require.True(t, d1.Volumes.Has(dataVolume))
		require.Contains(t, fmt.Sprint(msg.Strings(f.m1.Warnings()["d1"])), "data was: device or resource busy")
		f.View(func(tx *state.Tx) error {
			v, err := tx.Volume(state.VolumeRef(dataVolume))
			require.Empty(t, v.Host, "the inventory does not bring it back")
			return err
		})

		f.container("c1", mounting("data"))
		memory.Pass(time.Second)
		require.False(t, d1.Has("c1"), "a new volume must not get the deleted files")
		memory.Pass(time.Minute)
		require.EqualValues(t, 4, attempts.Load())
		f.requireOn(d1, "c1")
		require.Empty(t, f.m1.Warnings()["d1"])
	})
}

func TestVolumes_AvoidAHostThatCannotDeleteAnEarlierOne(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		var target atomic.Value
		f.Refuse(func(c state.Command) error { // the simulated hosts copy nothing
			if advanced, ok := c.(*state.VolumeTransferAdvanced); ok {
				target.Store(advanced.To)
				return errors.New("not now")
			}
			return nil
		})
		f.m1.stop()
		f.m1 = f.manager("m2", func(cfg *dispatch.Config) { cfg.Transfers = noTransfers{} })
		f.m1.lead()
		f.Do(&state.FinalSnapshotsSet{Off: true})
		d1, d2, d3 := f.volumeHost("d1", dataVolume), f.volumeHost("d2"), f.volumeHost("d3")
		d1.SupportsBundles, d2.SupportsBundles, d3.SupportsBundles = true, true, true
		d1.Fails = func(o *wire.Order) string { return map[string]string{"delete": "read-only file system"}[o.Action] }
		f.connect(d1)
		f.connect(d2)
		volume := state.VolumeRef(dataVolume)
		f.Do(&state.VolumeDeleted{Volume: volume})
		f.made("c1", mounting("data"))
		f.actAndWait("c1", state.Start)
		f.requireOn(d2, "c1")

		f.Do(&state.VolumeTransferRequested{ID: "t1", Volume: volume, Kind: state.TransferMove, At: time.Now().UTC()})
		memory.Pass(5 * time.Minute)
		require.Nil(t, target.Load())
		f.View(func(tx *state.Tx) error {
			move, err := tx.TransferOf(volume)
			require.Equal(t, state.TransferQueued, move.Phase)
			require.Equal(t, "Waiting for d1 to delete an earlier copy of the volume.", move.Status.String())
			return err
		})
		f.connect(d3)
		memory.Pass(time.Minute)
		require.Equal(t, "d3", target.Load())
	})
}

func TestVolumes_AnotherEngineWithoutThem(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.volumeHost("d1", dataVolume)
		f.connect(d1).Close()
		d1.Engine = "another"
		d1.Volumes.Remove(dataVolume)
		f.connect(d1)
		f.container("c1", mounting("data"))
		memory.Pass(memory.Grace / 2)
		require.False(t, d1.Has("c1"), "it may be a copy of the agent")
		f.requireNotified()
		memory.Pass(memory.Grace)
		f.requireOn(d1, "c1")
		f.requireNotified(state.NoticeVolumeLost, state.NoticeVolumeReplaced)
	})
}

func TestVolumes_OnDifferentHosts(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.connect(f.volumeHost("d1", dataVolume))
		f.connect(f.volumeHost("d2", wire.VolumeRef{Project: "p1", Name: "work"}))
		f.container("c1", mounting("data", "work"))
		memory.Pass(time.Second)
		text, _ := f.m1.Progress("c1")
		require.Contains(t, text.String(), "volumes are on different Docker hosts: d1, d2.")
	})
}
