package spec

import (
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"kiosc/cluster/validate"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
)

// Field describes one field of a Spec. Fields has all of them, and everything that deals with single fields is
// made from it: REST and its schema, forms, details pages, limits, and a table of the manual.
type Field struct {
	// Name is the field's in REST, in forms and in errors.
	Name    string
	Label   msg.Text
	Section Section
	// Since is the feature level from which on the state can have values of the field; 0 for any.
	Since validate.FeatureLevel
	// Heading says that details pages show the field above their rows.
	Heading bool
	// Live says that a running app need not be restarted for a new value: Kiosc alone reads it, or the app has it from
	// its next start on.
	Live bool
	// Required marks the field in forms; OpenInTemplate, that a template can leave it open.
	Required, OpenInTemplate bool
	// Help is for forms, a sentence or two; HelpInTemplate replaces it in forms of templates unless it is empty. About
	// is what the manual adds. What is code stands in backticks.
	Help, HelpInTemplate msg.Text
	About                string
	Value                Value
}

// Section is a part of the form.
type Section string

// The sections. The first one has the fields that every app needs.
const (
	SectionApp       Section = "App"
	SectionCode      Section = "Code"
	SectionInstances Section = "Instances"
	SectionProgram   Section = "Environment and command"
	SectionAddress   Section = "Proxy and health check"
	SectionResources Section = "Resources"
	SectionStorage   Section = "Storage"
	SectionHost      Section = "Registry and placement"
	SectionAbout     Section = "Description and labels"
	SectionLife      Section = "Retries and time limits"
)

// Sections lists the sections in the order of the form.
var Sections = []Section{SectionApp, SectionAbout, SectionStorage, SectionProgram, SectionCode, SectionInstances,
	SectionResources, SectionAddress, SectionHost, SectionLife}

// Input is the control with which a form asks for a value.
type Input string

// The inputs.
const (
	InputLine   Input = ""
	InputArea   Input = "area"
	InputNumber Input = "number"
	InputCheck  Input = "check" // its text is "true" or empty
	InputSelect Input = "select"
	// InputPassword is never filled in.
	InputPassword Input = "password"
)

// Option is a choice of an InputSelect.
type Option struct {
	Value string
	Label msg.Text
}

// Value reads and writes the value of one field: as JSON for programs and as text for people.
type Value struct {
	Input   Input
	Rows    int // of an InputArea
	Options []Option
	// MaxText is the longest text that a form accepts, in characters; 0 for any.
	MaxText int
	// Limits are the values that JSON can have, for the manual, such as "1 to 65535"; empty for any of its type.
	Limits string

	// Type is the Go type that encoding/json writes and reads. Null is refused unless the value is Nullable.
	Type     reflect.Type
	Nullable bool
	JSON     func(s *Spec) any
	// SetJSON has decode fill a variable and takes its value over. decode returns false where the request has another
	// type, of which it reports WrongType; then s stays as it is.
	SetJSON   func(s *Spec, decode func(v any) bool)
	WrongType string

	Text func(s *Spec) string
	// SetText returns what is wrong with a text that can't be read; empty for nothing. Limits are left to Validate.
	SetText func(s *Spec, text string) (wrong msg.Text)

	// AsText returns the text for SetText if a request has the value in another type than Type. It may be nil.
	AsText func(raw json.RawMessage) (text string, ok bool)

	// Each of these may be nil.
	tidy      func(s *Spec)
	normalize normalizer
	check     checker
	expanded  func(s *Spec) []string // the texts in which placeholders are replaced
}

// checker adds what is wrong with the field of a name to f.
type checker func(f validate.Result, name string, s *Spec)

// also checks more.
func (v Value) also(more checker) Value {
	first := v.check
	v.check = func(f validate.Result, name string, s *Spec) {
		if first != nil {
			first(f, name, s)
		}
		more(f, name, s)
	}
	return v
}

// then tidies more.
func (v Value) then(more func(s *Spec)) Value {
	first := v.tidy
	v.tidy = func(s *Spec) {
		if first != nil {
			first(s)
		}
		more(s)
	}
	return v
}

// area gives the text several lines.
func (v Value) area(rows int) Value {
	v.Input, v.Rows = InputArea, rows
	return v
}

// asEntered keeps blanks around a text.
func (v Value) asEntered() Value {
	v.tidy = nil
	return v
}

// jsonValue is a value that JSON has as a T.
func jsonValue[T any](wrongType string, get func(*Spec) T, set func(*Spec, T)) Value {
	return Value{
		Type:      reflect.TypeFor[T](),
		JSON:      func(s *Spec) any { return get(s) },
		WrongType: wrongType,
		SetJSON: func(s *Spec, decode func(any) bool) {
			var v T
			if decode(&v) {
				set(s, v)
			}
		},
	}
}

