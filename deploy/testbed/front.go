package testbed

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The names in the examples' place. Browsers look up names below localhost on their own machine.
const (
	SiteName = "kiosc.localhost"
	AppNames = "apps.localhost" // apps have names below it
)

// Front is a reverse proxy that ends TLS in front of a manager.
type Front struct {
	testing.TB
	// Addr is its TLS port on 127.0.0.1, PlainAddr that of plain HTTP; empty where it has none. Apps are at
	// AppAddr(Addr).
	Addr, PlainAddr string
	Program         string
	certificate     *Certificate
	process         process
}

// setting is one that a test has to have otherwise than the documented configuration.
type setting struct{ documented, tested string }

// Fronts are the programs of which a configuration is documented.
func Fronts() []string { return []string{"caddy", "nginx", "haproxy"} }

// StartFront starts Debian's caddy, nginx or haproxy in front of a manager with the configuration in deploy/examples.
// Only names, addresses and files are replaced.
func StartFront(t testing.TB, program, addr, upstream string) *Front {
	t.Helper()
	return startFront(t, program, addr, NewCertificate(t), "", []setting{{"127.0.0.1:8080", upstream}})
}

// StartClusterFront is StartFront for all managers of a cluster, which have a certificate.
func StartClusterFront(c *Cluster, program string) *Front {
	c.Helper()
	certificate := c.options.Certificate
	settings := []setting{{"/etc/ssl/certs/ca-certificates.crt", certificate.file("cert.pem")},
		{"@system-ca", certificate.file("cert.pem")}}
	for _, m := range c.managers {
		settings = append(settings, setting{"m" + m.Name[1:] + ".example.org:8443", m.Addr})
	}
	return startFront(c.TB, program, FreeAddr(c.TB), certificate, "-cluster", settings)
}

// startFront starts a program with its example of a kind.
func startFront(t testing.TB, program, addr string, certificate *Certificate, kind string, settings []setting) *Front {
	t.Helper()
	f := &Front{TB: t, Addr: addr, Program: program, certificate: certificate}
	f.process = process{t: t, name: program, out: filepath.Join(t.TempDir(), "out")}
	dir := t.TempDir()
	settings = append(settings, setting{"/etc/ssl/kiosc/", certificate.dir + "/"},
		setting{"kiosc.example.org:1443", AppAddr(SiteName + addr[strings.LastIndexByte(addr, ':'):])},
		setting{"kiosc.example.org", SiteName},
		setting{"apps.example.org", AppNames})
	var cmd *exec.Cmd
	config := filepath.Join(dir, "config")
	switch program {
	case "caddy":
		f.PlainAddr = FreeAddr(t)
		_, plain, _ := net.SplitHostPort(f.PlainAddr)
		_, port, _ := net.SplitHostPort(f.Addr)
		global := fmt.Sprintf("{\n\tadmin off\n\tdefault_bind 127.0.0.1\n\thttp_port %s\n\thttps_port "+
			"%s\n}\n", plain, port)
		f.write(config, global+f.example("Caddyfile"+kind, settings))
		cmd = exec.Command(program, "run", "--adapter", "caddyfile", "--config", config)
	case "nginx":
		f.PlainAddr = FreeAddr(t)
		settings = append(settings, setting{"listen 80;", "listen " + f.PlainAddr + ";"},
			setting{"listen 443 ", "listen " + f.Addr + " "},
			setting{"listen 1443 ", "listen " + AppAddr(f.Addr) + " "})
		f.write(filepath.Join(dir, "kiosc.conf"), f.example("nginx"+kind+".conf", settings))
		f.write(config, fmt.Sprintf("daemon off;\nmaster_process off;\npid %[1]s/pid;\nerror_log stderr;\nevents "+
			"{}\nhttp {\n\taccess_log off;\n"+
			"\tclient_body_temp_path %[1]s/body;\n\tproxy_temp_path %[1]s/proxy;\n\tinclude "+
			"%[1]s/kiosc.conf;\n}\n", dir))
		cmd = exec.Command(program, "-e", "stderr", "-p", dir, "-c", config)
	case "haproxy":
		settings = append(settings, setting{"bind :443", "bind " + f.Addr},
			setting{"bind :1443", "bind " + AppAddr(f.Addr)})
		f.write(config, f.example("haproxy"+kind+".cfg", settings))
		cmd = exec.Command(program, "-f", config)
	}
	require.NotNil(t, cmd, "no configuration is documented for %s", program)
	cmd.Env = append(os.Environ(), "XDG_DATA_HOME="+dir, "XDG_CONFIG_HOME="+dir, "SSL_CERT_FILE="+
		certificate.file("cert.pem"))
	t.Cleanup(f.clean)
	f.process.start(cmd)
	f.process.waitFor(func() bool {
		conn, err := net.Dial("tcp", f.Addr)
		if err != nil {
			return false
		}
		return conn.Close() == nil
	})
	return f
}

