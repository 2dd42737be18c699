package enforcer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/miekg/dns"

	"kiosc/cluster/egress"
)

// maxNameservers is how many the C library uses.
const maxNameservers = 3

// upstream is the host's DNS configuration.
type upstream struct {
	servers []netip.Addr
	search  []string // in lower case, without a final dot
	err     error    // why the file could not be read
}

// readUpstream returns no servers, and sets err, if the file cannot be read.
func readUpstream(path string) *upstream {
	raw, err := os.ReadFile(path) // the library ignores read errors
	if err != nil {
		return &upstream{err: err}
	}
	config, err := dns.ClientConfigFromReader(bytes.NewReader(raw))
	if err != nil {
		return &upstream{err: fmt.Errorf("parsing %s: %w", path, err)}
	}
	u := &upstream{}
	for _, server := range config.Servers {
		if addr, err := netip.ParseAddr(server); err == nil {
			u.servers = append(u.servers, addr)
		}
	}
	for _, domain := range config.Search {
		u.search = append(u.search, strings.ToLower(strings.TrimSuffix(domain, ".")))
	}
	return u
}

// reloadUpstream returns the error of the file, and logs it unless the previous call has failed too.
func (e *Enforcer) reloadUpstream(previous error) error {
	u := readUpstream(e.cfg.ResolvConf)
	e.upstream.Store(u)
	if u.err != nil && previous == nil {
		e.cfg.Logger.Warn("cannot read the host's nameservers", "error", u.err)
	}
	return u.err
}

// Nameservers returns the nameservers in a resolv.conf. A running Enforcer reports if it cannot be read.
func Nameservers(path string) []netip.Addr { return readUpstream(path).servers }

// exchange sends a new query, so that a client's ID, flags, options and capitalization cannot carry data.
func (u *upstream) exchange(ctx context.Context, name string, kind uint16) (*dns.Msg, error) {
	query := new(dns.Msg).SetQuestion(dns.Fqdn(name), kind).SetEdns0(udpSize, false)
	servers := u.servers[:min(len(u.servers), maxNameservers)]
	err := cmp.Or(u.err, errors.New("the host has no nameserver"))
	for _, server := range servers {
		var response *dns.Msg
		if response, err = ask(ctx, query, server, queryTimeout/time.Duration(len(servers))); err == nil {
			return response, nil
		}
	}
	return nil, err
}

func ask(ctx context.Context, query *dns.Msg, server netip.Addr, limit time.Duration) (*dns.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	address := netip.AddrPortFrom(server, egress.DNSPort).String()
	response, _, err := (&dns.Client{Timeout: limit}).ExchangeContext(ctx, query, address)
	if response != nil && response.Truncated {
		response, _, err = (&dns.Client{Net: "tcp", Timeout: limit}).ExchangeContext(ctx, query, address)
	}
	if err == nil && response.Rcode != dns.RcodeSuccess && response.Rcode != dns.RcodeNameError {
		err = fmt.Errorf("%s responded with %s", server, dns.RcodeToString[response.Rcode])
	}
	return response, err
}
