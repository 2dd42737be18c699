package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

func TestLanguageOfAUser(t *testing.T) {
	f := newFixture(t)
	f.must(&state.LanguageSet{User: "u1", Language: "de"})
	require.Equal(t, "de", f.user("u1").Language)
	f.refused(fault.Invalid, &state.LanguageSet{User: "u1", Language: "<de>"})
	f.refused(fault.NotFound, &state.LanguageSet{User: "u9", Language: "de"})
	f.must(&state.LanguageSet{User: "u1"})
	require.Empty(t, f.user("u1").Language)
}

func TestLevelOf_WhatVersion090Lacks(t *testing.T) {
	require.EqualValues(t, 5, state.LevelOf(&state.LanguageSet{}))
	require.EqualValues(t, 5, state.LevelOf(&state.ContainerUpdated{Spec: spec.Spec{Bar: true}}))

	t.Log("release 71249c1 has written both at level 4")
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: 4})
	f.must(&state.LanguageSet{User: "u1", Language: "de"})
	c := container("c1")
	c.Bar = true
	f.must(&state.ContainerCreated{Container: c})
	stored, _ := f.container("c1")
	require.True(t, stored.Spec.Bar)
}
