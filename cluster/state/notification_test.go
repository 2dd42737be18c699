package state_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

// noticed is a fixture with notices. Beside the owner ana (u1), the project has the delegate u2 and the contributor u3.
// u4 is a superuser, u5 owns the category above.
func noticed(t *testing.T) *fixture {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	for _, id := range []string{"u2", "u3", "u4", "u5"} {
		f.must(&state.UserCreated{User: state.User{ID: id, Name: id, Active: true, Superuser: id == "u4"}})
	}
	f.must(&state.ProjectCreated{
		Project: state.Project{ID: "above", Title: "Animals", Type: state.TypeCategory},
		Owner:   "u5",
	})
	f.must(&state.ProjectChanged{ID: "p1", Parent: new("above"), At: t0})
	f.must(&state.RoleAssigned{Project: "p1", User: "u2", Role: state.Delegate})
	f.must(&state.RoleAssigned{Project: "p1", User: "u3", Role: state.Contributor})
	return f
}

// notices are those of a user, the oldest first, without what is the same in all.
func (f *fixture) notices(user string) (texts []string) {
	f.Helper()
	require.NoError(f, f.store.View(func(tx *state.Tx) error {
		list, err := tx.NoticesOf(user)
		for _, n := range list {
			texts = append(texts, fmt.Sprint(n.Kind, " ", n.About, n.Apps, ": ", n.Reason))
		}
		return err
	}))
	return texts
}

// unsent are the numbers of a user's notices that are still to be sent.
func (f *fixture) unsent(user string) (numbers []uint64) {
	f.Helper()
	require.NoError(f, f.store.View(func(tx *state.Tx) error {
		all, err := tx.UnsentNotices()
		for _, n := range all[user] {
			numbers = append(numbers, n.Number)
		}
		return err
	}))
	return numbers
}

// ends has the process of a running container end.
func (f *fixture) ends(id, dockerID string, exitCode int) {
	f.Helper()
	f.must(&state.ContainerReported{Container: id, Node: "n1", State: state.Exited, DockerID: dockerID,
		ExitCode: exitCode, StartedAt: t0, Time: t0.Add(time.Hour)})
}

func TestNotices_OfApps(t *testing.T) {
	f := noticed(t)
	c := container("c1")
	c.MaxRetries = 0
	f.must(&state.ContainerCreated{Container: c})
	f.must(&state.ContainerCreated{Container: container("c2")})
	f.start("c1", "d1")
	f.start("c2", "d2")
	f.ends("c1", "d1", 3)
	f.must(&state.ContainerReported{Container: "c1", Node: "n1", DockerID: "d1", Time: t0.Add(2 * time.Hour)})
	f.ends("c2", "d2", 4)
	failed := []string{"app_failed App c1[]: The app terminated with exit code 3."}
	require.Equal(t, failed, f.notices("u1"), "once, and not of what is started again")

	for range c2Retries {
		now, _ := f.container("c2")
		f.must(&state.ActionScheduled{Container: "c2", Generation: now.Status.Generation, Seen: now.Status.State,
			Action: state.Start, Retry: true, At: t0})
		now, _ = f.container("c2")
		f.must(&state.ContainerReported{Container: "c2", Node: "n1", Generation: now.Status.Generation, Seq: 1,
			Done: true, State: state.Failed, Time: t0,
			Lines: []state.LogEntry{{Level: state.Severe, Text: "no such image"}}})
	}
	now, _ := f.container("c2")
	f.must(&state.RetriesGivenUp{Container: "c2", Generation: now.Status.Generation, At: t0})
	f.must(&state.RetriesGivenUp{Container: "c2", Generation: now.Status.Generation, At: t0})
	failed = append(failed, "app_failed App c2[]: no such image")
	require.Equal(t, failed, f.notices("u1"))

	f.must(&state.ContainerCreated{Container: container("c3")})
	f.start("c3", "d3")
	f.must(&state.NodeAvailabilitySet{Node: "n1", Availability: state.Draining, At: t0})
	f.must(&state.NodeAvailabilitySet{Node: "n1", Availability: state.Draining, At: t0})
	now, _ = f.container("c3")
	f.must(&state.ActionScheduled{Container: "c3", Generation: now.Status.Generation, Seen: now.Status.State,
		Action: state.Stop, Why: "Nobody has used it.", At: t0})
	all := append(failed, "host_drained host1[App c3]: ", "app_stopped App c3[]: Nobody has used it.")
	for user, want := range map[string][]string{"u1": all, "u2": all, state.Webhook: all, "u3": nil, "u4": nil,
		"u5": nil} {
		require.Equal(t, want, f.notices(user), user)
	}
}

const c2Retries = 5

