package notation_test

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/kballard/go-shellquote"
	"github.com/stretchr/testify/assert"

	"kiosc/cluster/notation"
)

// check tests a parser with the variants of each result, and with the inputs for each cause of an error.
func check[T comparable](t *testing.T, parse func(string) (T, error), valid map[T][]string,
	invalid map[string][]string) {
	t.Helper()
	for want, variants := range valid {
		for _, text := range variants {
			got, err := parse(text)
			assert.NoError(t, err, "%q", text)
			assert.Equal(t, want, got, "%q", text)
		}
	}
	for cause, variants := range invalid {
		for _, text := range variants {
			_, err := parse(text)
			assert.ErrorContains(t, err, cause, "%q", text)
		}
	}
}

func TestNumber_Variants(t *testing.T) {
	check(t, notation.Number, map[float64][]string{
		1.5:    {"1.5", "1,5", "1.500", "\u200b+1,50\u00a0", "15e-1"},
		-0.125: {"−0,125", "–.125"},
		1234.5: {"1,234.5", "1.234,5", "1\u202f234,5", "1'234.5"},
	}, map[string][]string{
		"Write 1500 or 1.500": {"1,500"},
		"syntax":              {"", "0x1p2", "1_0", "NaN", "inf", "1e999", "1,2,3", "1 5", "1,234,5", "1.234,567"},
	})
	check(t, notation.Integer[int], map[int][]string{1000: {"1 000", "1000.0"}},
		map[string][]string{"syntax": {"1.000", "1,000", "1.5"}})
	check(t, notation.CPUs, map[int64][]string{1500: {"1,5", "1500m", "1.5 CPUs"}, 1: {"0.0001"}}, nil)
}

func TestSize_Variants(t *testing.T) {
	check(t, notation.Memory, map[int64][]string{
		3 << 29: {"1.5g", "1,5 GB", "1.5Gi", "1536\u00a0MiB", "1 536 MByte", "1.5 gigabytes", "1,610,612,736"},
		1e7:     {"10_000_000", "1e7"},
		512:     {"512 B"},
		0:       {"0"},
	}, map[string][]string{
		"means bytes": {"512", "0.5"},
		"ambiguous":   {"1,024 MB"},
		"syntax":      {"", "GB", "-1g", "2 Gbit", "1e30", "inf b", "1g 2m"},
	})
}

func TestDuration_Variants(t *testing.T) {
	parse := func(text string) (time.Duration, error) { return notation.Duration(text, 0) }
	check(t, parse, map[time.Duration][]string{
		90 * time.Minute: {"1h30m", "1 h 30 min", "1,5\u00a0Std.", "1 hour and 30 minutes", "1H30M", "1:30:00"},
		168 * time.Hour:  {"7d", "1 week", "6d24h", "7 Tage"},
		0:                {"0", "0d"},
	}, map[string][]string{
		"no unit":          {"8"},
		"hours or minutes": {"1:30"},
		"or months":        {"1M"},
		"vary in length":   {"1y", "2 months"},
		"syntax":           {"", "h", "1h30", "-1d", "999999999d", "1 parsec"},
	})
}