// plain is a value that JSON has as the Spec does.
func plain[T any](wrongType string, at func(*Spec) *T) Value {
	return jsonValue(wrongType, func(s *Spec) T { return *at(s) }, func(s *Spec, v T) { *at(s) = v })
}

const (
	notText    = "Not a valid string."
	notInteger = "A valid integer is required."
	notNumber  = "A valid number is required."
)

// textField has up to limit characters.
func textField(limit int, at func(*Spec) *string) Value {
	v := plain(notText, at)
	v.MaxText = limit
	v.Text = func(s *Spec) string { return *at(s) }
	v.SetText = func(s *Spec, text string) msg.Text {
		*at(s) = text
		return ""
	}
	v.tidy = func(s *Spec) { *at(s) = strings.TrimSpace(*at(s)) }
	v.check = func(f validate.Result, name string, s *Spec) { validate.Text(f, name, *at(s), limit) }
	return v
}

// nullTextField is a text that is null in JSON when it is empty.
func nullTextField(limit int, at func(*Spec) *string) Value {
	return textField(limit, at).null(func(s *Spec) string { return *at(s) }, func(s *Spec, text string) {
		*at(s) = text
	})
}

// longTextField is a nullTextField that has up to limit bytes.
func longTextField(limit int, at func(*Spec) *string) Value {
	v := nullTextField(limit, at).area(3)
	v.check = func(f validate.Result, name string, s *Spec) { validate.Bytes(f, name, *at(s), limit) }
	return v
}

// null has JSON say null for an empty text.
func (v Value) null(get func(*Spec) string, set func(*Spec, string)) Value {
	null := jsonValue(notText, func(s *Spec) *string {
		if text := get(s); text != "" {
			return &text
		}
		return nil
	}, func(s *Spec, text *string) {
		if text == nil {
			text = new(string)
		}
		set(s, *text)
	})
	v.Type, v.Nullable, v.JSON, v.SetJSON, v.WrongType = null.Type, true, null.JSON, null.SetJSON, notText
	return v
}

// boolField is true or false.
func boolField(at func(*Spec) *bool) Value {
	v := plain("Must be a valid boolean.", at)
	v.Input = InputCheck
	v.Text = func(s *Spec) string { return map[bool]string{true: "true"}[*at(s)] }
	v.SetText = func(s *Spec, text string) msg.Text {
		*at(s) = text != ""
		return ""
	}
	return v
}

// intField is a number from low to high. A form that leaves it empty doesn't change it.
func intField(low, high int, at func(*Spec) *int) Value {
	v := plain(notInteger, at)
	v.Input, v.Limits = InputNumber, strconv.Itoa(low)+" to "+strconv.Itoa(high)
	v.Text = func(s *Spec) string { return strconv.Itoa(*at(s)) }
	v.AsText = jsonString
	v.SetText = func(s *Spec, text string) msg.Text {
		if text = notation.Trim(text); text == "" {
			return ""
		}
		n, err := notation.Integer[int](text)
		if err != nil {
			return notInteger
		}
		*at(s) = n
		return ""
	}
	v.check = func(f validate.Result, name string, s *Spec) { checkNumber(f, name, *at(s), low, high) }
	return v
}

// jsonString returns a JSON string that is not blank.
func jsonString(raw json.RawMessage) (text string, ok bool) {
	err := json.Unmarshal(raw, &text)
	return text, err == nil && notation.Trim(text) != ""
}

// in lets an integer that counts units of time be entered as a duration too.
func (v Value) in(unit time.Duration) Value {
	set := v.SetText
	v.SetText = func(s *Spec, text string) msg.Text {
		if n, err := notation.Count(text, unit); err == nil {
			text = strconv.Itoa(n)
		}
		return set(s, text)
	}
	v.MaxText = 32
	return v
}

// optionalIntField is an integer that can also be 0, which forms show as an empty text.
func optionalIntField(low, high int, at func(*Spec) *int) Value {
	number := intField(low, high, at)
	v := orEmpty(number, at, number.Text, notation.Integer[int], notInteger)
	v.MaxText, v.Limits = 8, "0 for none, or "+v.Limits
	v.check = func(f validate.Result, name string, s *Spec) {
		if *at(s) != 0 {
			number.check(f, name, s)
		}
	}
	return v
}

// orEmpty has forms show 0 as an empty text, and other numbers in a notation of their own.
func orEmpty[N int | int64](v Value, at func(*Spec) *N, text func(*Spec) string, parse func(string) (N, error),
	wrong msg.Text) Value {
	v.Text = func(s *Spec) string {
		if *at(s) == 0 {
			return ""
		}
		return text(s)
	}
	v.AsText = jsonString
	v.SetText = func(s *Spec, text string) msg.Text {
		*at(s) = 0
		if text = notation.Trim(text); text == "" {
			return ""
		}
		n, err := parse(text)
		if err != nil {
			return notation.Explain(err, wrong)
		}
		*at(s) = n
		return ""
	}
	return v
}

