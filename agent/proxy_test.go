package agent

import (
	"bufio"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
)

func TestManagersHearWhereAnAppListensInstead(t *testing.T) {
	bothWays(t, managersHearWhereAnAppListensInstead)
}

func managersHearWhereAnAppListensInstead(w *world) {
	t := w.T
	a := w.newFakeManager("a")
	w.run(New(w.config("", a.addr)))
	talk := a.session()
	leader := talk.lead(5)
	leader.has()
	leader.lease(1, time.Minute)
	dockerID := leader.started(wire.Spec{Command: []string{"serve", "127.0.0.1:8080"}})
	eventually(t, "the agent says where the app listens", func() bool {
		_, answer := talk.dial(wire.ProxyHeader{DockerID: dockerID, Port: 8080, Request: "the-visitors"})
		require.True(t, answer.Refused)
		return len(answer.Listening) == 1 && answer.Listening[0] == "127.0.0.1:8080"
	})
	require.Positive(t, w.logs.count("request=the-visitors"), "its log can be put beside the manager's")
}

// TestAnAppThatSpeaksTLSOnly is reached by visitors and asked for its heartbeat.
func TestAnAppThatSpeaksTLSOnly(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	a := w.newFakeManager("a")
	w.run(New(w.config("", a.addr)))
	talk := a.session()
	leader := talk.lead(5)
	leader.has()
	leader.lease(1, time.Minute)
	dockerID := leader.started(wire.Spec{Command: []string{"secure", "8080"}, Heartbeat: "/", TLS: true})
	leader.observed("the app answers its heartbeat", func(o wire.Observed) bool {
		return o.DockerID == dockerID && !o.Silent
	})

	stream, answer := talk.dial(wire.ProxyHeader{DockerID: dockerID, Port: 8080, TLS: true})
	defer stream.Kill()
	require.Equal(t, &wire.ProxyAnswer{TLS: true}, answer)
	_, err := io.WriteString(stream, "GET / HTTP/1.1\r\nHost: app\r\nConnection: close\r\n\r\n")
	require.NoError(t, err)
	resp, err := http.ReadResponse(bufio.NewReader(stream), nil)
	require.NoError(t, err)
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, "by HTTP/1.1 true\n", string(text))
}
