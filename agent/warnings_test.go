package agent

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/network"
	"github.com/stretchr/testify/require"

	"kiosc/agent/engine"
	"kiosc/agent/firewall"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

func TestFirewall_ReportsABridgeThatItsRulesMiss(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	m := w.newFakeManager("m")
	cfg := w.config("", m.addr)
	cfg.Firewall = firewall.New(cfg.Credentials.Identity().NodeID)
	a := New(cfg)
	a.firewall.every = 500 * time.Millisecond
	w.run(a)
	s := m.session()
	require.Empty(t, s.hello.Engine.Exposed)
	o := s.lead(1)
	o.inventory()
	o.lease(1, time.Hour)

	project := "p-" + randomHex(4)
	made, err := docker.NetworkCreate(t.Context(), "kiosc-"+clusterID[:8]+"-"+project, network.CreateOptions{
		Options: map[string]string{"com.docker.network.bridge.name": project},
		IPAM:    &network.IPAM{Config: []network.IPAMConfig{{Subnet: ownPool().String()}}},
		Labels:  map[string]string{"kiosc.cluster": clusterID, "kiosc.project": project},
	})
	require.NoError(t, err)
	app := o.fetcher(s, project)
	reason := "the firewall rules name the interface br-" + made.ID[:12] + ", which was not found"
	require.Equal(t, "Apps can reach the ports of this host: "+reason+".", o.lease(2, time.Hour).Exposed.String())
	require.Equal(t, 1, w.logs.count(reason))

	require.NoError(t, cfg.Engine.Remove(t.Context(), app.dockerID))
	eventually(t, "the warning to clear", func() bool { return *o.lease(3, time.Hour).Exposed == "" })
}

func TestPodman_IsReportedAsUnsupported(t *testing.T) {
	t.Parallel()
	podman := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Api-Version", "1.41")
		switch path.Base(r.URL.Path) {
		case "version":
			fmt.Fprint(w, `{"Components": [{"Name": "Podman Engine"}, {"Name": "Conmon"}]}`)
		case "info":
			fmt.Fprintf(w, `{"ID": %q, "ServerVersion": "4.3.1"}`, randomHex(8))
		case "json":
			if !strings.Contains(r.URL.Path, "/images/localhost/lab/app:1/") {
				w.WriteHeader(http.StatusNotFound)
			}
			fmt.Fprint(w, `{"Id": "sha256:local"}`)
		case "networks": // with a local gateway, as while a container runs
			fmt.Fprint(w, `[{"IPAM": {"Config": [{"Gateway": "127.0.0.1"}]}}]`)
		}
	}))
	t.Cleanup(podman.Close)
	w := newWorld(t)
	m := w.newFakeManager("m")
	cfg := w.config("tcp://"+podman.Listener.Addr().String(), m.addr)
	cfg.Firewall = firewall.New(cfg.Credentials.Identity().NodeID)
	w.run(New(cfg))
	require.Contains(t, m.session().hello.Engine.Exposed, "Podman is unsupported, and the firewall leaves its networks "+
		"unprotected")
	require.Equal(t, 1, w.logs.count("Podman is unsupported"))
	info, err := cfg.Engine.Info(t.Context())
	require.NoError(t, err)
	require.Empty(t, info.ID, "a changing ID would look like another engine")
	require.Equal(t, engine.ModeHost, info.NetworkMode)
	id, _, err := cfg.Engine.EnsureImage(t.Context(), engine.Wanted{Image: "lab/app:1", PullPolicy: "never"}, nil)
	require.NoError(t, err)
	require.Equal(t, "sha256:local", id)
}

func TestWarnings_AreLoggedOnceAndSentWithLeases(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	m := w.newFakeManager("m")
	cfg := w.config("", m.addr)
	w.start(cfg)
	o := m.session().lead(1)
	o.inventory()
	long := strings.Repeat("x", 10*wire.MaxWarning)
	for range 2 {
		cfg.Engine.Warn("test", msg.Verbatim(long))
	}
	require.Equal(t, 1, w.logs.count(long))
	ack := o.lease(1, time.Hour)
	require.Contains(t, msg.Strings(ack.Warnings), long[:wire.MaxWarning])
	require.Len(t, ack.WarningTopics, len(ack.Warnings))
	require.NotZero(t, ack.Time)
	cfg.Engine.Warn("test", "")
	require.NotContains(t, msg.Strings(o.lease(2, time.Hour).Warnings), long[:wire.MaxWarning])
}
