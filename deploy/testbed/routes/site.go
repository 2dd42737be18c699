package routes

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
	"kiosc/cluster/wire"
	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/openid"
	"kiosc/deploy/testbed/simhost"
)

const (
	siteHost = "kiosc.localhost"
	password = testbed.Password
	patience = time.Minute
)

// Site is a cluster with an LDAP directory and a simulated Docker host, upstream site and OpenID provider. It is not
// safe for concurrent use.
type Site struct {
	Cluster *testbed.Cluster
	// Requests counts all requests, including those for fixtures.
	Requests int

	t           *testing.T
	via         *testbed.Manager
	web, socket *http.Transport
	session     string // the administrator's
	upstreamURL string
	directory   *testbed.Slapd
	host        *simhost.Host
	disconnect  func()
	fixtures    map[string]string
	serial      int
}

// Start starts managers on loopback. program is that of testbed.Options, and target selects the site mode TARGET.
// settings are further variables of the managers.
func Start(t *testing.T, managers int, program string, target bool, settings ...string) *Site {
	t.Helper()
	directory := testbed.StartSlapd(t, "acme")
	env := []string{
		"KIOSC_URL=http://" + siteHost, "KIOSC_APP_DOMAIN=apps.localhost", "KIOSC_TRUSTED_PROXIES=127.0.0.1",
		"KIOSC_SHARE_LINKS=true",
		"PROJECTROLES_ALLOW_LOCAL_USERS=true", "KIOSC_MAX_OWN_INSTANCES=0",
		"ENABLE_OIDC=true", "SOCIAL_AUTH_OIDC_OIDC_ENDPOINT=" + openid.Start(t).Issuer,
		"SOCIAL_AUTH_OIDC_KEY=" + openid.ClientID, "SOCIAL_AUTH_OIDC_SECRET=" + openid.Secret,
		"ENABLE_LDAP=true", "AUTH_LDAP_SERVER_URI=" + directory.TLS, "AUTH_LDAP_CA_CERT_FILE=" + directory.CA,
		"AUTH_LDAP_BIND_DN=" + directory.BindDN, "AUTH_LDAP_BIND_PASSWORD=" + testbed.SlapdBindPassword,
		"AUTH_LDAP_USER_SEARCH_BASE=" + directory.People, "AUTH_LDAP_USERNAME_DOMAIN=ACME"}
	if target {
		env = append(env, "PROJECTROLES_SITE_MODE=TARGET")
	}
	upstream := httptest.NewServer(http.HandlerFunc(serveUpstream))
	t.Cleanup(upstream.Close)
	s := &Site{t: t, directory: directory, upstreamURL: upstream.URL, disconnect: func() {}}
	s.fixtures = make(map[string]string)
	s.Cluster = testbed.StartCluster(t, testbed.Options{Managers: managers, Shared: true, Program: program,
		ManagerEnv: append(env, settings...), ManagerArgs: []string{"--log-level", "warn"}})
	s.host = &simhost.Host{
		Name:      "simulated",
		Resources: func(bool) *wire.Resources { return new(wire.Resources) },
		Removed:   func(string) (wire.PruneResult, bool) { return wire.PruneResult{}, true },
	}
	s.Use(s.Cluster.Manager(1))
	s.session = s.login("admin")
	return s
}

// Use sends the following requests to a manager. Call it after any manager has restarted.
func (s *Site) Use(m *testbed.Manager) {
	s.via = m
	s.web, s.socket = s.transport("tcp", m.Addr), s.transport("unix", m.Dir+"/admin.sock")
	s.disconnect()
	s.disconnect = s.connect(s.host)
}

// connect runs a simulated Docker host until disconnect is called or the test ends.
func (s *Site) connect(host *simhost.Host) (disconnect func()) {
	token, err := pki.ParseJoinToken(s.rest("POST "+adminAPI+"cluster/join-token/agent {}", "token"))
	require.NoError(s.t, err)
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	address, ready := s.via.ClusterAddr(), make(chan struct{})
	running.Go(func() { _ = host.Run(ctx, address, token, func() { close(ready) }) }) // fails when managers restart
	disconnect = func() {
		cancel()
		running.Wait()
	}
	s.t.Cleanup(disconnect)
	select {
	case <-ready:
	case <-time.After(patience):
		s.t.Fatal("the simulated Docker host did not connect")
	}
	s.await("GET "+adminAPI+"nodes/retrieve/"+host.Name, "health", "ready")
	return disconnect
}

func serveUpstream(w http.ResponseWriter, _ *http.Request) {
	const id = "10000000-0000-4000-8000-00000000000"
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write([]byte(`{"peer_sites": {}, "app_settings": {},
		"users": {"` + id + `1": {"sodar_uuid": "` + id + `1", "username": "ana@LAB", "groups": ["lab"]}},
		"projects": {"` + id + `2": {"title": "Upstream", "type": "CATEGORY", "level": "READ_ROLES",
			"parent_uuid": null, "roles": {"` + id + `3": {"user": "ana@LAB", "role": "project owner"}}},
		"` + id + `4": {"title": "Study", "type": "PROJECT", "level": "READ_ROLES", "parent_uuid": "` + id + `2",
			"roles": {"` + id + `5": {"user": "ana@LAB", "role": "project owner"}}}}}`))
}
