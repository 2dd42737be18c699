// Package client defines the request and response types of Kiosc's REST API, and a client with one method per
// operation. The manager serves these types, and the CLI uses this client.
//
// Invariants:
//   - The package imports only the standard library, so it builds on every platform.
//   - JSON names, types and units are a released interface: fields are added, never renamed or removed.
//   - The client never follows a redirect and has no retry loop, and every wait has a deadline.
//   - Unknown response fields are ignored, so the client works with newer managers.
//
// Objects are identified by UUID, unless a method says otherwise.
//
// Responses contain English messages. If the manager's pages translate them, the type is an alias of a generic one,
// such as NodeStatus of NodeStatusOf, which the manager's services instantiate with their translatable text type.
package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Config specifies how to reach a manager. Either URL or Socket is required.
type Config struct {
	// URL is the site's base URL, such as https://kiosc.example.org. The default scheme is http.
	URL string
	// Token is the API token for URL.
	Token string
	// RootCAs verifies the site's certificate. The default is the system pool.
	RootCAs *x509.CertPool
	// Socket is the path of a manager's admin socket, which needs no token. It is used if URL is empty.
	Socket string

	// Timeout limits the wait for a response. The default is 45 seconds, because a manager responds within 30.
	Timeout time.Duration
	// IdleTimeout limits the wait for more data of a download. The default is one minute.
	IdleTimeout time.Duration

	// OnResponse, if set, receives the body of each successful JSON response, including fields that this package does
	// not know. It runs on the caller's goroutine and may keep the body.
	OnResponse func(body []byte)
	// OnWarning, if set, receives the text of each warning in a response, such as about an ignored field.
	OnWarning func(text string)
	// WrapError, if set, adds the application's advice to the error of a failed request.
	WrapError func(ctx context.Context, err error) error
}

// Client calls a manager. It is safe for concurrent use.
type Client struct {
	cfg  Config
	http *http.Client
}

// New creates a client. It does not connect until the first request.
func New(cfg Config) (*Client, error) {
	cfg.Timeout = cmp.Or(cfg.Timeout, 45*time.Second)
	cfg.IdleTimeout = cmp.Or(cfg.IdleTimeout, time.Minute)
	dialer := net.Dialer{Timeout: 30 * time.Second}
	transport := &http.Transport{
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			return withEarlyResponse(dialer.DialContext(ctx, network, address))
		},
		TLSClientConfig:     &tls.Config{RootCAs: cfg.RootCAs, MinVersion: tls.VersionTLS12},
		TLSHandshakeTimeout: 10 * time.Second,
		IdleConnTimeout:     90 * time.Second,
		ForceAttemptHTTP2:   true,
	}
	switch {
	case cfg.URL != "":
		if cfg.URL = strings.TrimSuffix(cfg.URL, "/"); !strings.Contains(cfg.URL, "://") {
			cfg.URL = "http://" + cfg.URL
		}
		if _, err := url.Parse(cfg.URL); err != nil {
			return nil, err
		}
		transport.Proxy = http.ProxyFromEnvironment
	case cfg.Socket != "":
		cfg.URL, cfg.Token = "http://kiosc", ""
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return withEarlyResponse(dialer.DialContext(ctx, "unix", cfg.Socket))
		}
	default:
		return nil, errors.New("a URL or the path of an admin socket is required")
	}
	return &Client{cfg: cfg, http: &http.Client{
		Transport: transport,
		// Following a redirect would turn a write into a GET.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

// Close closes idle connections. It does not affect requests in progress.
func (c *Client) Close() { c.http.CloseIdleConnections() }
