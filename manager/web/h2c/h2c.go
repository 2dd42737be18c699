// Package h2c translates HTTP/1.1 requests on one connection for an app that supports only cleartext HTTP/2. The proxy
// has already rewritten their headers. Upgrades are not supported, so a WebSocket request gets status 502.
package h2c

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"sync"
	"sync/atomic"
)

// forwarded are headers that httputil.ReverseProxy drops, since they could be a client's own. Here they are Kiosc's.
var forwarded = []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"}

// Over returns a connection on which requests in HTTP/1.1 are answered by the server at app. Closing it closes app, and
// a response that ends early ends it early.
func Over(app net.Conn) net.Conn {
	near, far := net.Pipe()
	once := &single{conn: far, addr: app.LocalAddr(), closed: make(chan struct{})}
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	var dialled atomic.Bool
	transport := &http.Transport{
		Protocols:          protocols,
		DisableCompression: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			if dialled.Swap(true) {
				return nil, errors.New("the app closed the connection")
			}
			return app, nil
		},
	}
	server := &http.Server{
		Handler: &httputil.ReverseProxy{
			Transport:     transport,
			FlushInterval: -1,
			Rewrite: func(r *httputil.ProxyRequest) {
				r.Out.URL.Scheme, r.Out.URL.Host, r.Out.Host = "http", "app", r.In.Host
				for _, name := range forwarded {
					if values, there := r.In.Header[name]; there {
						r.Out.Header[name] = values
					}
				}
			},
			ErrorHandler: fail,
		},
		ErrorLog: log.New(io.Discard, "", 0), // what fails is answered
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed || state == http.StateHijacked {
				once.Close()
				transport.CloseIdleConnections()
				app.Close()
			}
		},
	}
	go server.Serve(once) // ends with the connection
	return near
}

// fail closes the connection without a response, like an app that has failed, so that the proxy can try another
// replica.
func fail(w http.ResponseWriter, r *http.Request, _ error) {
	if r.Header.Get("Upgrade") == "" {
		panic(http.ErrAbortHandler)
	}
	w.WriteHeader(http.StatusBadGateway)
}

// single is a listener with one connection.
type single struct {
	conn   net.Conn
	addr   net.Addr
	taken  bool
	end    sync.Once
	closed chan struct{}
}

func (s *single) Accept() (net.Conn, error) {
	if !s.taken {
		s.taken = true
		return s.conn, nil
	}
	<-s.closed
	return nil, net.ErrClosed
}

func (s *single) Close() error {
	s.end.Do(func() { close(s.closed) })
	return nil
}

func (s *single) Addr() net.Addr { return s.addr }
