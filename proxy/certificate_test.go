package proxy_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"log/slog"
	"math/big"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/proxy"
)

// makePair makes a certificate of its own and its key.
func makePair(t *testing.T, name string, until time.Time) (cert, key []byte) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		Subject:      pkix.Name{CommonName: name},
		DNSNames:     []string{name},
		NotBefore:    time.Now().Add(-2 * time.Hour),
		NotAfter:     until,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
	require.NoError(t, err)
	raw, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw})
}

// journal is a log that a test reads while it is written.
type journal struct {
	mu  sync.Mutex
	out bytes.Buffer
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.out.Write(p)
}

func (j *journal) count(text string) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return bytes.Count(j.out.Bytes(), []byte(text))
}

// tlsDoor is a front door with a certificate in files.
type tlsDoor struct {
	*testing.T
	cert, key, addr string
	ticks           chan time.Time // with each the files are looked at
	log             journal
	certificate     *proxy.Certificate
}

func newTLSDoor(t *testing.T, cert, key []byte) *tlsDoor {
	dir := t.TempDir()
	d := &tlsDoor{T: t, cert: filepath.Join(dir, "cert.pem"), key: filepath.Join(dir, "key.pem"),
		ticks: make(chan time.Time)}
	d.write(cert, key)
	certificate, err := proxy.LoadCertificate(d.cert, d.key, slog.New(slog.NewTextHandler(&d.log, nil)))
	require.NoError(t, err)
	d.certificate = certificate
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		certificate.WatchAt(ctx, d.ticks)
	}()
	t.Cleanup(func() { cancel(); <-done })
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	d.addr = ln.Addr().String()
	app := fiberApp(nil)
	app.Handler()
	run(t, proxy.Config{Gate: gate(allow), Dialer: dialTo("127.0.0.1:1"), App: app.Server()},
		proxy.ListenTLS(ln.(*net.TCPListener), certificate.TLSConfig(),
			[]netip.Prefix{netip.MustParsePrefix("127.0.0.2/32")}))
	return d
}

func (d *tlsDoor) write(cert, key []byte) {
	d.Helper()
	require.NoError(d, os.WriteFile(d.cert, cert, 0o600))
	require.NoError(d, os.WriteFile(d.key, key, 0o600))
}

// shown is the name in the certificate that a browser is shown.
func (d *tlsDoor) shown(config *tls.Config) (string, error) {
	config.InsecureSkipVerify = true
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: 10 * time.Second}, "tcp", d.addr, config)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].Subject.CommonName, nil
}

func (d *tlsDoor) becomes(name string) {
	d.Helper()
	require.Eventually(d, func() bool {
		got, err := d.shown(&tls.Config{})
		return err == nil && got == name
	}, 20*time.Second, 50*time.Millisecond)
}

// notices has the files looked at until new ones are taken or complained about: twice, and what comes of the second
// look is there when a third begins.
func (d *tlsDoor) notices() {
	for range 3 {
		d.ticks <- time.Now()
	}
}

func (d *tlsDoor) refuses(cert, key []byte, reason string) {
	d.Helper()
	d.write(cert, key)
	d.notices()
	require.Equal(d, 1, d.log.count(reason), reason)
}

func TestCertificatesAreTakenAnewWhenTheirFilesChange(t *testing.T) {
	t.Parallel()
	nextYear := time.Now().AddDate(1, 0, 0)
	cert1, key1 := makePair(t, "first", nextYear)
	cert2, key2 := makePair(t, "second", nextYear)
	old, oldKey := makePair(t, "expired", time.Now().Add(-time.Hour))
	d := newTLSDoor(t, cert1, key1)
	d.becomes("first")

	d.refuses(cert2, key1, "private key does not match public key")
	d.becomes("first")
	d.refuses([]byte("no certificate"), key1, "failed to find any PEM data")
	d.refuses(old, oldKey, "it expired on")
	require.NoError(t, os.Remove(d.key))
	d.notices()
	require.Equal(t, 1, d.log.count("reading the key of the TLS certificate"))
	d.becomes("first")

	d.write(cert2, key2)
	d.notices()
	d.becomes("second")
	require.Equal(t, 1, d.log.count("does not match"), "each bad file is told of once")
	require.Equal(t, 4, d.log.count("the previous one remains in use"))
}

func TestTLSVersionsAndProtocols(t *testing.T) {
	t.Parallel()
	cert, key := makePair(t, "kiosc", time.Now().AddDate(1, 0, 0))
	d := newTLSDoor(t, cert, key)
	for version, served := range map[uint16]bool{tls.VersionTLS11: false, tls.VersionTLS12: true,
		tls.VersionTLS13: true} {
		_, err := d.shown(&tls.Config{MinVersion: version, MaxVersion: version})
		require.Equal(t, served, err == nil, "%x", version)
	}
	for from, want := range map[string]string{"127.0.0.1": "h2", "127.0.0.2": "http/1.1"} {
		dialer := tls.Dialer{NetDialer: &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}},
			Config: &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2", "http/1.1"}}}
		conn, err := dialer.DialContext(t.Context(), "tcp", d.addr)
		require.NoError(t, err)
		require.Equal(t, want, conn.(*tls.Conn).ConnectionState().NegotiatedProtocol, from)
		require.NoError(t, conn.Close())
	}
	for _, request := range []string{get("/"), "OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n"} {
		c := dial(t, d.addr)
		c.send(request)
		resp, body := c.response("GET")
		require.Equal(t, 400, resp.StatusCode)
		require.Contains(t, body, "Use https://")
	}
	c := dial(t, d.addr)
	c.send("SSH-2.0-x\r\n")
	answer, _ := io.ReadAll(c)
	require.NotContains(t, string(answer), "HTTP")
}

func TestInvalidCertificates(t *testing.T) {
	dir := t.TempDir()
	cert, key := makePair(t, "kiosc", time.Now().Add(-time.Hour))
	paths := map[string][]byte{"cert": cert, "key": key, "empty": nil}
	for name, content := range paths {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	var log journal
	load := func(cert, key string) error {
		_, err := proxy.LoadCertificate(filepath.Join(dir, cert), filepath.Join(dir, key),
			slog.New(slog.NewTextHandler(&log, nil)))
		return err
	}
	require.ErrorContains(t, load("none", "key"), "reading the TLS certificate")
	require.ErrorContains(t, load("cert", "none"), "reading the key")
	require.ErrorContains(t, load("cert", "empty"), "cannot be used")
	require.NoError(t, load("cert", "key"))
	require.Equal(t, 1, log.count("it expired on"))
}

func TestReload_TakesFilesAtOnce(t *testing.T) {
	t.Parallel()
	nextYear := time.Now().AddDate(1, 0, 0)
	cert1, key1 := makePair(t, "first", nextYear)
	cert2, key2 := makePair(t, "second", nextYear)
	d := newTLSDoor(t, cert1, key1)
	d.becomes("first")
	d.write(cert2, key2)
	d.certificate.Reload()
	d.becomes("second")
}
