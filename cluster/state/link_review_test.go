package state_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

// newReviewFixture has a link l1 for a review, for two visitors at a time, that is valid for a year.
func newReviewFixture(t *testing.T) *fixture {
	f := newFixture(t)
	f.visited(nil)
	l := link("l1")
	l.Review, l.ExpiresAt = true, t0.AddDate(1, 0, 0)
	f.must(&state.LinkCreated{Link: l})
	return f
}

func (f *fixture) link() (l state.Link) {
	f.Helper()
	require.NoError(f, f.store.View(func(tx *state.Tx) (err error) {
		l, _, err = tx.LinkOf("c1", "l1")
		return err
	}))
	return l
}

func TestReview_KnowsOnlyHowManyCameADay(t *testing.T) {
	f := newReviewFixture(t)
	day := 24 * time.Hour
	for n := range 100 {
		f.must(opened("eve", time.Duration(n)*day))
	}
	f.must(opened("tom", 99*day+time.Second))
	f.must(opened("kim", 98*day)) // over a manager whose clock is behind
	f.must(&state.CredentialsUsed{Sessions: []state.CredentialUse{{Hash: []byte("hash of tom"), At: t0.Add(100 * day)}}})
	l := f.link()
	require.Zero(t, l.UsedAt)
	require.Len(t, l.Visits, 90)
	last := t0.Add(99 * day)
	require.Equal(t, state.DayVisits{Day: last.Format(time.DateOnly), Visits: 3}, l.Visits[89])
	require.Len(t, l.VisitsBefore(last), 89, "a number that grows would tell when somebody comes")
	require.Equal(t, l.Visits, l.VisitsBefore(last.Add(day)))
}

func TestReview_IsNeverFull(t *testing.T) {
	f := newReviewFixture(t)
	f.must(opened("eve", 0))
	f.must(opened("tom", time.Second))
	f.must(opened("kim", 2*time.Second))
	require.ElementsMatch(t, []string{"hash of tom", "hash of kim"}, f.visitors())
}

func TestReview_GivesAllVisitorsOneName(t *testing.T) {
	f := newReviewFixture(t)
	l := f.link()
	require.Equal(t, [2]string{"link:reviewer", "link:reviewer"}, [2]string{l.UserName(1), l.UserName(2)})
	require.True(t, state.CameForReview(l.UserName(1)))
	require.False(t, state.CameForReview("reviewer"), "a user may be called so")
	other := link("l2")
	other.Label = "reviewer"
	f.refused(fault.Invalid, &state.LinkCreated{Link: other})
	other.Review = true
	f.must(&state.LinkCreated{Link: other})
}

func TestLinkCreated_BoundsItsTerms(t *testing.T) {
	f := newReviewFixture(t)
	l := link("l2")
	l.Terms = string(make([]byte, state.MaxLinkTerms+1))
	f.refused(fault.Invalid, &state.LinkCreated{Link: l})
}
