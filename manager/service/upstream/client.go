package upstream

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
)

// Source is a site that is asked.
type Source struct {
	// URL is the site's address, such as https://sodar.example.org.
	URL    string
	Secret string
	// CAs may have signed the site's certificate; nil for those of the system.
	CAs *x509.CertPool
	// AllowPlain lets the secret go over the network without TLS.
	AllowPlain bool
	// Timeout bounds one request with its answer; 0 for two minutes.
	Timeout time.Duration
}

// Time limits of the parts of a request. The upstream site makes the whole answer before it begins to send it.
const (
	defaultTimeout = 2 * time.Minute
	connectTimeout = 10 * time.Second
	headTimeout    = time.Minute
	maxRedirects   = 3
)

// CheckURL refuses an address that can't be, or to which the secret would go readable for everybody.
func CheckURL(text string, allowPlain bool) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http" || u.User != nil ||
		u.RawQuery != "" || u.Fragment != "" {
		return nil, fault.New(fault.Invalid, "Enter the URL of the upstream site, such as https://sodar.example.org.")
	}
	if u.Scheme == "http" && !allowPlain && !loopback(u.Hostname()) {
		return nil, fault.New(fault.Invalid, "The secret would be sent unencrypted. Use the upstream site's https:// "+
			"URL, or set KIOSC_UPSTREAM_ALLOW_PLAIN=true to allow plain HTTP.")
	}
	return u, nil
}

func loopback(host string) bool {
	address, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && address.Unmap().IsLoopback()
}

// errVersion says that the site doesn't answer in the version asked for.
var errVersion = errors.New("unsupported API version")

// Fetch asks for an answer, in the newest version that the site speaks. The error is a sentence for people; log is
// called with its cause, which has no secret in it.
func (s Source) Fetch(ctx context.Context, log func(cause string)) ([]byte, error) {
	base, err := CheckURL(s.URL, s.AllowPlain)
	if err != nil {
		return nil, err
	}
	timeout := s.Timeout
	if timeout == 0 {
		timeout = defaultTimeout
	}
	client := s.client()
	defer client.CloseIdleConnections()
	for _, version := range Versions {
		bounded, cancel := context.WithTimeout(ctx, timeout)
		raw, err := s.ask(bounded, client, base, version)
		cancel()
		var known *fault.Error
		switch {
		case err == nil:
			return raw, nil
		case errors.Is(err, errVersion):
			continue
		case errors.As(err, &known):
			return nil, known
		}
		log(s.redact(cause(err).Error()))
		return nil, explain(base.Hostname(), err)
	}
	return nil, fault.New(fault.Conflict, msg.New(
		"The upstream site does not support any of the versions %s of the remote project API.",
		strings.Join(Versions, ", ")))
}

func (s Source) client() *http.Client {
	return &http.Client{
		CheckRedirect: sameSite,
		Transport: &http.Transport{
			Proxy:                 http.ProxyFromEnvironment,
			DialContext:           (&net.Dialer{Timeout: connectTimeout}).DialContext,
			TLSClientConfig:       &tls.Config{RootCAs: s.CAs, MinVersion: tls.VersionTLS12},
			TLSHandshakeTimeout:   connectTimeout,
			ResponseHeaderTimeout: headTimeout,
			ForceAttemptHTTP2:     true,
		},
	}
}

// errElsewhere refuses to hand the secret to whom it isn't for.
var errElsewhere = fault.New(fault.Conflict, "The upstream site redirects to another URL, and Kiosc does not forward "+
	"the secret. If the redirect is expected, set that URL instead.")

// sameSite lets a redirect through to the same host, and from HTTP to HTTPS.
func sameSite(next *http.Request, before []*http.Request) error {
	first := before[0].URL
	same := next.URL.Host == first.Host && (next.URL.Scheme == first.Scheme || next.URL.Scheme == "https") ||
		next.URL.Hostname() == first.Hostname() && first.Scheme == "http" && next.URL.Scheme == "https"
	if !same || len(before) > maxRedirects {
		return errElsewhere
	}
	return nil
}

func (s Source) ask(ctx context.Context, client *http.Client, base *url.URL, version string) ([]byte, error) {
	address := base.JoinPath(Path, url.PathEscape(s.Secret))
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", ContentType(version))
	request.Header.Set("User-Agent", "kiosc")
	request.Header.Set(extension, extensionValue)
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if err := statusFault(response.StatusCode); err != nil {
		return nil, err
	}
	if response.ContentLength > MaxAnswer {
		return nil, errBroken("it is larger than %d MiB", MaxAnswer>>20)
	}
	raw, err := io.ReadAll(io.LimitReader(response.Body, MaxAnswer+1))
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return nil, errBroken("it is truncated")
	case err != nil:
		return nil, err
	case len(raw) > MaxAnswer:
		return nil, errBroken("it is larger than %d MiB", MaxAnswer>>20)
	}
	return raw, nil
}

func statusFault(status int) error {
	switch {
	case status == http.StatusOK:
		return nil
	case status == http.StatusNotAcceptable:
		return errVersion
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return fault.New(fault.Conflict, "The upstream site rejected the secret. Enter the secret that it has "+
			"configured for this site.")
	case status == http.StatusNotFound:
		return fault.New(fault.Conflict, "SODAR's remote project API was not found at the upstream URL. Enter the "+
			"site's base URL, without a path.")
	}
	return fault.New(fault.Unavailable, msg.New(
		"The upstream site responded with status %d. Nothing was changed. The next sync will retry.", status))
}

// cause takes off what has the whole address, and the secret with it.
func cause(err error) error {
	var wrapped *url.Error
	if errors.As(err, &wrapped) {
		return wrapped.Err
	}
	return err
}

// redact takes the secret out of a text, in whatever form it is there.
func (s Source) redact(text string) string {
	for _, form := range []string{s.Secret, url.PathEscape(s.Secret), url.QueryEscape(s.Secret)} {
		if form != "" {
			text = strings.ReplaceAll(text, form, "<secret>")
		}
	}
	return text
}

// explain is a sentence for people.
func explain(host string, err error) error {
	var timeout net.Error
	var certificate *tls.CertificateVerificationError
	var name *net.DNSError
	what := msg.Text("is unreachable")
	switch {
	case errors.As(err, &certificate):
		what = "has an untrusted TLS certificate (for a private CA, set KIOSC_UPSTREAM_CA_FILE)"
	case errors.As(err, &name):
		what = "could not be resolved in DNS"
	case errors.As(err, &timeout) && timeout.Timeout(), errors.Is(err, context.DeadlineExceeded):
		what = "did not respond in time"
	}
	return fault.New(fault.Unavailable, msg.New(
		"The upstream site %s %s. Nothing was changed. The next sync will retry.", human.Truncate(host, 253), what))
}
