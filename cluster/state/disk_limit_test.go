package state_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

var dataVolume = state.VolumeRef{Project: "p1", Name: "data"}

// diskFixture has the container c1 with the volume data. The site's default limits are 100 MiB.
type diskFixture struct {
	*fixture
	starts int
}

func newDiskFixture(t *testing.T) *diskFixture {
	f := &diskFixture{fixture: newVolumeFixture(t)}
	limit := state.SizeLimit{Default: 100 << 20}
	f.must(&state.QuotaSet{Quota: state.Quota{Volume: limit, Layer: limit}})
	f.must(&state.ContainerCreated{Container: withVolumes("c1", "data", "/data")})
	f.run()
	return f
}

func (f *diskFixture) run() {
	f.starts++
	f.start("c1", f.user().DockerID)
}

func (f *diskFixture) user() state.DiskUser {
	return state.DiskUser{Instance: "c1", DockerID: fmt.Sprint("d", f.starts)}
}

func (f *diskFixture) primary() *state.Instance {
	c, _ := f.container("c1")
	return c.Primary
}

// report commits what the leader would, and reports whether there was anything.
func (f *diskFixture) report(c *state.SizesMeasured) bool {
	c.At = t0
	for i := range c.Samples {
		c.Samples[i].At = t0
	}
	require.NoError(f, f.store.View(c.KeepNews))
	f.must(c)
	return len(c.Samples) > 0
}

func (f *diskFixture) measure(volume state.VolumeRef, mib float64, users ...state.DiskUser) bool {
	sample := state.SizeSample{Volume: volume, Users: users, Bytes: int64(mib * (1 << 20))}
	return f.report(&state.SizesMeasured{Node: "n1", Samples: []state.SizeSample{sample}})
}

func (f *diskFixture) finishStop() {
	f.Helper()
	in := f.primary()
	require.True(f, in.Status.Pending() && in.StoppedForDisk())
	f.must(&state.ContainerReported{Container: "c1", Node: "n1", Generation: in.Status.Generation, Seq: 1, Done: true,
		State: state.Exited, DockerID: in.DockerID, Time: t0})
}

func (f *diskFixture) size(r state.VolumeRef) (size state.DiskSize) {
	require.NoError(f, f.store.View(func(tx *state.Tx) error {
		v, err := tx.Volumes().Describe(r)
		require.NoError(f, err)
		size, err = tx.Volumes().Size(&v)
		return err
	}))
	return size
}

func (f *diskFixture) maxFileSize() (size *int64, err error) {
	in := f.primary()
	err = f.store.View(func(tx *state.Tx) (err error) {
		size, err = tx.MaxFileSize(in)
		return err
	})
	return size, err
}

func (f *diskFixture) noticeKinds(user string) (kinds []state.NoticeKind) {
	require.NoError(f, f.store.View(func(tx *state.Tx) error {
		all, err := tx.NoticesOf(user)
		for _, n := range all {
			kinds = append(kinds, n.Kind)
		}
		return err
	}))
	return kinds
}

func TestDiskLimit_Precedence(t *testing.T) {
	f := newDiskFixture(t)
	require.Equal(t, state.DiskSize{Limit: 100 << 20}, f.size(dataVolume))
	other := withVolumes("c2", "data", "/data")
	other.VolumeLimit = 500 << 20
	f.must(&state.ContainerCreated{Container: other})
	require.EqualValues(t, 500<<20, f.size(dataVolume).Limit)
	f.must(&state.QuotaSet{Quota: state.Quota{Volume: state.SizeLimit{Max: 200 << 20}}})
	require.EqualValues(t, 200<<20, f.size(dataVolume).Limit)
	f.must(&state.QuotaSet{Project: "p1", Quota: state.Quota{Volume: state.SizeLimit{Max: 300 << 20}}})
	require.EqualValues(t, 300<<20, f.size(dataVolume).Limit)
}

