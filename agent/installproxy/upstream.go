package installproxy

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"time"
)

// responseTimeout allows for a proxy that scans a whole download before it responds.
const responseTimeout = 10 * time.Minute

var errLogin = errors.New("the proxy has rejected the login")

// upstream is the site's proxy. Its error pages are never passed on, because some quote the request's credentials.
type upstream struct {
	url       *url.URL
	dialer    net.Dialer
	transport *http.Transport
}

func newUpstream(address, ca string) (*upstream, error) {
	parsed, err := url.Parse(address)
	if err != nil || parsed.Hostname() == "" {
		return nil, errors.New("the URL of the site's proxy is not valid") // the cause would quote the password
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	roots.AppendCertsFromPEM([]byte(ca))
	u := &upstream{url: parsed, dialer: net.Dialer{Timeout: connectTimeout}}
	u.transport = &http.Transport{
		Proxy:                 http.ProxyURL(parsed),
		DialContext:           u.dialer.DialContext,
		TLSClientConfig:       &tls.Config{RootCAs: roots},
		TLSHandshakeTimeout:   connectTimeout,
		ResponseHeaderTimeout: responseTimeout,
		DisableCompression:    true,
	}
	return u, nil
}

// forward passes on a plain HTTP request. If it fails, it has not responded.
func (u *upstream) forward(w http.ResponseWriter, r *http.Request, to string) (failed error) {
	proxy := httputil.ReverseProxy{
		Transport: u.transport,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Host, r.Out.URL.User, r.Out.Host = strings.TrimSuffix(to, ":80"), nil, ""
			r.Out.Header.Del("Connection") // an upgraded connection would carry unchecked requests
			r.Out.Header.Del("Upgrade")
		},
		ModifyResponse: func(response *http.Response) error {
			if response.StatusCode == http.StatusProxyAuthRequired {
				return errLogin
			}
			if response.StatusCode >= http.StatusBadRequest {
				response.Body.Close()
				response.Body, response.ContentLength = http.NoBody, 0
				response.Header = http.Header{"Www-Authenticate": response.Header["Www-Authenticate"]}
			}
			return nil
		},
		ErrorHandler: func(_ http.ResponseWriter, r *http.Request, err error) {
			if failed = err; r.Context().Err() != nil {
				panic(http.ErrAbortHandler) // the client has left, which is no problem to report
			}
		},
		ErrorLog: log.New(io.Discard, "", 0),
	}
	proxy.ServeHTTP(w, r)
	return failed
}

// tunnel passes on CONNECT, and copies until either side closes. If it fails, it has not responded.
func (u *upstream) tunnel(w http.ResponseWriter, r *http.Request, to string) error {
	server, err := u.dial(r.Context())
	if err != nil {
		return err
	}
	defer server.Close()
	defer context.AfterFunc(r.Context(), func() { server.Close() })()
	fromServer, err := u.connect(server, to)
	if err != nil {
		return err
	}
	client, fromClient, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return err
	}
	defer context.AfterFunc(r.Context(), func() { client.Close() })()
	var copying sync.WaitGroup
	defer copying.Wait()
	defer client.Close()
	copying.Go(func() {
		_, _ = io.Copy(server, fromClient)
		server.Close()
	})
	// The tools report a broken connection themselves.
	_, _ = io.Copy(client, io.MultiReader(strings.NewReader("HTTP/1.1 200 OK\r\n\r\n"), fromServer))
	server.Close()
	return nil
}

func (u *upstream) dial(ctx context.Context) (net.Conn, error) {
	if u.url.Scheme == "https" {
		secure := tls.Dialer{NetDialer: &u.dialer, Config: &tls.Config{RootCAs: u.transport.TLSClientConfig.RootCAs}}
		return secure.DialContext(ctx, "tcp", net.JoinHostPort(u.url.Hostname(), cmp.Or(u.url.Port(), "443")))
	}
	return u.dialer.DialContext(ctx, "tcp", net.JoinHostPort(u.url.Hostname(), cmp.Or(u.url.Port(), "80")))
}

// connect returns the reader of the tunnel's content.
func (u *upstream) connect(conn net.Conn, to string) (io.Reader, error) {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: to}, Host: to, Header: http.Header{}}
	if user := u.url.User; user != nil {
		password, _ := user.Password()
		request.Header.Set("Proxy-Authorization",
			"Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := errors.Join(conn.SetDeadline(time.Now().Add(connectTimeout)), request.Write(conn)); err != nil {
		return nil, err
	}
	reader := bufio.NewReader(conn)
	switch response, err := http.ReadResponse(reader, request); {
	case err != nil:
		return nil, err
	case response.StatusCode == http.StatusProxyAuthRequired, response.StatusCode == http.StatusUnauthorized:
		return nil, errLogin // tinyproxy sends the latter for a wrong password
	case response.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("HTTP %d %s", response.StatusCode, http.StatusText(response.StatusCode))
	}
	return reader, conn.SetDeadline(time.Time{})
}
