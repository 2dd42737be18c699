package state_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

func TestAnnouncements(t *testing.T) {
	f := noticed(t)
	set := func(id, text string, until time.Time, mail bool) state.Result {
		t.Helper()
		return f.apply(&state.AnnouncementSet{
			Announcement: state.Announcement{ID: id, Text: text, Until: until, At: t0},
			Mail:         mail,
		})
	}
	texts := func() (all []string) {
		require.NoError(t, f.store.View(func(tx *state.Tx) error {
			list, err := tx.Announcements()
			for _, a := range list {
				all = append(all, a.Text)
			}
			return err
		}))
		return all
	}
	dismissed := func(id, user string) (is bool) {
		require.NoError(t, f.store.View(func(tx *state.Tx) error { is = tx.Dismissed(id, user); return nil }))
		return is
	}
	require.NoError(t, set("a1", "Updated tonight.", t0, true).Err)
	for _, user := range []string{"u1", "u2", "u3", "u4", "u5"} {
		require.Equal(t, []string{"announcement []: Updated tonight."}, f.notices(user))
	}
	f.must(&state.AnnouncementDismissed{ID: "a1", User: "u1"})
	require.True(t, dismissed("a1", "u1"))
	require.False(t, dismissed("a1", "u2"))
	require.NoError(t, set("a1", "Updated tonight.", t0, false).Err)
	require.True(t, dismissed("a1", "u1"))
	require.NoError(t, set("a1", "Updated tomorrow.", t0, false).Err)
	require.False(t, dismissed("a1", "u1"), "it says something else")

	require.NoError(t, set("a2", "Welcome.", time.Time{}, false).Err)
	require.Equal(t, []string{"Welcome."}, texts(), "what is over makes room")
	f.must(&state.AnnouncementRemoved{ID: "a2"})
	f.refused(fault.NotFound, &state.AnnouncementRemoved{ID: "a2"})
	f.refused(fault.NotFound, &state.AnnouncementDismissed{ID: "a2", User: "u1"})
	require.Equal(t, fault.Invalid, fault.CodeOf(set("a3", " ", time.Time{}, false).Err))
	for i := range state.MaxAnnouncements {
		require.NoError(t, set(fmt.Sprint("b", i), "More.", time.Time{}, false).Err)
	}
	require.Equal(t, fault.Conflict, fault.CodeOf(set("a3", "Too much.", time.Time{}, false).Err))
	require.NoError(t, set("b1", "Other words.", time.Time{}, false).Err)
}
