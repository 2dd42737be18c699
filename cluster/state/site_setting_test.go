package state_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

func TestSettings(t *testing.T) {
	f := newFixture(t)
	settings := func() (list []state.Setting) {
		require.NoError(t, f.store.View(func(tx *state.Tx) (err error) { list, err = tx.Settings(); return err }))
		return list
	}
	require.Empty(t, settings())
	changed, stop := f.store.Watch(state.TopicSettings)
	defer stop()
	one := func(name, value string) state.Setting {
		return state.Setting{Name: name, Value: value, User: "ana", At: time.Unix(1_700_000_000, 0).UTC()}
	}
	f.must(&state.SettingsSet{Settings: []state.Setting{one("B", "1"), one("C", "1"), one("A", "1")}})
	require.Len(t, changed, 1)
	require.Equal(t, []state.Setting{one("A", "1"), one("B", "1"), one("C", "1")}, settings())
	f.must(&state.SettingsSet{Settings: []state.Setting{one("B", "2"), one("A", ""), one("X", "")}})
	require.Equal(t, []state.Setting{one("B", "2"), one("C", "1")}, settings())

	var many []state.Setting
	for i := range state.MaxSettings {
		many = append(many, one(fmt.Sprint("N", i), "1"))
	}
	for _, wrong := range [][]state.Setting{
		{one("B", "3"), one("", "1")},
		{one("B", "3"), one(strings.Repeat("N", state.MaxSettingName+1), "1")},
		{one("B", "3"), one("N", strings.Repeat("1", state.MaxSettingValue+1))},
		many,
	} {
		require.Equal(t, fault.Invalid, fault.CodeOf(f.apply(&state.SettingsSet{Settings: wrong}).Err))
	}
	require.Equal(t, []state.Setting{one("B", "2"), one("C", "1")}, settings(), "all or none")
}

// TestSettings_WaitForAllManagers: an older manager could not apply the command.
func TestSettings_WaitForAllManagers(t *testing.T) {
	recorded, err := state.Record(state.Event{}, &state.SettingsSet{})
	require.NoError(t, err)
	require.Equal(t, state.FeatureLevel(3), state.LevelOf(recorded))
}