// cpuField is a number of CPUs, of which the Spec has thousandths.
func cpuField(at func(*Spec) *int64) Value {
	v := jsonValue(notNumber, func(s *Spec) float64 { return float64(*at(s)) / 1000 }, func(s *Spec, n float64) {
		*at(s) = notation.MilliCPUs(n)
	})
	v = orEmpty(v, at, func(s *Spec) string { return FormatCPUs(*at(s)) }, notation.CPUs,
		"Enter a number of CPUs such as 0.5 or 2.")
	v.MaxText, v.Limits = 16, "CPUs, such as 0.5"
	v.check = func(f validate.Result, name string, s *Spec) {
		if *at(s) < 0 || *at(s) > maxMilliCPUs {
			f.Add(name, "Enter a number of CPUs such as 0.5 or 2, or 0 for none.")
		}
	}
	return v
}

// sizeField is a number of bytes.
func sizeField(at func(*Spec) *int64) Value {
	v := orEmpty(plain(notNumber, at), at, func(s *Spec) string { return FormatSize(*at(s)) }, notation.Memory,
		"Enter a size such as 512 MiB or 2 GiB.")
	v.MaxText, v.Limits = 32, "bytes"
	v.check = func(f validate.Result, name string, s *Spec) {
		if *at(s) < 0 || *at(s) > maxMemory {
			f.Add(name, "Enter a number of bytes, or 0 for none.")
		}
	}
	return v
}

// FormatSize is a number of bytes in the largest unit that gives it exactly, so that a form gives back what it was
// given.
func FormatSize(n int64) string {
	for shift, unit := range []string{" TiB", " GiB", " MiB", " KiB"} {
		if step := int64(1) << (40 - 10*shift); n%step == 0 {
			return strconv.FormatInt(n/step, 10) + unit
		}
	}
	return strconv.FormatInt(n, 10)
}

// choiceField is one of several texts, of which the first stands for none, too.
func choiceField[T ~string](wrong msg.Text, options []Option, at func(*Spec) *T) Value {
	get := func(s *Spec) T {
		if *at(s) == "" {
			return T(options[0].Value)
		}
		return *at(s)
	}
	v := jsonValue(notText, get, func(s *Spec, value T) { *at(s) = value })
	v.Input, v.Options = InputSelect, options
	v.Text = func(s *Spec) string { return string(get(s)) }
	v.SetText = func(s *Spec, text string) msg.Text {
		*at(s) = T(text)
		return ""
	}
	v.tidy = func(s *Spec) { *at(s) = get(s) }
	v = v.cleaned(func(text string) string { return strings.ToLower(notation.Clean(text)) })
	v.check = func(f validate.Result, name string, s *Spec) {
		if !slices.ContainsFunc(options, func(o Option) bool { return o.Value == string(get(s)) }) {
			f.Add(name, wrong)
		}
	}
	var values []string
	for _, o := range options {
		values = append(values, "`"+o.Value+"`")
	}
	v.Limits = strings.Join(values, ", ")
	return v
}

// listField is several texts, separated in forms.
func listField(separator string, at func(*Spec) *[]string) Value {
	v := jsonValue("Expected a list of strings.", func(s *Spec) []string { return append([]string{}, *at(s)...) },
		func(s *Spec, list []string) { *at(s) = list })
	v.MaxText = 4096
	v.Text = func(s *Spec) string { return strings.Join(*at(s), separator) }
	v.SetText = func(s *Spec, text string) msg.Text {
		*at(s) = strings.Split(text, separator)
		return ""
	}
	v.tidy = func(s *Spec) {
		var kept []string
		for _, text := range *at(s) {
			if text = strings.TrimSpace(text); text != "" {
				kept = append(kept, text)
			}
		}
		*at(s) = kept
	}
	return v
}

// pairs are the two parts of each line that isn't empty; ok is false where the separator is missing.
func pairs(text, separator string) (list [][2]string, ok bool) {
	for line := range strings.Lines(notation.Newlines(text)) {
		if line = notation.Trim(line); line == "" {
			continue
		}
		first, second, ok := strings.Cut(line, separator)
		if !ok {
			return nil, false
		}
		list = append(list, [2]string{notation.Trim(first), notation.Trim(second)})
	}
	return list, true
}

func checkNumber(f validate.Result, field string, n, low, high int) {
	if n < low || n > high {
		f.Add(field, msg.New("Ensure this value is between %d and %d.", low, high))
	}
}

// FormatCPUs formats thousandths of a CPU.
func FormatCPUs(milli int64) string { return strconv.FormatFloat(float64(milli)/1000, 'f', -1, 64) }
