package proxy

import (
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
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"
)

const (
	// ownCertLife is how long the web port's own certificate is valid. It is made anew by the first start in its second
	// half.
	ownCertLife = 5 * 365 * 24 * time.Hour
	// beforeNow allows for clocks that are behind.
	beforeNow = time.Hour
)

// SelfSigned returns the files, in a directory, of a certificate that this program has signed itself. It makes them
// where there are none, where they are old, or where they aren't for the site's address. site and apps may be nil; name
// is for people. hosts are additional host names.
func SelfSigned(dir, name string, site *url.URL, apps *AppHosts, hosts ...string) (certFile, keyFile string,
	err error) {
	if site != nil {
		hosts = append([]string{site.Hostname()}, hosts...)
	}
	certFile, keyFile = filepath.Join(dir, "web.crt"), filepath.Join(dir, "web.key")
	if pair, err := tls.LoadX509KeyPair(certFile, keyFile); err == nil &&
		time.Until(pair.Leaf.NotAfter) > ownCertLife/2 &&
		!slices.ContainsFunc(hosts, func(host string) bool { return pair.Leaf.VerifyHostname(host) != nil }) {
		return certFile, keyFile, nil
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", "", fmt.Errorf("generating the TLS key: %w", err)
	}
	template := ownTemplate(time.Now(), name, hosts, apps)
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return "", "", fmt.Errorf("creating a self-signed TLS certificate: %w", err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return "", "", fmt.Errorf("encoding the TLS key: %w", err)
	}
	// A start that is cut off in between leaves a pair that doesn't fit, which the next one replaces.
	for file, block := range map[string]*pem.Block{
		keyFile:  {Type: "PRIVATE KEY", Bytes: secret},
		certFile: {Type: "CERTIFICATE", Bytes: cert},
	} {
		if err := os.WriteFile(file, pem.EncodeToMemory(block), 0o600); err != nil {
			return "", "", fmt.Errorf("saving the self-signed TLS certificate: %w", err)
		}
	}
	return certFile, keyFile, nil
}

// ownTemplate is for all names and addresses by which this machine may be reached.
func ownTemplate(now time.Time, name string, hosts []string, apps *AppHosts) *x509.Certificate {
	host, _ := os.Hostname()
	c := &x509.Certificate{
		SerialNumber:          big.NewInt(now.UnixNano()),
		Subject:               pkix.Name{CommonName: "Kiosc " + name},
		NotBefore:             now.Add(-beforeNow),
		NotAfter:              now.Add(ownCertLife),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
	}
	names := append([]string{"localhost", host}, hosts...)
	if apps != nil {
		names = append(names, "*."+apps.Domain())
	}
	addresses, _ := net.InterfaceAddrs()
	for _, a := range addresses {
		if ip, _, err := net.ParseCIDR(a.String()); err == nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		}
	}
	for _, host := range names {
		if ip := net.ParseIP(host); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else if host != "" {
			c.DNSNames = append(c.DNSNames, host)
		}
	}
	return c
}
