package webui

import (
	"slices"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/spec"
	"kiosc/manager/service/apps"
)

// formSection is a part of the form for a container or template. One with a title is folded until it is open.
type formSection struct {
	Title  msg.Text
	Open   bool
	Fields []field
	// Supplied marks the section with the fields that a deployed app inherits.
	Supplied bool
}

// HasImage reports whether the section has the image fields.
func (s formSection) HasImage() bool {
	return slices.ContainsFunc(s.Fields, func(f field) bool { return f.Name == "repository" })
}

// OnDemandIdleMinutes is for the summary.
func (specPage) OnDemandIdleMinutes() int { return apps.OnDemandIdleMinutes }

// Sections are the parts of the form. Those that most apps can leave alone are folded unless something is changed
// there.
func (p specPage) Sections() (sections []formSection) {
	inherited := formSection{Title: "Supplied by the template", Supplied: true}
	for i, name := range spec.Sections {
		section := formSection{Title: msg.Enum(name)}
		for _, f := range p.Fields {
			switch {
			case f.Section != section.Title.String() || p.hides(f):
			case p.inherits(f):
				inherited.Fields = append(inherited.Fields, f)
			default:
				section.Fields = append(section.Fields, f)
			}
		}
		section.Open = slices.ContainsFunc(section.Fields, func(f field) bool {
			return len(f.Errors) > 0 || !p.Folded && p.changed(f)
		})
		if i == 0 {
			section.Title = ""
		}
		if len(section.Fields) > 0 {
			sections = append(sections, section)
		}
	}
	if len(inherited.Fields) > 0 {
		sections = append(sections, inherited)
	}
	return sections
}

// specForm makes the fields of a form with the values of a definition, in the order of spec.Fields.
func (ui *UI) specForm(s *spec.Spec, template bool) []field {
	unchanged := ui.svc.Apps.NewSpec()
	fields := make([]field, len(spec.Fields))
	for i, f := range spec.Fields {
		help := f.Help
		if template && f.HelpInTemplate != "" {
			help = f.HelpInTemplate
		}
		if f.Name == "inactivity_threshold" {
			help = msg.New("%s The site's maximum is %d.", help, unchanged.InactivityDays)
		}
		if f.Name == "inactivity_minutes" {
			help = msg.New("%s For per-user and seat instances, the default is %d.", help, apps.OnDemandIdleMinutes)
		}
		fields[i] = field{
			Name:     f.Name,
			Label:    f.Label,
			Help:     msg.Plain(help),
			Kind:     string(f.Value.Input),
			Rows:     f.Value.Rows,
			Max:      f.Value.MaxText,
			Required: f.Required && !(template && f.OpenInTemplate),
			Section:  string(f.Section),
			Value:    f.Value.Text(s),
			Default:  f.Value.Text(&unchanged),
		}
		if f.Value.Input == spec.InputPassword {
			fields[i].Value = ""
		}
		if f.Name == "repository" {
			fields[i].List = "images"
		}
		for _, o := range f.Value.Options {
			fields[i].Options = append(fields[i].Options, option(o))
		}
	}
	return fields
}

// read takes over into spec what was entered, and keeps it in the fields for another try.
func (p specPage) read(v *request, def *spec.Spec) error {
	wrong := make(fault.Fields)
	for i, f := range spec.Fields {
		text := submitted(v, f, def)
		p.Fields[i].keep(text)
		if text = notation.Newlines(text); unedited(f.Value, def, text) {
			continue
		}
		if why := f.Value.SetText(def, text); why != "" {
			wrong.Add(f.Name, why)
		}
	}
	return wrong.Err()
}

// keep fills in what was entered, for another try. A password is never sent back, so the field asks for it again:
// left empty, it would silently keep the stored one.
func (f *field) keep(entered string) {
	switch {
	case f.Kind != string(spec.InputPassword):
		f.Value = entered
	case entered != "":
		f.Errors = []msg.Text{"Enter the password again."}
	}
}

// unedited reports whether text is what a browser submits for the stored value, which must not be parsed again.
func unedited(v spec.Value, stored *spec.Spec, text string) bool {
	shown := notation.Newlines(v.Text(stored))
	return text == shown || v.Input == spec.InputLine && text == strings.ReplaceAll(shown, "\n", "")
}
