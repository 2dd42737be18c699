package state_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

const volumeUser = "0e2c8a1e-6d1f-4d55-8f0e-2f1f1f1f1f1f"

func newVolumeFixture(t *testing.T) *fixture {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	f.must(&state.NodeRegistered{Node: state.Node{ID: "n2", Name: "host2", Role: state.AgentNode}})
	f.must(&state.UserCreated{User: state.User{ID: volumeUser, Name: "bob", Active: true}})
	return f
}

func (f *fixture) volumeChanges(node string, names ...string) (changes []*state.VolumesReported) {
	var listed []state.VolumeRef
	for _, name := range names {
		listed = append(listed, state.VolumeRef{Project: "p1", Name: name})
	}
	require.NoError(f, f.store.View(func(tx *state.Tx) (err error) {
		changes, err = tx.VolumeChanges(node, listed, t0)
		return err
	}))
	return changes
}

func (f *fixture) reportVolumes(node string, names ...string) {
	f.Helper()
	for _, c := range f.volumeChanges(node, names...) {
		f.must(c)
	}
	require.Empty(f, f.volumeChanges(node, names...), "the same inventory must not be written twice")
}

func TestContainerPlaced_OnlyOnTheHostOfItsVolumes(t *testing.T) {
	f := newVolumeFixture(t)
	for _, id := range []string{"c1", "c2"} {
		f.must(&state.ContainerCreated{Container: withVolumes(id, "data", "/data")})
		f.must(&state.ActionRequested{Container: id, Action: state.Start, Time: t0})
	}
	require.Equal(t, true, f.must(&state.ContainerPlaced{Container: "c1", Generation: 1, Node: "n1"}))
	f.reportVolumes("n1") // the start has not created it yet
	require.Equal(t, false, f.must(&state.ContainerPlaced{Container: "c2", Generation: 1, Node: "n2"}))
	f.must(&state.ContainerLost{Container: "c1", Generation: 1, From: "n1", To: "n2", At: t0})
	c, _ := f.container("c1")
	require.Equal(t, "n1", c.Primary.Node)

	f.must(&state.ActionRequested{Container: "c1", Action: state.Stop, Time: t0})
	f.reportVolumes("n1")
	require.Empty(t, f.homes("c2"), "a volume that was never created binds nothing")
}

func TestCheckMounts_PersonalVolumes(t *testing.T) {
	const other = "11111111-2222-4333-8444-555555555555"
	f := newVolumeFixture(t)
	f.visited(func(c *state.FlatContainer) { volume("w-{user}", "/w")(&c.Spec) })
	f.reportVolumes("n1", "w-"+volumeUser, "w-link-"+other+".11")
	for _, one := range []struct {
		why, name, visitor string
		allowed            bool
	}{
		{"its owner", "w-" + volumeUser, volumeUser, true},
		{"a shared container", "w-" + volumeUser, "", false},
		{"another user's instance", "w-" + volumeUser, other, false},
		{"before any app has the pattern", "x" + volumeUser + "0", "", false},
		{"a user whom a backup does not know", "w-" + other, "", false},
		{"a link's visitor", "x-link-" + other + ".1", "", false},
		{"w-{user}1 must not reach the eleventh visitor", "w-link-" + other + ".11", "link-" + other + ".1", false},
		{"w-{user}2 collides with nothing", "w-link-" + other + ".12", "link-" + other + ".1", true},
		{"the UUID of a data set", "data-" + other, "", true},
	} {
		c := withVolumes("c2", one.name, "/data")
		c.Visitor = one.visitor
		err := f.store.View(func(tx *state.Tx) error { return tx.Volumes().CheckMounts(c.Project, c.Volumes, c.Visitor) })
		require.Equal(t, one.allowed, err == nil, "%s: %v", one.why, err)
	}
	f.must(&state.ContainerCreated{Container: withVolumes("c2", "w-"+volumeUser, "/data")})
	f.refused(fault.Conflict, &state.ActionRequested{Container: "c2", Action: state.Start, Time: t0})
}

