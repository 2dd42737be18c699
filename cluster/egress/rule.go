package egress

import (
	"cmp"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/net/idna"

	"kiosc/cluster/human"
	"kiosc/cluster/msg"
)

// DNSPort is always redirected to the agent's resolver, so no rule opens it.
const DNSPort = 53

const (
	wildcard = "*."
	maxName  = 253
	// maxQuoted limits how much of an invalid entry an error repeats, in bytes.
	maxQuoted = 80
	// mappedBits is the length of the prefix of IPv4-mapped IPv6 addresses.
	mappedBits = 96
)

// Rule allows either a name or a prefix.
type Rule struct {
	// Name is a host name in lower-case ASCII. After "*.", it matches all subdomains but not the domain itself.
	Name   string
	Prefix netip.Prefix
	Ports  Ports
}

// Ports is a range of TCP and UDP ports. The zero value stands for all ports and all other protocols, such as ICMP.
type Ports struct{ First, Last uint16 }

// All reports whether p is the zero value.
func (p Ports) All() bool { return p == Ports{} }

// Contains reports whether p covers a port, which is 0 for protocols other than TCP and UDP.
func (p Ports) Contains(port uint16) bool { return p.All() || p.First <= port && port <= p.Last }

// MatchesName reports whether the rule covers a host name in lower case, without a final dot.
func (r Rule) MatchesName(name string) bool {
	if domain, ok := strings.CutPrefix(r.Name, "*"); ok {
		return len(name) > len(domain) && strings.HasSuffix(name, domain)
	}
	return r.Name != "" && r.Name == name
}

// String returns the canonical form.
func (r Rule) String() string {
	host := r.Name
	switch {
	case r.Prefix.IsSingleIP():
		host = r.Prefix.Addr().String()
	case r.Prefix.IsValid():
		host = r.Prefix.String()
	}
	if r.Ports.All() {
		return host
	}
	if r.Prefix.Addr().Is6() {
		host = "[" + host + "]"
	}
	host += ":" + strconv.Itoa(int(r.Ports.First))
	if r.Ports.Last != r.Ports.First {
		host += "-" + strconv.Itoa(int(r.Ports.Last))
	}
	return host
}

// ParseRule reads a host name, a wildcard, an address or a CIDR range, with an optional port or port range. A URL
// stands for its host and port. It also reads stored rules, so new checks belong in parseTyped.
func ParseRule(entry string) (r Rule, err error) {
	host, ports, hasPorts := splitEntry(entry)
	if hasPorts {
		if r.Ports, err = parsePorts(ports); err != nil {
			return Rule{}, msg.Error(msg.New("The port in “%s” must be a number from 1 to 65535, or a range such as "+
				"8000-8100.", quoted(entry)))
		}
	}
	if addr, err := netip.ParseAddr(host); err == nil && addr.Zone() == "" {
		r.Prefix = netip.PrefixFrom(addr, addr.BitLen())
	} else if r.Prefix, err = netip.ParsePrefix(host); err != nil {
		if r.Name = parseName(host); r.Name == "" {
			return Rule{}, errNotDestination(entry)
		}
	}
	if addr := r.Prefix.Addr(); addr.Is4In6() && r.Prefix.Bits() >= mappedBits { // such packets leave as IPv4
		r.Prefix = netip.PrefixFrom(addr.Unmap(), r.Prefix.Bits()-mappedBits)
	}
	if masked := r.Prefix.Masked(); masked != r.Prefix {
		return Rule{}, msg.Error(msg.New("“%s” is not the start of a CIDR range. Enter %s for the range, or %s for "+
			"the address.", quoted(entry), masked.String(), r.Prefix.Addr().String()))
	}
	return r, r.checkPorts(entry)
}

func errNotDestination(entry string) error {
	return msg.Error(msg.New("“%s” is not a fully qualified host name, a wildcard such as *.example.org, an IP "+
		"address or a CIDR range.", quoted(entry)))
}

func (r Rule) checkPorts(entry string) error {
	if r.Ports == (Ports{DNSPort, DNSPort}) {
		return msg.Error(msg.New("Remove “%s”. Port 53 needs no entry, because Kiosc resolves the allowed names.",
			quoted(entry)))
	}
	return nil
}

// credentials matches the password in a pasted URL, which an error must not repeat.
var credentials = regexp.MustCompile(`[^/]*:[^/]*@`)

func quoted(entry string) string {
	return human.Truncate(human.Sanitize(credentials.ReplaceAllString(entry, "")), maxQuoted)
}

var defaultPorts = map[string]string{"http": "80", "ws": "80", "https": "443", "wss": "443"}

func splitEntry(entry string) (host, ports string, hasPorts bool) {
	if u, err := url.Parse(entry); err == nil && u.Scheme != "" && u.Host != "" {
		return u.Hostname(), cmp.Or(u.Port(), defaultPorts[u.Scheme]), true
	}
	if inner, ok := strings.CutPrefix(entry, "["); ok {
		if host, ok := strings.CutSuffix(inner, "]"); ok {
			return host, "", false
		}
		if host, ports, ok := strings.Cut(inner, "]:"); ok {
			return host, ports, true
		}
	}
	if strings.Count(entry, ":") == 1 {
		return strings.Cut(entry, ":")
	}
	return entry, "", false
}

func parsePorts(text string) (Ports, error) {
	first, last, isRange := strings.Cut(text, "-")
	if !isRange {
		last = first
	}
	from, errFrom := strconv.ParseUint(first, 10, 16)
	to, errTo := strconv.ParseUint(last, 10, 16)
	if errFrom != nil || errTo != nil || from == 0 || to < from {
		return Ports{}, strconv.ErrRange
	}
	return Ports{uint16(from), uint16(to)}, nil
}

var (
	// The last label needs a letter, so that a mistyped address does not pass as a name.
	hostName = regexp.MustCompile(`^([a-z0-9_-]{1,63}\.)*[a-z][a-z0-9_-]{0,62}$`)
	toASCII  = idna.New(idna.MapForLookup(), idna.StrictDomainName(false), idna.CheckHyphens(false))
)

// ValidName reports whether a name in lower case, without a final dot, is a host name.
func ValidName(name string) bool { return len(name) <= maxName && hostName.MatchString(name) }

// parseName returns "" for an invalid name. It rejects single words, which are usually a mistyped "open" or "none".
func parseName(host string) string {
	if len(host) > 4*maxName {
		return ""
	}
	domain, isWildcard := strings.CutPrefix(strings.TrimSuffix(host, "."), wildcard)
	name, err := toASCII.ToASCII(domain)
	switch {
	case err != nil || !ValidName(name):
		return ""
	case isWildcard:
		return wildcard + name
	case !strings.Contains(name, "."):
		return ""
	}
	return name
}
