package proxy_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/proxy"
)

func TestAccessed_MarksOnlyPageLoads(t *testing.T) {
	loads := make(chan bool, 1)
	addr := limited(t, proxy.Limits{}, func(target proxy.Target) { loads <- target.PageLoad })
	const html = "text/html,*/*;q=0.8"
	for _, c := range []struct {
		method, accept, name, value string
		want                        bool
	}{
		{"GET", html, "Sec-Fetch-Mode", "navigate", true},
		{"GET", html, "User-Agent", "a browser without HTTPS", true},
		{"GET", html, "Sec-Fetch-Mode", "cors", false},
		{"GET", html, "X-Requested-With", "XMLHttpRequest", false},
		{"GET", html, "Authorization", "Token kiosc_monitor", false},
		{"GET", "image/png,*/*", "User-Agent", "a browser without HTTPS", false},
		{"HEAD", html, "User-Agent", "a monitor", false},
	} {
		request, err := http.NewRequestWithContext(t.Context(), c.method, addr+id+"/", nil)
		require.NoError(t, err)
		request.Header.Set("Accept", c.accept)
		request.Header.Set(c.name, c.value)
		request.Close = true
		response, err := http.DefaultTransport.RoundTrip(request)
		require.NoError(t, err)
		response.Body.Close()
		require.Equal(t, http.StatusOK, response.StatusCode, c)
		require.Equal(t, c.want, <-loads, c)
	}
}
