package envbuild

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	markerToken = regexp.MustCompile(`'[^']*'|"[^"]*"|[()]|[<>=!~]+|not\s+in\b|[\w.]+`)
	comparison  = regexp.MustCompile(`^\s*([<>=!~]*)\s*(\S*)\s*$`)
)

// marker evaluates an environment marker of PEP 508, which is needed before there is an interpreter.
type marker struct {
	tokens []string
	values map[string]string
}

// markerHolds reports whether a requirement applies to a version of Python and an extra, which can be empty.
func markerHolds(text, python, extra string) bool {
	m := marker{markerToken.FindAllString(text, -1), map[string]string{
		"python_version": minorOf(python), "python_full_version": python, "implementation_version": python,
		"implementation_name": "cpython", "platform_python_implementation": "CPython", "extra": extra,
		"os_name": "posix", "sys_platform": "linux", "platform_system": "Linux", "platform_machine": machine,
	}}
	return len(m.tokens) == 0 || m.or()
}

func (m *marker) next() (token string) {
	if len(m.tokens) > 0 {
		token, m.tokens = m.tokens[0], m.tokens[1:]
	}
	return token
}

func (m *marker) accept(token string) bool {
	return len(m.tokens) > 0 && m.tokens[0] == token && m.next() != ""
}

func (m *marker) or() bool {
	holds := m.and()
	for m.accept("or") {
		holds = m.and() || holds
	}
	return holds
}

func (m *marker) and() bool {
	holds := m.term()
	for m.accept("and") {
		holds = m.term() && holds
	}
	return holds
}

func (m *marker) term() bool {
	if m.accept("(") {
		defer m.accept(")")
		return m.or()
	}
	first, operator, second := m.next(), m.next(), m.next()
	left, right := m.value(first), m.value(second)
	switch {
	case operator == "in" || strings.HasPrefix(operator, "not"):
		return strings.Contains(right, left) == (operator == "in")
	case strings.HasSuffix(first, "version") || strings.HasSuffix(second, "version"):
		return inRange(left, operator+right)
	case first == "extra" || second == "extra":
		left, right = pythonName(left), pythonName(right)
	}
	return (left == right) == (operator != "!=")
}

func (m *marker) value(token string) string {
	if strings.ContainsAny(token, `'"`) {
		return token[1 : len(token)-1]
	}
	return m.values[strings.ReplaceAll(token, ".", "_")]
}

// inRange compares the numbers of an interpreter's version with a range such as ">=3.9,<3.13".
func inRange(version, restriction string) bool {
	for clause := range strings.SplitSeq(restriction, ",") {
		if match := comparison.FindStringSubmatch(clause); match != nil && match[2] != "" &&
			!compareWith(version, match[1], match[2]) {
			return false
		}
	}
	return true
}

func compareWith(version, operator, limit string) bool {
	series, wildcard := strings.CutSuffix(limit, ".*")
	order := compareVersions(version, series)
	equal := order == 0 || (wildcard || len(operator) < 2) && inSeries(version, series)
	switch operator {
	case "<":
		return order < 0
	case "<=":
		return order <= 0
	case ">":
		return order > 0
	case ">=":
		return order >= 0
	case "!=":
		return !equal
	case "~=":
		return order >= 0 && inSeries(version, series[:max(strings.LastIndexByte(series, '.'), 0)])
	}
	return equal
}

// compareVersions orders versions by their leading numbers.
func compareVersions(a, b string) int {
	numbers := func(version string) []int {
		list := make([]int, 4)
		for i, part := range strings.SplitN(version, ".", len(list)) {
			list[i], _ = strconv.Atoi(part[:len(part)-len(strings.TrimLeft(part, "0123456789"))])
		}
		return list
	}
	return slices.CompareFunc(numbers(a), numbers(b), cmp.Compare)
}

// minorOf returns 3.12 for 3.12.4.
func minorOf(version string) string {
	parts := strings.Split(version, ".")
	return strings.Join(parts[:min(2, len(parts))], ".")
}

// machine is this architecture's name in markers and wheels.
var machine = map[string]string{"linux-64": "x86_64", "linux-aarch64": "aarch64"}[subdir]
