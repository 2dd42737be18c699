package engine_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/docker/api/types/events"
	"github.com/stretchr/testify/require"

	"kiosc/agent/engine"
)

func TestInspect_CauseOfExit137(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		history         string // actions, with the signal after a colon
		flag            bool
		certain, likely bool
	}{
		"flag":                         {history: "oom die", flag: true, certain: true},
		"no flag":                      {history: "die", likely: true},
		"event after die":              {history: "die oom", certain: true},
		"earlier SIGHUP":               {history: "kill:1 die", likely: true},
		"137 in response to a stop":    {history: "kill:15 die"},
		"stop timeout":                 {history: "kill:15 kill:9 die"},
		"stop after a child's kill":    {history: "oom kill:9 die", flag: true},
		"restart of Docker":            {},
		"flag before Docker's restart": {flag: true, certain: true},
	} {
		t.Run(name, func(t *testing.T) {
			var flag atomic.Bool
			var reads atomic.Int32
			flag.Store(c.flag)
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch out := json.NewEncoder(w); path.Base(r.URL.Path) {
				case "events":
					reads.Add(1)
					for _, event := range strings.Fields(c.history) {
						action, signal, _ := strings.Cut(event, ":")
						out.Encode(events.Message{Action: events.Action(action),
							Actor: events.Actor{Attributes: map[string]string{"signal": signal}}})
					}
				case "json":
					at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
					out.Encode(map[string]any{
						"Id": "d1",
						"Config": map[string]any{"Labels": map[string]string{
							"kiosc.cluster": "c", "kiosc.generation": "1"}},
						"State": map[string]any{"Status": "exited", "ExitCode": 137, "OOMKilled": flag.Load(),
							"StartedAt": at, "FinishedAt": at.Add(time.Hour)},
					})
				default:
					out.Encode(struct{}{})
				}
			}))
			defer server.Close()
			e, err := engine.Open(t.Context(), engine.Config{Host: "tcp://" + server.Listener.Addr().String(),
				ClusterID: "c", NodeID: "n", NetworkMode: engine.ModeHost})
			require.NoError(t, err)
			defer e.Close()
			inspect := func() []bool {
				o, err := e.Inspect(t.Context(), "d1")
				require.NoError(t, err)
				return []bool{o.OutOfMemory != nil, o.LikelyOutOfMemory != nil}
			}
			for range 2 {
				require.Equal(t, []bool{c.certain, c.likely}, inspect())
			}
			require.EqualValues(t, 1, reads.Load())
			if flag.Store(true); c.likely {
				require.Equal(t, []bool{true, false}, inspect(), "a late flag makes it certain")
			}
		})
	}
}
