package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"os"
	"strings"
	"time"

	"kiosc/proxy"
)

// certificate is the one that all targets serve.
type certificate struct {
	certFile, keyFile string
	client            *tls.Config // trusts it, and resumes no sessions
}

func newCertificate(dir string) (*certificate, error) {
	certFile, keyFile, err := proxy.SelfSigned(dir, "bench", nil, nil)
	if err != nil {
		return nil, err
	}
	pem, err := os.ReadFile(certFile)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	return &certificate{certFile, keyFile, &tls.Config{
		RootCAs:          roots,
		MinVersion:       tls.VersionTLS13,
		CurvePreferences: []tls.CurveID{tls.X25519},
	}}, nil
}

// origin is the URL of a server that has this certificate, or that has no TLS if c is nil.
func (c *certificate) origin(addr string) string {
	if c == nil {
		return "http://" + addr
	}
	return "https://" + addr
}

// transport returns a new connection pool for such a server.
func (c *certificate) transport() *http.Transport {
	if c == nil {
		return &http.Transport{}
	}
	return &http.Transport{TLSClientConfig: c.client.Clone(), ForceAttemptHTTP2: true, DisableCompression: true}
}

// firstByteTLS measures from the start of a new connection to the first byte of its HTTP/2 response.
func firstByteTLS(ctx context.Context, t *target) (took time.Duration, err error) {
	const size = 1 << 10
	transport := t.tls.transport()
	defer transport.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	first := make(chan time.Time, 1)
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotFirstResponseByte: func() { first <- time.Now() }})
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, t.url(size), nil)
	if err != nil {
		return 0, err
	}
	for _, h := range t.headers {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Add(name, value)
	}
	began := time.Now()
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err
	}
	suite := tls.CipherSuiteName(resp.TLS.CipherSuite)
	if resp.ProtoMajor != 2 || suite != cipher || resp.StatusCode != http.StatusOK || !bytes.Equal(got, body[:size]) {
		return 0, fmt.Errorf("got %s %s with %s and %d bytes", resp.Proto, resp.Status, suite, len(got))
	}
	return (<-first).Sub(began), nil
}
