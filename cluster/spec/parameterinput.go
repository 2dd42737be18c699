package spec

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
)

// normalizeParameters rewrites new definitions in the form that parseParameter reads.
func normalizeParameters(s *Spec, stored []Spec) msg.Text {
	s.Parameters = maps.Clone(s.Parameters)
	for _, name := range slices.Sorted(maps.Keys(s.Parameters)) {
		text := s.Parameters[name]
		if len(s.Parameters) > MaxParameters || len(text) > maxParameter ||
			slices.ContainsFunc(stored, func(old Spec) bool { return old.Parameters[name] == text }) {
			continue
		}
		text, err := normalizeParameter(notation.Trim(text))
		if err != nil {
			return msg.New("Parameter %s: %s", name, msg.OfError(err))
		}
		s.Parameters[name] = text
	}
	return ""
}

func normalizeParameter(text string) (string, error) {
	kind, rest := text, ""
	if i := strings.IndexFunc(text, unicode.IsSpace); i >= 0 {
		kind, rest = text[:i], notation.Trim(text[i:])
	}
	switch kind = strings.ToLower(strings.TrimSuffix(notation.Clean(kind), ":")); ParameterKind(kind) {
	case ChoiceParameter, quotedChoices:
		choices, err := notation.Choices(rest)
		return formatChoices(choices), err
	case NumberParameter:
		return normalizeRange(notation.Clean(rest))
	}
	return kind + " " + rest, nil
}

// formatChoices prefers the plain form, which every feature level has.
func formatChoices(choices []string) string {
	plain := strings.Join(choices, " ")
	if again, _ := notation.Choices(plain); slices.Equal(again, choices) && len(strings.Fields(plain)) == len(choices) {
		return string(ChoiceParameter) + " " + plain
	}
	text := string(quotedChoices)
	for _, choice := range choices {
		text += ` "` + strings.ReplaceAll(choice, `"`, `""`) + `"`
	}
	return text
}

// numberRange matches "1 10", "1, 10", "1 to 10", "1..10" and "1-10".
var numberRange = regexp.MustCompile(`^(\S*?[^\seE])(?:\s+(?:to|bis|-|\.\.)\s+|[,;]?\s+|\.{2,3}|…|-)(\S+)$`)

func normalizeRange(text string) (string, error) {
	if m := numberRange.FindStringSubmatch(text); m != nil {
		bounds := m[1:]
		for i := range bounds {
			if bound, err := notation.Decimal(bounds[i]); err == nil {
				bounds[i] = bound
			} else if err != notation.ErrSyntax { // validation decides on the rest, such as inf
				return "", err
			}
		}
		text = strings.Join(bounds, " ")
	}
	return string(NumberParameter) + " " + text, nil
}

// Normalize returns a visitor's value as the app receives it, such as 1.5 for 1,5. It leaves errors to Check.
func (p *Parameter) Normalize(value string) string {
	if len(value) > maxParameter {
		return value
	}
	if number, err := notation.Decimal(value); p.Kind == NumberParameter && err == nil {
		return number
	}
	if slices.Contains(p.Choices, value) {
		return value
	}
	entered := notation.Appearance(value)
	alike := slices.DeleteFunc(slices.Clone(p.Choices),
		func(choice string) bool { return notation.Appearance(choice) != entered })
	if len(alike) == 1 {
		return alike[0]
	}
	return notation.Trim(value)
}