func TestDiskLimit_NoneByDefault(t *testing.T) {
	f := newDiskFixture(t)
	f.must(&state.QuotaSet{})
	for _, mib := range []float64{1e3, 1e5, 1e7} {
		f.measure(dataVolume, mib, f.user())
		f.measure(state.VolumeRef{}, mib, f.user())
	}
	require.False(t, f.primary().Status.Pending())
	require.Empty(t, f.noticeKinds("u1"))
}

func TestDiskLimit_CommitsOnlyNewsOfTheOwnHost(t *testing.T) {
	f := newDiskFixture(t)
	require.True(t, f.measure(dataVolume, 50, f.user()))
	require.False(t, f.measure(dataVolume, 51, f.user()))
	require.True(t, f.measure(dataVolume, 51), "the size after the last use")
	require.False(t, f.measure(dataVolume, 51))
	require.False(t, f.measure(dataVolume, -1))
	require.False(t, f.measure(state.VolumeRef{Project: "p1", Name: "unknown"}, 1))

	f.reportVolumes("n2", "other")
	users := []state.DiskUser{f.user()}
	f.must(&state.SizesMeasured{Node: "n2", LowDisk: true, At: t0, Samples: []state.SizeSample{
		{Volume: dataVolume, Users: users, Bytes: 1 << 40, Filling: true, At: t0},
		{Volume: state.VolumeRef{Project: "p1", Name: "other"}, Users: users, Bytes: 1 << 40, Filling: true, At: t0},
		{Users: users, Bytes: 1 << 40, Filling: true, At: t0},
	}})
	require.False(t, f.primary().Status.Pending())
	require.Equal(t, state.DiskSize{Bytes: 51 << 20, MeasuredAt: t0, Limit: 100 << 20}, f.size(dataVolume))
}

func TestDiskLimit_WarnsThePersonalOwnerOnce(t *testing.T) {
	f := newDiskFixture(t)
	ref := state.VolumeRef{Project: "p1", Name: "home-" + volumeUser}
	f.reportVolumes("n2", ref.Name)
	for _, step := range []struct{ mib, notices int }{{79, 0}, {80, 1}, {75, 1}, {90, 1}, {60, 1}, {85, 2}} {
		samples := []state.SizeSample{{Volume: ref, Bytes: int64(step.mib) << 20}}
		f.report(&state.SizesMeasured{Node: "n2", Samples: samples})
		require.Len(t, f.noticeKinds(volumeUser), step.notices, "at %d MiB", step.mib)
	}
	require.Empty(t, f.noticeKinds("u1"))
}

func TestDiskLimit_StopsGrowthAndLetsTheUserFreeSpace(t *testing.T) {
	f := newDiskFixture(t)
	f.measure(dataVolume, 150, f.user())
	require.Contains(t, fmt.Sprint(f.log("c1")), "uses 150 MiB, which exceeds its limit of 100 MiB")
	f.measure(dataVolume, 150.5, f.user())
	require.False(t, f.primary().Status.Pending(), "it does not grow")
	f.measure(dataVolume, 160, f.user())
	f.finishStop()
	in := f.primary()
	require.Equal(t, state.Failed, in.Status.State)
	require.Contains(t, in.Status.Reason, "The volume /data has kept growing past its limit of 100 MiB, to 160 MiB.")
	require.False(t, in.Status.Differs(), "nothing retries it")
	require.Equal(t, []state.NoticeKind{state.NoticeDiskWarning, state.NoticeDiskStop}, f.noticeKinds("u1"))

	stopped := f.user()
	f.run()
	f.measure(dataVolume, 170, stopped)
	f.measure(dataVolume, 180, f.user())
	f.measure(dataVolume, 180, f.user())
	require.False(t, f.primary().Status.Pending(), "the stopped app has written that")
	f.measure(dataVolume, 120, f.user())
	f.measure(dataVolume, 130, f.user())
	f.finishStop()
}

