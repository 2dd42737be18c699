package manager_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager"
	"kiosc/manager/service/sharing"
)

// greeter is an app that names its visitor, and changes to another protocol where it is asked to.
func greeter(stream *wire.Stream) {
	defer stream.Close()
	if wire.Write(stream, &wire.ProxyAnswer{}) != nil {
		return
	}
	from := bufio.NewReader(stream)
	for {
		r, err := http.ReadRequest(from)
		if err != nil {
			return
		}
		if r.Header.Get("Upgrade") != "" {
			fmt.Fprint(stream, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nhello")
			_, _ = io.Copy(io.Discard, from) // until the visitor goes
			return
		}
		text := fmt.Sprintf("%s, role %q, cookies %q", r.Header.Get("X-Forwarded-User"),
			r.Header.Get("X-Forwarded-Role"), r.Header.Get("Cookie"))
		fmt.Fprintf(stream, "HTTP/1.1 200 OK\r\nSeen-Uuid: %s\r\nContent-Length: %d\r\n\r\n%s",
			r.Header.Get("X-Forwarded-User-Uuid"), len(text), text)
	}
}

type shared struct {
	UUID string `json:"sodar_uuid"`
	Link string `json:"link"`
}

// TestLinks_ThroughTheFrontDoor has somebody without an account use an app by a link, until that is revoked.
func TestLinks_ThroughTheFrontDoor(t *testing.T) {
	t.Parallel()
	for name, hosts := range appLayouts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := bootstrapped(t, hosts, func(cfg *manager.Config) { cfg.Site.ShareLinks = true })
			n.host(&simhost.Host{Name: "d1", Ordered: func(*wire.Order) {}, Accept: greeter})
			token := n.token()
			app, other := n.started(token), n.begun(token, "other")
			n.running(token, other)
			var link shared
			n.api(token, "POST", "/containers/api/links/"+app,
				map[string]any{"label": "Reviewer 2", "days": 7, "max_visitors": 1, "password": "correct horse"}, &link)

			b := newBrowser(t, n)
			at := siteURL + link.Link[strings.Index(link.Link, sharing.LinkPath):]
			got, body := b.send("GET", at, nil)
			require.Equal(t, 200, got.StatusCode, body)
			require.Contains(t, body, "Reviewer 2")
			require.Empty(t, got.Cookies(), "to look takes no place")
			got, body = b.send("POST", at, url.Values{"password": {"wrong"}})
			require.Equal(t, 401, got.StatusCode)
			require.Contains(t, body, "The password is incorrect.")
			got, _ = b.send("POST", at, url.Values{"password": {"correct horse"}})
			require.Equal(t, 302, got.StatusCode)
			address := b.follow(got.Header.Get("Location"))
			open, err := url.Parse(address)
			require.NoError(t, err)
			b.jar.SetCookies(open, []*http.Cookie{{Name: "kiosc_timing", Value: "1"}})
			got, body = b.send("GET", address, nil)
			require.Equal(t, `link:Reviewer 2, role "", cookies ""`, body)
			require.Empty(t, got.Header.Get("Server-Timing"), "that is for superusers")
			require.Empty(t, got.Header.Get("Seen-Uuid"), "the visitor has no account")
			r, err := http.NewRequest("GET", "http://"+n.m.Addr()+"/containers/proxy/"+app+"/", nil)
			require.NoError(t, err)
			r.Header = http.Header{"Authorization": {"token " + token}, "Cookie": {"kiosc_timing=1"}}
			got, err = http.DefaultClient.Do(r)
			require.NoError(t, err)
			got.Body.Close()
			require.Contains(t, got.Header.Get("Server-Timing"), "first-byte;dur=")
			require.Len(t, got.Header.Get("Seen-Uuid"), 36)
			require.Equal(t, "/containers/proxy/lobby/"+app, b.led(at)[len(siteURL):], "who is in takes no other place")

			late := newBrowser(t, n)
			got, body = late.send("POST", at, url.Values{"password": {"correct horse"}})
			require.Equal(t, 409, got.StatusCode, body)
			require.Contains(t, b.follow("/containers/proxy/"+other+"/"), "/login/")
			for _, path := range []string{"/", "/account/", "/containers/detail/" + app, "/containers/proxy/lobby/" + other} {
				require.Contains(t, b.follow(path), "/login/", path)
			}

			conn := b.upgrade(address)
			_ = n.ask("DELETE /containers/api/links/"+app+"/"+link.UUID, nil, nil)
			_ = conn.SetReadDeadline(time.Now().Add(soon))
			_, err = conn.Read(make([]byte, 1))
			require.Error(t, err)
			var late2 net.Error
			require.False(t, errors.As(err, &late2) && late2.Timeout(), "the stream ends with the link")
			login := b.follow(address)
			require.Contains(t, login, "/login/")
			_, body = b.send("GET", login, nil)
			require.Contains(t, body, "Your session has ended.")
			got, _ = b.send("GET", at, nil)
			require.Equal(t, 404, got.StatusCode)
		})
	}
}

// follow goes where an address leads, up to what isn't a redirect, or to the login.
func (b *browser) follow(to string) string {
	b.Helper()
	for range 10 {
		if strings.HasPrefix(to, "/") {
			to = siteURL + to
		}
		got, _ := b.send("GET", to, nil)
		if got.StatusCode != 302 && got.StatusCode != 307 {
			return to
		}
		next, err := got.Location()
		require.NoError(b, err)
		if to = next.String(); strings.HasPrefix(to, siteURL+"/login/") {
			return to
		}
	}
	require.Fail(b, "it leads in a circle", to)
	return ""
}

// upgrade opens a WebSocket and returns it once the app has said hello.
func (b *browser) upgrade(address string) net.Conn {
	b.Helper()
	conn, err := net.Dial("tcp", b.via.m.Addr())
	require.NoError(b, err)
	b.Cleanup(func() { conn.Close() })
	r, err := http.NewRequest("GET", address, nil)
	require.NoError(b, err)
	r.Header.Set("Connection", "Upgrade")
	r.Header.Set("Upgrade", "websocket")
	r.Header.Set("Origin", r.URL.Scheme+"://"+r.URL.Host)
	for _, c := range b.jar.Cookies(r.URL) {
		r.AddCookie(c)
	}
	require.NoError(b, r.Write(conn))
	_ = conn.SetReadDeadline(time.Now().Add(soon))
	from := bufio.NewReader(conn)
	got, err := http.ReadResponse(from, r)
	require.NoError(b, err)
	require.Equal(b, 101, got.StatusCode)
	hello := make([]byte, 5)
	_, err = io.ReadFull(from, hello)
	require.NoError(b, err)
	return conn
}
