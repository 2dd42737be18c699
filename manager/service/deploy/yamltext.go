package deploy

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
)

var (
	hashInText     = regexp.MustCompile(`^#[^\s#]`)
	shellVariable  = regexp.MustCompile(`^(?:\w+=)?\$\{\w[^}]*\}$`)
	quotedAssigned = regexp.MustCompile(`^\w+=["'“„‘].*["'”“’]$`)
	// yamlLineBreak matches what the parser counts in line numbers. Text from word processors has the rare ones.
	yamlLineBreak = regexp.MustCompile(`\r\n|[\r\n\x{85}\x{2028}\x{2029}]`)
	// escapedPath matches what the escapes of double quotes make of C:\temp or data\new.csv.
	escapedPath = regexp.MustCompile(`^[A-Za-z]:[\t\n\r]|[\a\x08\f\v\x1b\x{85}]|^\S+[\t\n\r]\S*\.\w+$`)
)

// text returns a scalar without what a word processor has added around it. It warns if YAML reads the value differently
// than its author probably does. Single quotes turn both off. Warnings never quote the value, which may be a secret.
func (r *reader) text(n *yaml.Node) string {
	if n.Style == yaml.DoubleQuotedStyle && escapedPath.MatchString(n.Value) {
		r.warn(n, "In double quotes, a backslash starts a special character. Put a Windows path in single quotes.")
	}
	if n.Style != 0 {
		return n.Value
	}
	text := notation.Trim(n.Value)
	inner, enclosed := notation.Unquote(text)
	switch isVariable := r.field == fieldEnvironment; {
	case enclosed:
		r.warn(n, "The typographic quotes around the value were removed. Use straight quotes.")
		return inner
	case r.isText && hashInText.MatchString(n.LineComment):
		r.warn(n, "The value ends before the #, which starts a comment. Put the value in single quotes, or add a "+
			"space after the #.")
	case strings.Contains(text, "\u00a0#"):
		r.warn(n, "The comment is part of the value, because a non-breaking space precedes it. Retype that space.")
	case !isVariable:
	case notation.Spaces(text) != text || slices.ContainsFunc(strings.Fields(text), notation.StartsWithDash) ||
		strings.IndexFunc(text, notation.Typographic) == 0:
		r.warn(n, "The value has an invisible character, or a typographic dash or quote. Retype it, or put it in "+
			"single quotes.")
	case shellVariable.MatchString(text):
		r.warn(n, "Kiosc does not expand shell variables. Enter the value, or use --env.")
	case r.isItem && quotedAssigned.MatchString(text):
		r.warn(n, "In a list, the quotes after = are part of the value. Remove them, or write NAME: 'value'.")
	}
	return text
}

func (r *reader) warn(n *yaml.Node, likely msg.Text) {
	warning := atLine(n.Line, named(r.field, likely))
	if len(r.warnings) < maxWarnings && !slices.Contains(r.warnings, warning) { // an alias repeats its value
		r.warnings = append(r.warnings, warning)
	}
}

// folded reports whether YAML has joined several lines without list markers into one.
func (r *reader) folded(n *yaml.Node) bool {
	return n.Kind == yaml.ScalarNode && n.Style == 0 && n.Line <= len(r.lines) &&
		!strings.Contains(r.lines[n.Line-1], n.Value)
}

// inBraces reports whether YAML has read text such as {p.name} as a mapping.
func inBraces(n *yaml.Node) bool {
	return n.Kind == yaml.MappingNode && n.Style == yaml.FlowStyle && len(n.Content) == 2 &&
		n.Content[1].Tag == "!!null" && n.Content[1].Value == ""
}