func TestCommand_Variants(t *testing.T) {
	check(t, func(text string) (string, error) {
		stored, err := notation.Command(text)
		if err != nil {
			return "", err
		}
		again, _ := notation.Command(stored)
		assert.Equal(t, stored, again, "a copy must keep the meaning")
		words, err := shellquote.Split(stored)
		return strings.Join(words, "|"), err
	}, map[string][]string{
		"R|-e|x('a b')": {
			`R -e "x('a b')"`, `["R", "-e", "x('a b')"]`, "CMD [ \"R\", \\\r\n \"-e\", \"x('a b')\" ]",
			"[“R”,\u00a0“-e”, “x(‘a b’)”]", `R –e “x(‘a b’)”`, "R \u2011e „x(‚a b‘)“",
			"\ufeffR\u00a0-\u200be\u00a0\"x('a\u00a0b')\"", "R \\ \r\n -e ^\n \"x('a b')\"",
		},
		"-p|80|":                {`["-p", 80, ""]`, "```sh\n-p 80 ''\n```", "`-p 80 ''`", "$ -p 80 ''"},
		"f(...)|…":              {"“f(…)” …"},
		"`a`|`b`":               {"`a` `b`"},
		"echo|“a”\u00a0–b":      {"echo '“a”\u00a0–b'", "echo \"“a”\u00a0–b\"", "[\"echo\", \"“a”\u00a0–b\"]"},
		"Ana’s|1–2|a b|c – d":   {`Ana’s 1–2 a\ b “c – d”`},
		"[|$a|=|b|]":            {`[ "$a" = b ]`},
		"[::]:80|[1,2]|{p.set}": {"[::]:80 [1,2] {p.set}"},
	}, map[string][]string{
		"JSON array":         {`['R', '-e']`, `[R, -e]`, `["R", "-e"`, `["R", null]`, `["R",]`},
		"typographic dash":   {"app –port 80", "app —port", "app -–port", "[“app”, “–port”]"},
		"typographic quotes": {`echo "a”`, "echo “a"},
		"unclosed quote":     {`echo "a`, `echo "a\`},
		"backslash":          {`app \ --port`, `app \`},
	})
}

func TestChoices_Variants(t *testing.T) {
	check(t, func(text string) (string, error) {
		choices, err := notation.Choices(text)
		return strings.Join(choices, "|"), err
	}, map[string][]string{
		"fast|exact": {
			"fast exact", "fast, exact", "fast,exact", "fast; exact;", `fast,"exact"`, `"fast",exact`, "fast exact,",
			"[fast, exact]", "fast\texact", "fast | exact",
		},
		"T cell|B cell": {
			`"T cell" "B cell"`, `'T cell', 'B cell'`, "“T cell” „B\u00a0cell“", "T cell, B cell", `"T cell","B cell"`,
			`["T cell", "B cell"]`, `c('T cell','B cell')`, "T cell\tB cell", "T cell\r\nB cell",
			`"T cell" | "B cell"`,
		},
		"[0,1)|[1,2]":       {"[0,1) [1,2]"},
		"&|||^":             {"& | ^"},
		"0,5|1|5'UTR|3'UTR": {"0,5 1 5'UTR 3'UTR", "0,5; 1; 5'UTR; 3'UTR"},
		"a,b|c,d":           {"a,b c,d"},
		`a, b|c|5"`:         {`"a, b" c "5"""`},
	}, map[string][]string{
		"unclear":    {"T cell,B cell"},
		"twice":      {"T cell B cell"},
		"not closed": {`"T cell" "B cell`, `"T cell "B cell"`},
	})
}

func TestChoices_BarsWithoutSpaces(t *testing.T) {
	choices, err := notation.Choices("a|b")
	assert.NoError(t, err)
	assert.Equal(t, []string{"a", "b"}, choices)
}

func TestVariables_Variants(t *testing.T) {
	const key = "-----BEGIN KEY-----\nYQ==\n-----END KEY-----"
	for want, variants := range map[string][]string{
		`A=1|B=C:\a b|`: {
			"A=1\nB=C:\\a b", "\ufeff# c\r\nexport A = 1\r\n\r\nset B='C:\\a b' # c\r\n",
			"- A\u200b=“1”\r$env:B=\"C:\\a b\"",
			"A=“\u200b1”\nB=C:\\a\u00a0b",
		},
		"A=-Dx=1 -DY=2|B=a\u00a0–b C=1|": {"A=-Dx=1 -DY=2\nB='a\u00a0–b C=1'"},
		"K=" + key + "|A=|": {
			"K=" + key + "\nA=", `K="` + key + "\"\nA=''", `K="` + strings.ReplaceAll(key, "\n", `\n`) + "\"\nA=",
		},
	} {
		for _, text := range variants {
			got := ""
			for _, v := range notation.Variables(text, notation.Dotenv) {
				got += v.Name + "=" + v.Value + "|" + v.Problem.String()
			}
			assert.Equal(t, want, got, "%q", text)
		}
	}
	for text, cause := range map[string]string{
		"B: 2":                  "NAME=value",
		"B=\"2\nC=\"3\"":        "not closed",
		"ENV B=2 C=3":           "one variable per line",
		"ENV B=2 \\\n C=3":      "one variable per line",
		"B=-x –port":            "typographic dash",
		"B=2 # two":             "comment",
		`B="C:\new"`:            "line break",
		"B=-----BEGIN KEY-----": "END",
	} {
		v := notation.Variables("A='1\n'\n"+text, notation.Dotenv)[1]
		assert.Equal(t, 3, v.Line)
		assert.Contains(t, v.Problem.String(), cause)
	}
}

func TestEmail_Variants(t *testing.T) {
	check(t, notation.Email, map[string][]string{
		"a+b@x.org": {
			"Ana <a+b@x.org>", "Müller, Ana (IT) <a+b@x.org>; ", "MAILTO:a+b%40x.org?subject=Hi", "‘a+b@x.org’",
			"a+b@x.org<mailto:a+b@x.org>", "Ana [mailto:a+b@x.org]", "\u202aa+b@x.org\u202c", "a+b@x.org (Ana)",
		},
		"o'neil@x.org": {"o’neil@x.org"},
	}, map[string][]string{
		"several": {"a@x.org; b@x.org", "A <a@x.org>, B <b@x.org>", "mailto:a@x.org,b@x.org", "a@x.org\nb@x.org"},
		"syntax":  {"", "ana", "ana meier@x.org", "Bob; Ana <a@x.org>"},
	})
}

func TestToken_Wrapped(t *testing.T) {
	for _, text := range []string{"> ab-\r\n> cd\r\n", "“ab\u2011cd”", "`ab- c\u00add`"} {
		assert.Equal(t, "ab-cd", notation.Token(text))
	}
	assert.Equal(t, "ab-cd", notation.LinkSecret("ab-%20%3E%20cd%3E)."))
	assert.Equal(t, "https://x.org/a b", notation.URL("<https://x.\r\n  org/a b>\u200b"))
}

// FuzzParsers checks that no parser panics, and that a plain shell command keeps its text.
func FuzzParsers(f *testing.F) {
	for _, seed := range []string{`a "b c" 'd'`, "[“a”, 1]", "A='1'\nB=\"\\n\"", "1,5 h",
		"A <mailto:a@b>", "a –b \\\n"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = notation.Memory(text)
		_, _ = notation.Duration(text, 0)
		_, _ = notation.Choices(text)
		_, _ = notation.Email(text)
		notation.LinkSecret(text)
		notation.Variables(text, notation.Dotenv)
		notation.Variables(text, notation.Systemd)
		command, err := notation.Command(text)
		if err == nil && utf8.ValidString(text) {
			_, invalid := shellquote.Split(command)
			assert.NoError(t, invalid)
		}
		special := func(r rune) bool { return r < ' ' || r > '~' || r == '[' || r == '\\' }
		if _, invalid := shellquote.Split(text); invalid == nil && !strings.ContainsFunc(text, special) {
			assert.Equal(t, strings.TrimSpace(text), command)
		}
	})
}
