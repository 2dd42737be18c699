package notation

import (
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/msg"
)

// Day is always 24 hours.
const Day = 24 * time.Hour

// timeUnits has the names of each unit in the languages of the web UI.
var timeUnits = map[time.Duration]string{
	time.Millisecond: "ms msec millisecond milliseconds",
	time.Second:      "s sec secs second seconds sek sekunde sekunden",
	time.Minute:      "m min mins minute minutes minuten",
	time.Hour:        "h hr hrs hour hours std stunde stunden",
	Day:              "d day days tag tage",
	7 * Day:          "w wk week weeks woche wochen",
}

var (
	durationPart = regexp.MustCompile(`^([\d.,]+) *(\pL+)(?:\.$|[.,]? +(?:and |und )?)?`)
	calendarUnit = regexp.MustCompile(`^(?i:mo|months?|monate?|y|yrs?|years?|jahre?)$`)
	clockForm    = regexp.MustCompile(`^(\d+):([0-5]\d)(?::([0-5]\d))?$`)
)

// Duration parses a duration such as 90m, 7d, 1 h 30 min or 1,5 hours. A number alone counts in the default unit; if
// that is 0, a unit is required.
func Duration(text string, defaultUnit time.Duration) (time.Duration, error) {
	if len(text) > maxQuantity {
		return 0, ErrSyntax
	}
	text = Clean(text)
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	if n, err := Integer[int64](text); err == nil && n >= 0 {
		if defaultUnit == 0 {
			return 0, msg.Error(msg.New("The duration %s has no unit. Add s, min, h or d.", text))
		}
		return nanoseconds(float64(n) * float64(defaultUnit))
	}
	if m := clockForm.FindStringSubmatch(text); m != nil {
		if m[3] == "" {
			return 0, msg.Error(msg.New("%s could be hours or minutes. Use units, as in 1 h 30 min.", text))
		}
		text = m[1] + "h" + m[2] + "m" + m[3] + "s"
	}
	return sumOfParts(text)
}

func sumOfParts(text string) (time.Duration, error) {
	var sum float64
	for rest := text; ; {
		m := durationPart.FindStringSubmatch(rest)
		if m == nil {
			return 0, ErrSyntax
		}
		n, err := Number(m[1])
		unit := timeUnit(m[2])
		switch {
		case err != nil:
			return 0, err
		case m[2] == "M" && rest == text:
			return 0, msg.Error("M could be minutes or months. Use min for minutes, or d for days.")
		case calendarUnit.MatchString(m[2]):
			return 0, msg.Error("Months and years vary in length. Use days, as in 30d.")
		case unit == 0:
			return 0, ErrSyntax
		}
		sum += n * float64(unit)
		if rest = rest[len(m[0]):]; rest == "" {
			return nanoseconds(sum)
		}
	}
}

func timeUnit(name string) time.Duration {
	for unit, names := range timeUnits {
		if slices.Contains(strings.Fields(names), strings.ToLower(name)) {
			return unit
		}
	}
	return 0
}

func nanoseconds(n float64) (time.Duration, error) {
	if n >= math.MaxInt64 {
		return 0, ErrSyntax
	}
	return time.Duration(math.Round(n)), nil
}

// Count parses a whole number of units, such as days. It also accepts a duration that is a multiple of the unit.
func Count(text string, unit time.Duration) (int, error) {
	if n, err := Integer[int](text); err == nil {
		return n, nil
	}
	d, err := Duration(text, unit)
	if err == nil && d%unit != 0 {
		return 0, ErrSyntax
	}
	return int(d / unit), err
}
