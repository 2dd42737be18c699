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
type definitionPart struct {
	Set, Rest []settingGroup
	// Supplied has the unchanged settings of a deployed app's template.
	Supplied []detailRow
}

// settingGroup has the settings of a section.
type settingGroup struct {
	Title msg.Text
	Rows  []detailRow
}

// definitionOf leaves out what stands above the details. The template is nil unless the app runs deployed code.
func (ui *UI) definitionOf(s *spec.Spec, template supplied) (d definitionPart) {
	unchanged := ui.svc.Apps.NewSpec()
	for _, section := range spec.Sections {
		set, rest := settingGroup{Title: msg.Enum(section)}, settingGroup{Title: msg.Enum(section)}
		for _, f := range spec.Fields {
			text := f.Value.Text(s)
			switch {
			case f.Section != section || f.Heading:
			case section == spec.SectionCode && text == "", f.Name == spec.FieldBundle:
			case f.Name == "environment" && template != nil && text != f.Value.Text(&unchanged):
				own, inherited := template.splitVariables(text)
				if own != "" {
					set.Rows = append(set.Rows, detailRow{Label: f.Label, Value: msg.Verbatim(own), Block: true})
				}
				if inherited != "" {
					d.Supplied = append(d.Supplied,
						detailRow{Label: f.Label, Value: msg.Verbatim(inherited), Block: true})
				}
			case f.Name == "inactivity_threshold" && s.InactivityDays > unchanged.InactivityDays:
				set.Rows = append(set.Rows, detailRow{Label: f.Label, Value: msg.New(
					"%d (the site's maximum of %d applies)", s.InactivityDays, unchanged.InactivityDays)})
			case text == "" || text == f.Value.Text(&unchanged) && section != spec.SectionApp:
				rest.Rows = append(rest.Rows, definitionRow(f, text))
			case template.has(f.Name, text):
				d.Supplied = append(d.Supplied, definitionRow(f, text))
			default:
				set.Rows = append(set.Rows, definitionRow(f, text))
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

// idleRow shows the idle timeout that applies, which no single field does.
func (ui *UI) idleRow(s *spec.Spec) detailRow {
	const hour, day = 60, 24 * 60
	minutes := int(ui.svc.Apps.IdleTimeout(s).Minutes())
	row := detailRow{Label: "Idle timeout", Value: msg.New("After %d minutes", minutes)}
	if minutes%day == 0 {
		row.Value = msg.Plural(minutes/day, "After %d day", "After %d days")
	} else if minutes%hour == 0 {
		row.Value = msg.Plural(minutes/hour, "After %d hour", "After %d hours")
	}
	return row
}

// definitionRow shows a field with its text in words.
func definitionRow(f spec.Field, text string) detailRow {
	if f.Name == "environment" {
		text = strings.Join(variableList(text), "\n")
	}
	return detailRow{Label: f.Label, Value: inWords(f, text), Block: f.Value.Input == spec.InputArea}
}

// variableList converts an environment from JSON to NAME=value lines.
func variableList(environment string) (lines []string) {
	var variables map[string]json.RawMessage
	if json.Unmarshal([]byte(environment), &variables) != nil {
		return []string{environment}
	}
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		value := string(variables[name])
		_ = json.Unmarshal(variables[name], &value) // a value that is no string stays JSON
		lines = append(lines, name+"="+value)
	}
	return lines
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
