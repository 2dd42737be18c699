//go:build e2e

package routes_test

import (
	"math/rand/v2"
	"strings"
)

// essential are the values that the quick mode sends to each field. The huge one exceeds BoltDB's limit for keys,
// but fits in a URL.
var essential = []string{"J\xf6rg", "a\x00b", "", strings.Repeat("x", 33_000), "-1", "NaN"}

var awkward = []string{
	"\xff", "\xc3", "\xed\xa0\x80", "\xc0\x80", "%F6", "%00", "%", `\ud800`, `\u0000`,
	" ", "\t", "a\r\nb", "\x1b[2J", "\x7f", "\u0085", "\u202e", "\ufeff", "\ufffd", "\U0010ffff", "İ", "Ⱥ", "ß", "ä",
	"0", "-0", "0.5", "65536", "2147483648", "-2147483649", "9223372037", "253402300800", "9007199254740993",
	"9223372036854775807", "-9223372036854775808", "18446744073709551615", "99999999999999999999999",
	"Inf", "-Inf", "1e308", "1e999", "1e-320", "0x1p2",
	"2562047h", "-2562047h", "1ns", "8191PiB", "9999999999999GB", "-1g", "NaN%",
	"0000-01-01", "0001-01-01T00:00:00Z", "1969-12-31T23:59:59Z", "2263-01-01T00:00", "9999-12-31",
	"9999-12-31T23:59:59-23:59", "10000-01-01T00:00:00Z", "2026-02-30",
	"null", "true", "[]", "{}", "[null]", `{"":null}`, `"`, "'", `\`, "{user}", "{p.t}", "{", "%s%n", "<masked>",
	".", "..", "/", ":", "=", ",", "*", "(", "@", "last", "00000000-0000-0000-0000-000000000000",
	strings.Repeat("[", 5000), strings.Repeat("a,", 3000), strings.Repeat("a\n", 3000), strings.Repeat("a/", 3000),
	strings.Repeat("x", 300_000), strings.Repeat("a\n", 140_000),
}

// syntaxes put a value, which replaces $, into the small languages of some fields.
var syntaxes = []string{"a=$", "$=a", "a==$", "$:/data", "a:/$", "/$", "t=text $", "t=choice $", "t=number $ $",
	"number $ $", `{"A":"$"}`, `{"A":$}`, "$@example.org", "http://localhost/$", "localhost/$", "[$]($)"}

// limits are lengths at which text is commonly rejected or truncated.
var limits = []int{16, 32, 50, 64, 100, 128, 150, 200, 255, 300, 500, 512, 1000, 2000, 4096}

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

// multibyte returns text that a cut at a byte offset is likely to split within a character.
func multibyte(random *rand.Rand) string {
	ascii := random.IntN(4)
	return "abc"[:ascii] + strings.Repeat(pick(random, []string{"ä", "Ⱥ", "語", "𠀀"}), pick(random, limits)-ascii)
}

func randomValue(random *rand.Rand) string {
	value := pick(random, awkward)
	switch random.IntN(10) {
	case 0:
		value = pick(random, essential)
	case 1, 2:
		value = multibyte(random)
	}
	if random.IntN(4) == 0 {
		return strings.ReplaceAll(pick(random, syntaxes), "$", value)
	}
	return value
}
