package derive

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// release has the leading numbers of a version. That is enough to choose an interpreter and to see contradictions; the
// package managers make the exact comparisons. Its last element makes room between versions.
type release [7]int

var (
	leadingNumbers = regexp.MustCompile(`^\d{1,9}([.-]\d{1,9}){0,5}`)
	lastRelease    = release{math.MaxInt}
)

// parseRelease also returns how many numbers the version has.
func parseRelease(version string) (r release, n int) {
	for number := range strings.FieldsFuncSeq(leadingNumbers.FindString(version), func(c rune) bool {
		return c < '0'
	}) {
		r[n], _ = strconv.Atoi(number)
		n++
	}
	return r, n
}

func numeric(version string) bool { return leadingNumbers.FindString(version) == version }

func (r release) less(other release) bool { return slices.Compare(r[:], other[:]) < 0 }

// next returns the first release that differs in the first n numbers.
func (r release) next(n int) release {
	n = max(n, 1)
	r[n-1]++
	clear(r[n:])
	return r
}

func (r release) format(n int) string {
	numbers := make([]string, max(n, 1))
	for i := range numbers {
		numbers[i] = strconv.Itoa(r[i])
	}
	return strings.Join(numbers, ".")
}

func sameVersion(a, b string) bool {
	x, _ := parseRelease(a)
	y, _ := parseRelease(b)
	return x == y && (numeric(a) && numeric(b) || strings.HasPrefix(a, b+"+") || strings.HasPrefix(b, a+"+"))
}

// span has the releases from low up to, but without, high.
type span struct{ low, high release }

var everything = span{high: lastRelease}

// series returns the releases that start with a version.
func series(version string) span {
	r, n := parseRelease(version)
	return span{r, r.next(n)}
}

func exactly(version string) span {
	r, _ := parseRelease(version)
	return span{r, r.next(len(r))}
}

func (s span) empty() bool { return !s.low.less(s.high) }

func (s span) intersect(other span) span {
	if s.low.less(other.low) {
		s.low = other.low
	}
	if other.high.less(s.high) {
		s.high = other.high
	}
	return s
}

func cutOperator(clause string) (operator, version string) {
	version = strings.TrimLeft(clause, "<>=!~^")
	return clause[:len(clause)-len(version)], version
}

// narrow applies a clause such as ">=1.2". If it cannot be sure, it keeps the span.
func (s span) narrow(clause string) span {
	operator, version := cutOperator(clause)
	prefix := strings.TrimRight(version, ".*")
	if prefix == "" || !numeric(prefix) {
		return s
	}
	named := exactly(prefix)
	if prefix != version || operator == "=" {
		named = series(prefix)
	}
	switch operator {
	case ">=":
		return s.intersect(span{named.low, lastRelease})
	case ">":
		return s.intersect(span{exactly(prefix).high, lastRelease})
	case "<=":
		return s.intersect(span{high: named.high})
	case "<":
		return s.intersect(span{high: named.low})
	case "~=":
		r, n := parseRelease(prefix)
		return s.intersect(span{r, r.next(n - 1)})
	case "!=":
		if s.intersect(named) == s {
			return span{}
		}
		return s
	}
	return s.intersect(named)
}

// meets reports whether a range of pip, Conda or R allows a release in the span.
func (s span) meets(versions string) bool {
	for alternative := range strings.SplitSeq(versions, "|") {
		rest := s
		for clause := range strings.SplitSeq(alternative, ",") {
			rest = rest.narrow(clause)
		}
		if !rest.empty() {
			return true
		}
	}
	return false
}

// satisfiable reports whether a range can hold, together with an optional exact version.
func satisfiable(version, versions string) bool {
	if version != "" && numeric(version) {
		return exactly(version).meets(versions)
	}
	return everything.meets(versions)
}

// joinRanges returns the range in which both hold. It stops growing beyond maxValue, where it is invalid.
func joinRanges(a, b string) string {
	if a == "" || a == b {
		return b
	}
	if b == "" || len(a) > maxValue {
		return a
	}
	var alternatives []string
	for x := range strings.SplitSeq(a, "|") {
		for y := range strings.SplitSeq(b, "|") {
			clauses := strings.Split(x, ",")
			for clause := range strings.SplitSeq(y, ",") {
				if !slices.Contains(clauses, clause) {
					clauses = append(clauses, clause)
				}
			}
			alternatives = append(alternatives, strings.Join(clauses, ","))
		}
	}
	return strings.Join(alternatives, "|")
}
