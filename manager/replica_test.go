package manager_test

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager"
	"kiosc/manager/service/sharing"
	"kiosc/manager/service/site"
)

// replicaHost is a Docker host whose apps respond with its name.
type replicaHost struct {
	simhost.Host
	stop    func()
	refuses atomic.Bool
}

func (h *replicaHost) serve(stream *wire.Stream) {
	defer stream.Close()
	if wire.Write(stream, &wire.ProxyAnswer{Refused: h.refuses.Load()}) != nil {
		return
	}
	if r, err := http.ReadRequest(bufio.NewReader(stream)); err == nil {
		_, _ = io.Copy(io.Discard, r.Body)
		if strings.HasSuffix(r.URL.Path, "/events") { // stays open until the client leaves
			fmt.Fprint(stream, "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n:\n\n")
			_, _ = io.Copy(io.Discard, stream)
			return
		}
		fmt.Fprintf(stream, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", len(h.Name), h.Name)
	}
}

// replicaHosts connects new hosts, named d0, d1 and so on.
func (n *node) replicaHosts(count int) map[string]*replicaHost {
	hosts := make(map[string]*replicaHost)
	n.wait("the feature level", func(s site.ClusterStatus) bool { return int(s.FeatureLevel) == int(state.KnownLevel) })
	for i := range count {
		h := &replicaHost{}
		var leased atomic.Bool
		h.Name, h.Accept = fmt.Sprint("d", i), h.serve
		h.Disk = func() wire.DiskSpace { leased.Store(true); return wire.DiskSpace{} }
		hosts[h.Name], h.stop = h, n.host(&h.Host)
		require.Eventually(n, leased.Load, soon, 10*time.Millisecond)
	}
	return hosts
}

// onHosts starts an app with one replica on each of count new hosts.
func (n *node) onHosts(token string, count int) (id string, hosts map[string]*replicaHost) {
	hosts = n.replicaHosts(count)
	id = n.startedWith(token, map[string]any{"replicas": count})
	require.Eventually(n, func() bool {
		_, body := n.send(token, "GET", "/containers/api/instances/"+id, nil)
		return strings.Count(string(body), `"state":"running"`) == count
	}, soon, 10*time.Millisecond)
	return id, hosts
}

func (n *node) startedWith(token string, fields map[string]any) (id string) {
	var projects []described
	n.api(token, "GET", "/project/api/list", nil, &projects)
	fields["title"], fields["repository"], fields["tag"], fields["container_port"] = "app", "simulated", "1", 8080
	var made described
	n.api(token, "POST", "/containers/api/create/"+projects[0].UUID, fields, &made)
	n.api(token, "POST", "/containers/api/start/"+made.UUID, nil, &struct{}{})
	n.running(token, made.UUID)
	return made.UUID
}

func (b *browser) enterByLink(token, app, label string) {
	var link shared
	b.via.api(token, "POST", "/containers/api/links/"+app, map[string]any{"label": label, "days": 1}, &link)
	got, body := b.send("POST", siteURL+link.Link[strings.Index(link.Link, sharing.LinkPath):], url.Values{})
	require.Equal(b, http.StatusFound, got.StatusCode, body)
}

func TestReplicas_HideFailingHosts(t *testing.T) {
	t.Parallel()
	for _, entry := range []string{"token", "login", "link", "login on a subdomain", "link on a subdomain"} {
		t.Run(entry, func(t *testing.T) {
			t.Parallel()
			n := bootstrapped(t, func(cfg *manager.Config) {
				if cfg.Site.ShareLinks = true; strings.HasSuffix(entry, "subdomain") {
					withAppHosts(cfg)
				}
			})
			token := n.token()
			app, hosts := n.onHosts(token, 3)
			b, address := newBrowser(t, n), siteURL+"/containers/proxy/"+app+"/"
			var header []string
			switch strings.Fields(entry)[0] {
			case "token":
				header = []string{"Authorization", "token " + token}
			case "login":
				b.logIn("/")
				address = b.follow(address)
			case "link":
				b.enterByLink(token, app, "Guest")
				address = b.follow(address)
			}
			servedBy := func(not string) (host string) {
				for _, method := range []string{"POST", "GET", "POST", "GET", "POST", "GET"} {
					got, body := b.send(method, address, nil, header...)
					require.Equal(t, http.StatusOK, got.StatusCode, body)
					require.NotEqual(t, not, body)
					require.True(t, entry == "token" || host == "" || host == body, "browsers stay with a replica")
					host = body
				}
				return host
			}

			first := servedBy("")
			hosts[first].refuses.Store(true)
			second := servedBy(first)
			hosts[first].refuses.Store(false)
			if entry != "token" {
				require.Eventually(t, func() bool {
					_, body := b.send("GET", address, nil)
					return body == second
				}, soon, 20*time.Millisecond, "the user stays after the first replica has recovered")
			}

			shutdown, err := hosts[second].AnnounceShutdown(t.Context(), n.cfg.ClusterListen)
			require.NoError(t, err)
			require.ErrorIs(t, shutdown.Wait(), io.EOF)
			last := servedBy(second)
			for range 2 {
				hosts[last].stop()
				last = servedBy(last)
			}
			require.Equal(t, second, last, "a stopping agent is the last resort")
		})
	}
}

func TestReplicas_NewVisitorsAvoidADrainingHost(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t, func(cfg *manager.Config) { cfg.Site.ShareLinks = true })
	token := n.token()
	app, _ := n.onHosts(token, 2)
	address := siteURL + "/containers/proxy/" + app + "/"
	servedBy := func(b *browser, header ...string) string {
		got, body := b.send("GET", address, nil, header...)
		require.Equal(t, http.StatusOK, got.StatusCode, body)
		return body
	}
	user := newBrowser(t, n)
	user.logIn("/")
	drained := servedBy(user)
	require.Eventually(t, func() bool {
		servedBy(user)
		_, body := n.send(token, "GET", "/containers/api/instances/"+app, nil)
		return strings.Contains(string(body), `"visitors":1`)
	}, soon, 20*time.Millisecond, "the user's replica is recorded")
	// A drain moves a replica without connections after a few seconds.
	events, err := http.NewRequestWithContext(t.Context(), "GET", address+"events", nil)
	require.NoError(t, err)
	session, err := (&http.Client{Transport: user.client.Transport, Jar: user.jar}).Do(events)
	require.NoError(t, err)
	defer session.Body.Close()
	require.Equal(t, "text/event-stream", session.Header.Get("Content-Type"))

	n.api(token, "POST", "/kioscadmin/api/nodes/drain/"+drained, map[string]int{"deadline": 600}, &struct{}{})
	for i := range 10 {
		require.Equal(t, drained, servedBy(user), "a user keeps the session")
		require.NotEqual(t, drained, servedBy(newBrowser(t, n), "Authorization", "token "+token))
		visitor := newBrowser(t, n)
		visitor.enterByLink(token, app, fmt.Sprint("Guest ", i))
		require.NotEqual(t, drained, servedBy(visitor))
	}
}