// TestNotices_OfInstances has many instances of one app fail on one day.
func TestNotices_OfInstances(t *testing.T) {
	f := noticed(t)
	c := container("c1")
	c.MaxRetries, c.Instances = 0, spec.PerUser
	f.must(&state.ContainerCreated{Container: c})
	f.must(&state.ActionRequested{Container: "c1", Action: state.Start, User: "ana", Time: t0})
	for i, after := range []time.Duration{0, time.Hour, 23 * time.Hour, 25 * time.Hour} {
		id, user := fmt.Sprint("i", i), fmt.Sprint("u", i+1)
		f.must(&state.InstanceWanted{Container: "c1", ID: id, User: user, UserName: user, Time: t0})
		f.must(&state.ContainerPlaced{Container: id, Generation: 1, Node: "n1"})
		f.must(&state.ContainerReported{Container: id, Node: "n1", Generation: 1, Seq: 1, Done: true,
			State: state.Failed, Time: t0.Add(after)})
	}
	require.Len(t, f.notices("u1"), 2)
}

func TestNotices_ByChoice(t *testing.T) {
	f := noticed(t)
	f.must(&state.MailsSet{User: "u1", Project: "p1", Mails: state.MailsOff})
	f.must(&state.MailsSet{User: "u2", Mails: state.MailsNever})
	f.must(&state.MailsSet{User: "u3", Project: "p1", Mails: state.MailsDaily})
	f.refused(fault.Invalid, &state.MailsSet{User: "u1", Mails: state.MailsOff})
	f.refused(fault.Invalid, &state.MailsSet{User: "u1", Mails: "often"})
	f.refused(fault.NotFound, &state.MailsSet{User: "u1", Project: "above", Mails: state.MailsSoon})
	f.must(&state.ContainerCreated{Container: container("c1")})
	f.start("c1", "d1")
	f.must(&state.NodeAvailabilitySet{Node: "n1", Availability: state.Draining, At: t0})
	require.Empty(t, f.notices("u1"))
	require.Len(t, f.notices("u2"), 1)
	require.Empty(t, f.unsent("u2"), "it is on pages alone")
	require.Equal(t, []uint64{1}, f.unsent("u3"), "who has chosen to gets them without being a delegate")
	require.Equal(t, []uint64{1}, f.unsent(state.Webhook))
}

func TestNotices_ReadAndSent(t *testing.T) {
	f := noticed(t)
	for range state.MaxNotices + 3 {
		f.must(&state.TestNoticeGiven{User: "u1", At: t0})
	}
	dropped := func() (n int) {
		require.NoError(t, f.store.View(func(tx *state.Tx) (err error) {
			n, err = tx.DroppedNotices("u1")
			return err
		}))
		return n
	}
	require.Len(t, f.notices("u1"), state.MaxNotices)
	require.Len(t, f.notices(state.Webhook), state.MaxNotices+3)
	require.Equal(t, 3, dropped())
	numbers := f.unsent("u1")
	require.EqualValues(t, 4, numbers[0], "the oldest are dropped")

	f.must(&state.NoticesSent{User: "u1", Numbers: numbers[1:], Dropped: 3})
	f.must(&state.NoticesSent{User: state.Webhook, Numbers: numbers})
	require.Equal(t, numbers[:1], f.unsent("u1"))
	require.Zero(t, dropped())
	require.Len(t, f.notices("u1"), state.MaxNotices, "what was sent stays on pages")
	require.Len(t, f.notices(state.Webhook), 3, "and not for the webhook")

	f.must(&state.NoticesRead{User: "u1", Numbers: []uint64{1, numbers[0], 9999}})
	require.NoError(t, f.store.View(func(tx *state.Tx) error {
		list, err := tx.NoticesOf("u1")
		require.Equal(t, 0, slices.IndexFunc(list, func(n state.Notice) bool { return n.Read }))
		require.False(t, list[1].Read)
		return err
	}))
}

func TestConcerns(t *testing.T) {
	f := noticed(t)
	disk := state.Concern{Key: "disk", Text: "The disk is full.", Since: t0}
	f.must(&state.ConcernsChanged{Found: []state.Concern{disk}, At: t0})
	f.must(&state.ConcernsChanged{Found: []state.Concern{disk}, At: t0})
	f.must(&state.ConcernsChanged{Over: []string{"disk"}, At: t0})
	f.must(&state.ConcernsChanged{Over: []string{"disk"}, At: t0})
	require.Equal(t, []string{"concern []: The disk is full.", "concern_over []: The disk is full."}, f.notices("u4"))
	require.Empty(t, f.notices("u1"))
}

// TestNotices_NeedAllManagers has a cluster in which some managers would not know of notices.
func TestNotices_NeedAllManagers(t *testing.T) {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.Release090 - 1})
	f.must(&state.ContainerCreated{Container: container("c1")})
	f.start("c1", "d1")
	f.must(&state.NodeAvailabilitySet{Node: "n1", Availability: state.Draining, At: t0})
	require.Empty(t, f.notices("u1"))
	require.Equal(t, state.Release090, state.LevelOf(&state.MailsSet{}))
}
