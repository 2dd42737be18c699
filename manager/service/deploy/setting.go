package deploy

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/spec"
	"kiosc/cluster/validate"
)

// The fields with special rules.
const (
	fieldRuntime     = "runtime"
	fieldTitle       = "title"
	fieldBundle      = "bundle"
	fieldMainFile    = "main_file"
	fieldEnvironment = "environment"
	fieldSecretKeys  = "environment_secret_keys"

	fieldRepository     = "repository"
	fieldTag            = "tag"
	fieldEntrypoint     = "entrypoint"
	fieldLockFile       = "lock_file"
	fieldInstallCommand = "install_command"
)

// setting is a value that kiosc.yaml or the caller specifies for a field.
type setting struct {
	spec.Field
	// value has the field's JSON type, or is text as in the form, or is a list of the form's lines.
	value json.RawMessage
	// line is 0 unless the value is from kiosc.yaml.
	line int
}

// settingsOf returns the caller's settings in the order of the field table.
func settingsOf(values map[string]json.RawMessage) (list []setting) {
	for _, f := range spec.Fields {
		if value, given := values[f.Name]; given && f.Name != fieldBundle {
			list = append(list, setting{Field: f, value: value})
		}
	}
	return list
}

// apply sets the field. Variables and secret keys are added to the existing ones, so that those of the runtime and
// those entered in the web UI remain.
func (s setting) apply(to *spec.Spec) (wrong msg.Text) {
	switch s.Name {
	case fieldEnvironment:
		changes, wrong := s.variables()
		setVariables(to, changes)
		return wrong
	case fieldSecretKeys:
		existing := to.SecretKeys
		wrong = s.set(to)
		to.SecretKeys = slices.Concat(existing, to.SecretKeys)
		return wrong
	}
	return s.set(to)
}

func (s setting) set(to *spec.Spec) (wrong msg.Text) {
	value, kind := s.value, s.Value.Type.Kind()
	var text string
	var list []json.RawMessage
	switch {
	case json.Unmarshal(value, &text) == nil: // also null, which clears the field
		text = strings.TrimRight(text, "\n") // of a block scalar
		if kind == reflect.Bool && notation.Trim(text) != "" {
			on, err := notation.Bool(text)
			if err != nil {
				return "Enter true or false."
			}
			value, _ = json.Marshal(on)
		} else if (kind == reflect.Int || kind == reflect.Int64) && json.Unmarshal([]byte(text), new(int64)) == nil {
			value = []byte(text) // a bare number has the unit of the REST API
		} else {
			return s.Value.SetText(to, text)
		}
	case json.Unmarshal(value, &list) == nil:
		if text, ok := s.listText(list); ok {
			return s.Value.SetText(to, text)
		}
		value = mergedPairs(value, list)
	}
	s.Value.SetJSON(to, func(v any) bool {
		if json.Unmarshal(value, v) != nil {
			wrong = s.wrongType()
		}
		return wrong == ""
	})
	return wrong
}

func (s setting) wrongType() msg.Text {
	switch s.Value.Type.Kind() {
	case reflect.Map:
		return "Expected indented lines of the form name: value."
	case reflect.Slice:
		return "Expected a list with one value per line."
	}
	return "Expected a single value. Put text with brackets or a colon in single quotes."
}

// listText converts a list of strings to the form's notation, if the field has one for it.
func (s setting) listText(list []json.RawMessage) (text string, ok bool) {
	var lines []string
	if json.Unmarshal(s.value, &lines) != nil {
		return "", false
	}
	switch kind := s.Value.Type.Kind(); {
	case s.Name == fieldSecretKeys:
		return strings.Join(lines, ","), true
	case kind == reflect.Map || kind == reflect.Slice || s.Name == "detect":
		return strings.Join(lines, "\n"), true
	case s.Value.AsText != nil && len(list) > 0:
		return s.Value.AsText(s.value) // the arguments of a command
	}
	return "", s.Value.AsText != nil
}

// mergedPairs converts a list of objects to one object. It returns other values unchanged.
func mergedPairs(value json.RawMessage, list []json.RawMessage) json.RawMessage {
	all := make(map[string]json.RawMessage)
	for _, item := range list {
		var pairs map[string]json.RawMessage
		before := len(all)
		if json.Unmarshal(item, &pairs) != nil || len(pairs) != 1 {
			return value
		}
		if maps.Copy(all, pairs); len(all) == before {
			return value // a repeated name
		}
	}
	return encoded(all)
}

// variables returns the variables to set. Null removes one.
func (s setting) variables() (changes map[string]json.RawMessage, wrong msg.Text) {
	object := []byte(s.value)
	var text string
	var lines []string
	var list []json.RawMessage
	switch {
	case len(object) > 2*spec.MaxEnvironment:
		return nil, validate.TooManyBytes(spec.MaxEnvironment)
	case json.Unmarshal(object, &text) == nil:
		if object, wrong = spec.EnvironmentJSON(text); wrong != "" || notation.Trim(text) == "" {
			return nil, wrong
		}
	case json.Unmarshal(object, &lines) == nil:
		changes = make(map[string]json.RawMessage)
		for _, line := range lines {
			name, value, ok := notation.Assignment(line)
			if !ok || changes[name] != nil {
				return nil, "List each variable once, as NAME=value."
			}
			changes[name] = quoted(value)
		}
		return changes, ""
	case json.Unmarshal(object, &list) == nil:
		object = mergedPairs(object, list)
	}
	changes, err := spec.ParseEnvironment(object)
	if err != nil {
		return nil, "Expected indented lines of the form NAME: value."
	}
	return changes, ""
}

func variablesOf(s *spec.Spec) map[string]json.RawMessage {
	all, err := spec.ParseEnvironment(s.Environment)
	if err != nil {
		return make(map[string]json.RawMessage) // there are none
	}
	return all
}

// setVariables replaces and removes variables. If that changes nothing, the environment keeps its notation.
func setVariables(s *spec.Spec, changes map[string]json.RawMessage) {
	before, all := variablesOf(s), variablesOf(s)
	removed := make(map[string]bool)
	for name, value := range changes {
		if all[name] = value; string(value) == "null" {
			delete(all, name)
			removed[name] = true
		}
	}
	s.SecretKeys = slices.DeleteFunc(slices.Clone(s.SecretKeys), func(name string) bool { return removed[name] })
	switch {
	case bytes.Equal(encoded(all), encoded(before)):
	case len(all) == 0:
		s.Environment = nil
	default:
		s.Environment = encoded(all)
	}
}

func encoded(object map[string]json.RawMessage) json.RawMessage {
	raw, _ := json.Marshal(object) // the values are valid JSON
	return raw
}
