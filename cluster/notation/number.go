package notation

import (
	"math"
	"regexp"
	"strconv"
	"strings"

	"kiosc/cluster/msg"
)

// maxQuantity bounds the text of a number, size or duration, in bytes.
const maxQuantity = 1000

var (
	decimal        = regexp.MustCompile(`^[+-]?(\d+[.,]?\d*|[.,]\d+)([eE][+-]?\d+)?$`)
	ambiguousComma = regexp.MustCompile(`^[+-]?[1-9]\d{0,2},\d{3}$`)
	grouped        = regexp.MustCompile(`^([+-]?[1-9]\d{0,2}(?:([ ,.'’])\d{3})+)([.,]\d+)?$`)
)

// Decimal rewrites a number as programs read it: with a decimal point and without thousands separators. A single
// point is always a decimal point.
func Decimal(text string) (string, error) {
	if len(text) > maxQuantity {
		return "", ErrSyntax
	}
	text = Clean(text)
	if ambiguousComma.MatchString(text) {
		return "", msg.Error(msg.New("The comma in %s is ambiguous. Write %s or %s.", text,
			strings.Replace(text, ",", "", 1), strings.Replace(text, ",", ".", 1)))
	}
	if m := grouped.FindStringSubmatch(text); m != nil && !decimal.MatchString(text) && !strings.Contains(m[3], m[2]) {
		whole := strings.ReplaceAll(m[1], m[2], "")
		if strings.ContainsAny(whole, ".,") {
			return "", ErrSyntax
		}
		text = whole + m[3]
	}
	if !decimal.MatchString(text) {
		return "", ErrSyntax
	}
	return strings.Replace(text, ",", ".", 1), nil
}

// Number parses a finite decimal number.
func Number(text string) (float64, error) {
	text, err := Decimal(text)
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return 0, ErrSyntax
	}
	return n, nil
}

// Integer parses a whole number. It rejects 1.000, which could be one or a thousand.
func Integer[N ~int | ~int64](text string) (N, error) {
	text, err := Decimal(text)
	n, invalid := strconv.ParseInt(strings.TrimSuffix(text, ".0"), 10, 64)
	if err != nil || invalid != nil {
		return 0, ErrSyntax
	}
	return N(n), nil
}

var cpuUnit = regexp.MustCompile(` *(m|(?i:v?cpus?|cores?|kerne?))$`)

// CPUs parses a number of CPUs, such as 1.5, 2 cores or Kubernetes' 500m, and returns thousandths.
func CPUs(text string) (int64, error) {
	if len(text) > maxQuantity {
		return 0, ErrSyntax
	}
	text = Clean(text)
	n, err := Number(cpuUnit.ReplaceAllString(text, ""))
	if strings.HasSuffix(text, "m") {
		n /= 1000
	}
	return MilliCPUs(n), err
}

// MilliCPUs converts CPUs to thousandths. A positive number never becomes 0, which would mean no limit.
func MilliCPUs(n float64) int64 {
	if n > 0 {
		n = max(n, 0.001)
	}
	return int64(math.Round(min(max(n, -1), 1e15) * 1000))
}
