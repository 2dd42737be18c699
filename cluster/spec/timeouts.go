package spec

import (
	"math"
	"strings"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/validate"
)

// InactivityLimit returns the highest threshold that can be stored, in days. Like the original Kiosc, it allows values
// such as 9999, which stand for "as long as possible".
func InactivityLimit(level validate.FeatureLevel) int {
	if level < validate.ReleaseA3110a68 {
		return MaxInactivity
	}
	return math.MaxInt32
}

func inactivityField() Value {
	v := intField(1, math.MaxInt32, func(s *Spec) *int { return &s.InactivityDays }).in(notation.Day)
	v.Limits = "1 or more"
	v.check = func(f validate.Result, name string, s *Spec) {
		checkNumber(f, name, s.InactivityDays, 1, InactivityLimit(f.Level))
	}
	return v
}

// durationField is a number of seconds up to limit. Forms show it without units that are zero: 8h and not 8h0m0s.
func durationField(limit int, at func(*Spec) *int) Value {
	v := orEmpty(plain(notInteger, at), at, func(s *Spec) string {
		text := (time.Duration(*at(s)) * time.Second).String()
		if strings.HasSuffix(text, "m0s") {
			text = strings.TrimSuffix(text, "0s")
		}
		if strings.HasSuffix(text, "h0m") {
			text = strings.TrimSuffix(text, "0m")
		}
		return text
	}, func(text string) (int, error) {
		d, err := notation.Duration(text, 0)
		if err == nil && d != 0 && (d < time.Second || d.Seconds() > float64(limit)) {
			err = notation.ErrSyntax
		}
		return int(d.Seconds()), err
	}, "Enter a duration of up to one year, such as 8h, 90m or 1h30m.")
	v.MaxText, v.Limits = 32, "seconds"
	v.check = func(f validate.Result, name string, s *Spec) { checkNumber(f, name, *at(s), 0, limit) }
	return v
}

func suspendField() Value {
	v := durationField(MaxLifetime, func(s *Spec) *int { return &s.SuspendAfter })
	v.Limits = "seconds, 0 for never or at least 10"
	return v.also(func(f validate.Result, name string, s *Spec) {
		if s.SuspendAfter > 0 && s.SuspendAfter < MinSuspendAfter {
			f.Add(name, msg.New("The idle time must be at least %d seconds.", MinSuspendAfter))
		}
	})
}
