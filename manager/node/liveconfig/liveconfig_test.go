package liveconfig_test

import (
	"log/slog"
	"path/filepath"
	"runtime"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/node/liveconfig"
)

// The proxy caches access decisions by AppliedIndex, so it would keep one that was made with the former settings.
func TestCurrent_IsAsNewAsAppliedIndex(t *testing.T) {
	store, err := state.Open(filepath.Join(t.TempDir(), "state"))
	require.NoError(t, err)
	defer store.Close()
	config := liveconfig.New(liveconfig.Options[string]{
		Store:   store,
		Initial: new(""),
		With:    func(values map[string]string) (string, map[string]msg.Text) { return values["A"], nil },
		Hashes:  func(*string) map[string]uint32 { return nil },
		Logger:  slog.Default(),
	})
	for range 5000 { // open pages, which take a while to wake
		_, stop := store.Watch(state.TopicSite)
		defer stop()
	}
	apply := func(index uint64, c state.Command) {
		results, err := store.Apply([]state.Entry{{Index: index, Command: c}})
		if assert.NoError(t, err) {
			assert.NoError(t, results[0].Err)
		}
	}
	apply(1, &state.FeatureLevelReached{Level: state.KnownLevel})
	for index := uint64(2); index < 200 && !t.Failed(); index++ {
		value, applied := strconv.FormatUint(index, 10), make(chan struct{})
		go func() {
			defer close(applied)
			apply(index, &state.SettingsSet{Settings: []state.Setting{{Name: "A", Value: value}}})
		}()
		for store.AppliedIndex() < index && !t.Failed() {
			runtime.Gosched()
		}
		assert.Equal(t, value, *config.Current())
		<-applied
	}
}
