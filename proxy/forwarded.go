package proxy

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// ParseProxy reads an address or a prefix, such as 10.1.2.3 or 10.0.0.0/8.
func ParseProxy(text string) (netip.Prefix, error) {
	if addr, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(addr, addr.BitLen()), nil
	}
	prefix, err := netip.ParsePrefix(text)
	if err != nil {
		return prefix, fmt.Errorf("%q is not an IP address such as 10.1.2.3 or a CIDR range such as 10.0.0.0/8", text)
	}
	return prefix.Masked(), nil
}

// trusts tells whether a proxy at this address may say who its clients are.
func (s *Server) trusts(addr netip.Addr) bool { return isAmong(addr, s.cfg.TrustedProxies) }

func isAmong(addr netip.Addr, proxies []netip.Prefix) bool {
	return slices.ContainsFunc(proxies, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// peer is the address at the other end of a connection, and whether it is that
// of a trusted proxy.
func peer(conn net.Conn, proxies []netip.Prefix) (address string, trusted bool) {
	from, ok := conn.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return conn.RemoteAddr().String(), false
	}
	addr := from.AddrPort().Addr().Unmap()
	return addr.String(), isAmong(addr.WithZone(""), proxies)
}

// locate finds out where the request came from and under which scheme and
// host its sender reached Kiosc: from the connection, and from what a trusted
// proxy in front says. What anybody else says of it is not looked at.
func (s *Server) locate(c *client, req *request) {
	req.scheme, req.address = "http", c.address
	if c.tls != nil {
		req.scheme = "https"
	}
	if !c.trusted {
		req.id = newRequestID("")
		return
	}
	req.id = newRequestID(req.fields.get(idField))
	switch proto := firstOf(req.fields.get("X-Forwarded-Proto")); {
	case strings.EqualFold(proto, "https"):
		req.scheme = "https"
	case strings.EqualFold(proto, "http"):
		req.scheme = "http"
	}
	if host := firstOf(req.fields.get("X-Forwarded-Host")); isHost(host) {
		req.host = host
	}
	if addr := s.clientAddr(req.fields); addr.IsValid() {
		req.address = addr.String()
	}
}

// believePage has a request that a page of this site sends go to the site,
// whatever host and scheme a proxy in front has put in their place: browsers
// let no page say that it is another site's. Kiosc and apps compare them with
// Origin.
func (s *Server) believePage(req *request) {
	site, origin := s.cfg.Site, req.fields.get("Origin")
	if site == nil || origin == "" {
		return
	}
	if _, ours := s.cfg.Apps.lookUp(req.host); ours {
		return // an app's host is another site
	}
	if scheme, _, _ := strings.Cut(origin, ":"); scheme == site.Scheme && SameOrigin(origin, site.Host) {
		req.scheme, req.host = site.Scheme, site.Host
	}
}

// clientAddr is the last address in X-Forwarded-For that is no trusted proxy:
// whatever stands before it, the client may have written itself.
func (s *Server) clientAddr(f fields) (found netip.Addr) {
	lines := slices.Collect(f.values("X-Forwarded-For"))
	for i := len(lines) - 1; i >= 0; i-- {
		for rest, more := lines[i], true; more; {
			var last string
			if comma := strings.LastIndexByte(rest, ','); comma >= 0 {
				rest, last = rest[:comma], rest[comma+1:]
			} else {
				last, more = rest, false
			}
			addr, ok := hopAddr(trim(last))
			if !ok {
				return found
			}
			found = addr
			if !s.trusts(addr) {
				return found
			}
		}
	}
	return found
}

// hopAddr reads an address which some proxies write with a port.
func hopAddr(text string) (netip.Addr, bool) {
	addr, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"))
	if err != nil {
		at, err := netip.ParseAddrPort(text)
		if err != nil {
			return netip.Addr{}, false
		}
		addr = at.Addr()
	}
	return addr.Unmap().WithZone(""), true
}

// firstOf is the first value of a field that lists one for each proxy passed.
func firstOf(list string) string {
	first, _, _ := strings.Cut(list, ",")
	return trim(first)
}
