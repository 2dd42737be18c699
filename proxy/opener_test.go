package proxy_test

import (
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/proxy"
)

const (
	chromium = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.0.0 Safari/537.36"
	firefox  = "Mozilla/5.0 (X11; Linux x86_64; rv:153.0) Gecko/20100101 Firefox/153.0"
)

func TestOpenerPolicy_IsOneThatTheBrowserKnows(t *testing.T) {
	require.Equal(t, "noopener-allow-popups", proxy.OpenerPolicy(chromium))
	for _, agent := range []string{firefox, "", "Chrome/", "Chrome/130.0.0.0 Safari/537.36", "CriOS/140.0 Safari/604.1"} {
		require.Equal(t, "same-origin", proxy.OpenerPolicy(agent), agent)
	}
}

func TestOpenerPolicy_AppsOnTheSitesOriginCannotMatchIt(t *testing.T) {
	c := dial(t, withBackend(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cross-Origin-Opener-Policy", "same-origin")
		_, _ = io.WriteString(w, "of the app")
	}))
	for _, row := range []struct {
		agent, dest string
		hasPolicy   bool
	}{
		{chromium, "document", true},
		{chromium, "empty", false},
		{firefox, "document", false},
	} {
		c.send(get(base+"/", "User-Agent: "+row.agent, "Sec-Fetch-Dest: "+row.dest))
		response, _ := c.response("GET")
		require.Equal(t, row.hasPolicy, response.Header.Get("Cross-Origin-Opener-Policy") != "", row)
		require.Equal(t, "Sec-Fetch-Dest", response.Header.Get("Vary"))
	}

	c.send(get(base + "/"))
	response, _ := c.response("GET")
	require.Equal(t, "same-origin", response.Header.Get("Cross-Origin-Opener-Policy"), "programs see no change")
	require.Empty(t, response.Header.Get("Vary"))

	for agent, allowed := range map[string]bool{chromium: true, firefox: false} {
		c.send(get(base+"/worker.js", "User-Agent: "+agent, "Service-Worker: script"))
		_, body := c.response("GET")
		require.Equal(t, allowed, body == "of the app", agent)
	}
}
