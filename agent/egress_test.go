package agent

import (
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/agent/firewall"
	"kiosc/cluster/egress"
	"kiosc/cluster/wire"
)

func TestEgress_AHostThatCannotEnforceRefusesTheStart(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	m := w.newFakeManager("m")
	cfg := w.config("", m.addr)
	w.start(cfg)
	o := m.session().lead(1)
	o.inventory()
	require.Contains(t, o.lease(1, time.Hour).Egress.Problem.String(), "cannot enforce egress policies")

	id := randomHex(6)
	o.send(&wire.Egress{Project: "p-" + id, Policy: egress.Policy{Restricted: true}})
	o.order(id, 1, 1, "start", "fetch", "8080")
	r, lines := o.told(id, 1)
	require.Equal(t, "failed", r.State)
	require.True(t, r.HostFault)
	require.Equal(t, "created", r.Observed.State)
	require.Contains(t, strings.Join(lines, "\n"), "cannot enforce the project's egress policy")

	o.send(&wire.Egress{Project: "p-" + id})
	o.order(id, 2, 1, "start", "fetch", "8080")
	require.Equal(t, "running", o.done(id, 2).State)
}

// Docker 28 sends the queries of a container without its own nameserver from the host, whatever their destination.
func TestEgress_RestartsContainersThatDockerResolvesFor(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	direct := &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", "docker" },
		Transport: docker.HTTPClient().Transport,
		ErrorLog:  log.New(w.logs, "", 0),
	}
	docker28 := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if path.Base(r.URL.Path) == "version" {
			fmt.Fprint(out, `{"Version": "28.0.0", "ApiVersion": "1.48"}`)
			return
		}
		direct.ServeHTTP(out, r)
	}))
	t.Cleanup(docker28.Close)
	m := w.newFakeManager("m")
	cfg := w.config("tcp://"+docker28.Listener.Addr().String(), m.addr)
	cfg.Firewall = firewall.New(cfg.Credentials.Identity().NodeID)
	w.start(cfg)
	s := m.session()
	o := s.lead(1)
	o.inventory()
	o.lease(1, time.Hour)
	project := "p-" + randomHex(4)
	app := o.fetcher(s, project)

	o.send(&wire.Egress{Project: project, Policy: egress.Policy{Restricted: true}})
	o.observed("the interruption", func(o wire.Observed) bool { return o.DockerID == app.dockerID && o.Interrupted })
}
