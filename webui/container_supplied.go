package webui

import (
	"slices"
	"strings"

	"kiosc/cluster/spec"
	"kiosc/manager/service/deploy"
)

// supplied has the text of each field in an app's template, by name. It is nil if there is no template.
type supplied map[string]string

func suppliedBy(template *spec.Spec) supplied {
	if template == nil {
		return nil
	}
	texts := make(supplied, len(spec.Fields))
	for _, f := range spec.Fields {
		texts[f.Name] = f.Value.Text(template)
	}
	return texts
}

// has reports whether a field has the template's value. Browsers submit line breaks as CRLF.
func (s supplied) has(name, text string) bool {
	own, ok := s[name]
	return ok && own == strings.ReplaceAll(text, "\r\n", "\n")
}

// splitVariables separates the app's own NAME=value lines from those that the template supplies.
func (s supplied) splitVariables(environment string) (own, inherited string) {
	template := variableList(s["environment"])
	var owned, same []string
	for _, variable := range variableList(environment) {
		if slices.Contains(template, variable) {
			same = append(same, variable)
		} else {
			owned = append(owned, variable)
		}
	}
	return strings.Join(owned, "\n"), strings.Join(same, "\n")
}

// changed reports whether a field differs from the template or, without one, from its default.
func (p specPage) changed(f field) bool {
	if p.Supplied == nil {
		return f.Value != f.Default
	}
	return !p.Supplied.has(f.Name, f.Value)
}

// inherits reports whether a field belongs in the section of what the template supplies to deployed code. The fields
// that authors do edit, such as the variables and the main file, stay in their sections.
func (p specPage) inherits(f field) bool {
	if !p.Deployed || p.Supplied == nil || !slices.Contains(deploy.RuntimeFields, f.Name) || f.Name == "main_file" {
		return false
	}
	edited := func(f field) bool { return len(f.Errors) > 0 || p.changed(f) }
	image := func(f field) bool { return f.Name == "repository" || f.Name == "tag" }
	if image(f) { // the two stay together
		return !slices.ContainsFunc(p.Fields, func(f field) bool { return image(f) && edited(f) })
	}
	return !edited(f)
}
