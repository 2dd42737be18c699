package cli_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

// answering has commands talk to a server that gives one answer to everything.
func answering(t *testing.T, answer http.HandlerFunc) {
	server := httptest.NewServer(answer)
	t.Cleanup(server.Close)
	t.Setenv("KIOSC_ADDR", server.URL)
	t.Setenv("KIOSC_TOKEN", "kiosc_secret")
}

func TestRefusalsOfTheAPI(t *testing.T) {
	for name, c := range map[string]struct {
		status int
		body   string
		want   string
	}{
		"a sentence": {403, `{"detail":"You may not."}`, "You may not."},
		"a message":  {400, `{"message":"Docker could not."}`, "Docker could not."},
		"fields": {400, `{"title":["Too long.","Not unique."],"port":["Missing."]}`,
			"port: Missing.\n  title: Too long. Not unique."},
		"no field":       {400, `{"non_field_errors":["Expected a dictionary."]}`, "Expected a dictionary."},
		"another server": {502, `<html>`, "the manager responded with 502 Bad Gateway"},
		"nothing":        {500, `{}`, "the manager responded with 500 Internal Server Error"},
	} {
		t.Run(name, func(t *testing.T) {
			answering(t, func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(c.status)
				io.WriteString(w, c.body)
			})
			stdout, stderr, code := run("project", "ls")
			require.Equal(t, 1, code)
			require.Empty(t, stdout)
			require.Equal(t, "kiosc: "+c.want+"\n", stderr)
		})
	}
}

func TestRequestsSayWhoAndWhichVersion(t *testing.T) {
	answering(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "token kiosc_secret" ||
			r.Header.Get("Accept") != "application/vnd.bihealth.sodar-core.projectroles+json; version=2.0" {
			w.WriteHeader(http.StatusBadRequest)
		}
		io.WriteString(w, "[]")
	})
	_, stderr, code := run("project", "ls")
	require.Zero(t, code, stderr)
}

func TestARedirectIsNotFollowed(t *testing.T) {
	answering(t, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "https://kiosc.example.org"+r.URL.Path, http.StatusMovedPermanently)
	})
	_, stderr, code := run("project", "ls")
	require.Equal(t, 1, code)
	require.Equal(t, "kiosc: the site redirects to another URL; set KIOSC_ADDR to https://kiosc.example.org\n", stderr)
}
