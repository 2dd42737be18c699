package api_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
	"kiosc/manager/managertest"
)

func TestHistory(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	update, owner := "/containers/api/update/"+id, s.as("owner")
	changed := owner.send("PATCH", update, `{"tag": "2", "environment": {"A": 2, "C": 1, "B": "<masked>"}}`)
	require.Equal(t, 200, changed.status, changed.body)
	got := owner.send("GET", "/containers/api/history/"+id, "")
	require.Equal(t, 200, got.status, got.body)
	var versions []map[string]any
	require.NoError(t, json.Unmarshal([]byte(got.body), &versions))
	require.Len(t, versions, 2)
	require.Equal(t, []any{2.0, "owner", "[API]", []any{"tag", "environment"}, "2"}, []any{versions[0]["version"],
		versions[0]["user"], versions[0]["via"], versions[0]["changed"], versions[0]["tag"]})
	require.Equal(t, []any{}, versions[1]["changed"])

	first, err := json.Marshal(versions[1])
	require.NoError(t, err)
	back := owner.send("PUT", update, string(first))
	require.Equal(t, 200, back.status, back.body)
	require.Contains(t, back.body, `"tag":"latest"`)
	require.Equal(t, 403, s.as("guest").send("GET", "/containers/api/history/"+id, "").status)
}

func TestRollback_ReportsRevisionAndImage(t *testing.T) {
	s := newSite(t)
	id, owner := s.WithUpdatedImage("App"), s.as("owner")
	for body, status := range map[string]int{
		`{"revision": 0}`:         400,
		`{"revision": -1}`:        400,
		`{"revision": 1.5}`:       400,
		`{"version": 1}`:          400,
		`{"secrets": ["B"]}`:      400,
		`{"secrets": {"A": "x"}}`: 400,
		`{"revision": 3}`:         404,
		`{"revision": 2}`:         409,
		`{"current_revision": 1}`: 409,
	} {
		require.Equal(t, status, owner.send("POST", "/containers/api/rollback/"+id, body).status, body)
	}
	got := owner.send("POST", "/containers/api/rollback/"+id, "")
	require.Equal(t, 200, got.status, got.body)
	var c client.Container
	require.NoError(t, json.Unmarshal([]byte(got.body), &c))
	require.Equal(t, []any{uint64(3), managertest.OldDigest, "restart"},
		[]any{*c.Revision, *c.PinnedImage, *c.PendingAction})

	var history []client.ContainerVersion
	require.NoError(t, json.Unmarshal([]byte(owner.send("GET", "/containers/api/history/"+id, "").body), &history))
	require.EqualValues(t, 1, *history[0].Restores)
	require.Equal(t, managertest.OldDigest, *history[0].ImageDigest)
	require.Nil(t, history[1].Restores)
	require.Equal(t, []string{"image_digest"}, history[1].Changed)
}