// Transport reaches the site by its name through the proxy, over HTTP/2 or only HTTP/1.1, and trusts no other
// certificate.
func (f *Front) Transport(dialer *net.Dialer, http2 bool) *http.Transport {
	f.Helper()
	cert, err := os.ReadFile(f.certificate.file("cert.pem"))
	require.NoError(f, err)
	trusted := x509.NewCertPool()
	require.True(f, trusted.AppendCertsFromPEM(cert))
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(http2)
	t := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}, Protocols: protocols, MaxIdleConnsPerHost: 100,
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			return dialer.DialContext(ctx, network, "127.0.0.1"+addr[strings.LastIndexByte(addr, ':'):])
		}}
	f.Cleanup(t.CloseIdleConnections)
	return t
}

func (f *Front) clean() {
	f.process.kill()
	if f.Failed() {
		fmt.Fprintf(f.Output(), "%s wrote:\n%s\n", f.process.name, f.process.tail())
	}
}

// example is a documented configuration with what a test has to have otherwise, as far as it says that.
func (f *Front) example(name string, settings []setting) string {
	f.Helper()
	hosts, err := findHosts()
	require.NoError(f, err)
	raw, err := os.ReadFile(filepath.Join(filepath.Dir(hosts), "../examples", name))
	require.NoError(f, err)
	text := string(raw)
	for _, s := range settings {
		text = strings.ReplaceAll(text, s.documented, s.tested)
	}
	require.NotContains(f, text, "example.org", "a test can't reach that")
	return text
}

func (f *Front) write(path, content string) {
	f.Helper()
	require.NoError(f, os.WriteFile(path, []byte(content), 0o600))
}

// Certificate is one for SiteName and the apps' names that nobody trusts. Its files are those that deploy/examples has
// in /etc/ssl/kiosc.
type Certificate struct{ dir string }

// NewCertificate makes one that lasts as long as the test.
func NewCertificate(t testing.TB) *Certificate {
	t.Helper()
	c := &Certificate{t.TempDir()}
	cert, key := MakeCertificate(t, SiteName, AppNames, "*."+AppNames)
	for name, content := range map[string][]byte{"cert.pem": cert, "key.pem": key, "both.pem": append(cert, key...)} {
		require.NoError(t, os.WriteFile(c.file(name), content, 0o600))
	}
	return c
}

func (c *Certificate) file(name string) string { return filepath.Join(c.dir, name) }

// MakeCertificate makes a certificate that nobody trusts for some names or addresses, and its key, both as PEM.
func MakeCertificate(t testing.TB, names ...string) (cert, key []byte) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()),
		Subject:      pkix.Name{CommonName: names[0]},
		NotBefore:    time.Now().Add(-time.Hour),
		NotAfter:     time.Now().Add(24 * time.Hour),
	}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
	require.NoError(t, err)
	raw, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw})
}
