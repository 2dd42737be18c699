package egress_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
)

func TestParse_KeepsOnlyTheDestinationsOfPastedText(t *testing.T) {
	for want, texts := range map[string][]string{
		"a.org:443": {"https://a.org/fetch?id=7157,22", "https://a.org/x;22", "https://a.org/#1,22",
			"https://a.org?a,80-90",
			"https://a.org/@52.5,13.4,15z", "https://ana:p,a;22@a.org/", "https://a.org/100%", "<https://a.org>",
			"(https://a.org/x).", "“https://a.org”,", "https://a.org.", "[the API](https://a.org/f(1),22)",
			"[a.org](https://a.org/?u=1,b.org)", "**https://a.org**", "a.org:443.", "ａ．ｏｒｇ：４４３",
			"a.org:443 # 22, b.org", "# b.org\ra.org:443 // c.org", "```text\na.org:443\n```"},
		"a.org": {"“a.org”", "„a.org“", "‘a.org’", "«a.org»", `"a.org"`, "`a.org`", "(a.org)", "[a.org]", "「a.org」",
			"_a.org_", "•a.org", "- a.org", "* a.org", "– a.org", "1. a.org", "a.org。", "\u202aa.org\u202c", "a.org!"},
		"a.org:443, b.org:443": {"https://a.org,https://b.org", "https://a.org/x,https://b.org/y",
			"https://a.org/,b.org:443",
			"https://a.org/x,b.org:443", "https://a.org/?x=1,\nb.org:443", `["https://a.org/?x","b.org:443"]`,
			"[\n \"a.org:443\",\n \"b.org:443\"\n]", "a.org:443，b.org:443", "a.org:443、b.org:443",
			"1) a.org:443\n2) b.org:443", "[A](https://a.org),[B](https://b.org)"},
		"a.org:80, a.org:443":     {"https://a.org:80,443", "a.org:80 443", "a.org:80,\n443"},
		"[2001:db8::1]:443":       {`["[2001:db8::1]:443"]`, "(https://[2001:db8::1])"},
		"*.a.org":                 {"* *.a.org", "“*.a.org”"},
		"none":                    {"“none”", "none # b.org"},
		"xn--e1afmkfd.xn--p1ai":   {"«пример.рф»"},
		"xn--r8jz45g.xn--zckzah":  {"例え。テスト"},
		"xn--bcher-kva.example":   {"bu\u0308cher.example"},
		"xn--mgba3gch31f060k.com": {"نامه\u200cای.com"},
	} {
		for _, text := range texts {
			p, err := egress.Parse(text)
			if assert.NoError(t, err, text) {
				assert.Equal(t, want, p.String(), text)
			}
		}
	}
}

func TestParse_RefusesTextThatCouldMeanOtherDestinations(t *testing.T) {
	for want, texts := range map[string][]string{
		"part of the URL": {"https://a.org/?hosts=x,b.org", "https://a.org/?u=1,https://b.org",
			"https://a.org/a.csv,b.csv", "https://a.org/my file.pdf", `https://a.org/?q=["x","b.org"]`},
		"host of a URL is unclear": {"https://a.org,ana@b.org", `https://a.org\@b.org`, "https://ana.m:12/secret@a.org",
			"https://ana:secret/1@a.org"},
		"not a fully qualified": {"https://a.org/?id=1, 22", "https://a.org,22", "a.org:443 (2024)", "a.org:443\t22",
			"a.org:443\n22", "a.org:8,080", "-a.org", "!a.org", "~~a.org~~", "ana:secret,1@a.org", "a.org (not b.org)"},
		"contains the character": {"a.org™", "a.org¹", "a’s.org", "✓a.org", "a.org→b.org", "a.org—b.org",
			"xn–bcher-kva.org"},
		"different alphabets": {"ex\u0430mple.org", "a.orgです"},
		"leads to b.org:443":  {"[a.org](https://b.org)"},
		"netmask":             {"192.0.2.0 255.255.255.0"},
		"semicolon":           {"; b.org\na.org"},
		"The port in":         {"a.org: 443"},
		"Enter open, none":    {"# a.org"},
	} {
		for _, text := range texts {
			if _, err := egress.Parse(text); assert.ErrorContains(t, err, want, text) {
				assert.NotContains(t, err.Error(), "secret")
			}
		}
	}
}

func TestPolicy_StoredRulesKeepTheirMeaning(t *testing.T) {
	stored := egress.Policy{Restricted: true, Allow: []string{"xn--api-2o0a.example.xn--org-9o0a", "-a.org", "a.org_"}}
	require.NoError(t, stored.Validate())
	for _, name := range stored.Allow {
		require.True(t, stored.Allows(to(egress.DNS, name, 0)), name)
	}
}
