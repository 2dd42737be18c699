package derive

import (
	"regexp"
	"strings"
)

type tokenKind byte

const (
	symbolToken tokenKind = iota // an operator or a bracket
	nameToken                    // also a number
	stringToken
)

type token struct {
	text string
	kind tokenKind
	line int32
	// end is the index of the last token of the element that this one starts: for a bracket, its partner.
	end int32
}

const maxTokens = 500_000 // in one file

var rawStringStart = regexp.MustCompile(`^[rR](["'])(-{0,9})([({[])`)

func isNameByte(c byte) bool {
	return c == '.' || c == '_' || c >= 0x80 || c >= '0' && c <= '9' || c|0x20 >= 'a' && c|0x20 <= 'z'
}

// nextRToken returns the token at the start of code, and its length.
func nextRToken(code string) (t token, length int) {
	if len(code) > 1 && (code[1] == '"' || code[1] == '\'') {
		if match := rawStringStart.FindStringSubmatch(code); match != nil {
			closer := map[string]string{"(": ")", "{": "}", "[": "]"}[match[3]] + match[2] + match[1]
			text, rest, _ := strings.Cut(code[len(match[0]):], closer)
			return token{text: text, kind: stringToken}, len(code) - len(rest)
		}
	}
	switch c := code[0]; {
	case c == '"' || c == '\'' || c == '`':
		text, length := quoted(code, code[:1])
		if c == '`' {
			return token{text: text, kind: nameToken}, length
		}
		return token{text: text, kind: stringToken}, length
	case isNameByte(c):
		for length < len(code) && isNameByte(code[length]) {
			length++
		}
		return token{text: code[:length], kind: nameToken}, length
	}
	for _, operator := range []string{":::", "<<-", "::", "<-", "==", "!=", "<=", ">=", "|>", "%>%"} {
		if strings.HasPrefix(code, operator) {
			return token{text: operator}, len(operator)
		}
	}
	return token{text: code[:1]}, 1
}

// quoted returns the content and the length of the string literal at the start of R or Python code.
func quoted(code, quote string) (text string, length int) {
	for i := len(quote); i < len(code); i++ {
		if code[i] == '\\' {
			i++
		} else if strings.HasPrefix(code[i:], quote) {
			return code[len(quote):i], i + len(quote)
		}
	}
	return "", len(code)
}

// rTokens is R code without its comments.
type rTokens []token

func tokenizeR(code string) (tokens rTokens) {
	var open []int
	for line := int32(1); code != "" && len(tokens) < maxTokens; {
		length := 1
		if code[0] == '#' {
			comment, _, _ := strings.Cut(code, "\n")
			length = len(comment)
		} else if code[0] > ' ' {
			var t token
			t, length = nextRToken(code)
			t.line, t.end = line, int32(len(tokens))
			if t.kind == symbolToken && strings.Contains("([{", t.text) {
				open = append(open, len(tokens))
			} else if t.kind == symbolToken && strings.Contains(")]}", t.text) && len(open) > 0 {
				tokens[open[len(open)-1]].end, open = t.end, open[:len(open)-1]
			}
			tokens = append(tokens, t)
		}
		line, code = line+int32(strings.Count(code[:length], "\n")), code[length:]
	}
	return tokens
}

// at returns an empty token outside the code.
func (ts rTokens) at(i int) token {
	if i < 0 || i >= len(ts) {
		return token{end: int32(i)}
	}
	return ts[i]
}

func (ts rTokens) is(i int, symbol string) bool {
	return ts.at(i).kind == symbolToken && ts.at(i).text == symbol
}

func (ts rTokens) isNamespace(i int) bool { return ts.is(i+1, "::") || ts.is(i+1, ":::") }

// unqualified skips the package in pkg::name.
func (ts rTokens) unqualified(i int) int {
	if ts.isNamespace(i) {
		return i + 2
	}
	return i
}

// argument has the index of the first token of its value.
type argument struct {
	name  string
	value int
}

// rCall is a call of the function whose name is at an index.
type rCall struct {
	index     int
	namespace string
	function  string
	arguments []argument
}

func (ts rTokens) call(i int) (c rCall, ok bool) {
	if ts.at(i).kind != nameToken && !ts.is(i, `\`) || !ts.is(i+1, "(") || ts.is(i-1, "$") || ts.is(i-1, "@") {
		return c, false
	}
	c = rCall{index: i, function: ts[i].text}
	if ts.isNamespace(i - 2) {
		c.namespace = ts.at(i - 2).text
	}
	if ts.is(i-1, "|>") || ts.is(i-1, "%>%") {
		if ts.at(i-2).kind != symbolToken {
			c.arguments = append(c.arguments, argument{value: i - 2})
		}
	}
	for j, first := i+2, true; j < int(ts[i+1].end); j = int(ts[j].end) + 1 {
		if first && ts.is(j+1, "=") {
			c.arguments = append(c.arguments, argument{ts[j].text, j + 2})
		} else if first && !ts.is(j, ",") {
			c.arguments = append(c.arguments, argument{value: j})
		}
		first = ts.is(j, ",")
	}
	return c, true
}

// argument returns the value with one of the names, or else the nth one without a name, or -1.
func (c *rCall) argument(n int, names ...string) int {
	for _, name := range names {
		for _, a := range c.arguments {
			if a.name == name {
				return a.value
			}
		}
	}
	if unnamed := c.unnamed(); n >= 0 && n < len(unnamed) {
		return unnamed[n]
	}
	return -1
}

func (c *rCall) unnamed() (values []int) {
	for _, a := range c.arguments {
		if a.name == "" {
			values = append(values, a.value)
		}
	}
	return values
}