func TestVolumesReported_UntrustedAgent(t *testing.T) {
	f := newVolumeFixture(t)
	f.must(&state.ContainerCreated{Container: withVolumes("c1", "data", "/data")})
	f.start("c1", "d1")
	data := []state.VolumeRef{{Project: "p1", Name: "data"}}
	f.must(&state.VolumesReported{Node: "n2", Missing: data, Recreated: data, At: t0})
	f.must(&state.VolumesReported{Node: "n2", Present: data, At: t0})
	require.Equal(t, []string{"n1"}, f.homes("c1"))
	require.NotContains(t, strings.Join(f.log("c1"), "\n"), "replaced")

	require.Empty(t, f.volumeChanges("n2", "data", "", "a\x00b", "\xff", "{user}", strings.Repeat("x", 1000)))
	names, accepted := []string{"data"}, 1
	for i := range state.MaxHostVolumes + 10 {
		names = append(names, fmt.Sprint("v", i))
	}
	for _, c := range f.volumeChanges("n2", names...) {
		accepted += len(c.Present)
	}
	require.Equal(t, state.MaxHostVolumes, accepted)
}

func TestVolumeRecordsRestored_CancelsDeletions(t *testing.T) {
	f := newVolumeFixture(t)
	f.must(&state.ContainerCreated{Container: withVolumes("c1", "data", "/data")})
	f.reportVolumes("n1", "data")
	f.must(&state.ActionRequested{Container: "c1", Action: state.Delete, Time: t0})
	f.must(&state.ContainerCreated{Container: withVolumes("c2", "data", "/data")})
	f.reportVolumes("n1", "data")
	require.Empty(t, f.homes("c2"), "it is about to be deleted")
	f.must(&state.VolumeRecordsRestored{})
	f.reportVolumes("n1", "data")
	require.Equal(t, []string{"n1"}, f.homes("c2"))
}

func TestNodeRemoved_PersonalVolumeFromLevel4(t *testing.T) {
	f := newFixture(t)
	f.must(&state.UserCreated{User: state.User{ID: volumeUser, Name: "bob", Active: true}})
	f.visited(func(c *state.FlatContainer) { volume("w-{user}", "/w")(&c.Spec) })
	f.must(wanted(volumeUser))
	f.runs("i-" + volumeUser)
	f.must(&state.ActionRequested{Container: "i-" + volumeUser, Action: state.Delete, Time: t0})
	f.gone("i-" + volumeUser)
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	f.must(&state.MailsSet{User: volumeUser, Project: "p1", Mails: state.MailsOff})

	require.ErrorContains(t, f.apply(&state.NodeRemoved{Node: "n1", At: t0}).Err, "Mice / w-"+volumeUser+" (bob)")
	f.must(&state.NodeRemoved{Node: "n1", Force: true, At: t0})
	require.NoError(t, f.store.View(func(tx *state.Tx) error {
		notices, err := tx.NoticesOf(volumeUser)
		require.Len(t, notices, 1)
		require.Equal(t, state.NoticeVolumeLost, notices[0].Kind)
		return err
	}))
}

func TestVolumeGivenUp_SecondCopy(t *testing.T) {
	f := newVolumeFixture(t)
	f.must(&state.ContainerCreated{Container: withVolumes("c1", "data", "/data")})
	for _, n := range []state.Node{{ID: "n1", Name: "host1"}, {ID: "n3", Name: "host1-again"}} {
		n.EngineID = "engine"
		f.must(&state.NodeRegistered{Node: n})
		f.reportVolumes(n.ID, "data")
	}
	f.reportVolumes("n2", "data")
	f.refused(fault.Conflict, &state.VolumeGivenUp{Project: "p1", Name: "data", Node: "n1", At: t0})
	f.refused(fault.Conflict, &state.VolumeGivenUp{Project: "p1", Name: "data", Node: "n3", At: t0})
	f.refused(fault.Conflict, &state.NodeRemoved{Node: "n2", At: t0})
	f.must(&state.VolumeGivenUp{Project: "p1", Name: "data", Node: "n2", At: t0})
	f.must(&state.NodeRemoved{Node: "n2", At: t0})
	require.Equal(t, []string{"n1"}, f.homes("c1"))
}

func TestVolumesReported_UnusedVolumeIsLost(t *testing.T) {
	f := newVolumeFixture(t)
	f.reportVolumes("n2", "lost", "removed")
	f.must(&state.VolumeGivenUp{Project: "p1", Name: "removed", Node: "n2", At: t0})
	f.reportVolumes("n2")
	f.must(&state.ContainerCreated{Container: withVolumes("c1", "lost", "/a", "removed", "/b")})
	f.start("c1", "d1")
	log := strings.Join(f.log("c1"), "\n")
	require.Contains(t, log, "Mice / lost was lost and has been replaced")
	require.NotContains(t, log, "Mice / removed")
}

