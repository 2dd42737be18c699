package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

func TestMessages_AreStoredFromLevel6(t *testing.T) {
	f := newFixture(t)
	text := msg.New("%s is down", "2.5 h")
	for _, c := range []struct {
		level state.FeatureLevel
		want  msg.Text
	}{{5, ""}, {6, text}} {
		f.must(&state.FeatureLevelReached{Level: c.level})
		f.must(&state.Recorded{Event: state.Event{Description: text.String(), DescriptionMsg: text}})
		f.must(&state.ConcernsChanged{Over: []string{"k"},
			Found: []state.Concern{{Key: "k", Text: text.String(), TextMsg: text}}})
		run := f.must(&state.TaskRan{Run: state.TaskRun{Name: "t", Summary: text.String(), SummaryMsg: text}})
		require.Equal(t, c.want, run.(state.TaskRun).SummaryMsg)
		require.NoError(t, f.store.View(func(tx *state.Tx) error {
			events, err := tx.EventPage("", true, 0, 1, nil)
			require.NoError(t, err)
			require.Equal(t, c.want, events[0].DescriptionMsg)
			concerns, err := tx.Concerns()
			require.NoError(t, err)
			require.Equal(t, c.want, concerns[0].TextMsg)
			_, err = tx.VerifyEvents()
			return err
		}))
	}
}
