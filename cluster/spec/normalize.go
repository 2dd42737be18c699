package spec

import (
	"encoding/json"
	"errors"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/validate"
)

// normalizer rewrites a newly entered value in its stored form, or returns why it cannot be used. It must not modify
// maps and slices in place, because they can be shared with a stored definition.
type normalizer func(s *Spec, stored []Spec) (wrong msg.Text)

func (v Value) normalized(n normalizer) Value {
	v.normalize = n
	return v
}

// Normalize rewrites entered values in their stored form, and rejects those that are ambiguous or would fail at
// startup. A value that one of the stored definitions already has keeps its meaning. Services call it before they
// propose a definition; state commands must not, because its rules change between releases.
func (s *Spec) Normalize(stored ...Spec) fault.Fields {
	wrong := fault.Fields{}
	s.Tidy()
	if len(s.Environment) > MaxEnvironment {
		return wrong // Validate rejects it, and its indented text would be far larger
	}
	for _, f := range Fields {
		if f.Value.normalize == nil {
			continue
		}
		text := f.Value.Text(s)
		if text == "" || slices.ContainsFunc(stored, func(old Spec) bool { return f.Value.Text(&old) == text }) {
			continue
		}
		if len(text) > maxEntered {
			continue // Validate rejects it
		}
		if why := f.Value.normalize(s, stored); why != "" {
			wrong.Add(f.Name, why)
		}
	}
	s.Tidy()
	s.checkPlaceholders(wrong, stored)
	return wrong
}

// maxEntered bounds the text that is normalized, in bytes. It is above the limit of every field.
const maxEntered = 1 << 20

// Accept is Normalize followed by a check such as Validate. It reports the errors of both together.
func (s *Spec) Accept(check func(*Spec, validate.FeatureLevel) error, level validate.FeatureLevel,
	stored ...Spec) error {
	causes := s.Normalize(stored...)
	err := check(s, level)
	if invalid, ok := errors.AsType[*fault.Error](err); ok {
		maps.Copy(invalid.Fields, causes)
		return err
	}
	return causes.Err()
}

var parameterPlaceholder = regexp.MustCompile(`\{p\.([\w-]{1,64})\}`)

// checkPlaceholders rejects placeholders that nothing would replace.
func (s *Spec) checkPlaceholders(wrong fault.Fields, stored []Spec) {
	if s.Instances != PerUser && slices.ContainsFunc(s.Volumes, VolumeMount.Personal) {
		wrong.Add("volumes", "A volume name with {user} requires per-user instances. Change the instance mode, or "+
			"remove {user}.")
	}
	for _, f := range Fields {
		if f.Value.expanded == nil {
			continue
		}
		if s.lacksMainFile(f) && !slices.ContainsFunc(stored, func(old Spec) bool { return old.lacksMainFile(f) }) {
			wrong.Add(f.Name, msg.New("%s needs a main file. Set the mount path and the main file, or remove the "+
				"placeholder.", MainFilePlaceholder))
		}
		names := s.undeclared(f)
		for _, old := range stored {
			for name := range old.undeclared(f) {
				delete(names, name)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(names)) {
			wrong.Add(f.Name, msg.New("%s refers to a parameter that does not exist. Add the parameter, or correct "+
				"the name.", ParameterPlaceholder(name)))
		}
	}
}

// lacksMainFile reports whether a field has a MainFilePlaceholder without a value. A runtime gets one with its code,
// and its variables may be empty.
func (s *Spec) lacksMainFile(f Field) bool {
	uses := func(text string) bool { return strings.Contains(text, MainFilePlaceholder) }
	unset := s.Bundle != "" && s.MainFile == "" && f.Name != "environment"
	return (!s.IsRuntime() || unset) && slices.ContainsFunc(f.Value.expanded(s), uses)
}

// undeclared returns the unknown parameters that a field refers to.
func (s *Spec) undeclared(f Field) map[string]bool {
	names := make(map[string]bool)
	for _, text := range f.Value.expanded(s) {
		// A shared app has no parameters, and code such as print(f"{p.name}") has the same syntax.
		if len(text) > maxEntered || !s.OnDemand() && strings.ContainsAny(text, "($") {
			continue
		}
		for _, m := range parameterPlaceholder.FindAllStringSubmatch(text, -1) {
			if _, declared := s.Parameters[m[1]]; !declared {
				names[m[1]] = true
			}
		}
	}
	return names
}

// command marks a text as a command line. The REST API also accepts an array of arguments for it.
func (v Value) command() Value {
	v.expanded = func(s *Spec) []string { return []string{v.Text(s)} }
	v.AsText = func(raw json.RawMessage) (string, bool) {
		var words []string
		return string(raw), raw[0] == '[' && json.Unmarshal(raw, &words) == nil
	}
	return v.rewritten(notation.Command)
}

// rewritten normalizes a value through its text.
func (v Value) rewritten(rewrite func(string) (string, error)) Value {
	return v.normalized(func(s *Spec, _ []Spec) msg.Text {
		text, err := rewrite(v.Text(s))
		if err != nil {
			return msg.OfError(err)
		}
		return v.SetText(s, text)
	})
}

// cleaned is rewritten for a function that cannot fail.
func (v Value) cleaned(clean func(string) string) Value {
	return v.rewritten(func(text string) (string, error) { return clean(text), nil })
}

var (
	usableCPULimit = atLeast(10, func(s *Spec) int64 { return s.LimitMilliCPUs },
		"Docker needs a limit of at least 0.01 CPUs.")
	usableReservation = atLeast(minLimitMemory, func(s *Spec) int64 { return s.ReservedMemory },
		"Docker needs a reservation of at least 6 MiB. A number without a unit means bytes.")
	usableSharedMemory = atLeast(4<<10, func(s *Spec) int64 { return s.SharedMemory },
		"Shared memory must be at least 4 KiB. A number without a unit means bytes.")

	normalizeConstraints = eachNew(func(s *Spec) *[]string { return &s.Constraints }, notation.Trim)
)

// atLeast rejects a positive amount that is too small for Docker.
func atLeast(least int64, amount func(*Spec) int64, wrong msg.Text) normalizer {
	return func(s *Spec, _ []Spec) msg.Text {
		if n := amount(s); n > 0 && n < least {
			return wrong
		}
		return ""
	}
}

// eachNew normalizes the entries of a list that no stored definition has.
func eachNew[T comparable](at func(*Spec) *[]T, normalize func(T) T) normalizer {
	return func(s *Spec, stored []Spec) msg.Text {
		list := slices.Clone(*at(s))
		for i, entry := range list {
			if !slices.ContainsFunc(stored, func(old Spec) bool { return slices.Contains(*at(&old), entry) }) {
				list[i] = normalize(entry)
			}
		}
		*at(s) = list
		return ""
	}
}

// mountPath removes redundant slashes. It leaves ".." for validation to reject.
func mountPath(text string) string {
	if text = notation.Trim(text); text == "" || slices.Contains(strings.Split(text, "/"), "..") {
		return text
	}
	return path.Clean(text)
}
