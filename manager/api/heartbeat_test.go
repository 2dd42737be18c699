package api_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
)

// TestHeartbeatURL_OfTheAppAsVisitorsKnowIt gives the address from the browser's address bar, which stands for a path.
func TestHeartbeatURL_OfTheAppAsVisitorsKnowIt(t *testing.T) {
	s := newSite(t)
	id, other := s.Container("App"), s.Container("Other")
	below := "https://kiosc.example.org/containers/proxy/"
	update := func(url string, keep bool) (status int, heartbeat string) {
		body, err := json.Marshal(map[string]any{"heartbeat_url": url, "keep_prefix": keep})
		require.NoError(t, err)
		got := s.as("owner").send("PATCH", "/containers/api/update/"+id, string(body))
		c, ok := s.Read(id)
		require.True(t, ok)
		return got.status, c.Spec().HeartbeatURL
	}
	host := func(id string) string { return strings.ReplaceAll(id, "-", "") + ".apps.example.org" }
	for url, want := range map[string]string{
		below + id + "/health?full=1":              "/health?full=1",
		below + id + "/":                           "/",
		below + strings.ToUpper(id) + "/a%2Fb#c":   "/a%2Fb",
		"/containers/proxy/" + id + "/health":      "/health",
		"http://" + host(id) + ":8080/health":      "/health",
		"https://" + host(id):                      "/",
		"http://localhost/containers/proxy/health": "http://localhost/containers/proxy/health",
	} {
		status, got := update(url, false)
		require.Equal(t, 200, status, url)
		require.Equal(t, want, got, url)
	}
	_, got := update(below+id+"/health", true)
	require.Equal(t, "/containers/proxy/"+id+"/health", got, "the app is asked for it with its prefix")
	for _, url := range []string{below + other + "/health", "https://" + host(other) + "/", "ftp://" + host(id) + "/"} {
		status, _ := update(url, false)
		require.Equal(t, 400, status, url)
	}

	// What is made has no address yet: it is that of the app whose fields were copied.
	for _, at := range []string{"/containers/api/create/" + s.Project, "/containertemplates/api/project/create/" + s.Project} {
		for _, url := range []string{below + uuid.NewString() + "/health", "https://" + host(other) + "/health"} {
			body, err := json.Marshal(map[string]any{"title": uuid.NewString(), "repository": "nginx", "tag": "1",
				"container_port": 80, "heartbeat_url": url})
			require.NoError(t, err)
			got := s.as("owner").send("POST", at, string(body))
			require.Equal(t, 201, got.status, got.body)
			require.Contains(t, got.body, `"heartbeat_url":"/health"`)
		}
	}
}
