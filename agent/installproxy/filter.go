package installproxy

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"kiosc/cluster/egress"
	"kiosc/cluster/msg"
)

const (
	httpsPort     = 443
	lookupTimeout = 3 * time.Second
	maxResolved   = 1024
)

// awsMetadata is the one metadata service that has no link-local address in IPv6.
var awsMetadata = netip.MustParsePrefix("fd00:ec2::/32")

// destinationOf accepts only the notations that the site's proxy cannot read differently. It rejects TRACE, to which
// that proxy could respond with the request and its credentials.
func destinationOf(r *http.Request) (to egress.Destination, valid bool) {
	port := r.URL.Port()
	switch r.Method {
	case http.MethodConnect:
		valid = true
	case http.MethodGet, http.MethodHead, http.MethodPost:
		valid, port = r.URL.Scheme == "http", cmp.Or(port, "80")
	}
	number, err := strconv.ParseUint(port, 10, 16)
	to = egress.Destination{Host: canonical(r.URL.Hostname()), Protocol: egress.TCP, Port: uint16(number)}
	return to, valid && err == nil && number > 0 && to.Valid() && !strings.Contains(to.Host, ":")
}

func canonical(host string) string { return strings.ToLower(strings.TrimSuffix(host, ".")) }

// check returns why a destination is blocked, or "".
func (p *Proxy) check(ctx context.Context, to egress.Destination) msg.Text {
	if slices.ContainsFunc(p.cfg.Mirrors, func(mirror string) bool {
		return strings.EqualFold(strings.Replace(mirror, ".:", ":", 1), to.String())
	}) {
		return ""
	}
	addr, err := netip.ParseAddr(to.Host)
	addrs, allowed := []netip.Addr{addr}, p.cfg.Policy.Allows(to)
	if err != nil && allowed {
		addrs = p.resolve(ctx, to.Host)
	}
	// The site's proxy has status pages under its own name.
	to.Protected = to.Host == canonical(p.upstream.url.Hostname()) || strings.HasSuffix(to.Host, ".localhost") ||
		slices.ContainsFunc(addrs, p.protects)
	switch {
	case to.Protected || !allowed:
		return to.LogLine()
	case len(addrs) == 0 && to.Port != httpsPort: // it could be a metadata service, or the Docker API of a host
		return msg.New("Blocked access to %s, because the Docker host cannot resolve that name. Use HTTPS on port 443.",
			to.String())
	}
	return ""
}

func (p *Proxy) protects(addr netip.Addr) bool {
	addr = addr.Unmap()
	return addr.IsValid() && (!addr.IsGlobalUnicast() || awsMetadata.Contains(addr) || p.cfg.Protects(addr))
}

// resolve returns nothing if only the site's proxy knows the name. It remembers that, because a lookup may time out.
func (p *Proxy) resolve(ctx context.Context, name string) []netip.Addr {
	p.mu.Lock()
	addrs, known := p.resolved[name]
	p.mu.Unlock()
	if known {
		return addrs
	}
	// A client that hangs up must not make a name count as unknown.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookupTimeout)
	defer cancel()
	addrs, _ = p.cfg.Lookup(ctx, name)
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.resolved) < maxResolved {
		p.resolved[name] = addrs
	}
	return addrs
}
