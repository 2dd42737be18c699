package agent

import (
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"path"
	"strings"
	"sync/atomic"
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

// onDocker28 starts an agent whose engine claims that version. before, if not nil, precedes each request to Docker.
func onDocker28(t *testing.T, project string, before func(*http.Request, *Agent)) (*stream, fetcher) {
	w := newWorld(t)
	direct := &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", "docker" },
		Transport: docker.HTTPClient().Transport,
		ErrorLog:  log.New(w.logs, "", 0),
	}
	var agent atomic.Pointer[Agent]
	docker28 := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if path.Base(r.URL.Path) == "version" {
			fmt.Fprint(out, `{"Version": "28.0.0", "ApiVersion": "1.48"}`)
			return
		}
		if before != nil {
			before(r, agent.Load())
		}
		direct.ServeHTTP(out, r)
	}))
	t.Cleanup(docker28.Close)
	m := w.newFakeManager("m")
	cfg := w.config("tcp://"+docker28.Listener.Addr().String(), m.addr)
	cfg.Firewall = firewall.New(cfg.Credentials.Identity().NodeID)
	a := New(cfg)
	agent.Store(a)
	w.run(a)
	s := m.session()
	o := s.lead(1)
	o.inventory()
	o.lease(1, time.Hour)
	return o, o.fetcher(s, project)
}

// Docker 28 sends the queries of a container without its own nameserver from the host, whatever their destination.
func TestEgress_RestartsContainersThatDockerResolvesFor(t *testing.T) {
	t.Parallel()
	project := "p-" + randomHex(4)
	o, app := onDocker28(t, project, nil)
	o.send(&wire.Egress{Project: project, Policy: egress.Policy{Restricted: true}})
	o.observed("the interruption", func(o wire.Observed) bool { return o.DockerID == app.dockerID && o.Interrupted })
}

func TestEgress_RecreatesAContainerThatIsRestrictedBeforeItsStart(t *testing.T) {
	t.Parallel()
	project := "p-" + randomHex(4)
	_, app := onDocker28(t, project, func(r *http.Request, a *Agent) {
		if strings.HasSuffix(r.URL.Path, "/containers/create") {
			a.firewall.egress.SetPolicy(project, egress.Policy{Restricted: true})
		}
	})
	info, err := docker.ContainerInspect(t.Context(), app.dockerID)
	require.NoError(t, err)
	require.Len(t, info.HostConfig.DNS, 1, "the gateway")
}
