//go:build e2e

package e2e_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/external/screenshot"
)

// TestAPictureOfAHostilePage has a page ask for what only this machine can reach, while its picture is taken.
func TestAPictureOfAHostilePage(t *testing.T) {
	t.Parallel()
	secret := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Error("the page has reached", r.Host, r.URL)
	}))
	t.Cleanup(secret.Close)
	var mu sync.Mutex
	asked := make(map[string]bool)
	door := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		asked[r.Host+r.URL.Path] = true
		address := secret.Listener.Addr()
		if r.Host == "app.test" && r.URL.Path == "/" {
			fmt.Fprintf(w, `<body style="background: teal"><img src="http://%s/image">
				<iframe src="http://%s/frame"></iframe>
				<script>fetch("http://%s/script", {mode: "no-cors"}); new WebSocket("ws://%s/socket")</script>`,
				address, address, address, address)
		}
	}))
	t.Cleanup(door.Close)
	browser := screenshot.New("/usr/bin/chromium", slog.Default())
	png, err := browser.Take(t.Context(), "http://app.test/", door.Listener.Addr().String())
	require.NoError(t, err)
	require.NotEmpty(t, png)
	mu.Lock()
	defer mu.Unlock()
	for _, path := range []string{"/image", "/frame", "/script", "/socket"} {
		require.True(t, asked[secret.Listener.Addr().String()+path], "%s was led to the door", path)
	}
}
