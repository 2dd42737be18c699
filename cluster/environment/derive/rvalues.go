package derive

import (
	"slices"
	"strings"
)

// maxSteps limits the work of following the variables in one file.
const maxSteps = 200_000

// rScript follows strings through the variables, loops and functions of a file, without running it. It ignores
// conditions and order, so a variable has every value that is assigned to it.
type rScript struct {
	rTokens
	calls    []rCall
	bindings map[string][]binding
	steps    int
}

// binding gives a variable the value at a token, between two others.
type binding struct {
	value, from, to int
	// local means that it is a parameter or the variable of a loop, which hides other variables.
	local bool
}

var (
	applyFunctions  = set("lapply sapply vapply walk map map_lgl map_chr")
	vectorFunctions = set("c list append union")
	// subsetFunctions return some or all of their first argument.
	subsetFunctions = set("unique sort rev setdiff intersect unlist as.character names")
)

func parseR(code string) *rScript {
	s := &rScript{rTokens: tokenizeR(code), bindings: map[string][]binding{}}
	functions := map[string]int{}
	for i, t := range s.rTokens {
		if c, ok := s.call(i); ok {
			s.calls = append(s.calls, c)
		}
		isArgument := s.is(i-1, "(") || s.is(i-1, ",")
		if t.kind == nameToken && !s.is(i-1, "$") && (s.is(i+1, "<-") || s.is(i+1, "<<-") || s.is(i+1, "=") &&
			!isArgument) {
			s.bindings[t.text] = append(s.bindings[t.text], binding{value: i + 2, to: len(s.rTokens)})
			if s.isFunction(i + 2) {
				functions[t.text] = i + 2
			}
		}
	}
	for _, c := range s.calls {
		if c.function == "for" {
			s.bindParameter(c.index, c.index+4)
		} else if definition, ok := functions[c.function]; ok {
			s.bindParameter(definition, c.argument(0, s.at(definition+2).text))
		} else if applied := c.argument(1, "FUN", ".f"); applyFunctions[c.function] {
			if definition, ok := functions[s.at(applied).text]; ok {
				applied = definition
			}
			if s.isFunction(applied) {
				s.bindParameter(applied, c.argument(0, "X", ".x"))
			}
		}
	}
	return s
}

func (s *rScript) isFunction(i int) bool {
	return (s.at(i).text == "function" || s.is(i, `\`)) && s.is(i+1, "(")
}

// bindParameter gives a value to the first name in the parentheses after "function" or "for".
func (s *rScript) bindParameter(keyword, value int) {
	from := int(s.at(keyword+1).end) + 1
	to := int(s.at(from).end)
	// A body without braces is assumed to end with its line.
	for !s.is(from, "{") && s.steps < maxSteps && to+1 < len(s.rTokens) && s.at(to+1).line == s.at(to).line {
		to, s.steps = int(s.at(to+1).end), s.steps+1
	}
	name := s.at(keyword + 2).text
	s.bindings[name] = append(s.bindings[name], binding{value, from, to, true})
}

// values returns the indexes of the string literals that the expression at a token can have.
func (s *rScript) values(i int) (literals []int) {
	seen := map[int]bool{}
	for queue := []int{i}; len(queue) > 0 && s.steps < maxSteps; queue = queue[1:] {
		i := s.unqualified(queue[0])
		if s.steps++; seen[i] {
			continue
		}
		seen[i] = true
		c, isCall := s.call(i)
		s.steps += len(c.arguments)
		switch t := s.at(i); {
		case t.kind == stringToken:
			literals = append(literals, i)
		case isCall && vectorFunctions[c.function]:
			for _, a := range c.arguments {
				queue = append(queue, a.value)
			}
		case isCall && subsetFunctions[c.function]:
			queue = append(queue, c.argument(0, "x"))
		case !isCall && t.kind == nameToken && !s.is(i+1, "$"):
			queue = append(queue, s.lookup(i)...)
		}
	}
	return literals
}

// lookup returns the expressions that are bound to the variable at a token.
func (s *rScript) lookup(i int) (values []int) {
	bindings := s.bindings[s.at(i).text]
	s.steps += len(bindings)
	scope := binding{to: len(s.rTokens)}
	for _, b := range bindings {
		if b.local && b.from <= i && i <= b.to && b.from >= scope.from {
			scope = b
		}
	}
	for _, b := range bindings {
		if b.local && b.from == scope.from || !b.local && scope.from <= b.value && b.value <= scope.to {
			values = append(values, b.value)
		}
	}
	return values
}

func (s *rScript) strings(i int) (texts []string) {
	for _, literal := range s.values(i) {
		texts = append(texts, s.at(literal).text)
	}
	return texts
}

// option returns the string of a named argument, or "".
func (s *rScript) option(c *rCall, n int, name string) string {
	if texts := s.strings(c.argument(n, name)); len(texts) == 1 {
		return texts[0]
	}
	return ""
}

// characterOnly reports whether a call of library evaluates its argument.
func (s *rScript) characterOnly(c *rCall) bool {
	return slices.ContainsFunc(c.arguments, func(a argument) bool {
		return strings.HasPrefix(a.name, "character") &&
			s.at(a.value).text != "FALSE" && s.at(a.value).text != "F"
	})
}
