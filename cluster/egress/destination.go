package egress

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"kiosc/cluster/msg"
)

// The protocols of a Destination. DNS is a lookup of its name, and Other any remaining IP protocol.
const (
	TCP   = "tcp"
	UDP   = "udp"
	ICMP  = "icmp"
	DNS   = "dns"
	Other = "ip"
)

// httpsPort is suggested after a blocked lookup, which reveals no port.
const httpsPort = 443

// Destination is what an app was blocked from reaching.
type Destination struct {
	// Host is the name that the app looked up, or else an IP address.
	Host     string
	Protocol string
	// Port is 0 unless the protocol is TCP or UDP.
	Port uint16 `cbor:",omitempty"`
	// Protected is set for a Docker host, a manager, another Docker network or a link-local address, which no policy
	// opens.
	Protected bool `cbor:",omitempty"`
}

// Valid reports whether a destination from an agent is safe to store and show.
func (d Destination) Valid() bool {
	addr, err := netip.ParseAddr(d.Host)
	return (err == nil && addr.Zone() == "" || ValidName(d.Host)) &&
		slices.Contains([]string{TCP, UDP, ICMP, DNS, Other}, d.Protocol) &&
		(d.Port == 0 || d.Protocol == TCP || d.Protocol == UDP)
}

// String returns the host, and the port if there is one.
func (d Destination) String() string {
	if d.Port == 0 {
		return d.Host
	}
	return net.JoinHostPort(d.Host, strconv.Itoa(int(d.Port)))
}

// Suggestion returns the rule that allows the destination, if there is one.
func (d Destination) Suggestion() (Rule, bool) {
	switch {
	case d.staysOnHost():
		return Rule{}, false
	case d.Protocol == DNS:
		d.Port = httpsPort
	case d.Port == 0 && (d.Protocol == TCP || d.Protocol == UDP): // a rule without a port would open all of them
		return Rule{}, false
	}
	r, err := ParseRule(d.String())
	return r, err == nil && !d.Protected
}

// staysOnHost reports whether a destination is never routed, or is a name for the container or its Docker host.
func (d Destination) staysOnHost() bool {
	if addr, err := netip.ParseAddr(d.Host); err == nil {
		return !addr.IsGlobalUnicast() && !addr.IsLinkLocalUnicast() // the agent knows the exceptions for the latter
	}
	return strings.HasSuffix(d.Host, ".docker.internal") || strings.HasSuffix(d.Host, ".localhost")
}

// Allows reports whether the policy now covers a destination that was blocked.
func (p Policy) Allows(d Destination) bool {
	addr, _ := netip.ParseAddr(d.Host)
	return !p.Restricted || !d.Protected && slices.ContainsFunc(p.Rules(), func(r Rule) bool {
		return (r.MatchesName(d.Host) || r.Prefix.Contains(addr)) && (d.Protocol == DNS || r.Ports.Contains(d.Port))
	})
}

// LogLine describes a blocked attempt.
func (d Destination) LogLine() msg.Text {
	switch {
	case d.Protected:
		return msg.New("Blocked access to %s, because it is a Docker host, a manager or a link-local address, "+
			"or belongs to another project or Docker network.", d.String())
	case d.Protocol == DNS:
		return msg.New("The egress policy blocked a DNS lookup of %s.", d.Host)
	}
	return msg.New("The egress policy blocked a connection to %s (%s).", d.String(), d.Protocol)
}
