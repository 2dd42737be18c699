package spec

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/validate"
)

const (
	// MaxParameters is how many parameters a container can have, and maxParameter how long the text of one, and each
	// value, can be in bytes.
	MaxParameters = 16
	maxParameter  = 1000
)

// ParameterKind is what a visitor can give as the value of a parameter.
type ParameterKind string

// The kinds.
const (
	TextParameter   ParameterKind = "text"   // what matches the pattern as a whole
	ChoiceParameter ParameterKind = "choice" // one of Choices
	NumberParameter ParameterKind = "number" // from Min to Max
	FileParameter   ParameterKind = "file"   // the id of a small file of the project
)

// quotedChoices defines a ChoiceParameter whose choices are each in double quotes, with inner quotes doubled. It needs
// its own keyword, because quotes are literal characters in stored "choice" definitions.
const quotedChoices ParameterKind = "choices"

var quotedChoice = regexp.MustCompile(`"((?:[^"]|"")+)"`)

func isQuotedChoices(text string) bool {
	return strings.HasPrefix(strings.TrimSpace(text), string(quotedChoices)+" ")
}

func (s *Spec) hasQuotedChoices() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(s.Parameters)), isQuotedChoices)
}

// Parameter is something that visitors tell an app before their instance starts.
type Parameter struct {
	Name     string
	Kind     ParameterKind
	Choices  []string
	Min, Max float64

	pattern string // empty for any text
	// unusable says why the pattern is not run. No value is valid then, because the app relies on the pattern.
	unusable msg.Text
}

var parameterName = regexp.MustCompile(`^[a-z][a-z0-9_]{0,31}$`)

// ParameterVariable is the environment variable that has a parameter's value.
func ParameterVariable(name string) string { return "KIOSC_P_" + strings.ToUpper(name) }

// ParameterPlaceholder stands for a parameter's value in the command and in variables.
func ParameterPlaceholder(name string) string { return "{p." + name + "}" }

// parseParameter reads a kind with what belongs to it: "text GSE[0-9]+", "choice fast exact", "number 1 10" or "file".
func parseParameter(name, text string, level validate.FeatureLevel) (p Parameter, wrong msg.Text) {
	kind, rest, _ := strings.Cut(strings.TrimSpace(text), " ")
	rest = strings.TrimSpace(rest)
	p = Parameter{Name: name, Kind: ParameterKind(kind)}
	switch {
	case !parameterName.MatchString(name):
		return p, msg.New(
			"A parameter name must start with a letter and have up to 32 lowercase letters, digits and underscores: "+
				"%s", name)
	case len(text) > maxParameter:
		return p, msg.New("The definition of the parameter %s is too long.", name)
	case p.Kind == TextParameter && rest != "":
		p.pattern = rest
	case p.Kind == ChoiceParameter && rest != "":
		p.Choices = strings.Fields(rest)
	case p.Kind == quotedChoices && level >= validate.ReleaseA3110a68 && quotedChoice.MatchString(rest):
		p.Kind = ChoiceParameter
		for _, m := range quotedChoice.FindAllStringSubmatch(rest, -1) {
			p.Choices = append(p.Choices, strings.ReplaceAll(m[1], `""`, `"`))
		}
	case p.Kind == NumberParameter:
		least, most, _ := strings.Cut(rest, " ")
		var errs [2]error
		p.Min, errs[0] = strconv.ParseFloat(least, 64)
		p.Max, errs[1] = strconv.ParseFloat(strings.TrimSpace(most), 64)
		if errs[0] != nil || errs[1] != nil || !(p.Min <= p.Max) {
			return p,
				msg.New("The parameter %s needs a minimum and a maximum, such as %s=number 1 10.", name, name)
		}
	case p.Kind == TextParameter, p.Kind == FileParameter && rest == "":
	default:
		return p, msg.New("The parameter %s needs a type: text with an optional pattern, choice with its options, "+
			"number with a minimum and a maximum, or file.", name)
	}
	return p, ""
}

// ParametersOf reads Spec.Parameters, in the order of their names. It parses patterns, so commands must not call it.
func (s *Spec) ParametersOf() (list []Parameter) {
	var budget patternBudget
	for _, name := range slices.Sorted(maps.Keys(s.Parameters)) {
		if p, wrong := parseParameter(name, s.Parameters[name], validate.ReleaseA3110a68); wrong == "" {
			if p.pattern != "" {
				p.unusable = budget.admit(&p)
			}
			list = append(list, p)
		}
	}
	return list
}

// HasParameter reports whether a parameter is of this kind.
func (s *Spec) HasParameter(kind ParameterKind) bool {
	for name, text := range s.Parameters {
		if p, _ := parseParameter(name, text, validate.ReleaseA3110a68); p.Kind == kind {
			return true
		}
	}
	return false
}

// Check returns what is wrong with a value; empty for nothing. Whether there is such a file is left to the caller.
func (p *Parameter) Check(value string) msg.Text {
	n, err := notation.Number(value)
	switch {
	case p.unusable != "":
		return p.unusable
	case len(value) > maxParameter || strings.ContainsFunc(value, unicode.IsControl):
		return "This value is too long or contains control characters."
	case p.Kind == ChoiceParameter && !slices.Contains(p.Choices, value):
		return msg.New("Choose one of %s.", strings.Join(p.Choices, ", "))
	case p.Kind == NumberParameter && err != nil && err != notation.ErrSyntax:
		return msg.OfError(err)
	case p.Kind == NumberParameter && (err != nil || !(n >= p.Min && n <= p.Max)):
		return msg.New("Enter a number from %s to %s.", number(p.Min), number(p.Max))
	case p.pattern != "" && !p.matches(value):
		return msg.New("This value does not match the required pattern: %s", p.pattern)
	case value == "" && p.pattern == "":
		return "This field may not be blank."
	}
	return ""
}

func number(n float64) string { return strconv.FormatFloat(n, 'f', -1, 64) }

// parametersField is an object of texts in JSON, and name=text, one a line, in forms.
func parametersField() Value {
	v := textsField("Enter each parameter as name=type, such as dataset=text GSE[0-9]+.", "parameter",
		func(s *Spec) *map[string]string { return &s.Parameters })
	v.MaxText = MaxParameters * 2 * maxParameter
	v.normalize = normalizeParameters
	v.check = func(f validate.Result, field string, s *Spec) {
		if len(s.Parameters) > MaxParameters {
			f.Add(field, msg.New("An app can have at most %d parameters.", MaxParameters))
			return
		}
		for _, name := range slices.Sorted(maps.Keys(s.Parameters)) {
			p, wrong := parseParameter(name, s.Parameters[name], f.Level)
			// From level 5, commands leave patterns to Spec.CheckPatterns.
			if p.pattern != "" && f.Level < validate.Level5 {
				_, wrong = p.parsePattern()
			}
			if wrong != "" {
				f.Add(field, wrong)
			}
		}
	}
	return v
}

// CheckValues refuses values of parameters that no form can have sent. Whether they are right is decided before.
func (s *Spec) CheckValues(values map[string]string) error {
	for name, value := range values {
		if _, known := s.Parameters[name]; !known || len(value) > maxParameter {
			return fault.New(fault.Conflict, "The app's parameters have changed. Open the app again.")
		}
	}
	return nil
}
