package spec

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/validate"
)

// environmentField is a JSON object. Forms show it indented, and also accept NAME=value lines.
func environmentField() Value {
	v := jsonValue("", shownEnvironment, nil)
	v.Nullable = true
	v.SetJSON = func(s *Spec, decode func(any) bool) {
		var text json.RawMessage // as it was written
		if decode(&text) {
			s.Environment = text
			if text == nil {
				s.SecretKeys = nil // unless the request names others, which are read later
			}
		}
	}
	v.MaxText = MaxEnvironment
	v.Text = func(s *Spec) string { return indented(s.Environment) }
	v.SetText = func(s *Spec, text string) (wrong msg.Text) {
		s.Environment, wrong = EnvironmentJSON(text)
		return wrong
	}
	v.normalize, v.expanded = checkVariableNames, expandedVariables
	v.tidy = func(s *Spec) {
		if s.Environment = bytes.TrimSpace(s.Environment); len(s.Environment) == 0 || string(s.Environment) == "null" {
			s.Environment = nil
		}
	}
	v.check = checkEnvironment
	return v
}

// shownEnvironment is what may be shown of an environment. The state has masked the secret values already; a second
// time here costs little, and a mistake there would cost a lot.
func shownEnvironment(s *Spec) (env map[string]any) {
	numbers := json.NewDecoder(bytes.NewReader(s.Environment))
	numbers.UseNumber() // a number is shown as it was written
	if len(s.Environment) == 0 || numbers.Decode(&env) != nil {
		return nil
	}
	for _, k := range s.SecretKeys {
		if _, ok := env[k]; ok {
			env[k] = Masked
		}
	}
	return env
}

// indented sorts the keys and shows < and > as they are; what isn't JSON stays as it is.
func indented(raw []byte) string {
	if len(raw) == 0 {
		return ""
	}
	var value any
	from := json.NewDecoder(bytes.NewReader(raw))
	from.UseNumber()
	if err := from.Decode(&value); err != nil {
		return string(raw)
	}
	var out bytes.Buffer
	to := json.NewEncoder(&out)
	to.SetEscapeHTML(false)
	// Indentation grows quadratically with the depth. Commands compare these texts, so the choice must depend on the
	// value only, and not on how it was written.
	if !nestedBeyond(value, maxDepth) {
		to.SetIndent("", "  ")
	}
	if err := to.Encode(value); err != nil {
		return string(raw)
	}
	return strings.TrimSpace(out.String())
}

// nestedBeyond reports whether a decoded JSON value has more levels of objects and arrays than given.
func nestedBeyond(value any, levels int) bool {
	switch v := value.(type) {
	case map[string]any:
		return nestedBeyond(slices.Collect(maps.Values(v)), levels)
	case []any:
		return levels == 0 || slices.ContainsFunc(v, func(inner any) bool { return nestedBeyond(inner, levels-1) })
	}
	return false
}

// SecretKeySet returns SecretKeys as a set. There can be thousands of them.
func (s *Spec) SecretKeySet() map[string]bool { return setOf(s.SecretKeys) }

func setOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

func checkEnvironment(f validate.Result, field string, s *Spec) {
	if s.Environment == nil {
		return
	}
	if len(s.Environment) > MaxEnvironment {
		f.Add(field, validate.TooManyBytes(MaxEnvironment))
		return
	}
	env, err := ParseEnvironment(s.Environment)
	if err != nil {
		f.Add(field, msg.OfError(err))
		return
	}
	if depth(s.Environment, f.Level) > maxDepth {
		f.Add(field, msg.New("Ensure this field is nested at most %d levels deep.", maxDepth))
	}
	for k, value := range env {
		if k == "" || strings.ContainsAny(k, "=\x00") {
			f.Add(field, "A variable name cannot be empty or contain =.")
		}
		if hasZero(value, f.Level) {
			f.Add(field, "A variable value cannot contain a null character.")
		}
	}
}

// hasZero tells whether a text in valid JSON has a zero character, which no variable can have. Before feature level 3
// the letters \u0000 of a regular expression were taken for one.
func hasZero(text []byte, level validate.FeatureLevel) bool {
	escape := []byte(`\u0000`)
	if level < 3 {
		return bytes.Contains(text, escape)
	}
	for {
		at := bytes.Index(text, escape)
		if at < 0 {
			return false
		}
		backslashes := at - len(bytes.TrimRight(text[:at], `\`))
		if backslashes%2 == 0 { // else the last of them stands for itself
			return true
		}
		text = text[at+len(escape):]
	}
}

// secretKeysField names variables, separated by commas.
func secretKeysField() Value {
	keys := listField(",", func(s *Spec) *[]string { return &s.SecretKeys }).normalized(splitSecretKeys)
	return keys.null(keys.Text, func(s *Spec, text string) { keys.SetText(s, text) }).then(func(s *Spec) {
		var once []string
		seen := make(map[string]bool)
		for _, k := range s.SecretKeys {
			if !seen[k] {
				once, seen[k] = append(once, k), true
			}
		}
		s.SecretKeys = once
	}).also(func(f validate.Result, field string, s *Spec) {
		env, err := ParseEnvironment(s.Environment)
		for _, k := range s.SecretKeys {
			if _, ok := env[k]; !ok && err == nil {
				f.Add(field, msg.New(`Secret key "%s" is not in environment!`, k))
			}
		}
	})
}

// depth is how deep valid JSON is nested.
func depth(text []byte, level validate.FeatureLevel) (deepest int) {
	at := 0
	d := json.NewDecoder(bytes.NewReader(text))
	if level >= validate.Level5 {
		d.UseNumber() // otherwise a number such as 1e999 ends the count
	}
	for {
		token, err := d.Token()
		if err != nil {
			return deepest
		}
		switch token {
		case json.Delim('{'), json.Delim('['):
			at++
			deepest = max(deepest, at)
		case json.Delim('}'), json.Delim(']'):
			at--
		}
	}
}

// ParseEnvironment reads a JSON object and keeps each value as it was written.
func ParseEnvironment(text []byte) (map[string]json.RawMessage, error) {
	if trimmed := bytes.TrimSpace(text); len(trimmed) == 0 || trimmed[0] != '{' {
		return nil, fault.New(fault.Invalid, "Environment must be a dictionary!")
	}
	var env map[string]json.RawMessage
	if err := json.Unmarshal(text, &env); err != nil {
		return nil, fault.New(fault.Invalid,
			msg.New(`This is not valid JSON: %s. Example: {"LEVEL": "info"}`, misplaced(text, err)))
	}
	return env, nil
}

// misplaced says for people where JSON is wrong.
func misplaced(text []byte, err error) msg.Text {
	var syntax *json.SyntaxError
	if !errors.As(err, &syntax) || syntax.Offset < 1 || syntax.Error() == "unexpected end of JSON input" {
		return "the text is incomplete"
	}
	before := text[:min(int(syntax.Offset)-1, len(text)-1)]
	found, _ := utf8.DecodeRune(text[len(before):])
	line := before[bytes.LastIndexByte(before, '\n')+1:]
	return msg.New("unexpected %s in line %d at character %d", strconv.Quote(string(found)),
		bytes.Count(before, []byte("\n"))+1, utf8.RuneCount(line)+1)
}