func TestDiskLimit_RepeatedStartsCannotRatchet(t *testing.T) {
	f := newDiskFixture(t)
	size := 110.0
	f.measure(dataVolume, size, f.user())
	for stops, want := range []*int64{nil, new(int64(1 << 20)), new(int64(1 << 20)), new(int64(0)), new(int64(0)),
		new(int64(0)), new(int64(0))} {
		size += 10
		f.measure(dataVolume, size, f.user())
		f.finishStop()
		f.measure(dataVolume, size)
		got, err := f.maxFileSize()
		require.NoError(t, err)
		require.Equal(t, want, got, "after %d stops", stops+1)
		f.run()
	}
	f.measure(dataVolume, size+10) // the user has stopped it before the measurement
	_, err := f.maxFileSize()
	require.Equal(t, fault.Conflict, fault.CodeOf(err))

	f.must(&state.QuotaSet{Quota: state.Quota{Volume: state.SizeLimit{Default: 1 << 30}}})
	got, err := f.maxFileSize()
	require.NoError(t, err)
	require.Nil(t, got)
}

func TestDiskLimit_EmptiedVolumeIsWritableOnADiskThatIsStillLow(t *testing.T) {
	f := newDiskFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	f.must(&state.QuotaSet{})
	limitAfter := func(mib int64, filling bool) *int64 {
		sample := state.SizeSample{Volume: dataVolume, Bytes: mib << 20, Filling: filling}
		f.report(&state.SizesMeasured{Node: "n1", LowDisk: true, Samples: []state.SizeSample{sample}})
		limit, err := f.maxFileSize()
		require.NoError(t, err)
		return limit
	}
	require.NotNil(t, limitAfter(200, true))
	require.NotNil(t, limitAfter(180, false))
	require.Nil(t, limitAfter(1, false))
	require.NotNil(t, limitAfter(200, true), "it fills the disk again")
}

func TestDiskLimit_StoppedReplicaIsNotReplaced(t *testing.T) {
	f := newDiskFixture(t)
	c := container("c2")
	c.Instances, c.Replicas = spec.Shared, 1
	f.must(&state.ContainerCreated{Container: c})
	f.must(&state.ActionRequested{Container: "c2", Action: state.Start, Time: t0})
	replica := func() (in state.Instance) {
		require.NoError(t, f.store.View(func(tx *state.Tx) error {
			pool, err := tx.PoolOf("c2")
			require.Len(t, pool, 1)
			in = pool[0]
			return err
		}))
		return in
	}
	done := func(now state.State, docker string) {
		f.must(&state.ContainerReported{Container: replica().ID, Node: "n1", Generation: replica().Status.Generation,
			Seq: 1, Done: true, State: now, DockerID: docker, Time: t0})
	}
	f.must(&state.ContainerPlaced{Container: replica().ID, Generation: 1, Node: "n1"})
	done(state.Running, "r")
	for _, mib := range []float64{110, 120, 130} {
		f.measure(state.VolumeRef{}, mib, state.DiskUser{Instance: replica().ID, DockerID: "r"})
	}
	in := replica()
	require.True(t, in.DiscardsLayer())
	require.EqualValues(t, 2, in.Status.Generation)
	done(state.Exited, "")
	after, _ := f.container("c2")
	require.Equal(t, state.Failed, after.Status.State)
	require.Contains(t, after.Status.Reason, "past their limit of 100 MiB")
	require.Equal(t, in.ID, replica().ID)
}

func TestDiskSize_GoesWithItsVolume(t *testing.T) {
	f := newDiskFixture(t)
	f.measure(dataVolume, 50)
	f.must(&state.ActionRequested{Container: "c1", Action: state.Delete, Time: t0})
	f.must(&state.ContainerReported{Container: "c1", Node: "n1", Generation: 2, Seq: 1, Done: true,
		State: state.Deleted, Time: t0})
	f.reportVolumes("n2", "data")
	require.Zero(t, f.size(dataVolume).MeasuredAt)
}