func TestVolumeDeletions_SpareTheSecondCopy(t *testing.T) {
	f := newVolumeFixture(t)
	f.must(&state.ContainerCreated{Container: withVolumes("c1", "data", "/data")})
	f.start("c1", "d1")
	f.reportVolumes("n2", "data")
	f.must(&state.ActionRequested{Container: "c1", Action: state.Delete, Time: t0})
	// After a change of leader, the inventories arrive before the report of the deletion.
	f.reportVolumes("n1")
	f.reportVolumes("n2", "data")
	f.gone("c1")
	require.NoError(t, f.store.View(func(tx *state.Tx) error {
		require.False(t, tx.DeletesVolume("n2", state.VolumeRef{Project: "p1", Name: "data"}))
		return nil
	}))
}

func TestVolumesReported_LossByAFailedDeletion(t *testing.T) {
	f := newVolumeFixture(t)
	f.must(&state.ContainerCreated{Container: withVolumes("c1", "a", "/a", "b", "/b")})
	f.start("c1", "d1")
	f.must(&state.ActionRequested{Container: "c1", Action: state.Delete, Time: t0})
	f.reportVolumes("n1", "b")
	require.NotContains(t, strings.Join(f.log("c1"), "\n"), "no longer available")
	f.must(&state.ContainerReported{Container: "c1", Node: "n1", Generation: 2, Seq: 1, Done: true,
		State: state.Failed, Time: t0})
	f.reportVolumes("n1", "b")
	require.Contains(t, strings.Join(f.log("c1"), "\n"), "Mice / a on the Docker host host1 is no longer available")
}

func TestVolumeGivenUp_CopyWhileTheHomeIsDown(t *testing.T) {
	f := newVolumeFixture(t)
	f.must(&state.ContainerCreated{Container: withVolumes("c1", "data", "/data")})
	f.reportVolumes("n1", "data")
	f.reportVolumes("n2", "data")
	f.must(&state.NodeHealthChanged{Node: "n1", Health: state.Down, At: t0})
	f.refused(fault.Conflict, &state.VolumeGivenUp{Project: "p1", Name: "data", Node: "n2", At: t0})
}

func TestCheckMounts_ProjectVolumeStaysTheProjects(t *testing.T) {
	const dataSet, unknownUser = "w-11111111-2222-4333-8444-555555555555", "w-21111111-2222-4333-8444-555555555555"
	f := newVolumeFixture(t)
	f.must(&state.ContainerCreated{Container: withVolumes("c3", dataSet, "/data")})
	f.reportVolumes("n1", dataSet)
	without := f.update("c3", "1")
	without.Spec.Volumes = nil
	f.must(without)
	f.visited(func(c *state.FlatContainer) { volume("w-{user}", "/w")(&c.Spec) })
	f.reportVolumes("n1", dataSet, unknownUser)
	check := func(name string) error {
		c := withVolumes("c2", name, "/data")
		return f.store.View(func(tx *state.Tx) error { return tx.Volumes().CheckMounts(c.Project, c.Volumes, c.Visitor) })
	}
	require.NoError(t, check(dataSet))
	require.Error(t, check(unknownUser))
}

func TestVolumeRecordsRestored_PendingDeleteKeepsItsVolumes(t *testing.T) {
	f := newVolumeFixture(t)
	f.must(&state.ContainerCreated{Container: withVolumes("c1", "data", "/data")})
	f.start("c1", "d1")
	f.must(&state.ActionRequested{Container: "c1", Action: state.Delete, Time: t0})
	f.must(&state.VolumeRecordsRestored{})
	f.reportVolumes("n1", "data") // of a container that was created after the backup
	c, _ := f.container("c1")
	require.NoError(t, f.store.View(func(tx *state.Tx) error {
		own, err := tx.OwnVolumes(c.Primary)
		require.Empty(t, own)
		return err
	}))
	f.gone("c1")
	f.must(&state.ContainerCreated{Container: withVolumes("c2", "data", "/data")})
	require.Equal(t, []string{"n1"}, f.homes("c2"))
}
