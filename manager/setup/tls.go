//go:build linux

package setup

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"kiosc/proxy"
)

// defaultListen returns the listen address for a new URL, or nothing for the manager's default.
func defaultListen(value func(variable string) string) (string, error) {
	site, err := proxy.ParseSite(strings.TrimSpace(value("KIOSC_URL")))
	if err != nil {
		return "", nil // validation reports it
	}
	port := strconv.Itoa(proxy.PortOf(site))
	proxies, chosen := value("KIOSC_TRUSTED_PROXIES"), value("KIOSC_LISTEN") != ""
	selfSigned := value("KIOSC_TLS_SELF_SIGNED")
	ownTLS := value("KIOSC_TLS_CERT")+value("KIOSC_TLS_KEY")+value("KIOSC_ACME_DIRECTORY") != "" ||
		selfSigned != "" && !sameValue(selfSigned, "false")
	switch {
	case ownTLS && site.Scheme != "https":
		return "", mistake("with a certificate, --url must begin with https://")
	case ownTLS:
		return "0.0.0.0:" + port, nil
	case proxies != "":
		remote := func(address string) bool { return !isLoopback(strings.TrimSpace(strings.Split(address, "/")[0])) }
		if !chosen && slices.ContainsFunc(strings.Split(proxies, ","), remote) {
			return "", mistake("a proxy on another machine needs --listen with an address of this one, such as " +
				"192.0.2.7:8080")
		}
		return "", nil
	case site.Scheme == "https":
		return "", mistake("an https URL needs a certificate. Specify --tls-cert and --tls-key, --acme-directory or " +
			"--tls-self-signed, or --trusted-proxies behind a reverse proxy")
	case !chosen && !isLoopback(site.Hostname()):
		return "", mistake("an http URL sends passwords unencrypted. Use https, or specify --listen to accept that")
	}
	return "127.0.0.1:" + port, nil
}

func isLoopback(host string) bool {
	return host == "localhost" || strings.HasSuffix(host, ".localhost") || net.ParseIP(host).IsLoopback()
}

// checkTLS rejects a new certificate or host name that browsers would reject.
func (p *Plan) checkTLS(newCertificate bool) error {
	n := p.manager
	web := n.after.Manager.Web
	if web.ACME.Directory != "" && !web.ACME.Terms && slices.Contains(n.changed, "KIOSC_ACME_DIRECTORY") {
		return mistake("--acme-directory needs --acme-accept-terms, which accepts the CA's terms of service")
	}
	if web.CertFile == "" || !newCertificate && !n.New && len(n.changed) == 0 {
		return nil
	}
	pair, err := tls.LoadX509KeyPair(web.CertFile, web.KeyFile)
	if err != nil {
		return mistake("%s: %v", web.CertFile, err)
	}
	leaf := pair.Leaf
	if now := time.Now(); now.After(leaf.NotAfter) || now.Before(leaf.NotBefore) {
		return mistake("the certificate in %s is valid only from %s to %s. Renew it, or correct this machine's clock",
			web.CertFile, leaf.NotBefore.Format(time.RFC3339), leaf.NotAfter.Format(time.RFC3339))
	}
	var hosts []string
	if web.Site != nil {
		hosts = append(hosts, web.Site.Hostname())
	}
	if web.Apps != nil {
		hosts = append(hosts, "any-app."+n.env.values["KIOSC_APP_DOMAIN"])
	} else if web.AppURL != nil {
		hosts = append(hosts, web.AppURL.Hostname())
	}
	for _, host := range hosts {
		// A reverse proxy has its own certificate.
		if err := leaf.VerifyHostname(host); err != nil && len(web.TrustedProxies) == 0 {
			return mistake("the certificate in %s does not cover %s (%v)", web.CertFile, host, err)
		}
	}
	return nil
}

// issuedLater reports whether both files begin with a certificate, and the first is newer.
func issuedLater(a, b []byte) bool {
	var issued []time.Time
	for _, text := range [][]byte{a, b} {
		if block, _ := pem.Decode(text); block != nil {
			if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
				issued = append(issued, cert.NotBefore)
			}
		}
	}
	return len(issued) == 2 && issued[0].After(issued[1])
}

// probeWeb requests the site at its local address, so that it needs no DNS record.
func (p *Plan) probeWeb(ctx context.Context) error {
	n := p.manager
	web, address := n.after.Manager.Web, localAddress(n.after.Manager.Listen)
	scheme, host := "http", address
	if web.CertFile != "" || web.SelfSigned || web.ACME.Directory != "" {
		scheme = "https"
	}
	if web.Site != nil {
		host = web.Site.Host
	}
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, address)
		},
		// The certificate may be from a private CA, so it is compared with the expected one instead.
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true, VerifyConnection: p.checkServed},
	}
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+host+"/readyz", nil)
	if err != nil {
		return err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("%s: %w", address, err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s responds with %s", address, response.Status)
	}
	return nil
}

func (p *Plan) checkServed(state tls.ConnectionState) error {
	web, served := p.manager.after.Manager.Web, state.PeerCertificates[0]
	if web.CertFile != "" {
		pair, err := tls.LoadX509KeyPair(web.CertFile, web.KeyFile)
		if err == nil && !pair.Leaf.Equal(served) {
			err = fmt.Errorf("the manager does not serve the certificate in %s", web.CertFile)
		}
		return err
	}
	if web.ACME.Directory != "" && bytes.Equal(served.RawIssuer, served.RawSubject) {
		return errors.New("the CA has issued no certificate yet; \"kiosc task run certificates\" prints its response")
	}
	if web.Site == nil {
		return nil
	}
	return served.VerifyHostname(web.Site.Hostname())
}
