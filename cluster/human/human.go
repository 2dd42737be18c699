// Package human writes sizes, times and ids as people read them, the same in pages, commands, logs and errors. It sorts
// text in natural order and sanitizes text from other systems.
//
// It owns no words of any domain. What programs read back, such as values of settings, is written elsewhere, and so are
// the texts that cluster/state stores: these must be the same in all versions that apply a command.
package human

import (
	"cmp"
	"encoding/binary"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
)

// Bytes is a size in its largest unit, such as 1.5 GiB.
func Bytes[N ~int | ~int64 | ~uint64 | ~float64](n N) string {
	return units.CustomSize("%.4g %s", float64(n), 1024, []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"})
}

// CPUs is a number of CPUs that is given in thousandths.
func CPUs(milli int64) string { return strconv.FormatFloat(float64(milli)/1000, 'f', -1, 64) }

// ID is the id of an image or a Docker container as Docker shows it.
func ID(id string) string {
	id = strings.TrimPrefix(id, "sha256:")
	return id[:min(len(id), 12)]
}

// Took is how long something took or may take, such as 2.3 s or 1 h 30 min.
func Took(d time.Duration) string {
	tenths, seconds := d.Round(100*time.Millisecond), d.Round(time.Second)
	switch {
	case d < time.Second:
		return strconv.FormatInt(d.Milliseconds(), 10) + " ms"
	case tenths < time.Minute:
		return strconv.FormatFloat(tenths.Seconds(), 'f', -1, 64) + " s"
	case seconds < time.Hour:
		return inTwo(seconds, time.Minute, "min", time.Second, "s")
	}
	return inTwo(d.Round(time.Minute), time.Hour, "h", time.Minute, "min")
}

// inTwo writes a time in a larger and a smaller unit, which may be left out.
func inTwo(d, large time.Duration, largeName string, small time.Duration, smallName string) string {
	text := strconv.Itoa(int(d/large)) + " " + largeName
	if rest := d % large / small; rest > 0 {
		text += " " + strconv.Itoa(int(rest)) + " " + smallName
	}
	return text
}

// Compare sorts texts like people do: by letters whatever their case, and by whole numbers, so that 2 comes before 10.
func Compare(a, b string) int {
	if !isASCII(a) || !isASCII(b) { // otherwise the loop folds the case, without allocating
		a, b = strings.ToLower(a), strings.ToLower(b)
	}
	for a != "" && b != "" {
		m, n := digits(a), digits(b)
		if m > 0 && n > 0 {
			x, y := strings.TrimLeft(a[:m], "0"), strings.TrimLeft(b[:n], "0")
			if c := cmp.Or(cmp.Compare(len(x), len(y)), strings.Compare(x, y)); c != 0 {
				return c
			}
			a, b = a[m:], b[n:]
			continue
		}
		if x, y := lower(a[0]), lower(b[0]); x != y {
			return cmp.Compare(x, y)
		}
		a, b = a[1:], b[1:]
	}
	return cmp.Compare(len(a), len(b))
}

// SortKey returns a string whose byte order is the order of Compare. It is cheaper for long lists.
func SortKey(text string) string {
	key := make([]byte, 0, 64)
	for text = strings.ToLower(text); text != ""; {
		n := digits(text)
		if n == 0 {
			key, text = append(key, text[0]), text[1:]
			continue
		}
		// The 0 sorts among other characters like any digit, and the length puts shorter numbers first.
		number := strings.TrimLeft(text[:n], "0")
		key = append(binary.BigEndian.AppendUint32(append(key, '0'), uint32(len(number))), number...)
		text = text[n:]
	}
	return string(key)
}

func isASCII(text string) bool {
	for i := range len(text) {
		if text[i] >= 0x80 {
			return false
		}
	}
	return true
}

func lower(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}

// digits is how many digits a text begins with.
func digits(text string) int {
	n := 0
	for n < len(text) && text[n] >= '0' && text[n] <= '9' {
		n++
	}
	return n
}
