package proxy_test

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"kiosc/proxy"
)

func TestQuery_CompletedFromTheReferer(t *testing.T) {
	t.Parallel()
	queries := make(chan string, 1)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	run(t, proxy.Config{
		Gate: gate(func(who proxy.Credentials) (proxy.Target, error) {
			queries <- who.Query
			return proxy.Target{}, &proxy.Denial{Kind: proxy.Question, Message: "Decide."}
		}),
		Dialer: replicaDialer{},
		App:    &fasthttp.Server{},
	}, ln)
	c := dial(t, ln.Addr().String())
	for _, test := range []struct{ target, page, want string }{
		{"/x", base + "/?p.d=a", "&p.d=a"},
		{"/x?p.d=b", base + "/?p.d=a&p.k=1", "p.d=b&p.k=1"},
		{"/x?p.d=b", "/containers/proxy/lobby/" + id + "?p.k=1", "p.d=b"},
		{"/x", "http://other.example" + base + "/?p.d=a", ""},
	} {
		c.send(get(base+test.target, "Referer: "+test.page))
		c.response("GET")
		require.Equal(t, test.want, <-queries, test)
	}
}
