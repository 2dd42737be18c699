package manager_test

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/manager"
	"kiosc/manager/service/site"
)

// differentSettings has two of three managers agree on one setting, and none on another. What only one knows, as during
// an upgrade, isn't compared.
func differentSettings(cfg *manager.Config) {
	cfg.Settings = map[string]map[string]uint32{
		"m1": {"KIOSC_NODE_GRACE": 1, "KIOSC_SESSION_LIFE": 1, "KIOSC_SESSION_IDLE": 1, "KIOSC_NEWER": 1},
		"m2": {"KIOSC_NODE_GRACE": 2, "KIOSC_SESSION_LIFE": 2, "KIOSC_SESSION_IDLE": 1},
		"m3": {"KIOSC_NODE_GRACE": 1, "KIOSC_SESSION_LIFE": 3, "KIOSC_SESSION_IDLE": 1},
	}[cfg.Name]
}

// differentSettingsAreNamed restarts one of the managers.
func differentSettingsAreNamed(t *testing.T, all []*node) {
	const calm = ". This is expected while you change settings one manager at a time."
	want := map[string][]string{
		"m1": {"KIOSC_SESSION_LIFE should have the same value as on m2 and m3" + calm},
		"m2": {"KIOSC_NODE_GRACE, KIOSC_SESSION_LIFE should have the same value as on m1 and m3" + calm},
		"m3": {"KIOSC_SESSION_LIFE should have the same value as on m1 and m2" + calm},
	}
	for _, n := range all {
		got := make(map[string][]string)
		require.Eventually(t, func() bool {
			for _, node := range n.status().Nodes {
				got[node.Name] = msg.Strings(node.Warnings)
			}
			return len(got["m1"]) > 0 && len(got["m2"]) > 0 && strings.Contains(got["m2"][0], "m1 and m3") &&
				len(got["m3"]) > 0
		}, soon, 50*time.Millisecond)
		require.Equal(t, want, got)
	}
	answer, err := http.Get("http://" + all[0].m.MetricsAddr() + "/metrics")
	require.NoError(t, err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	require.NoError(t, err)
	require.Contains(t, string(body), "\nkiosc_settings_differing{setting=\"KIOSC_NODE_GRACE\"} "+
		"1\nkiosc_settings_differing{setting=\"KIOSC_SESSION_LIFE\"} 2\n")

	b := newBrowser(t, all[0])
	answer, page := b.send("POST", "http://kiosc.test/login/",
		url.Values{"username": {"admin"}, "password": {password}})
	require.Equal(t, http.StatusFound, answer.StatusCode, page)
	_, page = b.send("GET", "http://kiosc.test/kioscadmin/overview/nodes", nil)
	require.Contains(t, page, "KIOSC_NODE_GRACE, KIOSC_SESSION_LIFE should have the same value as on m1 and m3.")

	// An older version reports nothing.
	require.NoError(t, all[1].end())
	older := all[1].cfg
	older.Settings = nil
	start(t, older)
	all[0].wait("only those that tell are compared", func(s site.ClusterStatus) bool {
		return s.Nodes[0].Warnings != nil && strings.Contains(s.Nodes[0].Warnings[0].String(), "as on m3.") &&
			s.Nodes[1].Warnings == nil && s.Nodes[1].Health == "ready"
	})
}
