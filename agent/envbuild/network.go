package envbuild

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/x509roots/fallback/bundle"

	"kiosc/cluster/environment"
)

const (
	connectTimeout = 10 * time.Second
	// responseTimeout allows for a mirror that downloads a large package before it responds.
	responseTimeout = 5 * time.Minute
	probeTimeout    = 30 * time.Second
	certificateFile = workDir + "/certificates.pem"
)

// prepareNetwork lets the builder and its tools trust the public CAs, which the image lacks, and the site's.
func (b *builder) prepareNetwork() error {
	var certificates []byte
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			block := pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate}
			certificates = append(certificates, pem.EncodeToMemory(&block)...)
		}
	}
	if file := os.Getenv("SSL_CERT_FILE"); file != "" {
		site, err := os.ReadFile(file)
		if err != nil {
			return fmt.Errorf("reading the site's certificates: %w", err)
		}
		certificates = append(certificates, site...)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificates)
	b.client = &http.Client{Transport: &http.Transport{
		Proxy:                 http.ProxyFromEnvironment,
		DialContext:           dial,
		TLSClientConfig:       &tls.Config{RootCAs: roots},
		TLSHandshakeTimeout:   connectTimeout,
		ResponseHeaderTimeout: responseTimeout,
		MaxIdleConnsPerHost:   16,
	}}
	b.env = toolEnvironment(os.Environ())
	return writeFile(certificateFile, certificates, 0o644)
}

func dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return patientConn{conn}, nil
}

// patientConn ends a download that has stalled, but not one that is slow.
type patientConn struct{ net.Conn }

func (c patientConn) Read(p []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(responseTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// toolEnvironment drops the image's Conda settings, and exempts the relay from the proxy.
func toolEnvironment(inherited []string) []string {
	env := slices.DeleteFunc(inherited, func(v string) bool {
		return strings.HasPrefix(v, "CONDA") || strings.HasPrefix(v, "MAMBA")
	})
	direct := strings.TrimPrefix(cmp.Or(os.Getenv("NO_PROXY"), os.Getenv("no_proxy"))+","+relayHost, ",")
	env = append(env, "HOME="+workDir, "LANG=C.UTF-8", "NO_COLOR=1", "PYTHONHASHSEED=0", "GIT_TERMINAL_PROMPT=0",
		"NO_PROXY="+direct, "no_proxy="+direct)
	for _, name := range []string{"HTTP_PROXY", "HTTPS_PROXY"} {
		if value := os.Getenv(name); value != "" {
			env = append(env, strings.ToLower(name)+"="+value) // curl ignores HTTP_PROXY
		}
	}
	for _, name := range []string{"SSL_CERT_FILE", "CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE", "GIT_SSL_CAINFO"} {
		env = append(env, name+"="+certificateFile)
	}
	return env
}

// repository is a server of packages.
type repository struct {
	// url can have credentials, and has no trailing slash.
	url string
	// setting is the site setting that selects it. It is empty for one that the folder names.
	setting string
}

// mirrorOr returns the repository in a variable, or else the public one.
func mirrorOr(variable, public, setting string) repository {
	return repository{strings.TrimRight(cmp.Or(os.Getenv(variable), public), "/"), setting}
}

// get requests a path, which is empty or starts with a slash. The error is a failure unless the server has responded
// with success, 304 or 404.
func (b *builder) get(ctx context.Context, r repository, path string, header http.Header) (*http.Response, error) {
	return b.request(ctx, http.MethodGet, r, path, header)
}

func (b *builder) request(ctx context.Context, method string, r repository, path string,
	header http.Header) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, r.url+path, nil)
	if err != nil {
		return nil, r.failure(err)
	}
	if header != nil {
		request.Header = header
	}
	response, err := b.client.Do(request)
	if err != nil {
		return nil, r.failure(err)
	}
	kind := environment.Unreachable
	switch code := response.StatusCode; {
	case code < 300, code == http.StatusNotModified, code == http.StatusNotFound:
		return response, nil
	case code == http.StatusUnauthorized, code == http.StatusForbidden && request.URL.User != nil:
		// Without a login, 403 usually comes from a proxy or an egress policy.
		kind = environment.LoginRefused
	case code == http.StatusProxyAuthRequired:
		kind, r.setting = environment.LoginRefused, environment.ProxySetting
	}
	response.Body.Close()
	return nil, r.fail(kind, response.Status)
}

// probe explains why a tool could not use a repository. It returns nil if the server responds, even with 404.
func (b *builder) probe(ctx context.Context, r repository, path string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	response, err := b.get(ctx, r, path, nil)
	if err == nil {
		response.Body.Close()
	}
	return err
}

// failure classifies the error of a request.
func (r repository) failure(err error) *failure {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err
	}
	kind := environment.Unreachable
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		kind = environment.UntrustedCertificate
	} else if err.Error() == http.StatusText(http.StatusProxyAuthRequired) { // the response to CONNECT
		kind, r.setting = environment.LoginRefused, environment.ProxySetting
	}
	return r.fail(kind, err.Error())
}

func (r repository) fail(kind environment.FailureKind, detail string) *failure {
	f := fail(kind, detail, withoutLogins(r.url))
	f.Setting = r.setting
	return f
}
