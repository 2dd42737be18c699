package api_test

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

func TestTimeline_StatusChangesHaveTheOriginalFields(t *testing.T) {
	s := newSite(t)
	first := state.Event{ID: uuid.NewString(), Time: time.Now().UTC(), Project: s.Project, App: "containers",
		Name: "task", Status: state.EventSubmit}
	last := first
	last.ID, last.Of, last.Status, last.Extra = uuid.NewString(), first.ID, state.EventOK, map[string]string{"a": "b"}
	s.Do(&state.Recorded{Event: first})
	s.Do(&state.Recorded{Event: last})

	ids := make(map[string]bool)
	for user, extra := range map[string]map[string]any{"owner": {"a": "b"}, "guest": {}} {
		var event struct {
			Changes []map[string]any `json:"status_changes"`
		}
		s.as(user).get("/timeline/api/retrieve/"+first.ID, &event)
		require.Len(t, event.Changes, 2)
		for i, change := range event.Changes {
			require.Equal(t, first.ID, change["event"])
			require.Equal(t, []map[string]any{{}, extra}[i], change["extra_data"])
			id := change["sodar_uuid"].(string)
			require.NoError(t, uuid.Validate(id))
			ids[id] = true
		}
	}
	require.Len(t, ids, 2, "the UUIDs are distinct and stable")
}
