package agent

import (
	"bytes"
	"io"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
)

// TestAppsThatAreGoneWithoutAWord lose their network while visitors are connected. One that only reads nothing for as
// long keeps its visitor.
func TestAppsThatAreGoneWithoutAWord(t *testing.T) {
	bothWays(t, appsThatAreGoneWithoutAWord)
}

func appsThatAreGoneWithoutAWord(w *world) {
	t := w.T
	a := w.newFakeManager("a")
	w.run(New(w.config("", a.addr)))
	talk := a.session()
	leader := talk.lead(5)
	leader.has()
	leader.lease(1, time.Minute)
	visit := func() (stream visiting, dockerID string) {
		dockerID = leader.started(wire.Spec{Command: []string{"serve", "8080"}})
		eventually(t, "the app answers", func() bool {
			var answer *wire.ProxyAnswer
			stream, answer = talk.visit(dockerID)
			return answer.Error == "" && echo(t, stream) == nil
		})
		return stream, dockerID
	}
	cut := func(dockerID string) {
		info, err := docker.ContainerInspect(t.Context(), dockerID)
		require.NoError(t, err)
		for name := range info.NetworkSettings.Networks {
			require.NoError(t, docker.NetworkDisconnect(t.Context(), name, dockerID, true))
		}
	}

	busy, _ := visit()
	upload := bytes.Repeat([]byte("0123456789abcdef"), 2<<20)
	go busy.Write(upload) // the app stops reading it as long as nobody takes what it says

	silent, silentApp := visit()
	asked, askedApp := visit()
	cut(silentApp)
	cut(askedApp)
	_, err := asked.Write([]byte("hello?"))
	require.NoError(t, err)
	for what, stream := range map[string]visiting{"silent": silent, "asked": asked} {
		stream.SetReadDeadline(time.Now().Add(time.Minute))
		_, err := stream.Read(make([]byte, 1))
		require.Error(t, err)
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded, what)
		require.NotErrorIs(t, err, io.EOF, what)
	}

	busy.SetReadDeadline(time.Now().Add(time.Minute))
	back := make([]byte, len(upload))
	_, err = io.ReadFull(busy, back)
	require.NoError(t, err)
	require.True(t, bytes.Equal(upload, back))
}
