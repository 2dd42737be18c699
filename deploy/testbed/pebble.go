package testbed

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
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

const pebbleVersion = "v2.10.3"

// Pebble is the certificate authority that Let's Encrypt has for tests of ACME, with a DNS server that only it asks.
// What it has issued, it forgets at its end.
type Pebble struct {
	testing.TB
	// Directory is its address for managers, and CAFile has who may have signed the certificate there.
	Directory, CAFile string
	// Hook is a program that puts challenges into its DNS.
	Hook string

	roots, dns          string // addresses
	authority, resolver process
}

// PebbleOptions say how it works.
type PebbleOptions struct {
	// Host is the address of this machine where it listens.
	Host string
	// HTTPPort and TLSPort are where it looks for answers.
	HTTPPort, TLSPort int
	// Life is how long its certificates are valid; the default is 90 days.
	Life time.Duration
	// Accounts are keys in Base64 by their ids, one of which a new account needs; nil for none.
	Accounts map[string]string
	// Profiles are the lifetimes of additional profiles. For an order without a profile, Pebble may choose any.
	Profiles map[string]time.Duration
	// Env are variables of its own, such as PEBBLE_VA_SLEEPTIME=5.
	Env []string
}

// StartPebble starts one until the end of the test. All names lead to Host until Lead says something else.
func StartPebble(t testing.TB, o PebbleOptions) *Pebble {
	t.Helper()
	programs := install(t, "github.com/letsencrypt/pebble/v2/cmd/", pebbleVersion, "pebble", "pebble-challtestsrv")
	dir := t.TempDir()
	at := func() string { return net.JoinHostPort(o.Host, strings.Split(FreeAddr(t), ":")[1]) }
	listen, resolve := at(), at()
	p := &Pebble{
		TB:        t,
		Directory: "https://" + listen + "/dir",
		CAFile:    filepath.Join(dir, "cert.pem"),
		Hook:      filepath.Join(dir, "hook"),
		roots:     at(),
		dns:       at(),
		authority: process{t: t, name: "pebble", out: filepath.Join(dir, "pebble.out")},
		resolver:  process{t: t, name: "pebble-challtestsrv", out: filepath.Join(dir, "dns.out")},
	}
	profiles := map[string]any{"default": map[string]any{"description": "all", "validityPeriod": int(o.Life.Seconds())}}
	for name, life := range o.Profiles {
		profiles[name] = map[string]any{"description": name, "validityPeriod": int(life.Seconds())}
	}
	config := map[string]any{
		"listenAddress":                  listen,
		"managementListenAddress":        p.roots,
		"certificate":                    p.CAFile,
		"privateKey":                     filepath.Join(dir, "key.pem"),
		"httpPort":                       o.HTTPPort,
		"tlsPort":                        o.TLSPort,
		"externalAccountBindingRequired": o.Accounts != nil,
		"externalAccountMACKeys":         o.Accounts,
		"retryAfter":                     map[string]int{"authz": 1, "order": 1},
		"keyAlgorithm":                   "ecdsa",
		"profiles":                       profiles,
	}
	raw, err := json.Marshal(map[string]any{"pebble": config})
	require.NoError(t, err)
	cert, key := MakeCertificate(t, o.Host)
	host, port, _ := net.SplitHostPort(p.dns)
	for name, content := range map[string]string{"config.json": string(raw), "cert.pem": string(cert),
		"key.pem": string(key), "hook": fmt.Sprintf(pebbleHook, host, port)} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700))
	}
	t.Cleanup(p.clean)
	p.resolver.start(exec.Command(filepath.Join(programs, "pebble-challtestsrv"), "-http01", "", "-https01", "",
		"-tlsalpn01", "", "-doh", "", "-dnsserver", resolve, "-management", p.dns, "-defaultIPv4", o.Host,
		"-defaultIPv6", ""))
	authority := exec.Command(filepath.Join(programs, "pebble"), "-config", filepath.Join(dir, "config.json"),
		"-dnsserver", resolve)
	authority.Env = append(append(os.Environ(), "PEBBLE_VA_NOSLEEP=1"), o.Env...)
	p.authority.start(authority)
	p.authority.waitFor(func() bool { return answers(p.roots) && answers(listen) && answers(p.dns) })
	return p
}

// pebbleHook is called as Kiosc calls its operator's program. It speaks HTTP itself, as not every machine has curl.
const pebbleHook = `#!/bin/bash
set -e
path=/set-txt
[ "$1" = present ] || path=/clear-txt
body="{\"host\":\"$2\",\"value\":\"$3\"}"
exec 3<>/dev/tcp/%s/%s
printf 'POST %%s HTTP/1.0\r\nContent-Length: %%d\r\n\r\n%%s' $path ${#body} "$body" >&3
grep -q ' 200 ' <&3
`

func answers(addr string) bool {
	conn, err := net.DialTimeout("tcp", addr, pollEvery)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

func (p *Pebble) clean() {
	p.authority.kill()
	p.resolver.kill()
	if p.Failed() {
		fmt.Fprintf(p.TB.Output(), "pebble wrote:\n%s\n", p.authority.tail())
	}
}

// Lead has a name lead to an address, and no longer to others.
func (p *Pebble) Lead(name, ip string) {
	p.Helper()
	body, err := json.Marshal(map[string]any{"host": name, "addresses": []string{ip}})
	require.NoError(p, err)
	for _, path := range []string{"/clear-a", "/add-a"} {
		answer, err := httpClient.Post("http://"+p.dns+path, "application/json", bytes.NewReader(body))
		require.NoError(p, err)
		answer.Body.Close()
		require.Equal(p, http.StatusOK, answer.StatusCode)
	}
}

// Roots are the authority's, which browsers would trust.
func (p *Pebble) Roots() *x509.CertPool {
	p.Helper()
	answer, err := httpClient.Get("https://" + p.roots + "/roots/0")
	require.NoError(p, err)
	defer answer.Body.Close()
	var pem bytes.Buffer
	_, err = pem.ReadFrom(answer.Body)
	require.NoError(p, err)
	pool := x509.NewCertPool()
	require.True(p, pool.AppendCertsFromPEM(pem.Bytes()))
	return pool
}

// Shown is the certificate that a server shows for a name. The error says why browsers would not have trusted it when
// it was issued.
func (p *Pebble) Shown(addr, name string) (*x509.Certificate, error) {
	p.Helper()
	dialer := &net.Dialer{Timeout: pollLimit}
	conn, err := tls.DialWithDialer(dialer, "tcp", addr, &tls.Config{ServerName: name, InsecureSkipVerify: true})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	chain := conn.ConnectionState().PeerCertificates
	above := x509.NewCertPool()
	for _, one := range chain[1:] {
		above.AddCert(one)
	}
	_, err = chain[0].Verify(x509.VerifyOptions{
		DNSName:       name,
		Roots:         p.Roots(),
		Intermediates: above,
		CurrentTime:   chain[0].NotBefore,
	})
	return chain[0], err
}

// Output is all that it has written.
func (p *Pebble) Output() string { return p.authority.output() }
