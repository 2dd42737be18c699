package webui

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

// definitionPart is a definition as pages show it: what is set, and the rest, which most people needn't see.
type definitionPart struct{ Set, Rest []settingGroup }

// settingGroup has the settings of a section.
type settingGroup struct {
	Title msg.Text
	Rows  []detailRow
}

// definitionOf leaves out what stands above the details.
func (ui *UI) definitionOf(s *spec.Spec) (d definitionPart) {
	unchanged := ui.svc.Apps.NewSpec()
	for _, section := range spec.Sections {
		set, rest := settingGroup{Title: msg.Enum(section)}, settingGroup{Title: msg.Enum(section)}
		for _, f := range spec.Fields {
			text := f.Value.Text(s)
			switch {
			case f.Section != section || f.Heading:
			case section == spec.SectionCode && text == "":
			case f.Name == "inactivity_threshold" && s.InactivityDays > unchanged.InactivityDays:
				set.Rows = append(set.Rows, detailRow{Label: f.Label, Value: msg.New(
					"%d (the site's maximum of %d applies)", s.InactivityDays, unchanged.InactivityDays)})
			case text != "" && (text != f.Value.Text(&unchanged) || section == spec.SectionApp):
				set.Rows = append(set.Rows, definitionRow(f, text))
			default:
				rest.Rows = append(rest.Rows, definitionRow(f, text))
			}
		}
		if len(set.Rows) > 0 {
			d.Set = append(d.Set, set)
		}
		if len(rest.Rows) > 0 {
			d.Rest = append(d.Rest, rest)
		}
	}
	return d
}

// definitionRow shows a field with its text in words.
func definitionRow(f spec.Field, text string) detailRow {
	if f.Name == "environment" {
		text = variableLines(text)
	}
	return detailRow{Label: f.Label, Value: inWords(f, text), Block: f.Value.Input == spec.InputArea}
}

// variableLines converts an environment from JSON to NAME=value lines.
func variableLines(environment string) string {
	var variables map[string]json.RawMessage
	if json.Unmarshal([]byte(environment), &variables) != nil {
		return environment
	}
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		value := string(variables[name])
		_ = json.Unmarshal(variables[name], &value) // a value that is no string stays JSON
		lines = append(lines, name+"="+value)
	}
	return strings.Join(lines, "\n")
}

// inWords is the text of a field as people read it who don't edit it.
func inWords(f spec.Field, text string) msg.Text {
	switch f.Value.Input {
	case spec.InputCheck:
		return map[bool]msg.Text{true: "yes", false: "no"}[text != ""]
	case spec.InputSelect:
		chosen := slices.IndexFunc(f.Value.Options, func(o spec.Option) bool { return o.Value == text })
		return f.Value.Options[max(chosen, 0)].Label
	}
	return msg.Verbatim(text)
}
