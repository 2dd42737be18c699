package proxy

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// plainTimeout bounds a request over plain HTTP and its answer, which are small.
	plainTimeout = 10 * time.Second
	// maxPlain bounds the connections of the port for plain HTTP. More are closed at once.
	maxPlain = 1024
	// ledFor is how long browsers remember where they were led. A permanent redirect without it counts for ever, also
	// when the site has got another port.
	ledFor = "max-age=86400"
)

// Plain is what a port for plain HTTP serves where the site is at an address with https: it leads there. Whatever host
// a request names, it leads to Kiosc's own pages and to apps, and nowhere else.
type Plain struct {
	Site *url.URL
	Apps *AppHosts // nil for none
	// Origin is the origin that apps share; nil for none.
	Origin *AppOrigin
	// Health answers load balancers, as the web port does.
	Health http.Handler
	// Challenge returns what a certificate authority wants to read under a token (ACME's HTTP-01); false for an unknown
	// one. nil where no authority is asked for anything.
	Challenge func(ctx context.Context, token string) (answer string, ok bool)
	Logger    *slog.Logger
}

// Serve answers on a listener until ctx ends, and closes it.
func (p *Plain) Serve(ctx context.Context, ln net.Listener) error {
	var open atomic.Int64
	server := &http.Server{
		Handler:        p,
		ReadTimeout:    plainTimeout,
		WriteTimeout:   plainTimeout,
		MaxHeaderBytes: maxHead,
		ErrorLog:       slog.NewLogLogger(p.Logger.Handler(), slog.LevelDebug),
		ConnState: func(conn net.Conn, now http.ConnState) {
			switch now {
			case http.StateNew:
				if open.Add(1) > maxPlain {
					_ = conn.Close()
				}
			case http.StateClosed:
				open.Add(-1)
			}
		},
	}
	server.SetKeepAlivesEnabled(false)
	stop := context.AfterFunc(ctx, func() { server.Close() })
	defer stop()
	if err := server.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// ServeHTTP answers one request.
func (p *Plain) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	token, asked := strings.CutPrefix(r.URL.Path, "/.well-known/acme-challenge/")
	switch {
	case r.URL.Path == "/healthz" || r.URL.Path == "/readyz":
		r.Body = http.NoBody
		p.Health.ServeHTTP(w, r)
	case asked && p.Challenge != nil:
		if answer, ok := p.Challenge(r.Context(), token); ok {
			_, _ = io.WriteString(w, answer)
			return
		}
		http.Error(w, "Unknown ACME challenge.", http.StatusNotFound)
	default:
		p.lead(w, r)
	}
}

// lead sends a client to where it should have gone.
func (p *Plain) lead(w http.ResponseWriter, r *http.Request) {
	to := p.address(r)
	switch {
	case to == "":
		http.Error(w, "No app exists at this URL.", http.StatusNotFound)
	case r.Header.Get("Authorization") != "":
		// A client that is led on works, and nobody learns that its login can be read on the way, each time.
		http.Error(w, "This request sent credentials over an unencrypted connection. Use "+p.Site.String()+
			", and replace the token or password, because it may have been intercepted.", http.StatusForbidden)
	default:
		status := http.StatusMovedPermanently
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			status = http.StatusPermanentRedirect // which keeps method and body
		}
		w.Header().Set("Cache-Control", ledFor)
		http.Redirect(w, r, to, status)
	}
}

// address is where a request should have gone; empty for an app's host without an app.
func (p *Plain) address(r *http.Request) string {
	target := r.URL.RequestURI()
	if !strings.HasPrefix(target, "/") {
		target = "/" // or it would become a part of the host's name
	}
	id, ours := p.Apps.lookUp(r.Host)
	switch {
	case p.Origin.Hostname() != "" && p.Origin.isHost(r.Host):
		return p.Origin.Sources() + target
	case !ours:
		return p.Site.String() + target
	case id == "":
		return ""
	}
	return p.Apps.URL(id, target)
}
