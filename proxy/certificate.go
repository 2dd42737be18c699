package proxy

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/netio"
	"kiosc/cluster/textfile"
)

// certificateCheck is how often the files are looked at. New ones are taken
// when they have been the same twice, so that a pair of which one file is yet
// to be replaced is not complained about.
const certificateCheck = 2 * time.Second

// ChallengeProtocol is what a certificate authority speaks that asks for an answer (RFC 8737). The certificate that it
// is shown is the answer, and nothing follows.
const ChallengeProtocol = "acme-tls/1"

// Certificate is a certificate with its key, which are taken anew from their
// files when these change. Its methods may be called by many goroutines.
type Certificate struct {
	certFile, keyFile string
	log               *slog.Logger
	current           atomic.Pointer[tls.Certificate]
	tried             pemPair // what current was made from, or what failed since
	asked             chan struct{}
}

// pemPair is what is in the two files.
type pemPair struct{ cert, key []byte }

func (p pemPair) equal(q pemPair) bool {
	return bytes.Equal(p.cert, q.cert) && bytes.Equal(p.key, q.key)
}

// LoadCertificate reads a certificate, with those that sign it after it, and
// its key from PEM files. One that is not valid at this time is taken with a
// warning, because a manager that does not start is of less use.
func LoadCertificate(certFile, keyFile string, log *slog.Logger) (*Certificate, error) {
	c := &Certificate{certFile: certFile, keyFile: keyFile, log: log, asked: make(chan struct{}, 1)}
	pair, err := c.read()
	if err != nil {
		return nil, err
	}
	cert, err := tls.X509KeyPair(pair.cert, pair.key)
	if err != nil {
		return nil, fmt.Errorf("the TLS certificate in %s with the key in %s cannot be used: %w", certFile, keyFile,
			err)
	}
	if err := inForce(&cert); err != nil {
		log.Warn("browsers will reject the TLS certificate", "file", certFile, "error", err)
	}
	c.current.Store(&cert)
	c.tried = pair
	return c, nil
}

// TLSConfig serves HTTP/2 and HTTP/1.1 with the certificate of the moment.
func (c *Certificate) TLSConfig() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		NextProtos: []string{http2, "http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return c.current.Load(), nil
		},
	}
}

// Ends is until when the certificate is valid.
func (c *Certificate) Ends() time.Time { return c.current.Load().Leaf.NotAfter }

// IsSelfSigned reports whether the certificate is its own issuer.
func (c *Certificate) IsSelfSigned() bool {
	leaf := c.current.Load().Leaf
	return leaf.CheckSignature(leaf.SignatureAlgorithm, leaf.RawTBSCertificate, leaf.Signature) == nil
}

// Covers reports whether the certificate is valid for a host name.
func (c *Certificate) Covers(name string) bool {
	return c.current.Load().Leaf.VerifyHostname(name) == nil
}

// lastDays are how long before its end a certificate is warned of that somebody has to replace.
const lastDays = 14 * 24 * time.Hour

// Warnings are sentences for operators about a certificate that has ended or soon will; none for nil.
func (c *Certificate) Warnings(now time.Time) []msg.Text {
	if c == nil {
		return nil
	}
	switch end := c.Ends(); {
	case now.After(end):
		return []msg.Text{msg.New("The TLS certificate expired on %s, and browsers reject it. Replace the "+
			"certificate file.", msg.Time(end, time.DateOnly))}
	case now.After(end.Add(-lastDays)):
		return []msg.Text{msg.New("The TLS certificate expires on %s. Replace the certificate file before then.",
			msg.Time(end, time.DateOnly))}
	}
	return nil
}

// ListenTLS has a listener's connections begin with TLS. Reverse proxies in front get no HTTP/2: when the server ends
// such a connection, requests are lost that are on their way, and only browsers can be relied on to send them again.
func ListenTLS(ln *net.TCPListener, config *tls.Config, proxies []netip.Prefix) net.Listener {
	forProxies := config.Clone()
	forProxies.NextProtos = slices.DeleteFunc(slices.Clone(config.NextProtos),
		func(name string) bool { return name == http2 })
	return &tlsListener{ln, config, forProxies, proxies}
}

// tlsListener is that of crypto/tls with a deadline, which a stop needs.
type tlsListener struct {
	*net.TCPListener
	config, forProxies *tls.Config
	proxies            []netip.Prefix
}

func (l *tlsListener) Accept() (net.Conn, error) {
	conn, err := l.AcceptTCP()
	if err != nil {
		return nil, err
	}
	if _, proxy := peer(conn, l.proxies); proxy {
		return tls.Server(netio.New(conn), l.forProxies), nil
	}
	return tls.Server(&batchConn{Conn: netio.New(conn)}, l.config), nil
}

// Reload has Watch look at the files now, and take them as they are.
func (c *Certificate) Reload() {
	select {
	case c.asked <- struct{}{}:
	default:
	}
}

// Watch takes new files as they come until ctx ends. Files that are of no use
// leave the old certificate in place and are logged once. Call it once.
func (c *Certificate) Watch(ctx context.Context) {
	ticker := time.NewTicker(certificateCheck)
	defer ticker.Stop()
	c.watch(ctx, ticker.C)
}

// watch looks at the files with each tick.
func (c *Certificate) watch(ctx context.Context, ticks <-chan time.Time) {
	last := c.tried
	var complaint string
	for {
		complete := false // as far as somebody says
		select {
		case <-ctx.Done():
			return
		case <-c.asked:
			complete = true
		case <-ticks:
		}
		now, err := c.read()
		if err == nil && (complete || now.equal(last)) && !now.equal(c.tried) {
			c.tried = now
			err = c.take(now)
		}
		if err == nil {
			last, complaint = now, ""
		} else if err.Error() != complaint {
			complaint = err.Error()
			c.log.Error("loading the new TLS certificate failed; the previous one remains in use", "error", err)
		}
	}
}

func (c *Certificate) read() (p pemPair, err error) {
	if p.cert, err = textfile.ReadPEM(c.certFile); err != nil {
		return p, fmt.Errorf("reading the TLS certificate: %w", err)
	}
	if p.key, err = textfile.ReadPEM(c.keyFile); err != nil {
		return p, fmt.Errorf("reading the key of the TLS certificate: %w", err)
	}
	return p, nil
}

func (c *Certificate) take(p pemPair) error {
	cert, err := tls.X509KeyPair(p.cert, p.key)
	if err == nil {
		err = inForce(&cert)
	}
	if err != nil {
		return fmt.Errorf("the certificate in %s with the key in %s: %w", c.certFile, c.keyFile, err)
	}
	c.current.Store(&cert)
	c.log.Info("new TLS certificate loaded", "file", c.certFile, "until", cert.Leaf.NotAfter)
	return nil
}

func inForce(cert *tls.Certificate) error {
	switch now := time.Now(); {
	case now.After(cert.Leaf.NotAfter):
		return fmt.Errorf("it expired on %s", cert.Leaf.NotAfter.Format(time.DateOnly))
	case now.Before(cert.Leaf.NotBefore):
		return fmt.Errorf("it is not valid before %s", cert.Leaf.NotBefore.Format(time.DateTime))
	}
	return nil
}
