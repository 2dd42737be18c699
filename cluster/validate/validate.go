// Package validate checks the text fields of replicated commands.
//
// Its results are deterministic. A changed rule applies only from a new feature level, so that managers of different
// releases accept and reject the same commands.
package validate

import (
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

// FeatureLevel selects a version of the rules; see state.FeatureLevel.
type FeatureLevel uint16

// The feature levels. A level has the name of the first release that reported it, or its number if none has.
const (
	// Level2 and Level3 belong to builds before 0.9.0.
	Level2 FeatureLevel = 2
	Level3 FeatureLevel = 3
	// Release090 is the level of 0.9.0 and of release 71249c1.
	Release090 FeatureLevel = 4
	// Level5 belongs to builds between the releases 71249c1 and a3110a68.
	Level5 FeatureLevel = 5
	// ReleaseA3110a68 is the level of release a3110a68.
	ReleaseA3110a68 FeatureLevel = 6
	// Level7 is open: it gates everything that was added after release a3110a68.
	Level7 FeatureLevel = 7
)

// Result gathers what is wrong with what was entered, by the rules of a feature level. A rule that changes counts from
// a level on: all managers must come to the same answer, also while some of them are older.
type Result struct {
	fault.Fields
	Level FeatureLevel
}

// New returns an empty result that uses the rules of a feature level.
func New(level FeatureLevel) Result { return Result{fault.Fields{}, level} }

// Text refuses text with more characters than limit, or that isn't valid.
func Text(f Result, field, text string, limit int) {
	if f.TooLong(text, limit) {
		f.Add(field, msg.New("Ensure this field has no more than %d characters.", limit))
		return
	}
	UTF8(f, field, text)
}

// TooLong reports whether text exceeds a limit in characters.
func (f Result) TooLong(text string, limit int) bool {
	// Earlier levels count bytes.
	if f.Level < Level3 {
		return len(text) > limit
	}
	return utf8.RuneCountInString(text) > limit
}

// Bytes is Text for long texts, whose limit is about room, or is that of the kernel for a program's
// environment.
func Bytes(f Result, field, text string, limit int) {
	if len(text) > limit {
		f.Add(field, TooManyBytes(limit))
		return
	}
	UTF8(f, field, text)
}

// TooManyBytes is the message for a text that exceeds a limit in bytes.
func TooManyBytes(limit int) msg.Text {
	return msg.New("Ensure this field has no more than %d bytes.", limit)
}

// UTF8 rejects invalid UTF-8 and NUL.
func UTF8(f Result, field, text string) {
	if !utf8.ValidString(text) || strings.ContainsRune(text, 0) {
		f.Add(field, "This field must be valid text.")
	}
}

// Required is Text for a field that can't be blank.
func Required(f Result, field, text string, limit int) {
	if strings.TrimSpace(text) == "" {
		f.Add(field, "This field may not be blank.")
		return
	}
	Text(f, field, text, limit)
}

// MaxLabel is the maximum length of a label's name or value, in characters.
const MaxLabel = 256

// Labels checks the labels of an owner, such as "A node", which can have so many at most.
func Labels(f Result, owner msg.Text, most int, labels map[string]string) {
	if len(labels) > most {
		f.Add("labels", msg.New("%s can have at most %d labels.", owner, most))
	}
	for _, k := range slices.Sorted(maps.Keys(labels)) {
		if !LabelKey(k) {
			f.Add("labels", msg.New("A label name can contain only letters, digits, dots, hyphens and underscores, "+
				"up to %d characters: %s",
				MaxLabel, Truncate(k, MaxLabel)))
		}
		if f.TooLong(labels[k], MaxLabel) {
			f.Add("labels",
				msg.New("The value of the label %s exceeds %d characters.", Truncate(k, MaxLabel), MaxLabel))
			continue
		}
		Text(f, "labels", labels[k], MaxLabel)
	}
}

// LabelKey reports whether k is a valid label name.
func LabelKey(k string) bool {
	return k != "" && len(k) <= MaxLabel && strings.IndexFunc(k, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '.' && r != '-' && r != '_'
	}) < 0
}

// Truncate is text of at most n bytes, cut between characters.
func Truncate(text string, n int) string {
	if len(text) <= n {
		return text
	}
	for n > 0 && !utf8.RuneStart(text[n]) {
		n--
	}
	return strings.TrimSpace(text[:n])
}
