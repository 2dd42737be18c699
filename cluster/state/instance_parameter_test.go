package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

func TestParameters(t *testing.T) {
	for _, c := range []struct{ is, right, wrong string }{
		{"text", "any text", ""},
		{"text GSE[0-9]+", "GSE123", "GSE123; rm -rf"},
		{"text a*", "", "b"},
		{"choice fast exact", "exact", "exactly"},
		{"number 1 10", "2.5", "11"},
		{"number 1 10", "1", "NaN"},
		{"text", "x", "two\nlines"},
	} {
		s := spec.Spec{Parameters: map[string]string{"p": c.is}}
		require.Len(t, s.ParametersOf(), 1, c.is)
		p := s.ParametersOf()[0]
		require.Empty(t, p.Check(c.right), c.is)
		require.NotEmpty(t, p.Check(c.wrong), c.is)
	}
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.Release090})
	for name, is := range map[string]string{"K": "text", "a": "", "b": "text (", "c": "choice", "d": "number 10 1",
		"e": "file x",
		"f": "password"} {
		c := container("c1")
		c.Instances, c.Parameters = spec.PerUser, map[string]string{name: is}
		f.refused(fault.Invalid, &state.ContainerCreated{Container: c})
	}
}

// TestInstancesHaveTheValuesThatWereChosen for one visitor who changes the mind, and for several.
func TestInstancesHaveTheValuesThatWereChosen(t *testing.T) {
	with := func(user, value string) *state.InstanceWanted {
		w := wanted(user)
		w.Values = map[string]string{"k": value}
		return w
	}
	f := newFixture(t)
	f.visited(func(c *state.FlatContainer) { c.Parameters = map[string]string{"k": "text"} })
	f.must(with("u1", "1"))
	f.runs("i-u1")
	f.must(with("u1", "1"))
	f.must(wanted("u1"))
	require.Empty(t, f.waiting(), "the visitor goes on with it")
	again := f.must(with("u1", "2")).(state.Instance)
	require.Equal(t, "i-u1", again.ID)
	require.Equal(t, state.Restart, again.Status.Action)
	require.Equal(t, "2", again.Values["k"])
	unknown := wanted("u1")
	unknown.Values = map[string]string{"other": "1"}
	f.refused(fault.Conflict, unknown)

	f = newFixture(t)
	f.visited(func(c *state.FlatContainer) {
		c.Instances, c.Seats, c.Parameters = spec.Seats, 5, map[string]string{"k": "text"}
	})
	first := f.must(with("u1", "1")).(state.Instance)
	require.Equal(t, first.ID, f.must(with("u2", "1")).(state.Instance).ID)
	second := f.must(with("u3", "2")).(state.Instance)
	require.NotEqual(t, first.ID, second.ID)
	require.Equal(t, second.ID, f.must(with("u1", "2")).(state.Instance).ID, "the visitor moves over")
	f.refused(fault.Conflict, with("u4", "3"))
}
