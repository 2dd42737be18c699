package webui_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/managertest"
)

func TestVolumePage_AsksWhichCopyToUse(t *testing.T) {
	s, _ := newVolumeSite(t)
	other := s.AddHost("docker-2")
	v := s.Volume("data")
	s.Do(&state.VolumeRecordsRestored{})
	s.Do(&state.SnapshotAdoptionEnded{At: time.Now()})
	for _, host := range []string{managertest.Host, other} {
		s.Do(&state.VolumesReported{Node: host, Present: []state.VolumeRef{v}, Complete: true, At: time.Now()})
	}
	path := s.Project + "/data"
	page := "/volumes/detail/" + path
	require.Contains(t, s.get("owner", "/notices/").body, "needs your decision")
	require.Contains(t, s.get("owner", "/volumes/project/"+s.Project).body, "needs a decision")
	body := s.get("owner", page).body
	require.Contains(t, body, "cannot tell which copy")
	require.Equal(t, 2, strings.Count(body, ">Use this copy<"))
	require.NotContains(t, body, "/volumes/snapshot/")

	require.Equal(t, page, s.post("owner", "/volumes/use/"+path, "copy", other).header.Get("Location"))
	body = s.get("owner", page).body
	require.NotContains(t, body, "cannot tell which copy")
	require.Equal(t, 1, strings.Count(body, ">Use this copy<"))
	require.Contains(t, body, "?copy="+managertest.Host)
}
