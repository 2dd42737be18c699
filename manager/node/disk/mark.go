package disk

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/docker/go-units"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
)

// Threshold says below which free room a disk counts as nearly full. Where it has both a share of the disk and a size,
// the smaller one counts: a tenth of a large disk is more than anybody needs, and 1 GiB of a small one too much.
type Threshold struct {
	Percent float64 // 0 for none
	Bytes   uint64  // 0 for none
}

// DefaultMark is a tenth of the disk, and no more than 1 GiB.
var DefaultMark = Threshold{Percent: 10, Bytes: 1 << 30}

// OrDefault is the mark, or DefaultMark for the zero value.
func (m Threshold) OrDefault() Threshold { return cmp.Or(m, DefaultMark) }

// Of returns the threshold for a total size, in bytes.
func (m Threshold) Of(total uint64) uint64 {
	mark := uint64(math.MaxUint64)
	if m.Percent > 0 {
		mark = uint64(float64(total) * m.Percent / 100)
	}
	if m.Bytes > 0 {
		mark = min(mark, m.Bytes)
	}
	return mark
}

// decimalComma follows a number that is too small to be a size in bytes.
var decimalComma = regexp.MustCompile(`(?:^|[,;]) *(\d{1,3},\d+) *(%?)`)

// ParseMark reads a share such as 10%, a size such as 1GiB, or both with a comma between.
func ParseMark(text string) (m Threshold, err error) {
	text = notation.Clean(text)
	for _, found := range decimalComma.FindAllStringSubmatch(text, 2) {
		number, err := notation.Decimal(found[1])
		if err != nil || found[2] == "%" {
			return m, msg.Error("the comma is ambiguous, because it also separates a size from a percentage; use a " +
				"decimal point and units, as in 2.5% or 2GiB,5%")
		}
		text = strings.Replace(text, found[1], number, 1)
	}
	for part := range strings.SplitSeq(strings.ReplaceAll(text, ";", ","), ",") {
		part = strings.TrimSpace(part)
		if share, is := strings.CutSuffix(part, "%"); is && m.Percent == 0 {
			if m.Percent, err = notation.Number(share); err == nil && m.Percent > 0 && m.Percent <= maxPercent {
				continue
			}
			return Threshold{}, fmt.Errorf("%q is not a percentage between 0%% and %d%%", part, maxPercent)
		}
		size, err := notation.Size(part)
		if err != nil || size <= 0 || m.Bytes > 0 {
			return Threshold{}, fmt.Errorf("%q is neither a percentage such as 10%% nor a size such as 1GiB", text)
		}
		m.Bytes = uint64(size)
	}
	return m, nil
}

// maxPercent of a disk can be kept free.
const maxPercent = 50

// String is what ParseMark reads.
func (m Threshold) String() string {
	var parts []string
	if m.Percent > 0 {
		parts = append(parts, strconv.FormatFloat(m.Percent, 'f', -1, 64)+"%")
	}
	if m.Bytes > 0 {
		parts = append(parts, strings.ReplaceAll(units.BytesSize(float64(m.Bytes)), " ", ""))
	}
	return strings.Join(parts, ",")
}
