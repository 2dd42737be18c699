package spec

import (
	"regexp"
	"regexp/syntax"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

// Limits of all parameter patterns of a container together.
const (
	// maxPatternSize bounds compiling and matching. It allows ".{1,1000}" for every parameter.
	maxPatternSize = 40_000
	// The other two bound parsing, which copies a table for each class such as \pL, and visits every character of a
	// case-insensitive range.
	maxUnicodeClasses = 128
	maxWideRanges     = 8
)

// These may match too much, such as quoted text, but never too little.
var (
	caseFlag  = regexp.MustCompile(`\(\?[a-zA-Z-]*i`)
	wideRange = regexp.MustCompile(`-(\\x\{|[^\x00-\x{7ff}])`)
)

// CheckPatterns rejects parameter patterns that are invalid or too complex. Services call it after Validate and before
// they propose a definition, so that this work never blocks the state machine.
func (s *Spec) CheckPatterns() error {
	f := fault.Fields{}
	for _, p := range s.ParametersOf() {
		if p.unusable != "" {
			f.Add("parameters", p.unusable)
		}
	}
	return f.Err()
}

// patternBudget is how much of the limits a container's patterns have used.
type patternBudget struct{ size, classes, ranges int }

// admit charges a parameter's pattern to the budget, or returns why the pattern cannot be used.
func (b *patternBudget) admit(p *Parameter) (wrong msg.Text) {
	tooComplex := msg.New("The pattern of the parameter %s is too complex. The app's patterns need fewer or smaller "+
		"repetitions and Unicode classes.", p.Name)
	classes, ranges := b.classes+strings.Count(p.pattern, `\p`)+strings.Count(p.pattern, `\P`), b.ranges
	if caseFlag.MatchString(p.pattern) {
		ranges += len(wideRange.FindAllStringIndex(p.pattern, -1))
	}
	if classes > maxUnicodeClasses || ranges > maxWideRanges {
		return tooComplex
	}
	b.classes, b.ranges = classes, ranges
	tree, wrong := p.parsePattern()
	if wrong != "" {
		return wrong
	}
	size := b.size + patternSize(tree)
	if size > maxPatternSize {
		return tooComplex
	}
	b.size = size
	return ""
}

func (p *Parameter) anchored() string { return "^(?:" + p.pattern + ")$" }

// parsePattern accepts exactly what regexp.Compile does, without expanding repetitions.
func (p *Parameter) parsePattern() (tree *syntax.Regexp, wrong msg.Text) {
	tree, err := syntax.Parse(p.anchored(), syntax.Perl)
	if err != nil {
		return nil, msg.New("The pattern of the parameter %s is not a valid regular expression.", p.Name)
	}
	return tree, ""
}

func (p *Parameter) matches(value string) bool {
	// The empty group disables the one-pass optimization, which copies a character class for each repetition.
	ok, err := regexp.MatchString("()"+p.anchored(), value)
	return ok && err == nil
}

// patternSize estimates the number of instructions that a pattern compiles to.
func patternSize(re *syntax.Regexp) (size int) {
	for _, sub := range re.Sub {
		size += patternSize(sub)
	}
	switch re.Op {
	case syntax.OpLiteral:
		return len(re.Rune)
	case syntax.OpRepeat:
		return (size + 1) * max(re.Min, re.Max, 1)
	case syntax.OpAlternate:
		return size + len(re.Sub)
	case syntax.OpCapture, syntax.OpStar:
		return size + 2
	}
	return size + 1
}
