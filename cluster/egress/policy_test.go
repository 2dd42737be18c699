package egress_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
)

func parse(t *testing.T, text string) egress.Policy {
	t.Helper()
	p, err := egress.Parse(text)
	require.NoError(t, err, "%q", text)
	return p
}

func TestParse_Canonicalizes(t *testing.T) {
	for _, row := range []struct{ text, want string }{
		{"open", "open"},
		{" None\r\n", "none"},
		{"Example.ORG.:443", "example.org:443"},
		{"a.org\r\nb.org;c.org,\t d.org,", "a.org, b.org, c.org, d.org"},
		{"a.org A.ORG a.org.", "a.org"},
		{"\ufeffa.org\u00a0b\u200b.org", "a.org, b.org"},
		{"a.org:80,443, 8000-8100", "a.org:80, a.org:443, a.org:8000-8100"},
		{"a.org:8000\u20138100", "a.org:8000-8100"},
		{"a.org:0443-443", "a.org:443"},
		{"a.org:1-65535", "a.org:1-65535"},
		{"*.Example.org:443", "*.example.org:443"},
		{"*.internal", "*.internal"},
		{"_service.my_host.org", "_service.my_host.org"},
		{"Bücher.example", "xn--bcher-kva.example"},
		{"*.bücher.example:443", "*.xn--bcher-kva.example:443"},
		{"straße.example", "xn--strae-oqa.example"},
		{"ｅｘａｍｐｌｅ。org", "example.org"},
		{"https://Example.org/a/b?c=d#e", "example.org:443"},
		{"HTTP://example.org", "example.org:80"},
		{"https://user:secret@example.org:8443/", "example.org:8443"},
		{"https://*.example.org", "*.example.org:443"},
		{"postgres://db.example.org:5432/data", "db.example.org:5432"},
		{"wss://[2001:DB8::1]/", "[2001:db8::1]:443"},
		{"192.0.2.1/32", "192.0.2.1"},
		{"192.0.2.0/24:5432", "192.0.2.0/24:5432"},
		{"0.0.0.0/0", "0.0.0.0/0"},
		{"::ffff:192.0.2.1", "192.0.2.1"},
		{"::ffff:192.0.2.0/120", "192.0.2.0/24"},
		{"::ffff:192.0.2.1/128", "192.0.2.1"},
		{"2001:DB8:0::1", "2001:db8::1"},
		{"[2001:db8::1]", "2001:db8::1"},
		{"[2001:db8::/32]:443", "[2001:db8::/32]:443"},
	} {
		t.Run(row.text, func(t *testing.T) {
			p := parse(t, row.text)
			require.Equal(t, row.want, p.String())
			require.Equal(t, p, parse(t, row.want))
		})
	}
}

func TestParse_Rejects(t *testing.T) {
	const name, port, combined, many = "not a fully qualified", "The port in", "cannot be combined", "at most 100"
	label := strings.Repeat("a", 63)
	var rules []string
	for i := range egress.MaxRules + 1 {
		rules = append(rules, fmt.Sprintf("host%d.example.org", i))
	}
	require.Len(t, parse(t, strings.Join(rules[1:], "\n")).Allow, egress.MaxRules)
	for want, texts := range map[string][]string{
		"Enter open, none": {"", " ,;\r\n"},
		combined:           {"open a.org", "a.org,none", "none none"},
		name: {"opne", "default", "localhost", "443", "a.org,443", "*", "*.", "*.*.org", "a*.org", "a.*.org", ".a.org",
			"a..org", "a.org/path", "192.0.2", "192.0.2.256", "192.0.02.1", "192.0.2.0/33", "fe80::1%eth0", "[::1",
			"*.192.0.2.1", "a.org:80:80", "<b>.org", "a.org\"}", "a\x00.org", "a\xff.org", label + "a.org",
			strings.Repeat(label+".", 4) + "org", strings.Repeat("ü", 30_000) + ".org"},
		port: {"a.org:", "a.org:0", "a.org:65536", "a.org:-1", "a.org:+1", "a.org:https", "a.org:90-80", "a.org:80-",
			"a.org:1e3", "[::1]:", "ftp://a.org", "https://a.org:99999", "a.org:" + strings.Repeat("9", 1000)},
		"Port 53 needs no entry":            {"a.org:53", "192.0.2.1:80,53"},
		"Enter 192.0.2.0/24 for the range,": {"192.0.2.1/24"},
		many:                                {strings.Join(rules, " "), strings.Repeat("a.org ", 1<<20)},
	} {
		for _, text := range texts {
			_, err := egress.Parse(text)
			if err == nil || !strings.Contains(err.Error(), want) || len(err.Error()) > 300 ||
				!utf8.ValidString(err.Error()) {
				t.Errorf("%.80q: got %.400v, want %q", text, err, want)
			}
		}
	}
}

func TestParse_ErrorOmitsCredentials(t *testing.T) {
	for _, text := range []string{"ftp://ana:secret@a.org", "https://ana:secret@host/", "https://ana:secret@a.org:53",
		"ana:secret@a.org"} {
		_, err := egress.Parse(text)
		require.Error(t, err, text)
		require.NotContains(t, err.Error(), "secret")
	}
}

// randomEntry returns a valid entry, or one with a random edit.
func randomEntry(r *rand.Rand) string {
	pick := func(values ...string) string { return values[r.IntN(len(values))] }
	var ip [16]byte
	for i := range ip {
		ip[i] = byte(r.IntN(2) * r.IntN(256))
	}
	entry := pick(
		pick("", "*.", "WWW.", "https://")+pick("a", "bücher", "x_1", "-", "ß", "ｅ")+pick(".org", ".Example.", ".рф"),
		netip.PrefixFrom(netip.AddrFrom4([4]byte(ip[:4])), r.IntN(33)).Masked().String(),
		"["+netip.PrefixFrom(netip.AddrFrom16(ip), r.IntN(129)).Masked().String()+"]",
		pick("[::ffff:192.0.2.1]", "[::ffff:0:0/96]", "[::ffff:192.0.2.1/128]"),
	) + pick("", "", ":443", ":80,8080", fmt.Sprintf(":%d-65535", 1+r.IntN(65535)))
	if at := r.IntN(len(entry)); r.IntN(4) == 0 {
		entry = entry[:at] + pick("", ".", ":", "/", "*", "[", "]", "%", "@", "\u00ad", "。", "xn--") + entry[at+1:]
	}
	return entry
}

func TestParse_RoundTrips(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	valid := 0
	for range 3000 {
		text := randomEntry(r) + "\r\n" + randomEntry(r)
		p, err := egress.Parse(text)
		if err != nil {
			continue
		}
		valid++
		require.NoError(t, p.Validate(), text)
		require.Equal(t, p, parse(t, p.String()), text)
		require.Len(t, p.Rules(), len(p.Allow), text)
	}
	require.Greater(t, valid, 1000)
}

func TestPolicy_Mode(t *testing.T) {
	require.Equal(t, egress.Open, egress.Policy{}.Mode())
	require.Equal(t, egress.None, parse(t, "none").Mode())
	unknown := egress.Policy{Restricted: true, Allow: []string{"syntax of a later version"}}
	require.Equal(t, egress.AllowList, unknown.Mode())
	require.Empty(t, unknown.Rules())
}
