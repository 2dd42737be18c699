package proxy_test

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/proxy"
)

func TestFieldsThatDontPass_AreDocumented(t *testing.T) {
	page, err := os.ReadFile("../docs/internals/isolation.md")
	require.NoError(t, err)
	for _, name := range append(proxy.Overreaching(), proxy.Identifying()...) {
		if strings.HasSuffix(name, "-") {
			name += "*"
		}
		require.Contains(t, strings.ToLower(string(page)), "`"+strings.ToLower(name)+"`")
	}
}

func TestVisitors_AreNamedByKioscOnly(t *testing.T) {
	seen := make(chan http.Header, 1)
	c := dial(t, withBackend(t, func(_ http.ResponseWriter, r *http.Request) { seen <- r.Header }))
	sent := []string{"X-SP-UserId", "X-SP-UserGroups", "X-WEBAUTH-USER", "X-Auth-Request-Email", "Remote-User",
		"Remote_Groups", "X-Remote-User",
		"CF-Connecting-IP", "True-Client-Ip", "X_SP_USERID", "Kiosc-Anything", "X-Ms-Client-Principal",
		"X-Ms-Client-Principal-Name", "Client-Ip"}
	passing := []string{"X-Requested-With", "X-Spin", "Remoteness", "Clients", "X-Forward"}
	var fields []string
	for _, name := range append(sent, passing...) {
		fields = append(fields, name+": root")
	}
	c.send(get(base+"/", fields...))
	c.response("GET")
	h := <-seen
	for _, name := range sent {
		require.NotContains(t, h, http.CanonicalHeaderKey(name))
	}
	for _, name := range passing {
		require.Equal(t, "root", h.Get(name), name)
	}
	require.Equal(t, "alice", h.Get("X-Forwarded-User"))
}

// An app could otherwise have a proxy in front answer with its own files, or decide for other apps of the origin.
func TestAnApp_SpeaksForItselfOnly(t *testing.T) {
	everywhere := []string{"X-Accel-Redirect", "X-Sendfile", "X-Lighttpd-Send-File", "X-LiteSpeed-Location",
		"X-Reproxy-URL", "Kiosc-Stale",
		"Clear-Site-Data", "Strict-Transport-Security"}
	shared := []string{"Set-Login", "Accept-CH", "Origin-Agent-Cluster", "Reporting-Endpoints", "Speculation-Rules",
		"Service-Worker-Allowed"}
	answer := func(w http.ResponseWriter, _ *http.Request) {
		for _, name := range append(append([]string{"X-Accel-Buffering"}, everywhere...), shared...) {
			w.Header().Set(name, "no")
		}
	}
	path := dial(t, withBackend(t, answer))
	path.send(get(base + "/"))
	inPath, _ := path.response("GET")
	own := dial(t, withHosts(t, "https://kiosc.test", answer, noRedeemer))
	own.send(at("GET", appHost, "/", "Cookie: __Host-kiosc_app=c"))
	atHost, _ := own.response("GET")
	for _, name := range everywhere {
		require.Empty(t, inPath.Header.Get(name), name)
		require.Empty(t, atHost.Header.Get(name), name)
	}
	for _, name := range shared {
		require.Empty(t, inPath.Header.Get(name), name)
		require.Equal(t, "no", atHost.Header.Get(name), name)
	}
	require.Equal(t, "no", inPath.Header.Get("X-Accel-Buffering"), "keeps nginx from holding back what is streamed")
}
