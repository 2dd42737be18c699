package bundle

import (
	"io/fs"
	"path"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"

	"kiosc/cluster/msg"
)

const (
	defaultPriority = 100
	maxRuleLines    = 32
	maxRuleLine     = 200 // bytes
	maxPatternSteps = 250
	// parseCost is charged to the detection budget for each byte of a rule.
	parseCost = 200
)

// ruleLine is a line of a detection rule: "[PRIORITY:] GLOB [TEXT | /PATTERN/]".
type ruleLine struct {
	priority int
	glob     string // in lowercase
	// text is nil if the name suffices. steps is the size of its program.
	text  *regexp.Regexp
	tree  *syntax.Regexp
	steps int
}

var (
	ruleSyntax = regexp.MustCompile(`^(?:(\d+):\s*)?("[^"]*"|\S+)\s*(.*)$`)
	// slowPattern finds Unicode classes and ranges, whose parsing visits each of their characters.
	slowPattern = regexp.MustCompile(`\\[pP]|\\x\{|-[^\x00-\x7f]`)
)

// CheckRule rejects a detection rule that is invalid or too expensive.
func CheckRule(rule string) error {
	_, err := parseRule(rule)
	return err
}

func parseRule(rule string) (lines []ruleLine, err error) {
	for text := range strings.Lines(rule) {
		if text = strings.TrimSpace(text); text == "" || text[0] == '#' {
			continue
		}
		if len(lines) == maxRuleLines || len(text) > maxRuleLine {
			return nil, msg.Error(msg.New("A detection rule can have up to %d lines of %d characters.", maxRuleLines,
				maxRuleLine))
		}
		line, wrong := parseLine(text)
		if wrong != "" {
			return nil, errRuleLine(text, wrong)
		}
		lines = append(lines, line)
	}
	return lines, nil
}

func errRuleLine(text string, wrong msg.Text) error {
	return msg.Error(msg.New("The line \"%s\" is not valid. %s", text, wrong))
}

const noGlob msg.Text = "Start it with a path in the deployed folder, such as app.py or *.html."

func isRegexp(text string) bool { return len(text) > 2 && text[0] == '/' && text[len(text)-1] == '/' }

func parseLine(text string) (line ruleLine, wrong msg.Text) {
	parts := ruleSyntax.FindStringSubmatch(text)
	if parts == nil {
		return line, noGlob
	}
	line.priority = defaultPriority
	if parts[1] != "" {
		if line.priority, _ = strconv.Atoi(parts[1]); line.priority < 1 || line.priority > 999 {
			return line, "Enter a priority from 1 to 999."
		}
	}
	line.glob = strings.ToLower(strings.TrimPrefix(strings.Trim(parts[2], `"`), "./"))
	if _, err := path.Match(line.glob, ""); err != nil || !fs.ValidPath(line.glob) || line.glob == "." ||
		strings.HasSuffix(line.glob, ":") {
		return line, noGlob
	}
	if strings.Contains(line.glob, "**") {
		return line, "** is not supported. Use one * for each folder, such as */app.py."
	}
	if parts[3] == "" {
		return line, ""
	}
	wrong = line.compileText(parts[3])
	return line, wrong
}

// compileText sets a search for literal text, or for the regular expression between two slashes.
func (line *ruleLine) compileText(text string) (wrong msg.Text) {
	const (
		invalid    = "The text between the slashes must be a regular expression."
		tooComplex = "Use a simpler regular expression, without Unicode classes and large repetitions."
	)
	pattern := regexp.QuoteMeta(text)
	if isRegexp(text) {
		if pattern = text[1 : len(text)-1]; slowPattern.MatchString(pattern) {
			return tooComplex
		}
	}
	pattern = "(?m)" + pattern
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return invalid
	}
	program, err := syntax.Compile(tree.Simplify())
	if err != nil || len(program.Inst) > maxPatternSteps {
		return tooComplex
	}
	search, err := regexp.Compile(pattern)
	if err != nil {
		return invalid
	}
	line.text, line.tree, line.steps = search, tree, len(program.Inst)
	return ""
}
