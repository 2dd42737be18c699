package egress_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"kiosc/cluster/egress"
)

func to(protocol, host string, port uint16) egress.Destination {
	return egress.Destination{Host: host, Protocol: protocol, Port: port}
}

var protected = egress.Destination{Host: "192.0.2.1", Protocol: egress.TCP, Port: 22, Protected: true}

func TestDestination_Valid(t *testing.T) {
	for d, want := range map[egress.Destination]bool{
		to(egress.TCP, "a.org", 443):                          true,
		to(egress.UDP, "2001:db8::1", 123):                    true,
		to(egress.ICMP, "192.0.2.1", 0):                       true,
		to(egress.DNS, "printer", 0):                          true,
		to(egress.Other, "192.0.2.1", 0):                      true,
		to(egress.DNS, "a.org", 53):                           false,
		to("sctp", "a.org", 0):                                false,
		to(egress.TCP, "", 80):                                false,
		to(egress.TCP, "fe80::1%<b>", 80):                     false,
		to(egress.DNS, "a.org\n", 0):                          false,
		to(egress.DNS, "*.org", 0):                            false,
		to(egress.DNS, "0.0.0.0/0", 0):                        false,
		to(egress.DNS, "a.org,b.org", 0):                      false,
		to(egress.DNS, strings.Repeat("label.", 50)+"org", 0): false,
	} {
		assert.Equal(t, want, d.Valid(), "%+v", d)
	}
}

func TestDestination_Suggestion(t *testing.T) {
	for d, want := range map[egress.Destination]string{
		to(egress.DNS, "a.org", 0):                "a.org:443",
		to(egress.TCP, "a.org", 5432):             "a.org:5432",
		to(egress.UDP, "2001:db8::1", 123):        "[2001:db8::1]:123",
		to(egress.ICMP, "192.0.2.1", 0):           "192.0.2.1",
		to(egress.DNS, "printer", 0):              "",
		to(egress.UDP, "192.0.2.1", 53):           "",
		to(egress.TCP, "192.0.2.1", 0):            "", // a rule without a port would open all of them
		to(egress.UDP, "255.255.255.255", 67):     "",
		to(egress.DNS, "host.docker.internal", 0): "",
		protected: "",
	} {
		rule, ok := d.Suggestion()
		if assert.Equal(t, want != "", ok, "%+v", d) && ok {
			assert.Equal(t, want, rule.String())
			assert.True(t, parse(t, want).Allows(d), want)
		}
	}
}

func TestPolicy_Allows(t *testing.T) {
	p := parse(t, "a.org:443 *.b.org 192.0.2.0/25:8000-8100 198.51.100.7 [2001:db8::/32]:443")
	for d, want := range map[egress.Destination]bool{
		to(egress.DNS, "a.org", 0):          true,
		to(egress.UDP, "a.org", 443):        true,
		to(egress.TCP, "a.org", 80):         false,
		to(egress.ICMP, "a.org", 0):         false,
		to(egress.DNS, "www.a.org", 0):      false,
		to(egress.TCP, "x.y.b.org", 1):      true,
		to(egress.DNS, "b.org", 0):          false,
		to(egress.DNS, "xb.org", 0):         false,
		to(egress.DNS, "x.b.org.c.org", 0):  false,
		to(egress.TCP, "192.0.2.127", 8100): true,
		to(egress.TCP, "192.0.2.128", 8100): false,
		to(egress.TCP, "192.0.2.1", 8101):   false,
		to(egress.ICMP, "198.51.100.7", 0):  true,
		to(egress.TCP, "2001:db8::1", 443):  true,
		to(egress.TCP, "2001:db9::1", 443):  false,
	} {
		assert.Equal(t, want, p.Allows(d), "%+v", d)
		assert.True(t, parse(t, "open").Allows(d), "%+v", d)
		assert.False(t, parse(t, "none").Allows(d), "%+v", d)
	}
	assert.False(t, parse(t, "0.0.0.0/0").Allows(protected))
}
